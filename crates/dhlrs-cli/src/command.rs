//! The commands and their arguments, with the texts of `--help`.

mod access;
mod backup;
mod blob;
mod client;
mod cluster;
mod control;
mod examples;
mod expiry;
mod forward;
mod groups;
mod http;
mod merging;
mod meshlog;
mod radio;
mod read;
mod replica;
mod rules;
mod search;
mod serve;
mod store;
mod wait;
mod write;

use std::path::PathBuf;

use clap::{Parser, Subcommand};

pub use access::{AccessAction, AccessArgs, AddStoreArgs, InviteArgs};
pub use backup::{BackupArgs, RestoreArgs};
pub use blob::{AttachArgs, AttachmentsAction, AttachmentsArgs, FetchArgs};
pub(crate) use client::named_url;
pub use client::{ClientArgs, DEFAULT_URL, URL_VARIABLE};
pub use cluster::{ClusterAction, ClusterArgs, MemberArgs};
pub use control::{AuthorArgs, ControlAction, ControlArgs, GrantArgs, Prefix};
pub use expiry::{ExpireArgs, LockArgs, LockedArgs};
pub use forward::{ForwardAction, ForwardArgs};
pub use groups::grouped;
pub use http::HttpArgs;
pub use merging::{AddArgs, AppendArgs, PolicyAction, PolicyArgs};
pub use meshlog::MeshlogArgs;
pub use radio::{RadioAction, RadioArgs};
pub use read::{
    ExportArgs, ExportFormat, GetArgs, ListArgs, LookArgs, QueryArgs, ReadArgs, ViewArgs, WatchArgs,
};
pub use replica::{
    DraftsAction, DraftsArgs, EmitArgs, FeedsArgs, LogArgs, RecordAction, RecordArgs, StoreArgs,
    SyncArgs,
};
pub use rules::{RulesAction, RulesArgs};
pub use search::{ChoiceArgs, SearchArgs};
pub use serve::ServeArgs;
pub use wait::WaitArgs;
pub use write::{
    Condition, ConditionArgs, EditArgs, ImportArgs, ImportFormat, MoveArgs, RemoveArgs, RenameArgs,
    SetArgs, TransactionArgs, UnchangedArgs,
};

