//! The store and the bag node that a command addresses.

use super::{Command, LogArgs, PolicyAction, RemoveArgs};
use crate::values::target::{ListTarget, PathTarget, StoreTarget, WatchTarget};

impl Command {
    /// The bag node that the command reads or writes. `None`: the command takes a pattern, or no path.
    #[must_use]
    pub fn path(&self) -> Option<&PathTarget> {
        Some(match self {
            Self::Get(args) => &args.read.target,
            Self::Tree(args) | Self::Attrs(args) => &args.target,
            Self::Ls(args) => match args.target.as_ref()? {
                ListTarget::Path(target) => target,
                ListTarget::Stores => return None,
            },
            Self::Set(args) => args.target.as_ref()?,
            Self::Add(args) => &args.target,
            Self::Append(args) => &args.target,
            Self::Rm(RemoveArgs { target, .. }) | Self::Log(LogArgs { target, .. }) => match target
            {
                WatchTarget::Path(target) => target,
                WatchTarget::Pattern(_) => return None,
            },
            Self::Mv(args) => &args.target,
            Self::Rename(args) => &args.target,
            Self::Import(args) => &args.target,
            Self::Export(args) => &args.target,
            Self::Attach(args) => &args.target,
            Self::Fetch(args) => &args.target,
            _ => return None,
        })
    }

    /// The store that the command reads or writes. `None`: the command does not address a store.
    #[must_use]
    pub fn store(&self) -> Option<&StoreTarget> {
        Some(match self {
            Self::Query(args) => args
                .target
                .prefix
                .is_none()
                .then_some(&args.target.address.store)?,
            Self::Meshlog(args) => &args.target.store,
            Self::Expire(args) => &args.target.store,
            Self::Lock(args) => &args.target.store,
            Self::Restore(args) => &args.target.store,
            Self::Invalidate(args) | Self::Refresh(args) | Self::Materialise(args) => {
                &args.target.store
            }
            Self::Conflicts(args) => args
                .target
                .prefix
                .is_none()
                .then_some(&args.target.address.store)?,
            Self::Wait(args) => &args.target.as_ref()?.store,
            Self::Rm(args) => args.target.store(),
            Self::Log(args) => args.target.store(),
            Self::Watch(args) => args.target.store(),
            Self::Transaction(args) => &args.target.store,
            Self::Sync(args) => &args.store.target,
            Self::Feeds(args) => &args.store.target,
            Self::Checkpoint(args) | Self::Token(args) => &args.target,
            Self::Mirror(args) => &args.store.target,
            Self::Policy(args) => match &args.action {
                PolicyAction::Set { target, .. } | PolicyAction::Rm { target, .. } => &target.store,
                PolicyAction::List(args) => &args.target,
            },
            Self::Forward(args) => &args.target,
            Self::Grant(args) => &args.target,
            Self::Revoke(args) | Self::Evict(args) => &args.target,
            Self::Control(args) => &args.target,
            Self::Drafts(args) => &args.target,
            Self::Emit(args) => &args.target,
            Self::Record(args) => &args.target,
            Self::Attachments(args) => &args.target,
            // Replica tokens apply to the stores that rules read, not to the rule store itself.
            Self::Rules(_) => return None,
            _ => &self.path()?.store,
        })
    }
}
