//! The names of the files and directories in a node's data directory.

/// The format version. It marks a data directory.
pub const FORMAT: &str = "FORMAT";
/// The file that a process locks while it uses the data directory.
pub const LOCK: &str = "LOCK";
/// The node's key.
pub const IDENTITY: &str = "identity";
/// The public key of a node that a backup without [`IDENTITY`] was taken from. It stays after a restore, because the logs of
/// replicas cannot be read without it.
pub const FIRST_KEY: &str = "first-key";
/// The names of the node's neighbours.
pub const NAMES: &str = "names";
/// The file that records the last contact with each replica.
pub const ROSTER: &str = "roster";
/// The file with the state of an invited node.
pub const JOINED: &str = "joined";
/// The file that records the peer's key for each dialled URL.
pub const KNOWN_KEYS: &str = "known-keys";
/// A file that 0.1 wrote. It is ignored, and backups omit it.
pub const LISTED_KEYS: &str = "listed-keys";
/// The name prefix of the files that list the nodes heard in a radio mesh. Backups omit these
/// files, because announces repopulate them.
pub const MESH_PREFIX: &str = "mesh-";
/// The last valid content of the access file, or the rights of a member's cluster. A backup stores this file under the name [`ACCESS_BACKUP`].
pub const ACCESS_COPY: &str = "access-copy";
/// The content of a member's access file whose edits are in the log of its cluster.
pub const ACCESS_SEEN: &str = "access-seen";
/// The access file in a backup, until a node starts from that backup.
pub const ACCESS_BACKUP: &str = "access-backup";
/// The name given to a backup's access file if the node already had another access file at start-up.
pub const ACCESS_UNUSED: &str = "access-unused";
/// The saved set-up of the node.
pub const SETUP: &str = "setup";
/// The templates of stores, the stores that they have not created, and the removed ones.
pub const TEMPLATES: &str = "templates";
/// The client ids and subscriptions of the node at MQTT brokers.
pub const MQTT_SESSIONS: &str = "mqtt-sessions";
/// The move of a record between two stores that has begun, or null.
pub const MOVE: &str = "move";
/// The file whose lock a move holds, and backups share.
pub const MOVE_LOCK: &str = "move-lock";
/// The options of replicas that 0.1 saved. The first start moves them to [`SETUP`].
pub const STORE_OPTIONS: &str = "store-options";
/// The directory that has a subdirectory for each store.
pub const STORES: &str = "stores";
/// The directory of attachments, in the directory of a store.
pub const BLOBS: &str = "blobs";
/// The directory with the backlogs of forwards and publications, in the directory of a store.
pub const SPOOL: &str = "spool";
/// The directory with the principals and reasons of writes, in the directory of a store.
pub const ATTRIBUTIONS: &str = "attributions";
/// The data directory of a member's node, in the directory of the member.
pub const NODE_FOLDER: &str = "node";
/// The directory with a numbered data directory for each replica that a new invitation has replaced.
pub const OLD: &str = "old";
/// A marker in the directory of an old store. It indicates that the replacing store may still lack some of the old
/// store's writes.
pub const UNCOMPARED: &str = "uncompared";
/// The files that hold the state of a node, apart from its stores.
pub const NODE_FILES: [&str; 15] = [
    IDENTITY,
    FIRST_KEY,
    NAMES,
    ROSTER,
    JOINED,
    KNOWN_KEYS,
    ACCESS_COPY,
    ACCESS_SEEN,
    ACCESS_BACKUP,
    ACCESS_UNUSED,
    SETUP,
    TEMPLATES,
    MQTT_SESSIONS,
    MOVE,
    STORE_OPTIONS,
];
