//! A server with 1 GiB of memory receives writes at each limit, and at ten times the limit. Each write is applied or refused, and
//! the next write through the same interface succeeds.

use std::fs;
use std::process::Command;

use dhlrs::redis::RedisTransport;
use dhlrs_broker_testkit::{Home, Server as Broker, Setup, find_program, free_ports, skip};
use dhlrs_process_testkit::{ReadyLine, TestNode};
use serde_json::json;
use tempfile::TempDir;

use crate::Result;
use crate::client::{Client, Doors, Outcome, PROGRAM, read};
use crate::content::{LIST_ITEMS_MAX, VALUE_BYTES_MAX, bag, text};
use crate::model::{RECORD, Tree, Write};
use crate::store::Store;
use crate::waiting::{ensure, until};
use crate::way_in::{COMMANDS, FACTS, WRITING_RULES, WayIn};

const MEMORY_KIB_MAX: usize = 1 << 20;
const EDITS_MAX: usize = 4096;
const BODY_BYTES_MAX: usize = 2 << 20;

row!(Load {
    Value,
    TenValues,
    List,
    TenLists,
    Edits,
    TenTimesTheEdits,
    /// An HTTP body of long texts.
    Body,
    TenBodies,
    /// A list of digits that fills a message, or the entry of a topic.
    DenseMessage,
    /// A list of digits that fills an HTTP body.
    DenseBody,
});

impl Load {
    fn write(self) -> Write {
        let path = format!("{self:?}");
        let texts = |bytes: usize| bag(bytes / VALUE_BYTES_MAX, &text(VALUE_BYTES_MAX - 9));
        match self {
            Self::Value => Write::Set(path, text(VALUE_BYTES_MAX)),
            Self::TenValues => Write::Set(path, text(10 * VALUE_BYTES_MAX)),
            Self::List => Write::set(&path, vec![7; LIST_ITEMS_MAX]),
            Self::TenLists => Write::set(&path, vec![7; 10 * LIST_ITEMS_MAX]),
            Self::Edits => Write::Fill(path, bag(EDITS_MAX, &json!(7))),
            Self::TenTimesTheEdits => Write::Fill(path, bag(10 * EDITS_MAX, &json!(7))),
            Self::Body => Write::Set(path, texts(BODY_BYTES_MAX)),
            Self::TenBodies => Write::Set(path, texts(10 * BODY_BYTES_MAX)),
            Self::DenseMessage => Write::set(&path, vec![7; 500_000]),
            Self::DenseBody => Write::set(&path, vec![7; BODY_BYTES_MAX / 2 - 1]),
        }
    }

    fn suits(self, way: WayIn) -> bool {
        match self {
            // Only these interfaces make the server parse JSON.
            Self::DenseMessage | Self::DenseBody => matches!(way, WayIn::Http | WayIn::Topic),
            // `set --stdin` makes a write of each line.
            Self::Edits | Self::TenTimesTheEdits => way != WayIn::CommandLine,
            _ => true,
        }
    }
}

#[tokio::test]
async fn an_owned_store_outlives_large_writes_by_each_way() {
    let loads = [
        Load::Value,
        Load::TenValues,
        Load::Edits,
        Load::Body,
        Load::DenseBody,
    ];
    outlives(Store::Owned, &loads).await;
}

#[tokio::test]
#[ignore = "takes minutes"]
async fn each_store_outlives_all_large_writes_by_each_way() {
    for store in Store::ALL {
        outlives(*store, Load::ALL).await;
    }
}

