//! The builders of calls, for signatures that name them.

pub use dhlrs_node::{
    ApplyDraftsBuilder, AttachBuilder, CheckpointBuilder, ControlBuilder, DecideBuilder,
    DraftsBuilder, DropDraftsBuilder, EmitBuilder, FeedsBuilder, FetchBuilder, FollowBuilder,
    GetBuilder, GetIntoBuilder, HistoryBuilder, MoveBuilder, PruneAttachmentsBuilder, ReadBuilder,
    RefreshBuilder, ResolverBuilder, SetBuilder, UpdateBuilder, WatchBuilder, WriteBuilder,
};
