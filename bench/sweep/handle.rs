//! The steps as calls of a local or remote handle.

use std::collections::BTreeMap;
use std::io::Cursor;

use dhlrs::prelude::*;
use futures_util::stream::{self, BoxStream, StreamExt};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::{Outcome, Step, UNSUPPORTED};

const TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Order {
    name: String,
    email: String,
    street: String,
    note: String,
    status: String,
    total: i64,
    price: f64,
    city: String,
    owner: i64,
    active: bool,
}

pub(crate) struct Handle {
    store: StoreHandle,
    is_replica: bool,
    /// For each event of the open watch, whether it is a result rather than a failure.
    events: BoxStream<'static, bool>,
}

impl Handle {
    pub(crate) fn new(store: StoreHandle, is_replica: bool) -> Self {
        let events = stream::empty().boxed();
        Self {
            store,
            is_replica,
            events,
        }
    }

    pub(crate) async fn execute(&mut self, step: &Step) -> Outcome {
        let (store, path, value) = (&self.store, step.path.as_str(), &step.value);
        let options = &step.options;
        let index = || options["at"].as_i64().unwrap();
        let limit = options["limit"].as_u64().map(|n| n.try_into().unwrap());
        let search = || {
            let mut search = store.search(path).timeout(TIMEOUT);
            for (name, option) in options.as_object().unwrap() {
                search = match name.as_str() {
                    "where" => search.filter(option.as_str().unwrap()),
                    "sort" => search.sort(option.as_str().unwrap()),
                    "limit" => search.limit(limit.unwrap()),
                    _ => search.counted(),
                };
            }
            search
        };
        match step.op.as_str() {
            "get" if options["at"].is_string() => return Err(UNSUPPORTED.into()),
            "get" => match (path, path.split('.').count()) {
                ("Orders", _) => {
                    let read = store.get_into::<BTreeMap<String, Order>>(path);
                    read.timeout(TIMEOUT).await?;
                }
                (_, 3) => _ = store.get_as::<i64>(path).await?,
                (_, 2) => _ = store.get_into::<Order>(path).await?,
                _ => _ = store.get_into::<Json>(path).await?,
            },
            "matches" => _ = store.query(path).await?.collect().await?,
            "query" => _ = search().await?.to_types::<Order>()?,
            "query_all" => _ = search().all().into_types::<Order>().await?,
            "remove_where" => _ = search().remove().await?,
            "history" if self.is_replica => {
                let history = store.history(path).limit(limit.unwrap());
                history.timeout(TIMEOUT).await?;
            }
            "history" => _ = store.change_log(path).limit(limit.unwrap()).await?,
            "conflicts" => _ = store.conflicts(path).timeout(TIMEOUT).await?,
            "token" => _ = store.token().await?,
            "set" => match value.as_i64() {
                Some(number) => _ = store.set(path, number).await?,
                None => _ = store.set_from(path, value).await?,
            },
            "update" => {
                let change = |order: Option<Order>| {
                    let total = value.as_i64()?;
                    Some(Order { total, ..order? })
                };
                store.update(path, change).await?;
            }
            "add" => _ = store.add(path, 1).sum().await?,
            "transaction" => {
                let mut write = store.transaction(Vec::new());
                for set in value.as_array().unwrap() {
                    write = write.set_from(set["path"].as_str().unwrap(), &set["value"]);
                }
                write.await?;
            }
            "append" => _ = store.append_from(path, value).await?,
            "insert" => {
                let append = store.append_from(path, value);
                append.position(Position::At(index())).await?;
            }
            "move" => _ = store.move_to(path, format!("list.#{}", index())).await?,
            "rename" => _ = store.rename(path, value.as_str().unwrap()).await?,
            "remove" => _ = store.remove(path).timeout(TIMEOUT).await?,
            "expire" => _ = store.expire(path, Duration::from_hours(1)).await?,
            "time_to_live" => _ = store.time_to_live(path).await?,
            "lock" => store.lock(path).await?.release().await?,
            "attach" => _ = store.attach(path, Cursor::new(value.to_string())).await?,
            "fetch" => _ = store.fetch(path, Vec::new()).await?,
            "follow" => {
                self.events = if limit.is_some() {
                    search().follow().await?.map(|hits| hits.is_ok()).boxed()
                } else {
                    let values = store.follow::<Json>(path).await?;
                    values.map(|value| value.is_ok()).boxed()
                };
                self.next().await?;
            }
            "watch" => {
                let is_change = |event| matches!(event, WatchEvent::Changes(_));
                self.events = store.watch(path).await?.map(is_change).boxed();
            }
            "next" => self.next().await?,
            "close" => self.events = stream::empty().boxed(),
            _ => return Err(UNSUPPORTED.into()),
        }
        Ok(())
    }

    async fn next(&mut self) -> Outcome {
        match tokio::time::timeout(TIMEOUT, self.events.next()).await? {
            Some(true) => Ok(()),
            _ => Err("the watch has failed".into()),
        }
    }
}
