//! Appends children under globally unique labels.

use std::sync::Mutex;
use std::time::Duration;
use std::time::UNIX_EPOCH;

use dhlrs_bag::document::{Action, Document, NewItem, Placement};
use dhlrs_bag::{Attributes, Content, Label, Position, TypedError};
use dhlrs_path::{Dotted, Path};
use dhlrs_wire::{Revision, WriteOutcome};
use futures_util::future::BoxFuture;
use serde::Serialize;
use uuid::{ContextV7, Timestamp, Uuid};

use crate::api::conversions::IntoPath;
use crate::api::store_handle::StoreHandle;
use crate::api::write::SetBuilder;
use crate::error::{Error, ErrorKind};

impl StoreHandle {
    /// Adds a child at the end of a list or an object. A missing bag becomes a list. The label is a UUID of version 7,
    /// which is unique among all nodes. So replicas that append concurrently keep all their children.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.append("notes", "call Ada").await?;
    /// store.append("notes", "order soup").await?;
    /// assert_eq!(store.get_as("notes.#1").await?, Some("order soup".to_owned()));
    /// # Ok(()) }
    /// ```
    pub fn append(&self, path: impl IntoPath, content: impl Into<Content>) -> AppendBuilder {
        self.append_with(path, Ok(NewItem::Content(content.into())), true)
    }

    /// Like [`append`](Self::append), for a value of a serde type; see [`set_from`](Self::set_from).
    pub fn append_from<T: Serialize + ?Sized>(
        &self,
        path: impl IntoPath,
        value: &T,
    ) -> AppendBuilder {
        self.append_with(
            path,
            Document::from_type(value).map(NewItem::Document),
            true,
        )
    }

    #[doc(hidden)]
    pub fn append_document(&self, path: impl IntoPath, document: Document) -> AppendBuilder {
        self.append_with(path, Ok(NewItem::Document(document)), false)
    }

    fn append_with(
        &self,
        path: impl IntoPath,
        item: Result<NewItem, TypedError>,
        is_typed: bool,
    ) -> AppendBuilder {
        let label = new_label().to_string();
        let path = path.into_path().map_err(Error::from).and_then(|bag| {
            if bag.query().is_some() {
                let message = format!("{bag} selects attributes, which have no children");
                return Err(Error::new(ErrorKind::BadPath, message));
            }
            Ok(bag.child(&label)?.dotted(bag.is_dotted()))
        });
        AppendBuilder {
            set: match item {
                Ok(item) => {
                    SetBuilder::new(self.clone(), path.clone(), None).with_action(Action::Insert {
                        item,
                        label: Label::new(&label).ok(),
                        placement: Placement {
                            is_typed,
                            ..Placement::default()
                        },
                        shape: None,
                    })
                }
                Err(error) => SetBuilder::new(
                    self.clone(),
                    path.clone().and_then(|path| Err(error.below(&path).into())),
                    None,
                ),
            },
            path: path.unwrap_or_default(),
        }
    }
}

/// `Uuid::now_v7` panics on a clock before 1970.
pub(crate) fn new_label() -> Uuid {
    static CONTEXT: Mutex<ContextV7> = Mutex::new(ContextV7::new());
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    let time = Timestamp::from_unix(&CONTEXT, now.as_secs(), now.subsec_nanos());
    Uuid::new_v7(time)
}

/// A child that was appended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Appended {
    /// The path of the child.
    pub path: Path<'static>,
    /// The revision of the write.
    pub revision: Revision,
}

/// A pending append.
#[derive(Debug)]
#[must_use = "nothing is written until this is awaited"]
pub struct AppendBuilder {
    set: SetBuilder,
    path: Path<'static>,
}

impl AppendBuilder {
    /// Returns the path that the child will have. After an unknown outcome, read this path to find out whether the
    /// write was applied.
    #[must_use]
    pub const fn path(&self) -> &Path<'static> {
        &self.path
    }

    /// Inserts the child at this position in a list. A missing bag becomes a list. The write is refused if the bag node
    /// contains anything other than a list.
    pub fn position(mut self, position: Position) -> Self {
        self.set = self.set.position(position);
        self
    }

    /// Refuses the write if the bag node contains anything other than a list.
    pub fn to_list(mut self) -> Self {
        self.set.action = self.set.action.map(|action| action.into_shape(true, false));
        self
    }

    /// Makes a missing bag an object with generated keys, instead of a list.
    pub fn keyed(mut self) -> Self {
        self.set.action = self.set.action.map(|action| action.into_shape(false, true));
        self
    }

    /// Like [`SetBuilder::outcome`]. The child has the [`path`](Self::path) of this builder.
    ///
    /// # Errors
    ///
    /// The errors of the write.
    pub fn outcome(self) -> BoxFuture<'static, Result<WriteOutcome, Error>> {
        self.set.outcome()
    }

    /// Sets the attributes of the child.
    pub fn attributes(mut self, attributes: Attributes) -> Self {
        self.set = self.set.attributes(attributes);
        self
    }

    /// Lets the new child expire after this time; see [`StoreHandle::expire`].
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.set = self.set.ttl(ttl);
        self
    }

    /// Writes only while a lock is held; see [`SetBuilder::if_locked`].
    pub fn if_locked(mut self, holder: &Path<'static>) -> Self {
        self.set = self.set.if_locked(holder);
        self
    }

    /// Attaches a note of at most 256 bytes to the change. People can read the note, and filters can match it.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.set = self.set.reason(reason);
        self
    }

    /// How long to wait for the answer. The write itself may still be applied later.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.set = self.set.timeout(timeout);
        self
    }
}

impl IntoFuture for AppendBuilder {
    type Output = Result<Appended, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { set, path } = self;
        Box::pin(async move {
            let revision = set.await?.revision;
            Ok(Appended { path, revision })
        })
    }
}
