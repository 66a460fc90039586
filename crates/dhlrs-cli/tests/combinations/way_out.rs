//! The read interfaces. Each rebuilds the record from the data that it receives.

use std::time::Duration;

use dhlrs::transport::Keeps;
use dhlrs::{
    ChangeKind, FollowedSearch, FunctionError, Hit, NodeBuilder, Shown, StoreOptions, Watch,
    WatchEvent, WatchedChange,
};
use dhlrs_bag::Content;
use dhlrs_wire::ReadRow;
use serde_json::{Value as Json, json};
use tokio::time::timeout;

use crate::Result;
use crate::case::Case;
use crate::client::{ARRIVAL, Client, json_of, read, read_nodes, tree_of};
use crate::event::Event;
use crate::lists::{document, ranked, values_only};
use crate::model::{RECORD, Tree, in_record};
use crate::store::{BROKER, Site, Store};
use crate::waiting::until;
use crate::way_in::FACTS;

/// The name of the mirror, the forward's target, the topic or the rule store.
const OUT: &str = "out";

/// Concludes each value of the record with its path.
const RULES: &str = r#"
fact Seen(path, v) key path
rule "1" when f: At1(v != null) then emit Seen(path: f.a, v: f.v)
rule "2" when f: At2(v != null) then emit Seen(path: f.a + "." + f.b, v: f.v)
rule "3" when f: At3(v != null) then emit Seen(path: f.a + "." + f.b + "." + f.c, v: f.v)
rule "colour" when f: Attributes(colour != null) then emit Seen(path: "?colour", v: f.colour)
rule "size" when f: Attributes(size != null) then emit Seen(path: "?size", v: f.size)
"#;

/// Copies the conclusions of `RULES`. A half state is logged as a call.
const CHAINED: &str = r#"
fact First(path, v) at "first/Seen.*"
fact Seen(path, v) key path
rule "copy" when f: First() then emit Seen(path: f.path, v: f.v)
rule "half" when f: At1(v != null) not First(path == f.a) then call refuse(path: f.a)
"#;

row!(WayOut {
    /// A read over a link.
    Read,
    Watch,
    Mirror,
    Forward,
    Topic,
    Rule,
    /// Rules that read the store and the conclusions of other rules.
    ChainedRule,
    /// A live query over a link, which an index serves.
    LiveQuery,
});

impl WayOut {
    pub(crate) fn extend_store(self, store: StoreOptions) -> StoreOptions {
        match self {
            Self::Forward => store.forward("data.**", &format!("client/main/{OUT}/data")),
            Self::Topic => store.publish("data.**", &format!("{BROKER}/{OUT}")),
            Self::LiveQuery => store
                .index("data.*", "$label")
                .index(&format!("{RECORD}.*"), "$value"),
            _ => store,
        }
    }

    pub(crate) fn extend_node(self, node: NodeBuilder, store: Store) -> NodeBuilder {
        match self {
            Self::Rule => node.store(StoreOptions::rules(OUT, &format!("{FACTS}{RULES}"))),
            Self::ChainedRule => {
                let second =
                    StoreOptions::rules(OUT, &format!("{FACTS}{CHAINED}")).reacts(store.reacts());
                node.store(StoreOptions::rules("first", &format!("{FACTS}{RULES}")))
                    .store(second)
                    .function("refuse", async |_| Err(FunctionError::last("a half state")))
            }
            _ => node,
        }
    }

    pub(crate) fn extend_client(self, node: NodeBuilder, store: Store) -> NodeBuilder {
        match self {
            Self::Mirror => node.store(StoreOptions::mirror(
                OUT,
                &format!("{}/data", store.address()),
            )),
            Self::Forward => node.store(StoreOptions::owned(OUT)),
            _ => node,
        }
    }
}

pub(crate) struct Observer {
    case: Case,
    /// `None`: the read interface is not a watch.
    watch: Option<Watch>,
    /// `None`: the read interface is not a live query.
    results: Option<FollowedSearch>,
    /// The bag nodes of the record, by the changes of the watch or the last result.
    watched: Tree,
}

impl Observer {
    pub(crate) async fn start(case: Case, client: &Client) -> Result<Self> {
        let (mut watch, mut watched) = (None, Tree::default());
        if case.way_out == WayOut::Watch {
            watch = Some(until(async || Ok(client.remote.watch("data").await?)).await?);
            watched = until(async || read_nodes(&client.remote, RECORD).await).await?;
        }
        let mut results = None;
        if case.way_out == WayOut::LiveQuery {
            let search = || {
                client
                    .remote
                    .search("data.*")
                    .filter("$label == \"record\"")
            };
            results = Some(until(async || Ok(search().follow().await?)).await?);
        }
        Ok(Self {
            case,
            results,
            watch,
            watched,
        })
    }

    pub(crate) async fn must_show(&mut self, client: &Client, site: &Site, model: &Tree) -> Result {
        let case = self.case;
        let last = Tree(document(&self.watched.0));
        if self.results.is_some() && last.must_equal(model, "the last result").is_ok() {
            return Ok(());
        }
        until(async || {
            let shown = promised(case, &self.shown(client, site).await?);
            shown.must_equal(&promised(case, model), "the way out")
        })
        .await
    }

    async fn shown(&mut self, client: &Client, site: &Site) -> Result<Tree> {
        match self.case.way_out {
            WayOut::Read => read(&client.remote, RECORD).await,
            WayOut::Watch => self.follow(client).await,
            WayOut::Mirror | WayOut::Forward => read(&client.node.store(OUT).await?, RECORD).await,
            WayOut::LiveQuery => self.next_result().await,
            WayOut::Topic => published(client).await,
            WayOut::Rule | WayOut::ChainedRule => concluded(site).await,
        }
    }

