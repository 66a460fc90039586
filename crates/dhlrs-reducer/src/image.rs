//! Images: serialised reducers, from which a process resumes after a restart.

mod nodes;

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{ControlRecord, EventDot, FeedId, PackedEvents, PackedRun};
use dhlrs_policy::Policies;
use serde::{Deserialize, Serialize};

use self::nodes::{Child, Fields};
use crate::log::block::BLOCK;
use crate::log::causality::Step;
use crate::log::control::{CompactionPoint, Control, Opened};
use crate::log::packed::Packed;
use crate::log::recents::{Recent, Recents};
use crate::log::tail::{Branch, Tail};
use crate::migrate::{self, FORMAT_WITHOUT_VIEWS};
use crate::records::overruled::Overruled;
use crate::tree::Remove;
use crate::tree::kept_conflicts::KeptConflicts;
use crate::tree::move_log::LoggedMove;
use crate::tree::node::Node;
use crate::tree::node_map::NodeMap;
use crate::tree::world::{Progress, World};
use crate::{CheckpointError, Reducer};

/// The maximum size in bytes of a chunk of an image.
pub const IMAGE_CHUNK_BYTES_MAX: usize = 1024 * 1024;

/// The maximum size in bytes of one encoded part.
const PART_BYTES_MAX: usize = 1 << 30;
/// The greatest number of an event or control record in an image. The limit leaves enough headroom that incrementing
/// cannot overflow.
const NUMBER_MAX: u64 = 1 << 62;
const FORMAT: u16 = 3;

const WAITS: u8 = 0;
const COUNTS: u8 = 1;
const VOID: u8 = 2;

/// A point-in-time copy of a reducer, created by [`Reducer::image`]. The copy can be encoded later, in any thread.
#[derive(Clone, Debug)]
pub struct ReducerImage {
    is_rooted: bool,
    retains_all: bool,
    held_until_ms: Option<u64>,
    records: BTreeMap<u64, ControlRecord>,
    controls: [Control; 2],
    worlds: [World; 2],
    tail: Tail,
    released: VersionVector<FeedId>,
}

// One encoded unit of an image. Each element of a collection is a separate part, which keeps parts small.
#[derive(Serialize, Deserialize)]
enum Part {
    Head {
        format: u16,
        is_rooted: bool,
        retains_all: bool,
        held_until_ms: Option<u64>,
    },
    Record(u64, ControlRecord),
    Released(EventDot),
    /// Begins the control state of the next world, with the number of its last record.
    Control(u64),
    Opened(FeedId, Opened),
    Mark {
        number: u64,
        greatest: Stamp,
        adds: bool,
    },
    Marked(EventDot),
    /// Begins a world, with its greatest timestamp. The parts after it belong to this world.
    World(Stamp),
    Feed(FeedId, Progress),
    Recent(u64, Recent),
    Learnt(FeedId, FeedId),
    Step(Step),
    /// The tree's root.
    Node(Box<Node>),
    Move(LoggedMove, bool),
    Remove(EventDot, Remove),
    Events(PackedEvents, Verdicts),
    End,
    Child(Child),
    Run(PackedRun, Verdicts),
    /// The conflicts that were preserved across compaction. The compacted snapshot and the current state share this
    /// table. Omitted if blank.
    Kept(Box<KeptConflicts>),
    /// A removed record of that table. It follows `Kept`.
    Overruled(Box<Overruled>),
    Fields(Fields),
}

/// For each stored event of a part: `WAITS`, `COUNTS` or `VOID`.
#[derive(Serialize, Deserialize)]
struct Verdicts(
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, PART_BYTES_MAX>"
    )]
    Vec<u8>,
);

impl ReducerImage {
    pub(crate) fn of(reducer: &Reducer) -> Self {
        let Reducer { log, compactor, .. } = reducer;
        let mut head = reducer.head.clone();
        // The tree's derived state is stale only if `take_in` or `take_back` was called since the last `reduce`.
        head.tree.settle(&head.causality);
        head.tree.look(&head.causality);
        Self {
            is_rooted: log.is_rooted,
            retains_all: compactor.retains_all,
            held_until_ms: reducer.held_until_ms(),
            records: log.records.clone(),
            controls: [compactor.base_control.clone(), log.control.clone()],
            worlds: [compactor.base.clone(), head],
            tail: log.tail.clone(),
            released: reducer.scheduler.released.clone(),
        }
    }

