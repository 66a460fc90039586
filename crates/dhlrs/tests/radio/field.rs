//! A base and its teams.

use std::time::Duration;

use dhlrs::reticulum::{Radio, Station};
use dhlrs::{
    Identity, Node, NodeBuilder, NodeHandle, ReticulumIdentity, StoreHandle, StoreOptions,
};
use tokio::time::{Instant, sleep};

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const HOUR: Duration = Duration::from_secs(3_600);

/// A node with the replicated store `field`, and the owned store `own`.
pub(crate) struct Site {
    pub(crate) node: Node,
    pub(crate) station: Station,
    pub(crate) field: StoreHandle,
    pub(crate) own: StoreHandle,
}

pub(crate) fn identity(number: u8) -> Identity {
    Identity::from_seed([number; 32])
}

/// The URL of the base.
pub(crate) fn base_url() -> String {
    let base = identity(0);
    format!(
        "rns://radio/{}?key={}",
        base.reticulum().address(),
        base.key()
    )
}

impl Site {
    pub(crate) async fn base(radio: &Radio) -> Self {
        let own = StoreOptions::owned("own");
        Self::start(radio, 0, |node| {
            node.listen("rns://radio").allow_any().store(own)
        })
        .await
    }

    /// It forwards `out` to `in` at the base.
    pub(crate) async fn team(radio: &Radio, number: u8) -> Self {
        let own = StoreOptions::owned("own").forward("out.**", "n0/main/own/in");
        Self::start(radio, number, |node| node.connect(base_url()).store(own)).await
    }

    /// A node that knows no address, and allows the keys of the first ten. `options` follow the name of the mesh.
    pub(crate) async fn in_mesh(radio: &Radio, number: u8, options: &str) -> Self {
        Self::start(radio, number, |node| {
            let node = (0..10).fold(node, |node, other| node.allow(identity(other).key(), None));
            node.listen(format!("rns://radio?mesh=valley{options}"))
                .store(StoreOptions::owned("own"))
        })
        .await
    }

    /// Stops without a word on the air.
    pub(crate) async fn crash(self) {
        self.station.set_in_range(false);
        self.node.shutdown().await;
        sleep(Duration::from_secs(5)).await;
    }

    pub(crate) fn links(&self) -> usize {
        NodeHandle::from(&self.node).links().len()
    }

    pub(crate) async fn problems(&self) -> Vec<&'static str> {
        let report = NodeHandle::from(&self.node)
            .report_of(None, true)
            .await
            .unwrap();
        report
            .problems
            .listed()
            .iter()
            .map(|problem| problem.kind.name())
            .collect()
    }

    pub(crate) async fn start(
        radio: &Radio,
        number: u8,
        more: impl FnOnce(NodeBuilder) -> NodeBuilder,
    ) -> Self {
        let station = radio.station();
        let node = Node::builder(format!("n{number}/main").parse().unwrap())
            .identity(identity(number))
            .transport("rns", identity(number).reticulum().on(station.clone()))
            .store(StoreOptions::replicated("field"));
        let node = more(node).start().await.unwrap();
        Self {
            field: node.store("field").await.unwrap(),
            own: node.store("own").await.unwrap(),
            node,
            station,
        }
    }

    pub(crate) fn at_base(&self) -> StoreHandle {
        self.node.remote(&"n0/main/own".parse().unwrap())
    }
}

pub(crate) async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let begun = Instant::now();
    while !holds().await {
        assert!(begun.elapsed() < 24 * HOUR, "never: {what}");
        sleep(Duration::from_secs(1)).await;
    }
}

pub(crate) async fn arrives(store: &StoreHandle, path: &str) {
    until(path, async || store.get(path).await.unwrap().is_some()).await;
}

pub(crate) async fn become_equal(sites: &[&Site]) {
    let state = async |site: &Site| site.field.feeds().await.unwrap().state_hash;
    let are_equal = async || {
        for pair in sites.windows(2) {
            if state(pair[0]).await != state(pair[1]).await {
                return false;
            }
        }
        true
    };
    until("equal states", are_equal).await;
}

/// Both make 100 sets during an hour out of range.
pub(crate) async fn work_apart(base: &Site, team: &Site) {
    team.station.set_in_range(false);
    for number in 0..100 {
        base.field
            .set(format!("b{number}.depth"), number)
            .await
            .unwrap();
        team.field
            .set(format!("t{number}.depth"), number)
            .await
            .unwrap();
        sleep(HOUR / 100).await;
    }
    team.station.set_in_range(true);
}

/// The time that a step takes, and its bytes on the air, with the acknowledgements of the next minute.
pub(crate) async fn cost(radio: &Radio, step: impl Future<Output = ()>) -> (Duration, u64) {
    let (begun, before) = (Instant::now(), radio.sent_bytes());
    step.await;
    let took = begun.elapsed();
    sleep(MINUTE).await;
    (took, radio.sent_bytes() - before)
}

/// Bytes that cannot be compressed.
pub(crate) fn noise(bytes: usize) -> Vec<u8> {
    let mut noise = vec![0; bytes];
    blake3::Hasher::new().finalize_xof().fill(&mut noise);
    noise
}

/// The time that a new value takes from one copy to another.
pub(crate) async fn travel_time(from: &StoreHandle, to: &StoreHandle, path: &str) -> Duration {
    let begun = Instant::now();
    from.set(path, 1).await.unwrap();
    arrives(to, path).await;
    begun.elapsed()
}

pub(crate) async fn fetched(store: &StoreHandle, path: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.fetch(path, &mut bytes).await.unwrap();
    bytes
}

/// Writes 100 records of a survey, one by one.
pub(crate) async fn survey(store: &StoreHandle) {
    for number in 0..100 {
        store
            .set(format!("records.R-{number}.fields.status"), "OPENED")
            .await
            .unwrap();
        sleep(HOUR / 100).await;
    }
}
