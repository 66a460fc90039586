//! The items that most programs need: `use dhlrs::prelude::*;`.
//!
//! Common names such as `Error` and `Event` stay out: they would clash with a program's other glob imports.

pub use std::time::Duration;

#[cfg(feature = "reticulum")]
pub use crate::ReticulumIdentity;
#[cfg(feature = "cluster")]
pub use crate::cluster::{
    ActorContext, Cluster, ClusterConfig, ClusterError, ClusterErrorKind, DHashMap, HostOptions,
    MapEvent, QueueOptions, ReadLevel, Readiness, actor,
};
pub use crate::{
    Attributes, Bag, Branch, Call, ChangeKind, Content, DeriveError, Edit, ErrorKind, Flow, Follow,
    Identity, Node, NodeName, Path, Pattern, Position, Reactions, RefusalKind, ResolverOptions,
    Shown, StoreAddress, StoreHandle, StoreOptions, Value, View, Watch, WatchEvent,
};