async fn outlives(store: Store, loads: &[Load]) {
    let mut failures = Vec::new();
    for &way in WayIn::ALL {
        if way == WayIn::Topic && store == Store::Strong {
            continue;
        }
        if way == WayIn::Topic && find_program("redis-server").is_none() {
            skip("redis-server is not installed");
            continue;
        }
        let server = Box::pin(Server::start(store, way)).await.unwrap();
        for load in loads.iter().filter(|load| load.suits(way)) {
            if let Err(error) = Box::pin(server.takes(way, *load)).await {
                let log = server.process.log();
                failures.push(format!(
                    "{store:?}, {way:?}, {load:?}: {error}\n{log:.2000}"
                ));
                break;
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

struct Server {
    client: Client,
    doors: Doors,
    process: TestNode,
    _broker: Option<Broker>,
    _dir: TempDir,
}

impl Server {
    async fn start(store: Store, way: WayIn) -> Result<Self> {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        fs::write(dir.path().join("rules"), FACTS)?;
        dhlrs::Identity::load_or_create(dir.path().join("root"))?;
        let start_redis = || {
            Broker::create(
                Setup::Redis,
                &dir.path().join("redis"),
                &Home::at(dir.path()),
            )
        };
        let redis_server = (way == WayIn::Topic).then(start_redis).transpose()?;
        let broker = redis_server
            .as_ref()
            .map(|server| server.endpoints()[0].url.as_str());
        let mut serve = Command::new("sh");
        serve
            .args([
                "-c",
                &format!("ulimit -d {MEMORY_KIB_MAX} && exec \"$0\" \"$@\""),
            ])
            .args([PROGRAM, "serve", "--data", "data", "--http", "127.0.0.1:0"])
            .args(options(store, way, broker)?.split(' '))
            .current_dir(&dir);
        let process = TestNode::spawn(&mut serve)?;
        let ReadyLine { name, url, .. } = process.ready()?;
        let mut urls = [url, process.listener(1)?.url];
        urls.sort();
        let (http, url) = (
            urls[0].trim_start_matches("http://").parse()?,
            urls[1].clone(),
        );
        let (node, redis) = (
            Client::node().connect(&url),
            Box::new(RedisTransport::new()),
        );
        let client = Client::start(node, store, redis, broker.unwrap_or_default()).await?;
        let rules = vec![
            client
                .node
                .handle(&format!("{name}/{WRITING_RULES}").parse()?),
        ];
        let doors = Doors {
            store: client.remote.clone(),
            url,
            http,
            rules,
        };
        Ok(Self {
            client,
            doors,
            process,
            _broker: redis_server,
            _dir: dir,
        })
    }

    async fn takes(&self, way: WayIn, load: Load) -> Result {
        let outcome = self.write(way, &load.write()).await?;
        outcome.must_name_a_limit()?;
        if matches!(load, Load::Value | Load::List) {
            ensure(
                outcome == Outcome::Applied,
                &format!("{outcome:?} within the limit"),
            )?;
        }
        let next = self
            .write(way, &Write::set("next", self.client.number()))
            .await?;
        ensure(
            next == Outcome::Applied,
            &format!("the next write: {next:?}"),
        )
    }

    /// Writes to an empty record, which then has all of the write or nothing.
    async fn write(&self, way: WayIn, write: &Write) -> Result<Outcome> {
        let (store, mut model) = (&self.doors.store, Tree(json!({})));
        until(async || Ok(store.remove(RECORD).await?)).await?;
        until(async || Ok(store.set_from(RECORD, &model.0).await?)).await?;
        let outcome = way.write(&self.client, &self.doors, &model, write).await?;
        if outcome == Outcome::Applied {
            model.apply(write);
        }
        let stored = until(async || read(store, RECORD).await).await?;
        stored.must_equal(&model, &format!("after {outcome:?}, the store"))?;
        Ok(outcome)
    }
}

/// The options of `dhlrs serve`, between spaces.
fn options(store: Store, way: WayIn, broker: Option<&str>) -> Result<String> {
    const PLAIN: &str = "--name n0/main --listen ws://127.0.0.1:0 --store main";
    let mut options = match store {
        Store::Owned => PLAIN.to_owned(),
        Store::Replicated => format!("{PLAIN}=replicated"),
        Store::Rooted => format!("{PLAIN}=replicated --root-key root"),
        Store::Strong => {
            let [port] = free_ports()?;
            format!("--cluster main --size 1 --peer 127.0.0.1:{port}")
        }
    };
    if way == WayIn::Rule {
        options += &format!(
            " --store {WRITING_RULES}=rules:rules,reacts={}",
            store.reacts()
        );
    }
    if let Some(broker) = broker {
        options += &format!(" --consume main/data.**={broker}/{COMMANDS}");
    }
    Ok(options)
}