    /// Encodes the image in chunks of at most [`IMAGE_CHUNK_BYTES_MAX`]. Equal reducers produce equal bytes, provided
    /// that they received identical event batches through [`Reducer::take_in_run`].
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::CheckpointErrorKind::TooLarge) if a single bag node takes more than 1 GiB.
    pub fn chunks(&self) -> impl Iterator<Item = Result<Vec<u8>, CheckpointError>> + '_ {
        let mut parts = self.parts();
        let mut open: Vec<u8> = Vec::new();
        std::iter::from_fn(move || {
            let mut end = 0;
            while open.len() < IMAGE_CHUNK_BYTES_MAX {
                end = open.len();
                let Some(part) = parts.next() else { break };
                let bytes = part.and_then(|part| {
                    dhlrs_codec::encode(&part, PART_BYTES_MAX).map_err(CheckpointError::encode)
                });
                let bytes = match bytes {
                    Ok(bytes) => bytes,
                    Err(error) => return Some(Err(error)),
                };
                let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
                open.extend_from_slice(&length.to_le_bytes());
                open.extend_from_slice(&bytes);
            }
            // A part that fits one chunk is not split, so that it can be decoded in place.
            let fits = |length| length <= IMAGE_CHUNK_BYTES_MAX;
            if fits(open.len()) || !fits(open.len() - end) {
                end = open.len().min(IMAGE_CHUNK_BYTES_MAX);
            }
            let rest = open.split_off(end);
            let chunk = std::mem::replace(&mut open, rest);
            (!chunk.is_empty()).then_some(Ok(chunk))
        })
    }

    fn parts(&self) -> impl Iterator<Item = Result<Part, CheckpointError>> + '_ {
        let head = Part::Head {
            format: FORMAT,
            is_rooted: self.is_rooted,
            retains_all: self.retains_all,
            held_until_ms: self.held_until_ms,
        };
        let records = self.records.iter();
        let records = records.map(|(number, record)| Part::Record(*number, record.clone()));
        let released = self.released.iter();
        let released = released.map(|(feed, seq)| Part::Released(Dot::new(*feed, *seq)));
        let worlds = self.controls.iter().zip(&self.worlds);
        let worlds = worlds.flat_map(|(control, world)| {
            control_parts(control)
                .map(Ok)
                .chain(world_parts(world, &self.tail))
        });
        let events = self.tail.iter().flat_map(|(feed, branch)| {
            let progress = self.worlds.last().and_then(|head| head.feeds.get(feed));
            branch.packed().map(move |packed| {
                let packed = packed?;
                let verdict = |seq| match progress.and_then(|progress| progress.recent.is_void(seq))
                {
                    None => WAITS,
                    Some(false) => COUNTS,
                    Some(true) => VOID,
                };
                let verdicts = Verdicts(packed.numbers().map(verdict).collect());
                Ok(match packed {
                    Packed::Events(events) => Part::Events(events, verdicts),
                    Packed::Run(run) => Part::Run(run, verdicts),
                })
            })
        });
        let [base, _] = &self.worlds;
        let kept = (!base.kept.is_blank()).then(|| Ok(Part::Kept(Box::new((*base.kept).clone()))));
        let overruled = base.kept.records.iter();
        let overruled = overruled.map(|entry| Ok(Part::Overruled(Box::new((**entry).clone()))));
        std::iter::once(head)
            .chain(records)
            .chain(released)
            .map(Ok)
            .chain(worlds)
            .chain(kept)
            .chain(overruled)
            .chain(events)
            .chain(std::iter::once(Ok(Part::End)))
    }
}

