//! The items that only `dhlrs-node`, `dhlrs-node-access` and `dhlrs-node-topics` use.

pub use crate::admin::memory::follow_system_memory;
pub use crate::admin::replica_options::{ReplicaOptions, SavedReplicaOptions};
#[cfg(feature = "replicated")]
pub use crate::admin::store_tasks::{for_each_store, serve_templates};
pub use crate::admin::stores::RunningStores;
pub use crate::api::attachments::copy::fetch_and_copy_blob;
#[cfg(feature = "replicated")]
pub use crate::api::attachments::fetcher::Fetcher;
#[cfg(feature = "replicated")]
pub use crate::api::attachments::offers::Offers;
pub use crate::api::store_handle::DEFAULT_TIMEOUT;
pub use crate::api::store_move::new_key;
pub use crate::api::write::stamp::{next_stamp, stamp};
pub use crate::clock::{Clock, ms, wall_timestamp};
pub use crate::config::first_key::first_key;
pub use crate::config::store_options::StoreDefaults;
pub use crate::disk::{Cause, DataDirectory, Disks, VfsDisks, text_file};
pub use crate::entropy::{random_bytes, random_seed};
pub use crate::error::refusal_of;
pub use crate::mailbox::command::{ADMIN_CALLS_MAX, AdminCall, admin_answer};
pub use crate::mailbox::principals::Principals;
pub use crate::mailbox::shared::{Published, Shared};
pub use crate::net::startup::BoundNetwork;
pub use crate::net::transports::{UrlParser, link_urls, message_broker};
pub use crate::plan::topics::{ConfiguredTopic, TopicUse};
pub use crate::plan::{GivenStores, StorePlan, first_strong_store};
pub use crate::runtime::driver::Patience;
pub use crate::runtime::function_tasks::Function;
pub use crate::runtime::resolver_tasks::{Code, code};
pub use crate::setup::merging::SetupMerge;
pub use crate::supervisor::{Tasks, joined};
pub use crate::wiring::{DriverParts, DriverTask, wire_driver};
