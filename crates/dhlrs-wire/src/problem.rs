//! Problems: the conditions of a process that may need an operator.

use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The maximum number of problems of one kind that a report lists. Further problems are only counted.
const PROBLEMS_PER_KIND_MAX: u64 = 32;
/// The maximum number of problems in a received report.
const PROBLEMS_MAX: usize = 4_096;
/// The maximum length of a problem's message, in bytes. Longer messages are truncated.
const PROBLEM_BYTES_MAX: usize = 512;

/// A current condition that may need an operator. Problems are derived from the state of each component, so a problem
/// disappears when its cause does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The machine-readable kind.
    pub kind: ProblemKind,
    /// The name of the affected store. `None`: the problem concerns the whole process.
    pub store: Option<String>,
    /// A human-readable description of the affected component and the cause. May contain arbitrary user-supplied text.
    pub message: String,
    /// The next step for an operator.
    pub remedy: String,
}

impl Problem {
    /// Creates a problem with the default remedy for its kind.
    #[must_use]
    pub fn new(kind: ProblemKind, message: impl Into<String>) -> Self {
        let mut message = message.into();
        if message.len() > PROBLEM_BYTES_MAX {
            message.truncate(message.floor_char_boundary(PROBLEM_BYTES_MAX - '…'.len_utf8()));
            message.push('…');
        }
        Self {
            kind,
            store: None,
            message,
            remedy: kind.remedy().to_owned(),
        }
    }

    /// Sets the affected store.
    #[must_use]
    pub fn in_store(mut self, store: &str) -> Self {
        self.store = Some(store.to_owned());
        self
    }
}

/// The problems of a process. The limit is per kind, so that a flood of one kind cannot hide other kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problems {
    #[serde(deserialize_with = "bounded_vec::<_, _, PROBLEMS_MAX>")]
    listed: Vec<Problem>,
    /// The count per kind.
    #[serde(deserialize_with = "bounded_vec::<_, _, PROBLEMS_MAX>")]
    counts: Vec<(ProblemKind, u64)>,
}

impl Problems {
    /// The first 32 problems of each kind.
    #[must_use]
    pub fn listed(&self) -> &[Problem] {
        &self.listed
    }

    /// The number of problems of each kind, listed or not. A kind without problems has 0.
    pub fn counts(&self) -> impl Iterator<Item = (ProblemKind, u64)> {
        ProblemKind::ALL
            .iter()
            .map(|kind| (*kind, self.count(*kind)))
    }

    /// Returns the number of problems that are counted but not listed.
    #[must_use]
    pub fn unlisted(&self) -> u64 {
        let total = self
            .counts()
            .map(|(_, count)| count)
            .fold(0, u64::saturating_add);
        total.saturating_sub(self.listed.len() as u64)
    }

    fn count(&self, kind: ProblemKind) -> u64 {
        let of_kind = self.counts.iter().find(|(listed, _)| *listed == kind);
        of_kind.map_or(0, |(_, count)| *count)
    }
}

impl Extend<Problem> for Problems {
    fn extend<I: IntoIterator<Item = Problem>>(&mut self, problems: I) {
        for problem in problems {
            match self
                .counts
                .iter_mut()
                .find(|(kind, _)| *kind == problem.kind)
            {
                Some((_, count)) => *count += 1,
                None => self.counts.push((problem.kind, 1)),
            }
            if self.count(problem.kind) <= PROBLEMS_PER_KIND_MAX {
                self.listed.push(problem);
            }
        }
    }
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $variant:ident, $name:literal, $remedy:literal;)*) => {
        /// The kind of a [`Problem`]. It is encoded by name, which is also its form in JSON.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ProblemKind {
            $($(#[$doc])* $variant,)*
        }

        impl ProblemKind {
            const ALL: &[Self] = &[$(Self::$variant),*];

            /// The name in JSON and in the labels of metrics.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            const fn remedy(self) -> &'static str {
                match self {
                    $(Self::$variant => $remedy,)*
                }
            }
        }
    };
}

