//! The commands, their arguments and their help texts.

mod access;
mod backup;
mod blob;
mod client;
mod cluster;
mod conflicts;
mod control;
mod examples;
mod expiry;
mod forward;
mod groups;
mod http;
mod meshlog;
mod radio;
mod read;
mod replica;
mod rules;
mod search;
mod serve;
mod setup;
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
pub use conflicts::{AddArgs, AppendArgs, ConflictsArgs, PolicyAction, PolicyArgs};
pub use control::{AuthorArgs, ControlAction, ControlArgs, GrantArgs, Prefix};
pub use expiry::{ExpireArgs, LockArgs, LockedArgs};
pub use forward::{ForwardAction, ForwardArgs};
pub use groups::grouped;
pub use http::HttpArgs;
pub use meshlog::MeshlogArgs;
pub use radio::{RadioAction, RadioArgs};
pub use read::{ExportArgs, GetArgs, ListArgs, LookArgs, QueryArgs, ReadArgs, ViewArgs, WatchArgs};
pub use replica::{
    DraftsAction, DraftsArgs, EmitArgs, FeedsArgs, LogArgs, MirrorArgs, RecordAction, RecordArgs,
    StoreArgs, SyncArgs,
};
pub use rules::{RulesAction, RulesArgs};
pub use search::{ChoiceArgs, SearchArgs};
pub use serve::ServeArgs;
pub use setup::{SetupAction, SetupArgs};
pub use wait::WaitArgs;
pub use write::{
    Condition, ConditionArgs, EditArgs, FileFormat, ImportArgs, MoveArgs, RemoveArgs, RenameArgs,
    SetArgs, TransactionArgs, UnchangedArgs,
};

