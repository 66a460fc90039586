//! Parses the path of a URL into an address.

use std::borrow::Cow;
use std::sync::Arc;

use dhlrs_node::{IntoSelection, NodeHandle, StoreHandle};
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_wire::Selection;
use dhlrs_wire::access::{Principal, Right};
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
    /// The caller and its scope for this URL, if that scope has a number. The store must not take it for a position.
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
        let store = StoreAddress::new(node, StoreName::new(&next()?)?);
        let selection = joined(segments)?.into_selection()?;
        Ok(Self {
            is_here: store.node() == here,
            store,
            selection,
            scoped: None,
        })
    }

    /// Parses the part of a URL's path that follows `/v2/stores/STORE/`.
    pub(crate) fn below(store: &StoreAddress, url_path: &str) -> Result<Self, Failure> {
        Ok(Self {
            store: store.clone(),
            is_here: true,
            scoped: None,
            selection: joined(with_encoded_slashes(url_path).split('/'))?.into_selection()?,
        })
    }

    /// Notes the caller that reads the URL.
    pub(crate) fn read_by(&mut self, principal: &Arc<Principal>) {
        let readable = principal.scope(Right::Read, self.is_here);
        let scope = readable.numbered_scope(self.store.store(), &self.prefix());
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
        match &self.selection {
            Selection::Path(path) => path.borrowed(),
            Selection::Pattern(pattern) => pattern.literal_prefix(),
        }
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

fn joined<'a>(segments: impl Iterator<Item = &'a str>) -> Result<String, Failure> {
    let mut text = String::new();
    let mut before: Option<Cow<'a, str>> = None;
    for segment in segments {
        let segment = decoded(segment)?;
        if segment.is_empty() {
            return Err(Failure::usage("the URL must not have two slashes in a row"));
        }
        if let Some(before) = before {
            // A trailing backslash or an attribute would swallow the dot that joins the segments.
            let has_query = match before.as_ref().into_selection()? {
                Selection::Path(path) => path.query().is_some(),
                Selection::Pattern(pattern) => pattern.query().is_some(),
            };
            if has_query {
                return Err(Failure::usage(
                    "only the last segment of the URL can select attributes",
                ));
            }
            if !segment.starts_with('?') {
                text.push('.');
            }
        }
        text.push_str(&segment);
        before = Some(segment);
    }
    Ok(text)
}

pub(crate) fn decoded(text: &str) -> Result<Cow<'_, str>, Failure> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map_err(|_| Failure::usage("the URL has percent-encoded bytes that are not UTF-8"))
}

pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}