kinds! {
    /// A store cannot write its log, and rejects all writes.
    StoreFenced, "store_fenced",
        "free up space on the disk, or repair the disk; the node retries automatically";
    /// The last checkpoint of a store failed, so its log grows.
    CheckpointFailing, "checkpoint_failing",
        "free up space on the disk, or repair the disk, then run `dhlrs checkpoint`; a member of a cluster retries automatically";
    /// Some writes to a replica were voided, and are kept as drafts until they are applied or dropped.
    DraftsWaiting, "drafts_waiting",
        "list the drafts with `dhlrs drafts list '//STORE'`, then apply or drop them";
    /// The root of a replicated store has revoked this node's key.
    KeyRevoked, "key_revoked",
        "join again with a new invitation, from `dhlrs invite NAME` at the root-key node";
    /// The control log has forked. This separates the replica from a neighbour, or stops the root key from writing control
    /// records.
    ControlForked, "control_forked",
        "for each replica that does not sync with the root-key node, run `dhlrs invite NAME` at the root-key node, and \
         join again with the new invitation";
    /// Reported by the root-key node: a replica is on a different branch of the control log.
    CopyCutOff, "copy_cut_off",
        "give that replica a new invitation under its existing name, with `dhlrs invite NAME`; the replica keeps its records";
    /// The root key's node writes nothing until its control log is adopted.
    AdoptionAwaited, "adoption_awaited",
        "wait until the replicas listed by `dhlrs feeds '//STORE'` have connected, then run `dhlrs control adopt '//STORE'`";
    /// A replica's feed was closed, and the replica is still waiting for a new feed.
    FeedAwaited, "feed_awaited",
        "connect this replica to the root-key node; if the problem persists, read the status of that node";
    /// Two processes use the same key, and take over each other's link or feed.
    KeyInUse, "key_in_use",
        "let each of the two nodes sync while the other is stopped; then replace one of them with an empty replica, which needs a new invitation under another name";
    /// A neighbour has a store of the same name with a different root key, so the two stores do not sync.
    RootMismatch, "root_mismatch",
        "create a new invitation for the replica that has the wrong root key; or export its store, and import it into a new store with the right root=KEY";
    /// A replica has reached its feed limit, and accepts no new feeds.
    ReplicaFull, "replica_full",
        "export the store, and import it into a new store";
    /// The local clock is years away from the timestamps of a replica's changes.
    ClockWrong, "clock_wrong",
        "check the clocks of this machine and of the other authors; to get rid of wrong timestamps, export the store and \
         import it into a new one";
    /// A merge policy is bound to a path, but this process lacks the policy's function.
    PolicyWithoutFunction, "policy_without_function",
        "register the function in the program, or bind another policy with `dhlrs policy`";
    /// A merge policy is bound to the path of a bag. Policies have no effect on bags.
    PolicyOnBag, "policy_on_bag",
        "bind the policy to the values in the bag, or write the bag as one value";
    /// The target of a forward is not accepting the forwarded changes.
    ForwardWaiting, "forward_waiting",
        "check that the target is running, is connected and accepts writes from this node";
    /// A forward has lost changes, and has stopped sending.
    ForwardStopped, "forward_stopped",
        "run `dhlrs forward repair`; in a cluster, first try `dhlrs cluster drain` at the leader, since another member may have the changes";
    /// A saved forward collects changes and sends none, because the start has omitted it.
    ForwardPaused, "forward_paused",
        "restart the node with that --forward; to end the forward and drop its backlog, run `dhlrs setup drop forward` and restart";
    /// The target of a forward may lack changes.
    ForwardGap, "forward_gap",
        "send the current values with `dhlrs forward repair`, or accept the gap with `dhlrs forward dismiss`";
    /// An archive has moved records of an earlier source, because a new source has written different ones.
    RecordsMoved, "records_moved",
        "compare each moved record with the one that has taken its label, then run `dhlrs forward dismiss`";
    /// A topic is missing changes that should have been published to it.
    TopicGap, "topic_gap",
        "check whether the readers of the topic need the lost changes, then run `dhlrs forward dismiss` or `dhlrs forward repair`";
    /// The backlog of a forward or a publication has reached half of its size limit.
    BacklogLarge, "backlog_large",
        "reconnect the target, or raise --backlog-max and free up space on the disk; beyond the limit, the oldest changes are dropped";
    /// A store cannot write or read the files of its backlogs.
    SpoolFailing, "spool_failing",
        "free up space on the disk, or repair the disk; the node retries automatically";
    /// A topic waits for its broker or its store.
    TopicWaiting, "topic_waiting",
        "check the broker and the store; the node retries automatically";
    /// Publishing to a topic or consuming from it has stopped.
    TopicStopped, "topic_stopped",
        "remove the cause, then restart the node";
    /// A saved topic is not used, because the start has omitted it.
    TopicPaused, "topic_paused",
        "restart the node with the option that `dhlrs setup list` shows; to end it, run `dhlrs setup drop` and restart";
    /// Within the last day, an MQTT message was refused or may have been missed, or a topic has dropped unread commands.
    MessagesLost, "messages_lost",
        "if the message names no remedy, correct the sender, the published record or the option; the log names each refused topic";
    /// A mirror is incomplete, stale, or cannot follow its source.
    MirrorFailing, "mirror_failing",
        "if the message names no remedy, check that the source is running and is connected; `dhlrs mirror` has the details";
    /// A rule has exceeded its limit on reactions or on matches, or all rules of a store are out of service.
    RuleStopped, "rule_stopped",
        "correct the rules or their sources; `dhlrs rules status` has the details";
    /// Reactions of rules wait or fail.
    RulesDegraded, "rules_degraded",
        "check the functions and sources of the rules; `dhlrs rules status` has the details";
    /// A member of a cluster knows no leader.
    NoLeader, "no_leader",
        "start or reconnect a majority of the members, all with the same secret; if their disks are lost, see `dhlrs cluster recover`";
    /// A cluster has fewer running voters than it should.
    MemberMissing, "member_missing",
        "start the missing member, or a replacement; if it runs, compare the secrets and read its log";
    /// A connected process cannot join the cluster.
    MemberMismatch, "member_mismatch",
        "stop that process, or give it the cluster's version and options and an empty directory";
    /// Another cluster member has different options from this member.
    MemberOptions, "member_options",
        "restart the members one by one, with the same options; compare their saved options with `dhlrs setup list`, and drop the unwanted ones";
    /// The disk of a member, or the link to it, is too slow for the election timeout.
    MemberSlow, "member_slow",
        "give all members a longer --election-timeout, or start the affected member with --never-vote";
    /// Another member's clock differs from this member's clock.
    ClockSkew, "clock_skew",
        "set the clocks, preferably with NTP, before you restart a member: start-up, the keys of maps and delayed jobs depend on the wall clock";
    /// A member has lost entries that it had acknowledged.
    DiskRolledBack, "disk_rolled_back",
        "the member catches up automatically; in future, never start a member from a disk snapshot or a backup: use an empty directory";
    /// A member's disk is nearly full, with room only for removals and a checkpoint.
    DiskLow, "disk_low",
        "remove data from the store, or free up space on the disk; writes resume automatically";
    /// A queue of a cluster has dead letters: jobs that are no longer retried.
    JobsDead, "jobs_dead",
        "read the attribute `error` of each dead letter, then revive or remove the job";
    /// A method of an actor still runs after its caller has timed out.
    ActorStuck, "actor_stuck",
        "restart this process, and set a deadline for the actor host";
    /// The node is not connected to one of its `--connect` URLs.
    LinkDown, "link_down",
        "check the URL, the network and the remote node; this node retries automatically";
    /// Within the last two minutes, a peer was refused because it has another protocol version.
    OtherVersion, "other_version",
        "restart the older node with the newer program; a cluster resumes once a majority has one version, without `dhlrs cluster recover`";
    /// A listener accepts no connections.
    ListenerDown, "listener_down",
        "check the broker or daemon at this URL";
    /// The radio airtime budget is too low to send any changes.
    BudgetTooLow, "budget_too_low",
        "raise ?budget=, or link this node to fewer nodes";
    /// A node of the radio mesh is in range, but no link to it can be established.
    MeshRefusal, "mesh_refusal",
        "start the two nodes with different --name values, each with --allow for the other's key; or use another ?mesh=";
    /// A changed file with keys, tokens or a certificate could not be reloaded.
    FileRefused, "file_refused", "correct the file; until then, the node uses its previous content";
    /// An access file has lines that have not become rights of the cluster.
    RightsNotAdopted, "rights_not_adopted", "give each line that is right with `dhlrs access add`, and delete the others from an access file";
    /// The key of the peer at a `--connect` URL has changed.
    KeyChanged, "key_changed", "if the new key is right, put it into the URL as ?key=KEY, and restart this node";
    /// A neighbour with read-only access to a replicated store has changes that this node refuses.
    EventsRefused, "events_refused", "give the peer's key write access with `dhlrs access add`, or export the peer's replica and replace it with an empty one";
    /// A neighbour has a replica of a replicated store, but lacks access to the whole store.
    CopyRefused, "copy_refused", "give the peer's key access to the store with `dhlrs access add`, or delete that replica while its node is stopped";
    /// At the root-key node, a key has a grant that exceeds its rights in the access file.
    GrantUnlisted, "grant_unlisted", "end the grant with `dhlrs revoke`, narrow it with `dhlrs grant`, or give the key these rights with `dhlrs access add`";
    /// A joining node cannot set up the stores that its inviter offers.
    JoinIncomplete, "join_incomplete", "compare the stores of both nodes, and read the inviting node's log; this node retries automatically";
    /// Old files in the history of the stores are not deleted.
    HistoryStuck, "history_stuck", "start with --keep-history, or delete the `history` directories in the data directory";
    /// The principals that another replica sent are forged, or cannot be saved.
    PrincipalsRefused, "principals_refused", "check the node or the disk that the message names; the changes themselves are not affected";
    /// The keys of an issuer of JWTs cannot be fetched.
    JwksFailing, "jwks_failing", "check the provider and the `jwks` line; this node uses the keys that it already has, and retries automatically";
    /// A replica has little or no room for the open conflicts of compacted history.
    ConflictsFull, "conflicts_full", "resolve the conflicts that `dhlrs conflicts '//STORE'` lists; the next compaction frees their space";
    /// Edits of this replica have lost to a removal of their record, or to another text.
    EditsOverruled, "edits_overruled", "`dhlrs conflicts '//STORE'` lists them; restore or dismiss a record with that command, and choose a text with `dhlrs set --confirm`";
    /// A replica that is configured to fetch all attachments cannot fetch some of them.
    AttachmentsMissing, "attachments_missing",
        "`dhlrs attachments missing '//STORE'` lists the files; connect a replica that has them, attach them again, or remove their bag nodes";
    /// The stores of this node, or of another member, need 80 % of its memory limit.
    MemoryLow, "memory_low",
        "remove data, or give the node more memory and a larger --memory-max";
    /// The stores of this node, or of another member, have reached its memory limit.
    MemoryFull, "memory_full",
        "remove data, and writes resume automatically; or give the node more memory and a larger --memory-max";
    /// Within the last day, a full store has refused writes of triggers.
    TriggerRefused, "trigger_refused",
        "free up space in the store, then write the missing values yourself: a trigger does not fire again";
    /// Within the last day, a check has refused a change of a forward, a rule or a trigger.
    ChangesRefused, "changes_refused",
        "correct the writer or the check, then write the whole records again; for a forward, run `dhlrs forward repair`, because its later changes do not resend the refused fields";
    /// Stored records fail a check.
    RecordsFailing, "records_failing",
        "correct or remove the records; until then, the store refuses any change to such a record that leaves it failing the check";
    /// The cluster stores actors of a type that no member hosts.
    ActorsUnhosted, "actors_unhosted",
        "start a member that hosts this type; if it was renamed, give it #[actor(name = \"OLD\")]; if it is obsolete, remove that path";
}

impl Serialize for ProblemKind {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for ProblemKind {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let name = <&str>::deserialize(from)?;
        let kind = Self::ALL.iter().copied().find(|kind| kind.name() == name);
        kind.ok_or_else(|| serde::de::Error::custom("unknown kind of problem"))
    }
}