fn control_parts(control: &Control) -> impl Iterator<Item = Part> + '_ {
    let opened = control.feeds.iter();
    let opened = opened.map(|(feed, opened)| Part::Opened(*feed, opened.clone()));
    let marks = control.marks.iter().flat_map(|mark| {
        let header = Part::Mark {
            number: mark.number,
            greatest: mark.greatest,
            adds: mark.adds,
        };
        let inside = mark.frontier.iter();
        let inside = inside.map(|(feed, seq)| Part::Marked(Dot::new(*feed, *seq)));
        std::iter::once(header).chain(inside)
    });
    std::iter::once(Part::Control(control.number))
        .chain(opened)
        .chain(marks)
}

fn world_parts<'a>(
    world: &'a World,
    tail: &'a Tail,
) -> impl Iterator<Item = Result<Part, CheckpointError>> + 'a {
    let feeds = world.feeds.iter().flat_map(|(feed, progress)| {
        let stored = Progress {
            recent: Recents::default(),
            ..*progress
        };
        // The id and timestamp of a stored event are already in the image part that contains the event.
        let branch = tail.get(feed);
        let recent = progress
            .recent
            .copies(move |seq| branch.is_none_or(|branch| !branch.has(seq)));
        let recent = recent.map(|(seq, recent)| Part::Recent(seq, recent));
        std::iter::once(Part::Feed(*feed, stored)).chain(recent)
    });
    let learnt = world.causality.feeds.iter().flat_map(|(feed, others)| {
        others.iter().flat_map(|(other, steps)| {
            let learnt_part = Part::Learnt(*feed, *other);
            std::iter::once(learnt_part).chain(steps.iter().copied().map(Part::Step))
        })
    });
    let tree = &world.tree;
    let root = tree.nodes.get(&NodeId::ROOT).into_iter();
    let root = root.map(|root| Part::Node(Box::new(root.without_inside())));
    let children = tree.image_children(world.feeds.keys().copied().collect());

    let moves = tree.moves.entries.values();
    let moves =
        moves.map(|entry| Part::Move(entry.clone(), !tree.moves.pending.contains(&entry.rank)));
    let removes = tree.removes.iter();
    let removes = removes.map(|(dot, remove)| Part::Remove(*dot, remove.clone()));
    std::iter::once(Part::World(world.greatest))
        .chain(feeds)
        .chain(learnt)
        .chain(root)
        .map(Ok)
        .chain(children)
        .chain(moves.chain(removes).map(Ok))
}

/// Restores a reducer from the chunks of its image.
///
/// The chunks come from this replica's own storage, which has verified them. Any other bytes at worst produce an error
/// or an incorrect reducer; memory use stays proportional to their length.
#[derive(Debug, Default)]
pub struct ReducerReader {
    open: Vec<u8>,
    head: Option<(bool, bool, Option<u64>)>,
    records: BTreeMap<u64, ControlRecord>,
    released: VersionVector<FeedId>,
    controls: Vec<Control>,
    worlds: Vec<World>,
    tail: Tail,
    /// Whether the bag nodes come with their derived state.
    has_views: bool,
    /// The feeds read so far for the `World` that is being restored.
    feeds: Vec<FeedId>,
    /// The storage slots of the bag nodes read so far for the `World` that is being restored.
    slots: Vec<u32>,
    learnt: Option<(FeedId, FeedId)>,
    is_ended: bool,
}

const UNEXPECTED: CheckpointError = CheckpointError::image("a part is out of place");

