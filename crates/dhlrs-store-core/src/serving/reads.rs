//! Reads: pages of one published tree, which does not change while the pages are fetched.

use std::collections::BTreeMap;

use dhlrs_bag::{Attributes, BagNode, Snapshot, WalkPosition, marks};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_trigger::node_bytes;
use dhlrs_wire::{
    Answer, ChangesPage, PAGE_BYTES_MAX, Page, PageCursor, Read, ReadRow, Refusal, RefusalKind,
    Reply, Revision, Selection, View,
};

use crate::config::Limits;
use crate::request::Caller;
use crate::serving::questions::RegionRows;
use crate::serving::replaced::Replaced;

/// Idle time in ms since the last page after which a read expires. Over radio, one page takes 40 minutes.
pub const READ_IDLE_MS: u64 = 3_600_000;
/// Replaces [`READ_IDLE_MS`] for answers to a mirror, which would otherwise restart for ever. With an airtime budget,
/// one page takes days.
const CHANGES_IDLE_MS: u64 = 7 * 24 * READ_IDLE_MS;
/// The maximum number of unfinished paged reads per source process.
pub const SOURCE_READS_MAX: usize = 16;
/// The maximum number of unfinished paged reads per neighbour.
pub const NEIGHBOUR_READS_MAX: usize = 64;

/// The tree that a read takes its rows from: the published tree, the answer of a resolver, or a tree that was built for
/// the read.
#[derive(Clone, Debug)]
pub struct Source {
    pub tree: Snapshot,
    pub revision: Revision,
    /// The path of the requested node in `tree`.
    pub path: Path<'static>,
    /// The row for the requested node. `None`: the row is taken from `tree`.
    pub top: Option<ReadRow>,
    /// Whether the tree was built for this read, and shares no memory with the published tree.
    pub(crate) is_own: bool,
}

#[derive(Debug)]
pub struct Reads {
    /// Estimated bytes of memory that the snapshots of reads may pin.
    bytes_max: u64,
    held: BTreeMap<u64, Held>,
    last: u64,
    pub replaced: Replaced,
}

/// A read, or the answer to a mirror, that has further pages.
#[derive(Debug)]
struct Held {
    caller: Caller,
    /// The number of the page that was sent last.
    page: u32,
    rest: Rest,
    deadline_ms: u64,
    replaced_before: Replaced,
    own_bytes: u64,
}

#[derive(Debug)]
enum Rest {
    Read(Box<RestOfRead>),
    Regions(RegionRows),
    /// The pages of a search or a long read, indexed by page number.
    Pages(Revision, Vec<Vec<ReadRow>>),
}

impl Rest {
    const fn idle_ms(&self) -> u64 {
        match self {
            Self::Read(_) | Self::Pages(..) => READ_IDLE_MS,
            Self::Regions(_) => CHANGES_IDLE_MS,
        }
    }
}

#[derive(Debug)]
struct RestOfRead {
    read: Read,
    source: Source,
    /// The start position of the last page sent, kept because that page may be requested again. `None`: it was the
    /// first page.
    began: Option<WalkPosition>,
    next: WalkPosition,
}

impl Reads {
    pub fn new(limits: &Limits) -> Self {
        Self {
            bytes_max: limits.snapshot_bytes_max,
            held: BTreeMap::new(),
            last: 0,
            replaced: Replaced::default(),
        }
    }

    /// Starts read ids at a random number, so that no other cluster member mistakes this member's cursors for its own.
    pub fn number_from(&mut self, random: u64) {
        self.last = random >> 1;
    }

    /// Ends the oldest reads until the snapshots of the remaining reads are within their limit.
    pub fn keep_within_limit(&mut self) {
        self.keep_within(self.bytes_max);
    }

    /// Records that the published tree is replaced by a tree that shares no memory with it.
    pub fn note_new_tree(&mut self, tree: &Snapshot) {
        self.replaced.note_tree(tree_bytes(tree));
    }

    /// Ends the oldest reads until the snapshots of the remaining reads pin at most `bytes_max`.
    fn keep_within(&mut self, bytes_max: u64) {
        while !self.held.is_empty() && self.pinned_bytes() > bytes_max {
            self.end_oldest(|_| true);
        }
    }

