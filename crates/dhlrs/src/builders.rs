//! The builders of calls, for signatures that name them.

pub use dhlrs_node::{
    AcceptSourceBuilder, AppendBuilder, AttachBuilder, AttachTo, BacklogsBuilder, ChangeLogBuilder,
    CheckpointBuilder, FetchBuilder, FollowBuilder, GetBuilder, GetIntoBuilder,
    HasAttachmentBuilder, LockBuilder, MoveBuilder, MoveToStoreBuilder, PoliciesBuilder,
    PruneAttachmentsBuilder, ReadBuilder, RefreshBuilder, ResolverBuilder, SearchBuilder,
    SetBuilder, SetPolicyBuilder, SourcesBuilder, TimeToLiveBuilder, UpdateBuilder, UploadOnly,
    WatchBuilder, WriteBuilder,
};
#[cfg(feature = "replicated")]
pub use dhlrs_node::{
    ApplyDraftsBuilder, ConflictsBuilder, ControlBuilder, DecideBuilder, DraftsBuilder,
    DropDraftsBuilder, EmitBuilder, FeedsBuilder, HistoryBuilder, MissingAttachmentsBuilder,
    ReachBuilder, SyncBuilder, TokenBuilder,
};
