//! The builders of calls, for signatures that name them.

pub use dhlrs_node::{
    AcceptSourceBuilder, AppendBuilder, ApplyDraftsBuilder, AttachBuilder, AttachTo,
    BacklogsBuilder, ChangeLogBuilder, CheckpointBuilder, ConflictsBuilder, ControlBuilder,
    DecideBuilder, DraftsBuilder, DropDraftsBuilder, EmitBuilder, FeedsBuilder, FetchBuilder,
    FollowBuilder, GetBuilder, GetIntoBuilder, HasAttachmentBuilder, HistoryBuilder, LockBuilder,
    MissingAttachmentsBuilder, MoveBuilder, MoveToStoreBuilder, PoliciesBuilder,
    PruneAttachmentsBuilder, ReachBuilder, ReadBuilder, RefreshBuilder, ResolverBuilder,
    SearchBuilder, SetBuilder, SetPolicyBuilder, SourcesBuilder, SyncBuilder, TimeToLiveBuilder,
    TokenBuilder, UpdateBuilder, UploadOnly, WatchBuilder, WriteBuilder,
};