/// The parsed command line.
#[derive(Debug, Parser)]
#[command(
    name = "dhlrs",
    version,
    about = "One reactive tree that many processes share",
    long_about = "One reactive tree that many processes share: serve it, read it, write it, watch it.\n\n\
        ADDRESS is MACHINE/PROCESS/STORE/PATH, or '//STORE/PATH' for a store of the node at --via. Put it in single \
        quotes, because shells interpret #, ? and *.",
    after_help = examples::TOP,
    arg_required_else_help = true
)]
pub struct Cli {
    /// Prints results and errors as JSON
    #[arg(long, global = true)]
    pub json: bool,
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Runs replicas through a crash and lost connections, and checks for lost writes
    ///
    /// The replicas are those of a base and two teams. The teams never connect to each other. While the base is away, both
    /// teams write to the same records, and the process of one team is killed. Then a courier carries the changes from replica
    /// to replica. The command prints figures, and at the end `ok` if no acknowledged write is missing.
    #[command(after_help = examples::DEMO)]
    Demo(DemoArgs),
    /// Runs a node with its stores
    #[command(after_help = examples::SERVE)]
    Serve(Box<ServeArgs>),
    /// Prints a value, attributes, or a bag as JSON
    #[command(after_help = examples::GET)]
    Get(GetArgs),
    /// Lists the stores, or the children of a bag: LABEL, tab, VALUE
    #[command(after_help = examples::LS)]
    Ls(ListArgs),
    /// Draws a bag and all below it as a tree
    #[command(after_help = examples::TREE)]
    Tree(ReadArgs),
    /// Lists the attributes of a bag node: NAME, tab, VALUE
    #[command(after_help = examples::ATTRS)]
    Attrs(ReadArgs),
    /// Lists the bag nodes that match a pattern: PATH, tab, VALUE
    #[command(after_help = examples::QUERY)]
    Query(QueryArgs),
    /// Writes a value or an attribute, and prints the revision
    #[command(after_help = examples::SET)]
    Set(SetArgs),
    /// Adds to a number, and prints the revision; the adds of all replicas count
    #[command(after_help = examples::ADD)]
    Add(AddArgs),
    /// Adds a child under a new label that no other node chooses, and prints its path
    #[command(after_help = examples::APPEND)]
    Append(AppendArgs),
    /// Removes a bag node with everything in it, or attributes
    #[command(after_help = examples::RM)]
    Rm(RemoveArgs),
    /// Drops a cached value, so that the next read runs the resolver
    #[command(after_help = examples::INVALIDATE)]
    Invalidate(EditArgs),
    /// Drops a cached value, and runs the resolver at once
    #[command(after_help = examples::REFRESH)]
    Refresh(EditArgs),
    /// Turns a resolved value into ordinary bag nodes
    #[command(after_help = examples::MATERIALISE)]
    Materialise(EditArgs),
    /// Moves a bag node to another path of its store
    #[command(after_help = examples::MV)]
    Mv(MoveArgs),
    /// Gives a bag node another label
    #[command(after_help = examples::RENAME)]
    Rename(RenameArgs),
    /// Applies the steps on stdin together or not at all, and prints the revision
    #[command(after_help = examples::TRANSACTION)]
    Transaction(TransactionArgs),
    /// Changes or prints the time after which a bag node is removed
    #[command(after_help = examples::EXPIRE)]
    Expire(ExpireArgs),
    /// Runs a command while it holds a lock
    #[command(after_help = examples::LOCK)]
    Lock(LockArgs),
    /// Copies a data directory, also while its node runs
    #[command(after_help = examples::BACKUP)]
    Backup(BackupArgs),
    /// Puts an earlier state of one branch back into a running store
    #[command(after_help = examples::RESTORE)]
    Restore(RestoreArgs),
    /// Prints changes as they happen: REV KIND PATH OLD -> NEW
    #[command(after_help = examples::WATCH)]
    Watch(WatchArgs),
    /// Reads a JSON, JSON Lines, YAML, TOML, CSV, TSV or XML file into a bag
    #[command(after_help = examples::IMPORT)]
    Import(ImportArgs),
    /// Prints a bag as JSON, XML or CSV
    #[command(after_help = examples::EXPORT)]
    Export(ExportArgs),
    /// Prints this user's key, and makes one at the first use
    #[command(after_help = examples::KEY)]
    Key(KeyArgs),
    /// Prints an invitation, with which one new node joins this one
    #[command(after_help = examples::INVITE)]
    Invite(InviteArgs),
    /// Lists, adds or removes the rights of keys at a running node
    #[command(after_help = examples::ACCESS)]
    Access(AccessArgs),
    /// Adds a store to a running node
    #[command(after_help = examples::STORE)]
    Store(AddStoreArgs),
    /// Repairs or dismisses the gap of a forward or a publication
    #[command(after_help = examples::FORWARD)]
    Forward(ForwardArgs),
    /// Prints the name, key, version, URLs, stores and peers of a node
    #[command(after_help = examples::STATUS)]
    Status(LookArgs),
    /// Waits until a node answers, a bag node exists, or it has a value
    #[command(after_help = examples::WAIT)]
    Wait(WaitArgs),
    /// Prints which events a replica and its peers have, and the replica's state hash
    #[command(after_help = examples::FEEDS)]
    Feeds(FeedsArgs),
    /// Waits until a replica and its peers are equal
    #[command(after_help = examples::SYNC, mut_arg("timeout", |arg| {
        arg.default_value("30s").help("Gives up after this time without progress: 500ms, 5s, 2m")
    }))]
    Sync(SyncArgs),
    /// Lets a node write to a store with a root key, everywhere or below a path
    #[command(after_help = examples::GRANT)]
    Grant(GrantArgs),
    /// Ends a node's grant for a store with a root key, for good
    #[command(after_help = examples::REVOKE)]
    Revoke(AuthorArgs),
    /// Lets a store with a root key compact its history without an absent node
    #[command(after_help = examples::EVICT)]
    Evict(AuthorArgs),
    /// Prints the grants of a store with a root key, or lets the key continue after a move
    #[command(after_help = examples::CONTROL)]
    Control(ControlArgs),
    /// Prints the history of a bag node in a replicated store, the newest event first
    #[command(after_help = examples::LOG)]
    Log(LogArgs),
    /// Lists concurrent and hidden values, contested labels and partly removed records
    #[command(after_help = examples::CONFLICTS)]
    Conflicts(EditArgs),
    /// Sets, removes or lists the policies that merge concurrent values
    #[command(after_help = examples::POLICY)]
    Policy(PolicyArgs),
    /// Prints a replica token of all that a copy has, for --after at another replica
    #[command(after_help = examples::TOKEN)]
    Token(StoreArgs),
    /// Lists, applies or deletes drafts: acknowledged writes that have lost their effect
    #[command(after_help = examples::DRAFTS)]
    Drafts(DraftsArgs),
    /// Writes an event of your own kind to a replicated store, and prints the revision
    #[command(after_help = examples::EMIT)]
    Emit(EmitArgs),
    /// Begins, fills in and prints records that several nodes can edit, also offline
    #[command(after_help = examples::RECORD)]
    Record(RecordArgs),
    /// Bridges a path to a mesh of meshlogd nodes
    #[command(after_help = examples::MESHLOG)]
    Meshlog(MeshlogArgs),
    /// Prints the configuration of rnsd, for links by radio
    #[command(after_help = examples::RADIO)]
    Radio(RadioArgs),
    /// Checks, runs, loads and explains rules over stores
    #[command(after_help = examples::RULES)]
    Rules(RulesArgs),
    /// Prints the health and the age of a mirror; exits with 1 unless it is healthy
    #[command(after_help = examples::MIRROR)]
    Mirror(StoreArgs),
    /// Attaches a file to a bag node, and prints the BLAKE3 hash of the file
    #[command(after_help = examples::ATTACH)]
    Attach(AttachArgs),
    /// Downloads a bag node's attachment to a file, from any node that has a copy
    #[command(after_help = examples::FETCH)]
    Fetch(FetchArgs),
    /// Lists the attached files that a copy lacks, or deletes those that nothing names
    #[command(after_help = examples::ATTACHMENTS)]
    Attachments(AttachmentsArgs),
    /// Writes a checkpoint now, so that the next start of the node reads less
    #[command(after_help = examples::CHECKPOINT)]
    Checkpoint(StoreArgs),
    /// Reads every byte of a data directory and reports damage; only --cut changes files
    #[command(after_help = examples::VERIFY)]
    Verify(VerifyArgs),
    /// Lists the members of a cluster, drains one, or recovers from a lost majority
    #[command(after_help = examples::CLUSTER)]
    Cluster(ClusterArgs),
    /// Answers requests about bags in memory, one JSON object a line
    #[command(after_help = examples::BAG)]
    Bag(BagArgs),
    /// Prints the version of this program; `dhlrs status` prints the node's version
    #[command(after_help = examples::VERSION)]
    Version {
        /// Also prints the protocol level, and the commit if the build knows it
        #[arg(long, short)]
        verbose: bool,
    },
    /// Prints a completion script for a shell
    #[command(after_help = examples::COMPLETIONS)]
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

