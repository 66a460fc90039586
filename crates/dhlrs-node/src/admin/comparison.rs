//! Compares this member's access file with the files of the other cluster members. Applies their removals, and reports
//! all other differences.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_wire::ProblemKind;
use dhlrs_wire::access::KeyRights;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::access_file::AccessFile;
use super::first_copy;
use super::lines_by_key::LinesByKey;
use super::round::{Answer, NO_DIGEST, Round};
use crate::api::node_handle::NodeHandle;
use crate::mailbox::neighbours::Neighbours;

/// The pause between two comparison rounds. A new link ends the pause early.
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// A further pause, in which a newly linked member announces its name. It also limits how often new links can trigger a
/// round.
const LINK_PAUSE: Duration = Duration::from_millis(100);
/// How long a difference must last to be reported. A more recent difference may be an edit that is still propagating to
/// the other members.
const SETTLING_TIME: Duration = Duration::from_secs(2);

pub(super) struct Comparison {
    node: NodeHandle,
    links: watch::Receiver<Neighbours>,
    /// The round in flight. It runs separately from the admin task, which answers other members'
    /// rounds.
    round: JoinSet<Round>,
    /// For each member, the keys whose rights differ, and since when.
    differing: BTreeMap<NodeName, BTreeMap<PublicKey, Instant>>,
    /// The time since which this member has known a leader, and has had no access file. `None`: it has a file, or knows
    /// no leader.
    stalled_since: Option<Instant>,
}

impl Comparison {
    /// Only a member with an access file runs comparison rounds.
    pub(super) fn start(node: NodeHandle, file: Option<&AccessFile>) -> Self {
        let mut comparison = Self {
            links: node.shared.neighbours.clone(),
            node,
            round: JoinSet::new(),
            stalled_since: None,
            differing: BTreeMap::new(),
        };
        if let Some(file) = file.filter(|file| file.is_member) {
            comparison.begin_round(file);
        }
        comparison
    }

    /// Waits for the answers of the current round. Returns `None` if this node runs no rounds. This method is cancel
    /// safe.
    pub(super) async fn answers(&mut self) -> Option<Round> {
        self.round.join_next().await?.ok()
    }

    /// Ends a round, and begins the next one.
    pub(super) async fn conclude(&mut self, file: &mut AccessFile, round: Round) {
        self.obtain(file, &round).await;
        if file.is_awaited {
            return self.begin_round(file);
        }
        let mut earlier = std::mem::take(&mut self.differing);
        for (member, answer) in round.answers {
            let (obstacle, theirs) = match answer {
                Answer::Rights(theirs) => {
                    let author = format!("the member {member}");
                    let refusal = file.take_removals(&author, &theirs).await.err();
                    let why = refusal.map(|why| {
                        format!(
                            "its key removals are in effect here, but could not be saved in the \
                            access file: {why}"
                        )
                    });
                    (why, theirs)
                }
                Answer::Awaits => continue,
                Answer::NoFile => (
                    Some("it runs without --access".to_owned()),
                    KeyRights::default(),
                ),
            };
            let ours = file.text.rights();
            let (here, there) = (LinesByKey::new(&ours), LinesByKey::new(&theirs));
            let known = earlier.remove(&member).unwrap_or_default();
            let keys = self.settled(&member, here.differences(&there), &known);
            let names = Vec::from_iter(keys.iter().map(|&key| {
                let name = here.name(key).or_else(|| there.name(key));
                name.map_or_else(|| key.to_string(), |name| name.to_string())
            }));
            let cause = obstacle.map(|why| format!(" ({why})")).unwrap_or_default();
            let message = format!(
                "the rights of {} differ between this member and {member}{cause}",
                names.join(", ")
            );
            self.report(&member, (!names.is_empty()).then_some(message))
                .await;
        }
        for member in earlier.keys() {
            self.report(member, None).await;
        }
        self.begin_round(file);
    }

    /// Tries to get an awaited file, and reports a lasting obstacle.
    async fn obtain(&mut self, file: &mut AccessFile, round: &Round) {
        let own = self.node.name();
        let obstacle = if file.is_awaited {
            first_copy::obtain(file, own, round).await.err()
        } else {
            None
        };
        // A missing leader is a problem of its own.
        let obstacle = obstacle.filter(|_| round.leader.is_some());
        let since = self.stalled_since.take();
        self.stalled_since = obstacle
            .as_ref()
            .map(|_| since.unwrap_or_else(Instant::now));
        if since.is_some_and(|since| since.elapsed() >= SETTLING_TIME) {
            let path = file.path().display();
            let message = obstacle.map(|why| {
                format!("this member is not ready until it has copied an access file, or you create {path}: {why}")
            });
            self.report(own, message).await;
        }
    }

    /// Records the keys whose rights differ at a member. Returns the keys that have differed for [`SETTLING_TIME`].
    fn settled(
        &mut self,
        member: &NodeName,
        mut keys: BTreeSet<PublicKey>,
        known: &BTreeMap<PublicKey, Instant>,
    ) -> BTreeSet<PublicKey> {
        let now = Instant::now();
        let since = |key: &PublicKey| known.get(key).copied().unwrap_or(now);
        let times = keys.iter().map(|key| (*key, since(key))).collect();
        self.differing.insert(member.clone(), times);
        keys.retain(|key| now - since(key) >= SETTLING_TIME);
        keys
    }

    async fn report(&self, member: &NodeName, message: Option<String>) {
        self.node
            .shared
            .report_problem(ProblemKind::RightsDiffer, member.to_string(), message)
            .await;
    }

    fn begin_round(&mut self, file: &AccessFile) {
        let (digest, pause) = if file.is_awaited {
            (NO_DIGEST, Duration::ZERO)
        } else {
            (file.digest, ROUND_PAUSE)
        };
        let (node, mut links) = (self.node.clone(), self.links.clone());
        self.links.mark_unchanged();
        self.round.spawn(async move {
            let _ = timeout(pause, links.changed()).await;
            sleep(LINK_PAUSE).await;
            Round::run(&node, digest).await
        });
    }
}