    pub fn end(&mut self, caller: &Caller, read: u64) {
        if self
            .held
            .get(&read)
            .is_some_and(|held| held.caller.source == caller.source)
        {
            self.held.remove(&read);
        }
    }

    pub fn expire(&mut self, now: Time) {
        self.held
            .retain(|_, held| held.deadline_ms > now.monotonic_ms);
    }

    pub fn next_deadline_ms(&self) -> Option<u64> {
        self.held.values().map(|held| held.deadline_ms).min()
    }

    /// Ends the oldest reads until another read by this caller fits within every limit.
    fn make_room(&mut self, caller: &Caller, bytes_max: u64) {
        let of_source = |held: &Held| held.caller.source == caller.source;
        let of_neighbour = |held: &Held| held.caller.neighbour == caller.neighbour;
        while self.held.values().filter(|held| of_source(held)).count() >= SOURCE_READS_MAX {
            self.end_oldest(of_source);
        }
        while self.held.values().filter(|held| of_neighbour(held)).count() >= NEIGHBOUR_READS_MAX {
            self.end_oldest(of_neighbour);
        }
        self.keep_within(bytes_max);
    }

    fn end_oldest(&mut self, among: impl Fn(&Held) -> bool) {
        let found = self
            .held
            .iter()
            .find(|(_, held)| among(held))
            .map(|(id, _)| *id);
        if let Some(id) = found {
            self.held.remove(&id);
        }
    }

    /// Returns the estimated bytes that the snapshots of reads keep alive in addition to the published tree.
    fn pinned_bytes(&self) -> u64 {
        let held = self.held.values().rev();
        let own: u64 = held.clone().map(|held| held.own_bytes).sum();
        own + self
            .replaced
            .pinned_bytes(held.map(|held| held.replaced_before))
    }
}

fn tree_bytes(tree: &Snapshot) -> u64 {
    let nodes = tree.root().walk();
    nodes.map(|visited| node_bytes(&visited.node)).sum()
}

impl Reads {
    /// Returns the first page of a read. If more pages follow, the read's state is kept.
    pub fn first_page(&mut self, now: Time, caller: &Caller, read: Read, source: Source) -> Reply {
        let (rows, next) = page(&read, &source, None);
        let revision = source.revision;
        let Some(next) = next else {
            return Reply::Page(Box::new(Page {
                revision,
                rows,
                next: None,
                notes: Vec::new(),
            }));
        };
        let own_bytes = match source.is_own {
            true => tree_bytes(&source.tree),
            false => 0,
        };
        let rest = Rest::Read(Box::new(RestOfRead {
            read,
            source,
            began: None,
            next,
        }));
        let next = Some(self.hold(now, caller, rest, own_bytes));
        Reply::Page(Box::new(Page {
            revision,
            rows,
            next,
            notes: Vec::new(),
        }))
    }

    /// Returns the first of `pages`, and keeps the remaining pages.
    pub fn first_of(
        &mut self,
        now: Time,
        caller: &Caller,
        revision: Revision,
        mut pages: Vec<Vec<ReadRow>>,
    ) -> Page {
        let rows = pages.first_mut().map(std::mem::take).unwrap_or_default();
        let bytes = pages
            .iter()
            .map(|page| (PAGE_BYTES_MAX + size_of_val(page.as_slice())) as u64)
            .sum();
        let next =
            (pages.len() > 1).then(|| self.hold(now, caller, Rest::Pages(revision, pages), bytes));
        Page {
            revision,
            rows,
            next,
            notes: Vec::new(),
        }
    }

    /// Keeps the rest of an answer, and returns the cursor of its second page.
    fn hold(&mut self, now: Time, caller: &Caller, rest: Rest, own_bytes: u64) -> PageCursor {
        self.make_room(caller, self.bytes_max.saturating_sub(own_bytes));
        self.last += 1;
        let held = Held {
            caller: caller.clone(),
            page: 0,
            deadline_ms: now.monotonic_ms + rest.idle_ms(),
            rest,
            replaced_before: self.replaced,
            own_bytes,
        };
        self.held.insert(self.last, held);
        PageCursor {
            read: self.last,
            page: 1,
        }
    }