impl Command {
    /// Whether the command waits for a node that cannot be reached yet. If not, it fails when the connection is refused.
    #[must_use]
    pub const fn waits_for_node(&self) -> bool {
        match self {
            Self::Watch(_) | Self::Wait(_) | Self::Meshlog(_) => true,
            Self::Get(args) => args.follow,
            Self::Set(args) => args.stdin || args.keep_alive,
            _ => false,
        }
    }

    /// Whether the command handles Ctrl-C itself once it runs.
    pub(crate) const fn handles_signals(&self) -> bool {
        match self {
            Self::Serve(_) | Self::Demo(_) | Self::Lock(_) => true,
            Self::Set(args) => args.keep_alive,
            _ => false,
        }
    }

    /// How to reach a node, for the commands that ask one.
    #[must_use]
    pub const fn client(&self) -> Option<&ClientArgs> {
        match self {
            Self::Get(args) => Some(&args.read.view.client),
            Self::Tree(args) | Self::Attrs(args) => Some(&args.view.client),
            Self::Ls(args) => Some(&args.view.client),
            Self::Query(args) => Some(&args.client),
            Self::Set(args) => Some(&args.client),
            Self::Add(args) => Some(&args.client),
            Self::Expire(args) => Some(&args.client),
            Self::Lock(args) => Some(&args.client),
            Self::Restore(args) => Some(&args.client),
            Self::Append(args) => Some(&args.client),
            Self::Conflicts(args) => Some(&args.client),
            Self::Policy(args) => Some(args.action.client()),
            Self::Rm(args) => Some(&args.client),
            Self::Invalidate(args) | Self::Refresh(args) | Self::Materialise(args) => {
                Some(&args.client)
            }
            Self::Mv(args) => Some(&args.client),
            Self::Rename(args) => Some(&args.client),
            Self::Watch(args) => Some(&args.client),
            Self::Meshlog(args) => Some(&args.client),
            Self::Import(args) => Some(&args.client),
            Self::Export(args) => Some(&args.client),
            Self::Status(args) => Some(&args.client),
            Self::Invite(args) => Some(&args.client),
            Self::Access(args) => Some(args.action.client()),
            Self::Forward(args) => Some(&args.client),
            Self::Store(args) => Some(&args.client),
            Self::Transaction(args) => Some(&args.client),
            Self::Sync(args) => Some(&args.store.client),
            Self::Wait(args) => Some(&args.client),
            Self::Feeds(args) => Some(&args.store.client),
            Self::Checkpoint(args) | Self::Token(args) | Self::Mirror(args) => Some(&args.client),
            Self::Grant(args) => Some(&args.client),
            Self::Revoke(args) | Self::Evict(args) => Some(&args.client),
            Self::Control(args) => Some(&args.client),
            Self::Log(args) => Some(&args.client),
            Self::Drafts(args) => Some(&args.client),
            Self::Emit(args) => Some(&args.client),
            Self::Record(args) => Some(&args.client),
            Self::Rules(args) => args.action.client(),
            Self::Cluster(args) => args.action.client(),
            Self::Attach(args) => Some(&args.client),
            Self::Fetch(args) => Some(&args.client),
            Self::Attachments(args) => Some(&args.client),
            Self::Demo(_)
            | Self::Serve(_)
            | Self::Radio(_)
            | Self::Key(_)
            | Self::Verify(_)
            | Self::Backup(_)
            | Self::Bag(_)
            | Self::Version { .. }
            | Self::Completions { .. } => None,
        }
    }
}

