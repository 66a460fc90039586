//! `?patch`: the changes of a list or a document as a JSON Patch (RFC 6902).
//!
//! A patch leads from the store before its revision to the store after it. So it suits each reader that has reached the
//! previous revision, and streams can share it. If the changes and the store no longer yield that patch, the subscription
//! sends the list or the document whole.
//!
//! A patch from the changes alone would lack the order of the keys in a replaced bag. A patch against the last sent text
//! would cost a read of the whole list, and suit only one reader.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{Attributes, ChangeKind, Shown, marks};
use dhlrs_node_core::StoreHandle;
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, Revision, View, WatchedChange, WatchedChanges};

use crate::read::Document;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::state::Api;
use crate::stream::outline::{Children, NodeCount, Outline, Outlined};

/// The maximum number of operations in a patch. Each may cost a read, so a larger change is sent whole.
const PATCH_OPERATIONS_MAX: usize = 1_024;

/// The outlines of the content that a subscription has sent.
#[derive(Debug)]
pub(super) struct Patches {
    source: Source,
    /// Whether a patch applies to the whole document. Otherwise it applies to an outermost list.
    is_whole: bool,
    /// The targets of patches, by path.
    outlines: BTreeMap<String, Outline>,
    /// The bags and items that have entered `outlines` since it was last empty.
    nodes: NodeCount,
    /// The revision of the last content that was sent whole. `None`: none was.
    pub(super) last_read: Option<Revision>,
}

/// The operations of a patch, separated by commas.
pub(super) struct Patch {
    pub(super) json: Spool,
    pub(super) operations: usize,
}

#[derive(Debug)]
struct Source {
    api: Arc<Api>,
    store: StoreHandle,
}

impl Patches {
    pub(super) fn new(api: Arc<Api>, store: StoreHandle, is_whole: bool) -> Self {
        Self {
            nodes: NodeCount::new(&api.outline_room),
            source: Source { api, store },
            is_whole,
            outlines: BTreeMap::new(),
            last_read: None,
        }
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &String> {
        self.outlines.keys()
    }

    /// Reads a document that the reader gets whole. Later patches build on it.
    pub(super) async fn read(&mut self, path: &Path<'static>) -> Result<Document, Failure> {
        let read = self.source.read(path).await?;
        self.forget(path);
        self.check_incarnation(read.document.revision);
        if self.outlines.is_empty() || !self.nodes.fits_beside(&read.nodes) {
            self.outlines.clear();
            self.nodes = NodeCount::new(&self.source.api.outline_room);
        }
        if read.outline.is_some() {
            self.nodes.add(read.nodes);
        }
        self.last_read = Some(read.document.revision);
        let mut bags = Vec::from_iter(read.outline.map(|outline| (path.clone(), outline)));
        while let Some((path, outline)) = bags.pop() {
            if self.is_whole || matches!(outline.children, Children::Items(_)) {
                self.outlines.insert(path.to_string(), outline);
                continue;
            }
            let inner = outline.inner.into_iter();
            bags.extend(inner.filter_map(|(label, own)| Some((path.child(&label).ok()?, *own))));
        }
        Ok(read.document)
    }

    /// Drops the outlines that a revision replaces or removes. Call it before [`patch`](Self::patch).
    pub(super) fn learn(&mut self, changes: &WatchedChanges) {
        self.check_incarnation(changes.revision);
        for change in &changes.changes {
            let keeps_content =
                matches!(change.kind, ChangeKind::Attributes | ChangeKind::Conflict);
            if change.old.is_branch() && !keeps_content {
                self.forget(&change.path);
            }
        }
    }

    /// Returns the patch for the list or the document at `top`. `None`: the caller must [`read`](Self::read) it instead.
    pub(super) async fn patch(
        &mut self,
        top: &Path<'_>,
        changes: &WatchedChanges,
    ) -> Result<Option<Patch>, Failure> {
        let Some(outline) = self.outlines.get_mut(top.as_str()) else {
            return Ok(None);
        };
        let mut writer = PatchWriter {
            source: &self.source,
            revision: changes.revision,
            nodes: &mut self.nodes,
            patch: Patch {
                json: Spool::new(&self.source.api.room),
                operations: 0,
            },
        };
        for change in &changes.changes {
            let is_inside = change.path.starts_with(top);
            if change.kind == ChangeKind::Conflict || !is_inside && !self.is_whole {
                continue;
            }
            if !is_inside
                || !writer.take(outline, top.depth(), change).await?
                || writer.patch.operations > PATCH_OPERATIONS_MAX
                || writer.nodes.is_too_large()
            {
                return Ok(None);
            }
        }
        Ok(Some(writer.patch))
    }

    /// A store that has restarted may have lost content that was sent.
    fn check_incarnation(&mut self, revision: Revision) {
        let is_other = |last: &mut Revision| last.incarnation != revision.incarnation;
        if self.last_read.take_if(is_other).is_some() {
            self.outlines.clear();
        }
    }

    fn forget(&mut self, path: &Path<'_>) {
        if path.is_root() {
            self.outlines.clear();
        }
        self.outlines.remove(path.as_str());
        self.outlines
            .extract_if(format!("{path}.")..format!("{path}/"), |_, _| true)
            .for_each(drop);
    }
}

impl Source {
    async fn read(&self, path: &Path<'static>) -> Result<Outlined, Failure> {
        let read = || async {
            let rows = self.store.read(path).view(View::Cached).await?;
            Outlined::read(
                rows,
                path,
                Spool::new(&self.api.room),
                &self.api.outline_room,
            )
            .await
        };
        self.api.rereads.run(read).await
    }
}

/// Writes the patch of one revision, and updates the outline. Its methods return `false` if there is no exact patch.
struct PatchWriter<'a> {
    source: &'a Source,
    revision: Revision,
    nodes: &'a mut NodeCount,
    patch: Patch,
}

