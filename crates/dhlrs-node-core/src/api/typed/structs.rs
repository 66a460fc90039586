//! Values of serde types in a store. A struct is a bag with a child for each field.

use std::marker::PhantomData;
use std::time::Duration;

use dhlrs_bag::document::{Action, Document, Placement};
use dhlrs_bag::marks;
use dhlrs_bag::{Attributes, Bag, Content, Edit, TypedError, Value};
use dhlrs_document::StoredCopy;
use dhlrs_path::{ParsePathError, Path, Query};
use dhlrs_wire::{Revision, View};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::conversions::IntoPath;
use crate::api::read::ReadBuilder;
use crate::api::read::rows::RowStream;
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::api::write::SetBuilder;
use crate::error::{Error, ErrorKind};

impl StoreHandle {
    /// Replaces the content of a bag node with a value of a serde type. It accepts the options of [`set`](Self::set).
    /// [`Content::from_type`] lists the form of each type in the tree.
    ///
    /// A field or an item that stays keeps its label, attributes and TTL, and a `None` keeps the attachment at its path.
    ///
    /// The write fails with [`WrongType`](ErrorKind::WrongType) if the value cannot be represented as a tree.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// #[derive(serde::Serialize)]
    /// struct Order { dish: String, count: u32 }
    ///
    /// store.set_from("orders.o1", &Order { dish: "soup".into(), count: 2 }).await?;
    /// assert_eq!(store.get_as("orders.o1.count").await?, Some(2_i64));
    /// # Ok(()) }
    /// ```
    pub fn set_from<T: Serialize + ?Sized>(&self, path: impl IntoPath, value: &T) -> SetBuilder {
        let path = path.into_path().map_err(Error::from);
        let document = |path: Path<'static>| {
            Ok((
                Document::from_type(value).map_err(|error| error.below(&path))?,
                path,
            ))
        };
        match path.and_then(document) {
            Ok((document, path)) => self.set_document(path, typed_set(document)),
            Err(error) => SetBuilder::new(self.clone(), Err(error), None),
        }
    }

    #[doc(hidden)]
    pub fn set_document(&self, path: Path<'static>, action: Action) -> SetBuilder {
        SetBuilder::new(self.clone(), Ok(path), None).with_action(action)
    }

    /// Reads a bag node and everything below it as a value of a serde type. With `path?a`, reads an attribute. Returns
    /// `None` if the target is missing or Null. The resolvers at and below the path run first.
    ///
    /// The read fails with [`WrongType`](ErrorKind::WrongType) if the content is not a `T`. The message names the field.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// #[derive(serde::Deserialize)]
    /// struct Pump { speed: u32 }
    ///
    /// store.set("pump.speed", 3).await?;
    /// let pump: Pump = store.get_into("pump").await?.ok_or("missing")?;
    /// assert_eq!(pump.speed, 3);
    /// # Ok(()) }
    /// ```
    pub fn get_into<T: DeserializeOwned>(&self, path: impl IntoPath) -> GetIntoBuilder<T> {
        GetIntoBuilder {
            handle: self.clone(),
            path: path.into_path(),
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
            wanted: PhantomData,
        }
    }

    /// Builds the read that supplies [`Found::from_rows`].
    pub(crate) fn read_whole(&self, path: &Path<'_>, timeout: Duration) -> ReadBuilder {
        let read = self.read(path).view(View::Resolve).timeout(timeout);
        match path.query() {
            Some(_) => read.depth(0),
            None => read,
        }
    }
}

pub(crate) fn typed_set(document: Document) -> Action {
    let placement = Placement {
        is_typed: true,
        ..Placement::default()
    };
    Action::Set(document, placement)
}

impl RowStream {
    /// Deserialises the bag node that was read into a value of a serde type. `None`: the bag node is missing or Null.
    /// For a compare-and-swap, note the [`revision`](Self::revision) first.
    ///
    /// # Errors
    ///
    /// [`WrongType`](ErrorKind::WrongType) if the content is not a `T`, and the errors of [`into_bag`](Self::into_bag).
    pub async fn into_type<T: DeserializeOwned>(self) -> Result<Option<T>, Error> {
        Found::from_rows(self, &Path::ROOT).await?.to_type()
    }
}

