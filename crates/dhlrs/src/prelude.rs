//! What most programs need: `use dhlrs::prelude::*;`.

pub use std::time::Duration;

pub use crate::{
    Attributes, Bag, Branch, Call, ChangeKind, Content, DeriveError, Edit, ErrorKind, Event, Flow,
    Follow, Identity, Node, NodeName, Path, Pattern, Position, Reactions, RefusalKind,
    ResolverOptions, Shown, StoreAddress, StoreHandle, StoreOptions, Value, View, Watch,
    WatchEvent,
};