impl ReducerReader {
    /// Reads the next chunk.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::CheckpointErrorKind::Malformed). The reader is unusable afterwards.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), CheckpointError> {
        let mut open = std::mem::take(&mut self.open);
        let mut rest = match open.is_empty() {
            true => chunk,
            false => {
                open.extend_from_slice(chunk);
                open.as_slice()
            }
        };
        while let Some((length, after)) = rest.split_first_chunk::<4>() {
            let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
            if length > PART_BYTES_MAX {
                return Err(CheckpointError::image("a part is too long"));
            }
            let Some((part, after)) = after.split_at_checked(length) else {
                break;
            };
            let part = dhlrs_codec::decode(part, PART_BYTES_MAX).map_err(CheckpointError::decode);
            self.take(part?)?;
            rest = after;
        }
        self.open = rest.to_vec();
        Ok(())
    }

    fn take(&mut self, part: Part) -> Result<(), CheckpointError> {
        if self.is_ended || self.head.is_none() != matches!(part, Part::Head { .. }) {
            return Err(UNEXPECTED);
        }
        let world = self.worlds.last_mut().ok_or(UNEXPECTED);
        let control = self.controls.last_mut().ok_or(UNEXPECTED);
        match part {
            Part::Head {
                format,
                is_rooted,
                retains_all,
                held_until_ms,
            } => {
                self.has_views = format == FORMAT;
                if !self.has_views && format != FORMAT_WITHOUT_VIEWS {
                    return Err(CheckpointError::image("it was written by another version"));
                }
                self.head = Some((is_rooted, retains_all, held_until_ms));
            }
            Part::Record(number, record) => {
                self.records.insert(bounded(number)?, record);
            }
            Part::Released(dot) => {
                bounded(dot.seq)?;
                self.released.advance(dot);
            }
            Part::Control(number) => self.controls.push(Control {
                number: bounded(number)?,
                ..Control::default()
            }),
            Part::Opened(feed, opened) => {
                control?.feeds.insert(feed, opened);
            }
            Part::Mark {
                number,
                greatest,
                adds,
            } => control?.marks.push(CompactionPoint {
                number,
                frontier: VersionVector::new(),
                greatest,
                adds,
            }),
            Part::Marked(dot) => {
                let mark = control?.marks.last_mut();
                mark.ok_or(UNEXPECTED)?.frontier.advance(dot);
            }
            Part::World(greatest) => {
                let mut world = World::new();
                world.tree.nodes = NodeMap::default();
                world.greatest = greatest;
                self.worlds.push(world);
                self.feeds.clear();
                self.slots.clear();
            }
            Part::Feed(feed, progress) => {
                bounded(progress.seq)?;
                world?.feeds.insert(feed, progress);
                self.feeds.push(feed);
            }
            Part::Recent(seq, recent) => {
                self.push_recent(bounded(seq)?, recent).ok_or(UNEXPECTED)?
            }
            Part::Learnt(feed, other) => self.learnt = Some((feed, other)),
            Part::Step(step) => {
                let (feed, other) = self.learnt.ok_or(UNEXPECTED)?;
                let others = world?.causality.feeds.entry(feed).or_default();
                others.entry(other).or_default().push(step);
            }
            Part::Node(node) if !self.has_views => migrate::load_node_without_view(world?, *node),
            Part::Node(mut node) => {
                let nodes = &mut world?.tree.nodes;
                if nodes.len() > 0 || node.parent().is_some() {
                    return Err(UNEXPECTED);
                }
                nodes.share_home(&mut node);
                nodes.insert(node.home.id(), *node);
                self.slots.extend(nodes.slot(&NodeId::ROOT));
            }
            Part::Child(child) => {
                let slot = world?.tree.load_child(child, &self.slots, &self.feeds);
                self.slots.push(slot.ok_or(UNEXPECTED)?);
            }
            Part::Fields(fields) => {
                let bag = *self.slots.last().ok_or(UNEXPECTED)?;
                let loaded = world?.tree.load_fields(bag, &fields, &self.feeds);
                loaded.ok_or(UNEXPECTED)?;
            }
            Part::Move(entry, is_applied) => world?.tree.moves.insert(entry, is_applied),
            Part::Remove(dot, remove) => {
                world?.tree.removes.insert(dot, remove);
            }
            Part::Events(events, verdicts) => self.store(Packed::Events(events), &verdicts.0)?,
            Part::Run(run, verdicts) => self.store(Packed::Run(run), &verdicts.0)?,
            Part::Kept(kept) => {
                let kept = Arc::new(*kept);
                for world in &mut self.worlds {
                    world.kept = kept.clone();
                }
            }
            Part::Overruled(entry) => {
                let entry: Arc<Overruled> = entry.into();
                for world in &mut self.worlds {
                    Arc::make_mut(&mut world.kept).records.push(entry.clone());
                }
            }
            Part::End => self.is_ended = true,
        }
        Ok(())
    }

    fn push_recent(&mut self, seq: u64, recent: Recent) -> Option<()> {
        let feed = self.feeds.last()?;
        let (world, earlier) = self.worlds.split_last_mut()?;
        let recents = &mut world.feeds.get_mut(feed)?.recent;
        recents.push(seq, recent).then_some(())?;
        // The current state repeats the events of the compacted snapshot.
        if seq.is_multiple_of(BLOCK)
            && let Some(base) = earlier.first().and_then(|base| base.feeds.get(feed))
        {
            recents.share_last_page(&base.recent);
        }
        Some(())
    }

    fn store(&mut self, packed: Packed, verdicts: &[u8]) -> Result<(), CheckpointError> {
        let [base, head] = self.worlds.as_mut_slice() else {
            return Err(UNEXPECTED);
        };
        let (feed, numbers) = (*packed.feed(), packed.numbers());
        bounded(numbers.end)?;
        let reduced = verdicts.iter().take_while(|verdict| **verdict != WAITS);
        let are_void: Vec<bool> = reduced.map(|verdict| *verdict == VOID).collect();
        let recents = head.feeds.get_mut(&feed);
        let recents = recents.map(|progress| &mut progress.recent);
        let is_in_place = match recents {
            Some(recents) => recents.push_packed(&packed, are_void),
            None => are_void.is_empty(),
        };
        if !is_in_place || verdicts.len() as u64 != numbers.end - numbers.start {
            return Err(UNEXPECTED);
        }
        let branch = self.tail.entry(feed);
        let branch = branch.or_insert_with(|| Branch::after(base.seq(&feed)));
        branch.insert_packed(packed);
        Ok(())
    }

    /// Returns the reducer, after all chunks were pushed. Events that waited are tried again at the next
    /// [`Reducer::reduce`].
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::CheckpointErrorKind::Malformed): chunks are missing, or the parts contradict each other.
    pub fn finish(self) -> Result<Reducer, CheckpointError> {
        let (is_rooted, retains_all, held_until_ms) = self.head.ok_or(UNEXPECTED)?;
        if !self.is_ended || !self.open.is_empty() {
            return Err(CheckpointError::image("it is truncated"));
        }
        let controls = <[Control; 2]>::try_from(self.controls);
        let worlds = <[World; 2]>::try_from(self.worlds);
        let missing = CheckpointError::image("one of its two trees is missing");
        let pairs = controls.ok().zip(worlds.ok());
        let ([base_control, control], [mut base, mut head]) = pairs.ok_or(missing)?;
        for world in [&mut base, &mut head] {
            world.date_removes();
            if self.has_views {
                let loaded = world.tree.loaded(&world.causality);
                loaded.ok_or(CheckpointError::tree())?;
            } else {
                migrate::derive_views(world)?;
            }
            world.find_heads();
        }
        if is_rooted {
            head.tree.nodes.share_with(&mut base.tree.nodes);
        }
        let mut reducer = Reducer::of(is_rooted, base, base_control);
        reducer.compactor.retains_all = retains_all;
        reducer.log.records = self.records;
        reducer.log.tail = self.tail;
        reducer.scheduler.released = self.released;
        if retains_all {
            reducer.compactor.marked_nodes = head.tree.nodes.len();
        }
        reducer.head = head;
        reducer.set_policies(Policies::default());
        reducer.log.control = control;
        let scheduler = &mut reducer.scheduler;
        scheduler.waiting = (reducer.log.tail.iter())
            .filter(|(feed, events)| events.get(reducer.head.seq(feed) + 1).is_some())
            .map(|(feed, _)| *feed)
            .collect();
        // The image does not record which of these feeds are delayed by future timestamps, so all of them are retried
        // at `held_until_ms`.
        let held_until_ms = held_until_ms.into_iter();
        scheduler.held = held_until_ms
            .flat_map(|at| scheduler.waiting.iter().map(move |feed| (at, *feed)))
            .collect();
        Ok(reducer)
    }
}

fn bounded(number: u64) -> Result<u64, CheckpointError> {
    match number <= NUMBER_MAX {
        true => Ok(number),
        false => Err(CheckpointError::image("a number is out of bounds")),
    }
}