/// A pending read of a value of a serde type.
#[derive(Debug)]
#[must_use = "nothing is read until this is awaited"]
pub struct GetIntoBuilder<T> {
    handle: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    timeout: Duration,
    wanted: PhantomData<fn() -> T>,
}

impl<T> GetIntoBuilder<T> {
    /// How long to wait for each page, resolvers included.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

impl<T: DeserializeOwned> IntoFuture for GetIntoBuilder<T> {
    type Output = Result<Option<T>, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self {
            handle,
            path,
            timeout,
            ..
        } = self;
        Box::pin(async move {
            let path = path?;
            let rows = handle.read_whole(&path, timeout).await?;
            Found::from_rows(rows, &path).await?.to_type()
        })
    }
}

/// The content at a path at one revision.
#[derive(Debug)]
pub(crate) struct Found {
    /// The path with each step as a label, including any attribute. For a missing bag node, the requested path.
    pub(crate) path: Path<'static>,
    /// `None`: the bag node is missing. A missing attribute is Null.
    pub(crate) content: Option<Content>,
    /// The attributes, which may mark the content as a list.
    pub(crate) attributes: Attributes,
    pub(crate) revision: Revision,
}

impl Found {
    pub(crate) async fn from_rows(
        mut rows: RowStream,
        asked: &Path<'static>,
    ) -> Result<Self, Error> {
        let attribute = one_attribute(asked)?;
        let revision = rows.revision();
        let Some(top) = rows.next().await? else {
            return Ok(Self {
                path: asked.clone(),
                content: None,
                attributes: Attributes::new(),
                revision,
            });
        };
        let mut path: Path<'static> = top.name.parse()?;
        let content = match (attribute, top.value) {
            (Some(name), _) => {
                path = path.with_query([&name])?;
                Content::Value(top.attributes.get(&name).cloned().unwrap_or(Value::Null))
            }
            (None, Some(value)) => Content::Value(value),
            (None, None) => Content::Branch(rows.into_branch().await?),
        };
        Ok(Self {
            path,
            content: Some(content),
            attributes: top.attributes,
            revision,
        })
    }

    pub(crate) fn copy(&self) -> Result<StoredCopy, Error> {
        Ok(StoredCopy::new(
            self.path.clone(),
            self.content.clone(),
            self.attributes.clone(),
        )?)
    }

    pub(crate) fn to_type<T: DeserializeOwned>(&self) -> Result<Option<T>, Error> {
        let content = self
            .content
            .as_ref()
            .filter(|content| **content != Content::Value(Value::Null));
        content
            .map(|content| to_type(&self.path, content, &self.attributes))
            .transpose()
    }
}

pub(crate) fn to_type<T: DeserializeOwned>(
    path: &Path<'_>,
    content: &Content,
    attributes: &Attributes,
) -> Result<T, Error> {
    let value: Result<T, TypedError> = match content {
        Content::Value(value) => value.to_type(),
        Content::Branch(_) => {
            let mut bag = bag_of(content.clone())?;
            let attributes = marks::attribute(
                marks::SHAPE,
                attributes.get(marks::SHAPE).cloned().unwrap_or_default(),
            );
            bag.edit(Edit::SetAttributes {
                path: Path::ROOT,
                attributes,
            })
            .map_err(|_| Error::unexpected())?;
            bag.root().to_type()
        }
    };
    Ok(value.map_err(|error| error.below(path))?)
}

/// Returns the attribute that a path refers to, or `None` if the path refers to a bag node.
pub(crate) fn one_attribute(path: &Path<'_>) -> Result<Option<String>, Error> {
    let several = || {
        Error::new(
            ErrorKind::BadPath,
            format!("{path}: the path must select at most one attribute"),
        )
    };
    match path.query() {
        None => Ok(None),
        Some(Query::All) => Err(several()),
        Some(Query::Names(mut names)) => match (names.next(), names.next()) {
            (Some(name), None) => Ok(Some(name.into_owned())),
            _ => Err(several()),
        },
    }
}

/// Builds a tree whose root contains the branch.
fn bag_of(branch: Content) -> Result<Bag, Error> {
    let mut bag = Bag::new();
    let filled = bag.edit(Edit::set(Path::ROOT, branch));
    filled.map_err(|error| Error::caused_by(ErrorKind::WrongType, error))?;
    Ok(bag)
}