    fn held(&mut self, now: Time, caller: &Caller, read: u64) -> Result<&mut Held, Refusal> {
        let held = self.held.get_mut(&read);
        let held = (held.filter(|held| held.caller.source == caller.source)).ok_or_else(expired)?;
        held.deadline_ms = now.monotonic_ms + held.rest.idle_ms();
        Ok(held)
    }

    /// Returns the cursor that follows `cursor`. `None`: the last page was sent, and the answer is no longer kept.
    fn after(&mut self, cursor: PageCursor, has_more: bool) -> Option<PageCursor> {
        if !has_more {
            self.held.remove(&cursor.read);
        }
        let page = cursor.page + 1;
        has_more.then_some(PageCursor { page, ..cursor })
    }

    pub fn next_page(&mut self, now: Time, caller: &Caller, cursor: PageCursor) -> Answer {
        let held = self.held(now, caller, cursor.read)?;
        if let Rest::Pages(revision, pages) = &mut held.rest {
            let (revision, number) = (*revision, cursor.page as usize);
            let rows = pages
                .get(number)
                .filter(|rows| !rows.is_empty())
                .ok_or_else(expired)?
                .clone();
            // Only the most recently sent page may be requested again.
            pages[..number].fill(Vec::new());
            let has_more = number + 1 < pages.len();
            return Ok(Reply::Page(Box::new(Page {
                revision,
                rows,
                next: self.after(cursor, has_more),
                notes: Vec::new(),
            })));
        }
        let Rest::Read(rest) = &mut held.rest else {
            return Err(expired());
        };
        if cursor.page == held.page + 1 {
            held.page = cursor.page;
            rest.began = Some(rest.next.clone());
        } else if cursor.page != held.page {
            return Err(expired());
        }
        let (rows, next) = page(&rest.read, &rest.source, rest.began.as_ref());
        let (revision, has_more) = (rest.source.revision, next.is_some());
        if let Some(position) = next {
            rest.next = position;
        }
        Ok(Reply::Page(Box::new(Page {
            revision,
            rows,
            next: self.after(cursor, has_more),
            notes: Vec::new(),
        })))
    }

    /// Returns the first page for a mirror. If more pages follow, the remaining rows are kept.
    pub fn first_changes(
        &mut self,
        now: Time,
        caller: &Caller,
        mut rest: RegionRows,
    ) -> ChangesPage {
        let rows = rest.next_page();
        let next = (!rest.is_done()).then(|| self.hold(now, caller, Rest::Regions(rest), 0));
        ChangesPage { rows, next }
    }

    pub fn next_changes(
        &mut self,
        now: Time,
        caller: &Caller,
        cursor: PageCursor,
    ) -> Result<ChangesPage, Refusal> {
        let held = self.held(now, caller, cursor.read)?;
        let (Rest::Regions(rest), true) = (&mut held.rest, cursor.page == held.page + 1) else {
            return Err(expired());
        };
        held.page = cursor.page;
        let (rows, has_more) = (rest.next_page(), !rest.is_done());
        let next = self.after(cursor, has_more);
        Ok(ChangesPage { rows, next })
    }
}

fn expired() -> Refusal {
    Refusal::new(
        RefusalKind::SnapshotExpired,
        "the read was closed, because it was idle or newer reads needed its slot: read again",
    )
}

/// Returns the non-empty pages of a read, for [`Reads::first_of`].
pub(crate) fn all_pages(read: &Read, source: &Source) -> Vec<Vec<ReadRow>> {
    let next =
        |(_, from): &(_, Option<WalkPosition>)| Some(page(read, source, Some(from.as_ref()?)));
    let pages = std::iter::successors(Some(page(read, source, None)), next);
    pages
        .map(|(rows, _)| rows)
        .filter(|rows| !rows.is_empty())
        .collect()
}

/// Returns the rows of one page, which starts at `from`, and the position where the next page starts. `None`: this page
/// is the last.
fn page(
    read: &Read,
    source: &Source,
    from: Option<&WalkPosition>,
) -> (Vec<ReadRow>, Option<WalkPosition>) {
    match &read.selection {
        Selection::Path(_) => tree_page(read, source, from),
        Selection::Pattern(pattern) => {
            let mut rows = Rows::default();
            let mut matches = match read.view {
                View::Stored => source.tree.stored_query(pattern),
                View::Resolve | View::Listing | View::Cached => source.tree.query(pattern),
            };
            if let Some(from) = from {
                matches = matches.resume(from);
            }
            while !rows.is_full() {
                let before = matches.pause();
                let Some(node) = matches.next() else {
                    return (rows.list, None);
                };
                let row = row(&node, 0, node.path().as_str().to_owned(), read.view);
                if let Some(row) = rows.push(row) {
                    // The row did not fit, so the next page starts with it.
                    drop(row);
                    return (rows.list, Some(before));
                }
            }
            let next = matches.pause();
            (rows.list, Some(next))
        }
    }
}