impl PatchWriter<'_> {
    /// `bag` is the outline of the ancestor of the change at `top_depth`.
    async fn take(
        &mut self,
        mut bag: &mut Outline,
        top_depth: usize,
        change: &WatchedChange,
    ) -> Result<bool, Failure> {
        let is_patchable = match change.kind {
            ChangeKind::Move => change.old_path.as_ref() == Some(&change.path),
            ChangeKind::Rename | ChangeKind::Sort | ChangeKind::Resolve => false,
            _ => true,
        };
        if !is_patchable || !self.can_take(bag, top_depth, change) {
            return Ok(false);
        }
        let mut pointer = String::new();
        for (depth, step) in (1..).zip(change.path.steps()).skip(top_depth) {
            if bag.revision >= self.revision.number {
                return Ok(true);
            }
            let Some(label) = step.label() else { break };
            if depth == change.path.depth() {
                return self.take_of_child(bag, &pointer, label, change).await;
            }
            let (Some(step), Some(child)) = (bag.step(label), bag.inner.get(label)) else {
                // The store lists the content of a removed bag after the bag.
                return Ok(change.kind == ChangeKind::Remove);
            };
            pointer += &step;
            if !self.can_take(child, depth, change) {
                self.begin("replace", &pointer)?;
                return self.reread(bag, label, change.path.head(depth)).await;
            }
            let Some(child) = bag.inner.get_mut(label) else {
                break;
            };
            bag = child;
        }
        Ok(false)
    }

    /// Returns whether the outline of an ancestor can follow the change without a read.
    fn can_take(&self, bag: &Outline, depth: usize, change: &WatchedChange) -> bool {
        let is_parent = depth + 1 == change.path.depth();
        let last = change.path.last();
        let is_admitted =
            || last.is_some_and(|step| step.label().is_some_and(|label| bag.admits(label)));
        match (&bag.children, change.kind) {
            _ if bag.revision >= self.revision.number => true,
            (Children::Opaque, _) => false,
            _ if !is_parent => true,
            // A patch can add a member only at the end, and cannot move one.
            (Children::Members(members), ChangeKind::Insert) => {
                change.index == Some(*members) && is_admitted()
            }
            (Children::Members(_), ChangeKind::Move) => false,
            (_, ChangeKind::Insert) => is_admitted(),
            _ => true,
        }
    }

    /// `pointer` leads to `bag`, the parent of the changed bag node.
    async fn take_of_child(
        &mut self,
        bag: &mut Outline,
        pointer: &str,
        label: &str,
        change: &WatchedChange,
    ) -> Result<bool, Failure> {
        let has = |name: &str| {
            change
                .attributes
                .iter()
                .any(|own| own.name.as_str() == name)
        };
        let written = change.attributes.iter();
        let written: Attributes = written
            .filter_map(|own| Some((own.name.clone(), own.new.clone()?)))
            .collect();
        if change.kind == ChangeKind::Insert {
            bag.insert(label, &written);
            self.nodes.add_one();
        }
        let locate = |bag: &Outline| bag.step(label).map(|step| format!("{pointer}{step}"));
        let Some(mut place) = locate(bag) else {
            return Ok(false);
        };
        if change.kind == ChangeKind::Remove {
            bag.remove(label);
            bag.inner.remove(label);
            self.begin("remove", &place)?;
            self.patch.json.write_all(b"}")?;
            return Ok(true);
        }
        let is_list = matches!(bag.children, Children::Items(_));
        if is_list && has(marks::POSITION) && change.kind != ChangeKind::Insert {
            bag.remove(label);
            bag.insert(label, &written);
            let from = text_to_json(&place);
            place = locate(bag).unwrap_or(place);
            self.begin("move", &place)?;
            write!(self.patch.json, r#","from":{from}}}"#)?;
        }
        let old = bag.inner.get(label).map(|own| &own.children);
        let is_plain =
            !has(marks::SHAPE) && !has(marks::BLOB) && !matches!(old, Some(Children::Opaque));
        match change.kind {
            ChangeKind::Attributes | ChangeKind::Move if is_plain => return Ok(true),
            ChangeKind::Insert => self.begin("add", &place)?,
            _ => self.begin("replace", &place)?,
        }
        match &change.new {
            Shown::Scalar(value) if is_plain && old.is_none() => {
                write!(self.patch.json, r#","value":{}}}"#, value_to_json(value))?;
                Ok(true)
            }
            _ => self.reread(bag, label, change.path.borrowed()).await,
        }
    }

    /// Ends an operation with the value of a child. A change lacks the order of a bag's content, so only a read has it.
    async fn reread(
        &mut self,
        bag: &mut Outline,
        label: &str,
        path: Path<'_>,
    ) -> Result<bool, Failure> {
        let read = match self.source.read(&path.into_owned()).await {
            // An item with a numeric label has since been removed.
            Err(failure) if failure.is(RefusalKind::BadPosition) => return Ok(false),
            read => read?,
        };
        if read.changed_at != self.revision.number || read.nodes.is_too_large() {
            return Ok(false);
        }
        self.nodes.add(read.nodes);
        match read.outline {
            Some(outline) => bag.inner.insert(label.into(), Box::new(outline)),
            None => bag.inner.remove(label),
        };
        let out = &mut self.patch.json;
        out.write_all(br#","value":"#)?;
        out.append(read.document.json)?;
        out.write_all(b"}")?;
        Ok(true)
    }

    fn begin(&mut self, op: &str, pointer: &str) -> std::io::Result<()> {
        let comma = if self.patch.operations == 0 { "" } else { "," };
        self.patch.operations += 1;
        let path = text_to_json(pointer);
        write!(self.patch.json, r#"{comma}{{"op":"{op}","path":{path}"#)
    }
}