    async fn next_result(&mut self) -> Result<Tree> {
        let next = timeout(
            Duration::from_secs(10),
            self.results.as_mut().unwrap().next(),
        )
        .await;
        if let Ok(hits) = next {
            self.watched = tree_of(
                hits.ok_or("the live query has ended")??
                    .records
                    .iter()
                    .flat_map(rows_of)
                    .collect(),
            );
        }
        Ok(Tree(document(&self.watched.0)))
    }

    /// Applies the events that have arrived.
    async fn follow(&mut self, client: &Client) -> Result<Tree> {
        while let Ok(event) = timeout(Duration::ZERO, self.watch.as_mut().unwrap().next()).await {
            match event {
                Some(WatchEvent::Changes(revision)) => {
                    for change in &revision.changes {
                        self.apply(client, change).await?;
                    }
                }
                // A restore begins another incarnation, and a restart may have no older changes.
                _ if matches!(self.case.event, Event::Restore | Event::Restart) => {
                    tracing::info!("the watch begins anew after {event:?}");
                    *self = Self::start(self.case, client).await?;
                }
                other => return Err(format!("the watch has a gap: {other:?}").into()),
            }
        }
        Ok(Tree(document(&ranked(&self.watched.0))))
    }

    async fn apply(&mut self, client: &Client, change: &WatchedChange) -> Result {
        let stored = async |path| until(async || read_nodes(&client.remote, path).await).await;
        let Some(path) = in_record(change.path.as_str()) else {
            if RECORD.starts_with(change.path.as_str()) {
                self.watched = stored(RECORD).await?;
            }
            return Ok(());
        };
        match (change.kind, &change.new) {
            (ChangeKind::Attributes | ChangeKind::Conflict | ChangeKind::Sort, _) => {}
            (ChangeKind::Move | ChangeKind::Rename, _) => {
                let from = in_record(change.old_path.as_ref().unwrap().as_str()).unwrap();
                let moved = self.watched.at(from).take();
                self.watched.remove(from);
                *self.watched.at(path) = moved;
            }
            (_, Shown::Absent) => self.watched.remove(path),
            (_, Shown::Scalar(value)) => *self.watched.at(path) = json_of(value),
            (ChangeKind::Insert, Shown::Branch { nodes: 0 }) => *self.watched.at(path) = json!({}),
            // A change does not carry the content of a whole bag.
            (_, Shown::Branch { .. }) => {
                *self.watched.at(path) = stored(change.path.as_str()).await?.0
            }
        }
        for attribute in change
            .attributes
            .iter()
            .filter(|own| own.name.as_str() != ARRIVAL)
        {
            let path = format!("{path}.?{}", attribute.name);
            match &attribute.new {
                Some(value) => *self.watched.at(&path) = json_of(value),
                None => self.watched.remove(&path),
            }
        }
        Ok(())
    }
}

fn rows_of(hit: &Hit) -> Vec<ReadRow> {
    let mut rows = vec![hit.row.clone()];
    if let Content::Branch(branch) = &hit.content {
        rows.extend(branch.rows().iter().cloned().map(|row| ReadRow {
            depth: row.depth + 1,
            name: row.label.to_string(),
            value: row.value,
            attributes: row.attributes,
            ..hit.row.clone()
        }));
    }
    rows
}

/// The part of a record that the read interface guarantees to deliver.
fn promised(case: Case, record: &Tree) -> Tree {
    match (case.way_out, case.event) {
        // The model and a topic describe a file differently, so its hash stands for it.
        (WayOut::Topic, _) => {
            let mut record = record.clone();
            for field in record
                .0
                .as_object_mut()
                .into_iter()
                .flat_map(|own| own.values_mut())
            {
                if let Some(hash) = field
                    .get(crate::model::BLOB)
                    .or(field.pointer("/$file/hash"))
                {
                    *field = hash.clone();
                }
            }
            Tree(values_only(&record.without_attributes().0))
        }
        (WayOut::Rule | WayOut::ChainedRule, _) => Tree(values_only(&record.0)),
        // A forward does not take back the changes that a restore has undone.
        (WayOut::Forward, Event::Restore) => {
            let mut record = record.clone();
            record.remove("other");
            record.remove("visits");
            record
        }
        _ => record.clone(),
    }
}

async fn published(client: &Client) -> Result<Tree> {
    let entries = client.entries(OUT, Keeps::Publication).await?.into_iter();
    let newest: std::collections::BTreeMap<_, _> =
        entries.map(|entry| (entry.key, entry.body)).collect();
    let mut tree = Tree::default();
    for (key, body) in newest {
        if let (Some(path), Some(body)) = (key.as_deref().and_then(in_record), body) {
            *tree.at(path) = serde_json::from_slice(&body)?;
        }
    }
    Ok(tree)
}

async fn concluded(site: &Site) -> Result<Tree> {
    let rules = site.home().other_store(OUT);
    // The bag stays when its calls have ended.
    assert!(
        rules.get("pending").await?.is_none(),
        "rules have seen a half state"
    );
    let conclusions = read(&rules, "Seen").await?.0;
    let mut tree = Tree::default();
    // A replica may keep a list of scalars as a bag. The rules then see its items too, but only the whole has an order.
    let is_whole = |seen: &&Json| {
        let items = seen["v"].as_array();
        items.is_some_and(|items| !items.contains(&Json::Null))
    };
    let mut all = Vec::from_iter(conclusions.as_object().ok_or("no conclusions")?.values());
    all.sort_by_key(is_whole);
    for seen in all {
        *tree.at(seen["path"].as_str().ok_or("a conclusion has no path")?) = seen["v"].clone();
    }
    Ok(tree)
}