fn tree_page(
    read: &Read,
    source: &Source,
    from: Option<&WalkPosition>,
) -> (Vec<ReadRow>, Option<WalkPosition>) {
    let mut rows = Rows::default();
    let Some(node) = seen(&source.tree, &source.path.without_query(), read.view) else {
        let item = || scalar_row(&source.tree, &source.path, read.view);
        return (Vec::from_iter(source.top.clone().or_else(item)), None);
    };
    if from.is_none() {
        let top = source
            .top
            .clone()
            .unwrap_or_else(|| row(&node, 0, node.path().as_str().to_owned(), read.view));
        rows.push(top);
    }
    if read.depth == 0 {
        return (rows.list, None);
    }
    let mut walk = match read.view {
        View::Stored => node.stored_walk(),
        View::Resolve | View::Listing | View::Cached => node.walk(),
    }
    .in_list_order();
    if let Some(from) = from {
        walk = walk.resume(from);
    }
    while !rows.is_full() {
        let before = walk.pause();
        let Some(visited) = walk.next() else {
            return (rows.list, None);
        };
        let depth = visited.depth + 1;
        let node = visited.node;
        if depth >= read.depth {
            walk.skip_inside();
        }
        if let Some(row) = rows.push(row(
            &node,
            depth,
            node.label().as_str().to_owned(),
            read.view,
        )) {
            drop(row);
            return (rows.list, Some(before));
        }
    }
    (rows.list, Some(walk.pause()))
}

/// Returns the node at a path in this view. Overlays hide stored nodes, except in [`View::Stored`].
pub(crate) fn seen<'a>(tree: &'a Snapshot, path: &Path<'_>, view: View) -> Option<BagNode<'a>> {
    match view {
        View::Stored => tree.stored_node(path),
        View::Resolve | View::Listing | View::Cached => tree.node(path),
    }
}

/// Returns the row for an item of a list of scalars. `None`: the path selects no such item.
pub(crate) fn scalar_row(tree: &Snapshot, path: &Path<'_>, view: View) -> Option<ReadRow> {
    let list = seen(tree, &path.head(path.depth().checked_sub(1)?), view)?;
    let mut row = row(&list, 0, String::new(), view);
    let (index, item) = marks::scalar_item(row.value.as_ref()?, &path.last()?)?;
    row.name = list
        .path()
        .child(&marks::scalar_label(index, item))
        .ok()?
        .to_string();
    Some(ReadRow {
        value: Some(item.clone()),
        attributes: Attributes::new(),
        resolver: None,
        ..row
    })
}

pub fn row(node: &BagNode<'_>, depth: u16, name: String, view: View) -> ReadRow {
    let value = match view {
        View::Stored => node.stored_value(),
        View::Resolve | View::Listing | View::Cached => node.value(),
    };
    ReadRow {
        depth,
        name,
        value: value.cloned(),
        attributes: node.attributes().clone(),
        resolver: node.resolver().cloned(),
        revision: node.revision(),
        children: match view {
            View::Stored => node.stored_len(),
            View::Resolve | View::Listing | View::Cached => node.len(),
        },
    }
}

/// The rows of one page.
#[derive(Default)]
struct Rows {
    list: Vec<ReadRow>,
    bytes: usize,
}

impl Rows {
    fn is_full(&self) -> bool {
        self.bytes >= PAGE_BYTES_MAX
    }

    /// Adds a row if it fits or if the page is empty. Otherwise returns the row.
    fn push(&mut self, row: ReadRow) -> Option<ReadRow> {
        let bytes = row.encoded_bytes();
        if !self.list.is_empty() && self.bytes + bytes > PAGE_BYTES_MAX {
            return Some(row);
        }
        self.bytes += bytes;
        self.list.push(row);
        None
    }
}
