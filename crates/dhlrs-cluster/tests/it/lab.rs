//! Members on one thread with a paused clock, over `MemoryBus` and `MemoryVfs`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterConfig, Prepared};
use dhlrs_node::{Node, NodeBuilder, StoreHandle};
use dhlrs_storage::{MemoryVfs, Survival};
use dhlrs_transport::{MemoryBus, MemoryEndpoint, MemoryLink};
use dhlrs_wire::Status;
use tokio::time::{Instant, sleep, timeout};

/// The places at which members may run.
pub(crate) const PLACES: usize = 6;
const SECRET: &str = "a secret of more than thirty-two characters";

pub(crate) async fn wait_ms(ms: u64) {
    sleep(Duration::from_millis(ms)).await;
}

/// Waits for a future, for at most two minutes.
pub(crate) async fn soon<T>(future: impl IntoFuture<Output = T>) -> T {
    timeout(Duration::from_secs(120), future).await.unwrap()
}

/// Waits until something holds, for at most two minutes.
pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed().as_secs() < 120, "never: {what}");
        wait_ms(20).await;
    }
}

type Configure = Box<dyn Fn(ClusterConfig) -> ClusterConfig>;

pub(crate) struct Lab {
    bus: MemoryBus,
    pub(crate) members: BTreeMap<usize, Cluster>,
    pub(crate) disks: BTreeMap<usize, MemoryVfs>,
    configure: Configure,
    reported: Arc<Mutex<Vec<String>>>,
}

impl Lab {
    pub(crate) async fn of_three() -> Self {
        Self::with(|config| config).await
    }

    /// Three members that are ready.
    pub(crate) async fn with(configure: impl Fn(ClusterConfig) -> ClusterConfig + 'static) -> Self {
        let mut lab = Self {
            bus: MemoryBus::new(),
            members: BTreeMap::new(),
            disks: BTreeMap::new(),
            configure: Box::new(configure),
            reported: Arc::default(),
        };
        for at in 0..3 {
            lab.start(at).await;
        }
        lab.ready().await;
        lab
    }

    pub(crate) fn configure(
        &mut self,
        configure: impl Fn(ClusterConfig) -> ClusterConfig + 'static,
    ) {
        self.configure = Box::new(configure);
    }

    pub(crate) fn endpoint(&self, at: usize) -> MemoryEndpoint {
        self.bus.endpoint(&format!("m{at}")).unwrap()
    }

    /// Starts a member, and does not wait for it.
    pub(crate) async fn start(&mut self, at: usize) {
        let (endpoint, reported) = (self.endpoint(at), self.reported.clone());
        let config = ClusterConfig::new("shop")
            .size(3)
            .secret(SECRET)
            .data("data")
            .peers((0..PLACES).map(|other| format!("memory://m{other}")))
            .listen(format!("memory://m{at}"))
            .disk(self.disks.entry(at).or_default().clone())
            .report(move |line| reported.lock().unwrap().push(line.to_owned()))
            .node(|node| node.transport("memory", endpoint));
        let mut prepared = Prepared::open((self.configure)(config)).await.unwrap();
        let builder = prepared.node_builder();
        self.members
            .insert(at, prepared.spawn(builder).await.unwrap());
    }

    pub(crate) async fn ready(&self) {
        for member in self.members.values() {
            let ready = timeout(Duration::from_secs(120), member.ready()).await;
            assert!(
                matches!(ready, Ok(Ok(()))),
                "{ready:?}: {:#?}",
                self.states()
            );
        }
    }

    /// Closes a member, and starts it again with its disk.
    pub(crate) async fn restart(&mut self, at: usize) {
        self[at].close().await;
        self.start(at).await;
        self.ready().await;
    }

    /// The number of lines with this text that all members have reported.
    pub(crate) fn reports(&self, text: &str) -> usize {
        self.reported
            .lock()
            .unwrap()
            .iter()
            .filter(|line| line.contains(text))
            .count()
    }

    pub(crate) fn states(&self) -> Vec<String> {
        self.members
            .iter()
            .map(|(at, member)| format!("{at}: {}", member.state()))
            .collect()
    }

    /// Ends a member with a loss of power. Clones of it must be dropped too.
    pub(crate) async fn crash(&mut self, at: usize, survival: Survival) {
        self.lines(at).for_each(|line| line.cut());
        let disk = self.disks[&at].duplicate();
        disk.set_capacity_bytes(None);
        disk.power_loss(survival);
        self.disks.insert(at, disk);
        self.members.remove(&at);
        wait_ms(1).await;
        self.lines(at).for_each(|line| line.heal());
    }

    pub(crate) fn line(&self, one: usize, other: usize) -> MemoryLink {
        self.bus.link(&format!("m{one}"), &format!("m{other}"))
    }

    /// The lines of a member to the other members, and to the client.
    pub(crate) fn lines(&self, at: usize) -> impl Iterator<Item = MemoryLink> {
        (0..=PLACES)
            .filter(move |other| *other != at)
            .map(move |other| self.line(at, other))
    }

    /// Lets nothing through from or to a member, and loses nothing: to the others, it is paused.
    pub(crate) fn stall(&self, at: usize) {
        self.lines(at).for_each(|line| line.stall());
    }

    pub(crate) fn heal(&self) {
        (0..PLACES)
            .flat_map(|at| self.lines(at))
            .for_each(|line| line.heal());
    }

    pub(crate) fn leader(&self) -> usize {
        *self
            .members
            .iter()
            .find(|(_, member)| member.is_leader())
            .unwrap()
            .0
    }

    /// The first three members, with the leader first.
    pub(crate) fn by_role(&self) -> [usize; 3] {
        [0, 1, 2].map(|step| (self.leader() + step) % 3)
    }

    /// A client that is linked with these members.
    pub(crate) async fn client(&self, members: &[usize]) -> (Node, StoreHandle) {
        self.outsider(members, |node| node.client(true)).await
    }

    /// A node that is linked with these members, and is none itself.
    pub(crate) async fn outsider(
        &self,
        members: &[usize],
        extend: fn(NodeBuilder) -> NodeBuilder,
    ) -> (Node, StoreHandle) {
        let mut builder = extend(Node::builder("client/1".parse().unwrap()))
            .transport("memory", self.endpoint(PLACES));
        for at in members {
            builder = builder.connect(format!("memory://m{at}"));
        }
        let node = builder
            .identity(dhlrs_cluster::identity_of_secret(SECRET).unwrap())
            .start()
            .await
            .unwrap();
        let store = node.store("shop/any/shop").await.unwrap();
        (node, store)
    }

    pub(crate) async fn report(&self, at: usize) -> Status {
        self[at]
            .node()
            .unwrap()
            .report_of(None, true)
            .await
            .unwrap()
    }

    /// The kinds of the problems that a member lists.
    pub(crate) async fn problems(&self, at: usize) -> Vec<&'static str> {
        self.report(at)
            .await
            .problems
            .listed()
            .iter()
            .map(|problem| problem.kind.name())
            .collect()
    }

    /// The labels in a bag of a member's local copy.
    pub(crate) fn labels(&self, at: usize, path: &str) -> Vec<String> {
        let (tree, _) = self[at].store().published().unwrap();
        let children = tree
            .node(&path.parse().unwrap())
            .into_iter()
            .flat_map(|bag| bag.children());
        children.map(|child| child.label().to_string()).collect()
    }
}

impl std::ops::Index<usize> for Lab {
    type Output = Cluster;

    fn index(&self, at: usize) -> &Cluster {
        &self.members[&at]
    }
}