/// The parsed command line.
#[derive(Debug, Parser)]
#[command(
    name = "dhlrs",
    version,
    about = "One reactive tree that many processes share",
    long_about = "One reactive tree that many processes share: serve it, read it, write it, watch it.\n\n\
        ADDRESS is MACHINE/PROCESS/STORE/PATH, or '//STORE/PATH' for a store on the --via node. Put it in single \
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
    /// Simulates a crash and lost connections between replicas, and checks for lost writes
    ///
    /// A base camp and two field teams each run a replica. The teams never connect to each other. While the base camp
    /// is offline, both teams write to the same records, and one team's process is killed. A courier node then syncs
    /// with each replica in turn to deliver the changes. The command prints measurements, followed by `ok` if no
    /// acknowledged write was lost.
    #[command(after_help = examples::DEMO)]
    Demo(DemoArgs),
    /// Runs a node: a server process that hosts stores
    #[command(after_help = examples::SERVE, alias = "start")]
    Serve(Box<ServeArgs>),
    /// Prints a value, attributes, or a bag as JSON
    #[command(after_help = examples::GET, aliases = ["read", "cat", "show"])]
    Get(GetArgs),
    /// Lists the stores, or the children of a bag: LABEL, tab, VALUE
    #[command(after_help = examples::LS, alias = "list")]
    Ls(ListArgs),
    /// Prints a bag and everything below it as a tree
    #[command(after_help = examples::TREE)]
    Tree(ReadArgs),
    /// Lists the attributes of a bag node: NAME, tab, VALUE
    #[command(after_help = examples::ATTRS)]
    Attrs(ReadArgs),
    /// Lists the bag nodes that match a pattern: PATH, tab, VALUE
    #[command(after_help = examples::QUERY, aliases = ["find", "search"])]
    Query(QueryArgs),
    /// Writes a value or an attribute, and prints the revision
    #[command(after_help = examples::SET, aliases = ["put", "write"])]
    Set(SetArgs),
    /// Increments a counter and prints the sum; concurrent increments add up
    #[command(after_help = examples::ADD)]
    Add(AddArgs),
    /// Appends a child with a generated, unique label, and prints its path
    #[command(after_help = examples::APPEND)]
    Append(AppendArgs),
    /// Removes a bag node and everything below it, or removes attributes
    #[command(after_help = examples::RM, aliases = ["delete", "del", "remove"])]
    Rm(RemoveArgs),
    /// Drops a resolver's cached value, so that the next read recomputes the value
    #[command(after_help = examples::INVALIDATE)]
    Invalidate(EditArgs),
    /// Drops a resolver's cached value, and recomputes the value immediately
    #[command(after_help = examples::REFRESH)]
    Refresh(EditArgs),
    /// Stores a resolver's result as ordinary, writable bag nodes
    #[command(after_help = examples::MATERIALISE)]
    Materialise(EditArgs),
    /// Moves a bag node to another path, or to another store of its node
    #[command(after_help = examples::MV, alias = "move")]
    Mv(MoveArgs),
    /// Changes the label of a bag node
    #[command(after_help = examples::RENAME)]
    Rename(RenameArgs),
    /// Applies the operations read from stdin atomically, and prints the revision
    #[command(after_help = examples::TRANSACTION)]
    Transaction(TransactionArgs),
    /// Sets or prints the TTL (time to live) of a bag node
    #[command(after_help = examples::EXPIRE)]
    Expire(ExpireArgs),
    /// Runs a command while holding a lock
    #[command(after_help = examples::LOCK)]
    Lock(LockArgs),
    /// Backs up a node over the network, or a data directory of this machine
    #[command(after_help = examples::BACKUP)]
    Backup(BackupArgs),
    /// Restores a branch of a running store to an earlier state (point-in-time recovery)
    #[command(after_help = examples::RESTORE)]
    Restore(RestoreArgs),
    /// Prints changes as they happen: REV KIND PATH OLD -> NEW
    #[command(after_help = examples::WATCH, aliases = ["subscribe", "sub"])]
    Watch(WatchArgs),
    /// Imports a JSON, JSON Lines, YAML, TOML, CSV, TSV, XML, .env or .properties file into a bag
    #[command(after_help = examples::IMPORT, alias = "load")]
    Import(ImportArgs),
    /// Exports a bag as JSON, YAML, TOML, XML, a table or settings
    #[command(after_help = examples::EXPORT, alias = "dump")]
    Export(ExportArgs),
    /// Prints your public key; creates the key pair on first use
    #[command(after_help = examples::KEY)]
    Key(KeyArgs),
    /// Prints a single-use invitation that lets a new node join this node
    #[command(after_help = examples::INVITE)]
    Invite(InviteArgs),
    /// Lists, adds or removes access rights on a running node
    #[command(after_help = examples::ACCESS)]
    Access(AccessArgs),
    /// Adds a store to a running node, or deletes one
    #[command(after_help = examples::STORE)]
    Store(AddStoreArgs),
    /// Repairs or accepts the loss of changes that a forward or a publication dropped
    #[command(after_help = examples::FORWARD)]
    Forward(ForwardArgs),
    /// Prints the name, key, version, URLs, stores and peers of a node
    #[command(after_help = examples::STATUS, aliases = ["info", "ping"])]
    Status(LookArgs),
    /// Waits until a node responds, or until a bag node exists or has a given value
    #[command(after_help = examples::WAIT, mut_arg("timeout", |arg| {
        arg.help("Gives up after this time in total, e.g. 500ms, 5s, 2m")
    }))]
    Wait(WaitArgs),
    /// Prints a replica's state hash and replication progress, and its peers' progress
    #[command(after_help = examples::FEEDS)]
    Feeds(FeedsArgs),
    /// Waits until a replica is in sync with its peers
    #[command(after_help = examples::SYNC, mut_arg("timeout", |arg| {
        arg.default_value("30s").help("Gives up after this time without progress, e.g. 500ms, 5s, 2m")
    }))]
    Sync(SyncArgs),
    /// Grants a node write access to all or part of a store that has a root key
    #[command(after_help = examples::GRANT)]
    Grant(GrantArgs),
    /// Permanently revokes a node's write access to a store that has a root key
    #[command(after_help = examples::REVOKE)]
    Revoke(AuthorArgs),
    /// Stops an offline node from blocking compaction of a store that has a root key
    #[command(after_help = examples::EVICT)]
    Evict(AuthorArgs),
    /// Prints a store's grants, or reactivates a root key that was restored or moved
    #[command(after_help = examples::CONTROL)]
    Control(ControlArgs),
    /// Prints who changed a bag node, when and how, newest first
    #[command(after_help = examples::LOG, alias = "history")]
    Log(LogArgs),
    /// Lists conflicts: concurrent or hidden values, label clashes, edits of removed records
    #[command(after_help = examples::CONFLICTS)]
    Conflicts(ConflictsArgs),
    /// Sets, removes or lists the policies that merge concurrent values
    #[command(after_help = examples::POLICY)]
    Policy(PolicyArgs),
    /// Prints a token for --after, which lets you read your writes on another replica
    #[command(after_help = examples::TOKEN)]
    Token(StoreArgs),
    /// Lists, applies or deletes drafts: acknowledged writes that were later rolled back
    #[command(after_help = examples::DRAFTS)]
    Drafts(DraftsArgs),
    /// Writes a custom event to a replicated store, and prints the revision
    #[command(after_help = examples::EMIT)]
    Emit(EmitArgs),
    /// Creates, edits and prints reports: forms that several nodes fill in, even offline
    #[command(after_help = examples::RECORD)]
    Record(RecordArgs),
    /// Syncs a subtree with a radio mesh of meshlogd nodes
    #[command(after_help = examples::MESHLOG)]
    Meshlog(MeshlogArgs),
    /// Prints the rnsd configuration needed for radio links
    #[command(after_help = examples::RADIO)]
    Radio(RadioArgs),
    /// Checks, runs, loads and explains rules
    #[command(after_help = examples::RULES)]
    Rules(RulesArgs),
    /// Prints the health and staleness of a mirror; exits with 1 if it is not healthy
    #[command(after_help = examples::MIRROR)]
    Mirror(MirrorArgs),
    /// Attaches a file to a bag node, and prints the BLAKE3 hash of the file
    #[command(after_help = examples::ATTACH)]
    Attach(AttachArgs),
    /// Downloads a bag node's attachment to a file, from any node that has a copy
    #[command(after_help = examples::FETCH)]
    Fetch(FetchArgs),
    /// Lists the attachments that a replica is missing, or deletes unreferenced files
    #[command(after_help = examples::ATTACHMENTS)]
    Attachments(AttachmentsArgs),
    /// Writes a checkpoint now, so that the node has less log to replay at its next start
    #[command(after_help = examples::CHECKPOINT)]
    Checkpoint(StoreArgs),
    /// Lists the options that a data directory has saved, or drops one
    #[command(after_help = examples::SETUP)]
    Setup(SetupArgs),
    /// Checks every byte of a data directory for damage; read-only unless --cut is given
    #[command(after_help = examples::VERIFY)]
    Verify(VerifyArgs),
    /// Lists cluster members, drains a member, or recovers from the loss of quorum
    #[command(after_help = examples::CLUSTER)]
    Cluster(ClusterArgs),
    /// Prints the version of this program; `dhlrs status` prints the node's version
    #[command(after_help = examples::VERSION)]
    Version {
        /// Also prints the protocol version and, if known, the Git commit of this build
        #[arg(long, short)]
        verbose: bool,
    },
    /// Prints a completion script for a shell, or writes the man pages
    #[command(after_help = examples::COMPLETIONS)]
    Completions {
        /// The shell
        #[arg(required_unless_present = "man")]
        shell: Option<clap_complete::Shell>,
        /// Writes a man page for each command into this directory
        #[arg(long, value_name = "DIR", conflicts_with = "shell")]
        man: Option<PathBuf>,
    },
}

