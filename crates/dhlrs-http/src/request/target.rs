//! Parses the path of a URL into an address.

use std::borrow::Cow;
use std::sync::Arc;

use dhlrs_bag::marks::Shape;
use dhlrs_node_core::{IntoSelection, NodeHandle, StoreHandle};
use dhlrs_path::{Dotted, NodeName, Path, Step, StoreAddress, StoreName};
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{ReadRow, RefusalKind, Selection, View};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::response::failure::Failure;

/// The characters that are percent-encoded: all but the unreserved ones of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// The prefix of each store's URL.
pub(crate) const V2: &str = "/v2";

/// The store and the bag nodes that a URL refers to.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) store: StoreAddress,
    /// Whether the store is at this node.
    pub(crate) is_here: bool,
    pub(crate) selection: Selection,
    /// Whether the path is one segment of dotted text.
    pub(crate) is_one_segment: bool,
    /// The segments that would be a position or several labels in dotted text, each with its depth.
    pub(crate) other_readings: Vec<(usize, Path<'static>)>,
    /// The caller and its scope for this URL, if the store must know that scope.
    pub(crate) scoped: Option<(Arc<Principal>, Path<'static>)>,
}

impl Target {
    /// Parses `[/v2][/nodes/MACHINE/PROCESS]/KIND/STORE[/PATH]`. The router has already checked the literal segments.
    pub(crate) fn parse(url_path: &str, here: &NodeName) -> Result<Self, Failure> {
        let url_path = with_encoded_slashes(url_path.strip_prefix(V2).unwrap_or(url_path));
        let url_path = url_path.strip_suffix('/').unwrap_or(&url_path);
        let mut segments = url_path.split('/').skip(1);
        let mut next = || decoded(segments.next().unwrap_or_default());
        let node = match &*next()? {
            "nodes" => {
                let node = NodeName::new(&next()?, &next()?)?;
                next()?;
                node
            }
            _ => here.clone(),
        };
        let store = StoreAddress::new(node, store_name(&next()?)?);
        Self::of_segments(store.node() == here, store, segments)
    }

    /// Parses the part of a URL's path that follows `/v2/stores/STORE/`. `None`: it is invalid, or needs
    /// [`settle`](Self::settle).
    pub(crate) fn below(store: &StoreAddress, url_path: &str) -> Option<Self> {
        let url_path = with_encoded_slashes(url_path);
        let target = Self::of_segments(true, store.clone(), url_path.split('/')).ok()?;
        target.is_settled().then_some(target)
    }

    /// A single segment is dotted text. Of several segments, each is one label.
    fn of_segments<'a>(
        is_here: bool,
        store: StoreAddress,
        segments: impl Iterator<Item = &'a str>,
    ) -> Result<Self, Failure> {
        let segments = segments.map(decoded).collect::<Result<Vec<_>, _>>()?;
        if segments.iter().any(|segment| segment.is_empty()) {
            return Err(Failure::usage("the URL must not have two slashes in a row"));
        }
        let mut other_readings = Vec::new();
        let selection = if let [dotted] = &segments[..] {
            dotted.as_ref().into_selection()?
        } else {
            let mut text = String::new();
            for (depth, segment) in segments.iter().enumerate() {
                let (step, query) = step_of(segment, depth + 1 == segments.len());
                let dot = if depth == 0 || step.is_empty() {
                    ""
                } else {
                    "."
                };
                text.extend([dot, &step, query]);
                let other = Path::parse(&segment[..segment.len() - query.len()]).ok();
                let other = other.filter(|other| match other.depth() {
                    _ if other.query().is_some() => false,
                    1 => matches!(other.last(), Some(Step::Index(_))),
                    depth => depth > 1 && other.labels_only(),
                });
                other_readings.extend(other.map(|other| (depth, other.into_owned())));
            }
            exact(&text)?
        };
        Ok(Self {
            store,
            is_here,
            selection,
            is_one_segment: segments.len() == 1,
            other_readings,
            scoped: None,
        })
    }

    pub(crate) const fn is_settled(&self) -> bool {
        self.other_readings.is_empty()
    }

    /// Lets a template create the store, if this is its first permitted use.
    pub(crate) async fn create_if_new(
        &self,
        node: &NodeHandle,
        principal: &Principal,
        is_write: bool,
    ) -> Result<(), Failure> {
        let store = self.store.store();
        if self.is_here && node.creates_for(principal, store, is_write) {
            Box::pin(node.use_store(store)).await?;
        }
        Ok(())
    }

    /// Decides the segments whose meaning depends on the tree. `#N` is a position if its bag is a list. A missing label
    /// with dots is refused if its split path exists. Only the paths that the caller may read count.
    pub(crate) async fn settle(
        &mut self,
        node: &NodeHandle,
        principal: &Arc<Principal>,
    ) -> Result<(), Failure> {
        let store = node.handle(&self.store).attributed_to(principal.clone());
        let scope = principal.scope(Right::Read, self.is_here);
        let may_read = |path: &Path<'_>| scope.covers(store.address().store(), path);
        for (depth, other) in std::mem::take(&mut self.other_readings) {
            let prefix = self.prefix().into_owned();
            if prefix.depth() <= depth {
                break;
            }
            let (bag, label) = (prefix.head(depth), prefix.head(depth + 1));
            if other.labels_only() {
                if let Ok(split) = bag.join(&other)
                    && may_read(&split)
                    && may_read(&label)
                    && row(&store, &split, View::Stored).await?.is_some()
                    && row(&store, &label, View::Stored).await?.is_none()
                {
                    return Err(two_readings(&label, &split));
                }
            } else if may_read(&bag) && is_list(&store, &bag).await? {
                let text = match &self.selection {
                    Selection::Path(path) => path.as_str(),
                    Selection::Pattern(pattern) => pattern.as_str(),
                };
                let rest = &text[label.as_str().len()..];
                self.selection = exact(&format!("{}{rest}", bag.join(&other)?))?;
            }
        }
        Ok(())
    }

    /// Notes the caller that reads the URL, or its history.
    pub(crate) fn read_by(&mut self, principal: &Arc<Principal>, is_history: bool) {
        let readable = principal.scope(Right::Read, self.is_here);
        let scope = if is_history {
            readable.for_history(self.store.store(), &[self.prefix()])
        } else {
            readable.for_store(self.store.store(), &self.prefix())
        };
        self.scoped = scope.map(|scope| (principal.clone(), scope));
    }

    /// Returns the handle through which the caller reads the store.
    pub(crate) fn handle(&self, node: &NodeHandle) -> StoreHandle {
        let store = node.handle(&self.store);
        match &self.scoped {
            Some((principal, _)) => store.attributed_to(principal.clone()),
            None => store,
        }
    }

    /// Returns the common path prefix of all bag nodes that the URL refers to.
    pub(crate) fn prefix(&self) -> Path<'_> {
        self.selection.prefix()
    }

    /// Returns the path, or an error if the URL contains a pattern.
    pub(crate) fn path(&self) -> Result<&Path<'static>, Failure> {
        match &self.selection {
            Selection::Path(path) => Ok(path),
            Selection::Pattern(pattern) => Err(Failure::usage(format!(
                "{pattern} is a pattern, but this request needs a path"
            ))
            .hint("write a star in a label as `%5C*`")),
        }
    }

    /// Returns the path, or an error if the URL contains a pattern or selects an attribute.
    pub(crate) fn bag_node(&self) -> Result<&Path<'static>, Failure> {
        let path = self.path()?;
        match path.query() {
            None => Ok(path),
            Some(_) => Err(Failure::usage(format!(
                "{path} selects attributes, but this request needs a bag node"
            ))),
        }
    }
}

