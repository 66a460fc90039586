//! The steps as calls of the primitives, in a cluster of one member. The path of a step is a key or a name.

use std::any::Any;
use std::collections::BTreeMap;

use dhlrs::cluster::DQueue;
use dhlrs::prelude::*;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};

use crate::{Outcome, Step, UNSUPPORTED};

const FILLS_AT_ONCE: usize = 64;
const DAY: Duration = Duration::from_hours(24);

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    counts: BTreeMap<String, u64>,
}

#[actor]
impl Tally {
    fn fill(&mut self, keys: u64) {
        self.counts.extend((0..keys).map(|n| (format!("k{n}"), n)));
    }

    fn count(&mut self) {
        *self.counts.entry("k0".into()).or_default() += 1;
    }

    #[read_only]
    fn size(&self) -> usize {
        self.counts.len()
    }
}

pub(crate) struct Primitives {
    cluster: Cluster,
    map: DHashMap<String, u64>,
    queue: DQueue<u64>,
    /// Guards of locks, and subscriptions.
    held: Vec<Box<dyn Any>>,
}

impl Primitives {
    pub(crate) async fn open(cluster: Cluster) -> Result<Self, ClusterError> {
        cluster.host::<Tally>().await?;
        Ok(Self {
            map: cluster.dhashmap("map").await?,
            queue: cluster.dqueue("queue").await?,
            held: Vec::new(),
            cluster,
        })
    }

    pub(crate) async fn execute(&mut self, step: &Step) -> Outcome {
        let (cluster, map, queue) = (&self.cluster, &self.map, &self.queue);
        let (name, number) = (step.path.as_str(), step.value.as_u64().unwrap_or(0));
        match step.op.as_str() {
            "fill" => self.fill(number).await?,
            "map.open" => _ = cluster.dhashmap::<String, u64>(name).await?,
            "map.get" => _ = map.get(name).await?,
            "map.len" => _ = map.len().await?,
            "map.keys" => _ = map.keys().await?,
            "map.entries" => _ = map.entries().await?,
            "map.watch" => _ = map.watch().await?,
            "map.insert" => _ = map.insert(name, number).await?,
            "map.expire" => _ = map.insert(name, number).ttl(DAY).await?,
            "map.compute" => _ = map.compute(name, |_| Some(number)).await?,
            "map.remove" => _ = map.remove(name).await?,
            "map.clear" => map.clear().await?,
            "lock.lock" => cluster.dlock(name).await?.lock().await?.unlock().await?,
            "lock.try" => _ = cluster.dlock(name).await?.try_lock().await?,
            "queue.counts" => _ = queue.counts().await?,
            "queue.dead" => _ = queue.dead(0..20).await?,
            "queue.push" => queue.push(number).await?,
            "queue.push_id" => _ = queue.push_with_id(name, number).await?,
            "queue.delay" => queue.push_after(number, DAY / 2).await?,
            "queue.cancel" => _ = queue.cancel(name).await?,
            "queue.ack" => queue.take().await?.ack().await?,
            "queue.fail" => queue.take().await?.fail("no").await?,
            "topic.pass" => {
                let topic = cluster.dpubsub::<u64>(name).await?;
                let mut inbox = topic.subscribe().await?;
                topic.publish(number).await?;
                inbox.recv().await?;
            }
            "topic.publish" => _ = cluster.dpubsub::<u64>(name).await?.publish(number).await?,
            "actor.write" => cluster.actor::<Tally>(name).count().await?,
            "actor.read" => _ = cluster.actor::<Tally>(name).size().await?,
            "actor.delete" => cluster.delete_actor::<Tally>(name).await?,
            _ => return Err(UNSUPPORTED.into()),
        }
        Ok(())
    }

    /// Adds `size` keys, ready jobs and delayed jobs, and a tenth as many of the other things.
    async fn fill(&mut self, size: u64) -> Outcome {
        let (cluster, map, queue) = (&self.cluster, &self.map, &self.queue);
        cluster.actor::<Tally>("large").fill(size / 10).await?;
        let add = async |n: u64| {
            let name = format!("o{n}");
            map.insert(&name, n).await?;
            queue.push(n).await?;
            queue.push_after_with_id(&name, n, DAY).await?;
            if n >= size / 10 {
                return Ok::<_, ClusterError>(None);
            }
            queue.take().await?.fail("no").await?;
            cluster.actor::<Tally>(&name).count().await?;
            let guard = cluster.dlock(&name).await?.lock().await?;
            let topic = cluster.dpubsub::<u64>(&name).await?;
            topic.publish(n).await?;
            let inbox = if n < size / 100 {
                Some(topic.subscribe().await?)
            } else {
                None
            };
            Ok(Some(Box::new((guard, inbox)) as Box<dyn Any>))
        };
        let added = stream::iter(0..size).map(&add);
        let held: Vec<_> = added.buffer_unordered(FILLS_AT_ONCE).try_collect().await?;
        self.held.extend(held.into_iter().flatten());
        Ok(())
    }
}