impl Command {
    /// Whether the command waits for an unreachable node. Other commands fail if the connection is refused.
    #[must_use]
    pub const fn waits_for_node(&self) -> bool {
        match self {
            Self::Watch(_) | Self::Wait(_) | Self::Meshlog(_) => true,
            Self::Get(args) => args.follow,
            Self::Export(args) => args.follow,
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

    /// The connection options. `None`: the command does not connect to a node.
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
            Self::Backup(args) if args.target.is_some() => None,
            Self::Backup(args) => Some(&args.client),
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
            Self::Checkpoint(args) | Self::Token(args) => Some(&args.client),
            Self::Mirror(args) => Some(&args.store.client),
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
            | Self::Setup(_)
            | Self::Verify(_)
            | Self::Version { .. }
            | Self::Completions { .. } => None,
        }
    }
}

/// Arguments of `demo`.
#[derive(Debug, clap::Args)]
pub struct DemoArgs {
    /// Imports this file instead of the built-in sample records
    #[arg(long, value_name = "FILE")]
    pub input: Option<PathBuf>,
    /// Uses this field as the label of each record in --input
    #[arg(long, value_name = "FIELD", requires = "input")]
    pub key: Option<String>,
    /// Keeps the nodes running and writing after the demo, and serves the base camp's web inspector at this address,
    /// e.g. 127.0.0.1:7480
    #[arg(long, value_name = "HOST:PORT", value_parser = http::parse_http_address)]
    pub http: Option<std::net::SocketAddr>,
}

/// Arguments of `verify`.
#[derive(Debug, clap::Args)]
pub struct VerifyArgs {
    /// The data directory, as given to `serve --data`; its node must be stopped
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// Truncates an unreadable log tail, which a power cut can leave behind
    ///
    /// Bytes that the log marks as acknowledged are never removed. Before truncating, the command prints the offset and length of
    /// the tail, and saves the tail to a file next to the log.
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