pub(crate) fn store_name(text: &str) -> Result<StoreName, Failure> {
    if text.ends_with('*') {
        return Err(only_queries());
    }
    Ok(StoreName::new(text)?)
}

/// Returns the refusal of a request that needs one store.
pub(crate) fn only_queries() -> Failure {
    Failure::usage("a store name that ends in `*` works only in a query, a live query and a listing of conflicts")
        .hint("a query needs a pattern and an option, as in orders.*?limit=100; for other requests, name the `store` of a row")
}

/// Re-encodes the slashes that belong to a label. nginx decodes them when it strips a path prefix.
pub(crate) fn with_encoded_slashes(url_path: &str) -> Cow<'_, str> {
    if !url_path.contains(['%', '\\']) {
        return url_path.into();
    }
    let is_escaping = |segment: &str| {
        percent_decode_str(segment).fold(false, |is_escaping, byte| byte == b'\\' && !is_escaping)
    };
    let segments =
        url_path
            .split_inclusive('/')
            .flat_map(|segment| match segment.strip_suffix('/') {
                Some(start) if is_escaping(start) => [start, "%2F"],
                _ => [segment, ""],
            });
    segments.collect()
}

/// Returns the step that a segment spells, without its query, and that query.
fn step_of(segment: &str, is_last: bool) -> (String, &str) {
    let mut step = String::with_capacity(segment.len());
    let mut is_escaped = false;
    let mut query = "";
    for (at, c) in segment.char_indices() {
        if !is_escaped && is_last && c == '?' {
            query = &segment[at..];
            break;
        }
        if !is_escaped && matches!(c, '.' | '/' | '#' | '?' | '*' | '~') {
            step.push('\\');
        }
        step.push(c);
        is_escaped = !is_escaped && c == '\\';
    }
    match &segment[..segment.len() - query.len()] {
        wildcard @ ("*" | "**") => (wildcard.to_owned(), query),
        _ => (step, query),
    }
}