/// Arguments of `demo`.
#[derive(Debug, clap::Args)]
pub struct DemoArgs {
    /// Imports this file instead of the records that come with the program
    #[arg(long, value_name = "FILE")]
    pub input: Option<PathBuf>,
    /// The field that labels the records of --input
    #[arg(long, value_name = "FIELD", requires = "input")]
    pub key: Option<String>,
    /// Keeps the nodes running and writing afterwards, and shows the base at this address: 127.0.0.1:7480
    #[arg(long, value_name = "HOST:PORT", value_parser = http::parse_http_address)]
    pub http: Option<std::net::SocketAddr>,
}

/// Arguments of `bag`.
#[derive(Debug, clap::Args)]
pub struct BagArgs {
    /// Reads a JSON request a line from stdin, and prints a JSON reply a line
    #[arg(long, required = true)]
    pub json_lines: bool,
}

/// Arguments of `verify`.
#[derive(Debug, clap::Args)]
pub struct VerifyArgs {
    /// The directory that `serve --data` writes to; no node may be running on it
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// Removes the unreadable end of a log, which a power cut can leave
    ///
    /// Only bytes that nothing in the log marks as acknowledged are removed. The command first prints their place and number,
    /// and keeps them in a file beside the log.
    #[arg(long)]
    pub cut: bool,
}

/// Arguments of `key`.
#[derive(Debug, clap::Args)]
pub struct KeyArgs {
    /// Uses this identity file instead of $DHLRS_IDENTITY or $XDG_CONFIG_HOME/dhlrs/identity
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
}