/// Parses a path or a pattern whose dots all separate steps.
fn exact(text: &str) -> Result<Selection, Failure> {
    Ok(match text.into_selection()? {
        Selection::Path(path) => Selection::Path(path.dotted(false)),
        Selection::Pattern(pattern) => Selection::Pattern(pattern.dotted(false)),
    })
}

/// Reads one bag node, without its children.
async fn row(store: &StoreHandle, path: &Path<'_>, view: View) -> Result<Option<ReadRow>, Failure> {
    Ok(store.read(path).depth(0).view(view).await?.next().await?)
}

async fn is_list(store: &StoreHandle, path: &Path<'_>) -> Result<bool, Failure> {
    let Some(node) = row(store, path, View::Resolve).await? else {
        return Ok(false);
    };
    Ok(match (&node.value, Shape::of(&node.attributes)) {
        (Some(value), _) => value.as_list().is_some(),
        (None, Some(shape)) => shape == Shape::List,
        // Resolvers and earlier releases do not mark their lists.
        (None, None) => row(store, &path.child("0")?, View::Resolve)
            .await?
            .is_some(),
    })
}

fn two_readings(label: &Path<'_>, split: &Path<'_>) -> Failure {
    let message = format!(
        "a segment of a URL is one label, and `{label}` is missing, but `{split}` exists. For that bag node, write `{}`. For \
         the label with dots, write `{}`",
        segments_of(split),
        segments_of(label)
    );
    Failure::refused(RefusalKind::Invalid, message)
}

/// Spells a path of labels as segments that have only one reading.
pub(crate) fn segments_of(path: &Path<'_>) -> String {
    Vec::from_iter(path.step_texts().map(encoded)).join("/")
}

pub(crate) fn decoded(text: &str) -> Result<Cow<'_, str>, Failure> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map_err(|_| Failure::usage("the URL has percent-encoded bytes that are not UTF-8"))
}

pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}
