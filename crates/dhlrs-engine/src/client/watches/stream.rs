//! One stream of a watch: its progress, the request that resumes it, and the removal of changes that were already delivered.

use std::sync::Arc;

use dhlrs_bag::ChangeKind;
use dhlrs_clock::{RetryDelay, Time};
use dhlrs_path::StoreAddress;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{
    Delivery, Kinds, LiveSearch, RefusalKind, Revision, RevisionFrom, Selection, Watch,
    WatchedChanges,
};

const RETRY_MS_MIN: u64 = 50;
const RETRY_MS_MAX: u64 = 5_000;

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) target: StoreAddress,
    pub(super) watch: Watch,
    /// The caller for whom this process watches. `None`: the process itself.
    pub(super) principal: Option<Arc<Principal>>,
    /// The live query, if any, whose notices replace the changes of `watch`.
    pub(super) live: Option<Box<LiveSearch>>,
    pub(super) ends_if_away: bool,
    /// The number of changes received in excess of the flow-control credit, because a revision was large.
    debt: u32,
    /// The first revision that was not delivered completely. `None`: the stream has not begun.
    pub(super) next: Option<Revision>,
    /// Number of changes of the revision `next` that were already delivered.
    pub(super) delivered_of_next: usize,
    /// Number of changes of the revision `next` that the store will resend, and that must not be delivered again.
    skip: usize,
    /// Whether the stream ended because its deliveries were produced faster than they could be sent. Revisions that the
    /// store has dropped by then are reported as [`Delivery::Lagged`], as to a local reader. If the stream ended
    /// because of a lost link instead, dropped revisions end the watch.
    pub(super) was_too_slow: bool,
    /// Monotonic time in ms of the next attempt to resume. `None`: no attempt is due.
    pub(super) retry_at_ms: Option<u64>,
    pub(super) retry_delay: RetryDelay,
}

impl Stream {
    pub(super) fn new(target: StoreAddress, watch: Watch, ends_if_away: bool) -> Self {
        Self {
            target,
            watch,
            principal: None,
            live: None,
            ends_if_away,
            debt: 0,
            next: None,
            delivered_of_next: 0,
            skip: 0,
            was_too_slow: false,
            retry_at_ms: None,
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
        }
    }

    pub(super) fn of_search(
        target: StoreAddress,
        live: Box<LiveSearch>,
        ends_if_away: bool,
    ) -> Self {
        let watch = Watch {
            selection: Selection::Pattern(live.search.pattern.clone()),
            from: None,
            kinds: Kinds::default(),
            credit: 0,
            node: None,
        };
        Self {
            live: Some(live),
            ..Self::new(target, watch, ends_if_away)
        }
    }

    pub(super) fn pause(&mut self, now: Time) {
        self.retry_at_ms = Some(now.monotonic_ms + self.retry_delay.advance_ms());
    }

    /// Returns the request that resumes the stream.
    pub(super) fn resume(&mut self) -> Watch {
        self.retry_at_ms = None;
        self.skip = self.delivered_of_next;
        let mut watch = self.watch.clone();
        watch.from = self.next.map(RevisionFrom::from).or(watch.from);
        // The store counts repeated changes against the credit, but the caller does not get them.
        let skipped = u32::try_from(self.skip).unwrap_or(u32::MAX);
        watch.credit = watch.credit.saturating_add(skipped);
        watch
    }

    /// Continues at the oldest revision that the store keeps, and returns the report about the missed revisions.
    /// `None`: the watch has to end.
    pub(super) fn lag(&mut self, refused: RefusalKind) -> Option<Delivery> {
        let RefusalKind::Compacted { oldest } = refused else {
            return None;
        };
        let next = self.next?;
        let is_same = oldest.incarnation.continues(next.incarnation);
        let revisions = match is_same {
            true if self.was_too_slow && oldest.number > next.number => oldest.number - next.number,
            // The store has restarted empty, so it can report all changes since the restart. Exception: a watch that a
            // `#` step has bound to a node. That node is gone, and another node may have its id.
            false if oldest.number == 1 && self.watch.node.is_none() => {
                next.number.saturating_sub(1)
            }
            _ => return None,
        };
        self.go_on_at(oldest);
        Some(Delivery::Lagged {
            revisions,
            next: oldest.number,
            incarnation: oldest.incarnation,
        })
    }

    /// Continues at revision `later`, because the store cannot report earlier revisions. Returns `false` if all
    /// earlier revisions had already been delivered.
    pub(super) fn passed_by(&mut self, later: Revision) -> bool {
        let Some(next) = self.next else { return true };
        if later.number <= next.number {
            return false;
        }
        self.go_on_at(later);
        true
    }

    /// Continues at a revision of which nothing has been delivered.
    fn go_on_at(&mut self, next: Revision) {
        self.next = Some(next);
        self.delivered_of_next = 0;
        self.skip = 0;
    }

    /// Whether a resumed stream continues with a later incarnation, instead of the rest of a revision that was cut off.
    pub(super) fn has_lost_part(&self, there: Revision) -> bool {
        let is_other =
            |next: Revision| there.number >= next.number && there.incarnation != next.incarnation;
        self.skip > 0 && self.next.is_some_and(is_other)
    }

    fn spend(&mut self, changes: u32) {
        let paid = changes.min(self.watch.credit);
        self.watch.credit -= paid;
        self.debt = self.debt.saturating_add(changes - paid);
    }

    /// Adds flow-control credit for more changes.
    pub(super) fn earn(&mut self, changes: u32) {
        let paid = changes.min(self.debt);
        self.debt -= paid;
        self.watch.credit = self.watch.credit.saturating_add(changes - paid);
    }

    /// Removes the changes that were already delivered, and records the progress. `None`: no changes are left.
    pub(super) fn advance(&mut self, mut piece: WatchedChanges) -> Option<WatchedChanges> {
        let is_of_history = is_of_history(&piece);
        let here = self.next.is_some_and(|next| next == piece.revision);
        if here && self.skip > 0 {
            let skipped = self.skip.min(piece.changes.len());
            piece.changes.drain(..skipped);
            self.skip -= skipped;
        }
        let delivered = piece.changes.len();
        self.spend(u32::try_from(delivered).unwrap_or(u32::MAX));
        let Revision {
            incarnation,
            number,
        } = piece.revision;
        let is_next = self.next.is_none_or(|next| next.number <= number);
        if is_next && (piece.more || is_of_history) {
            if !here {
                self.go_on_at(piece.revision);
            }
            self.delivered_of_next += delivered;
            if !piece.more {
                self.go_on_at(Revision {
                    incarnation,
                    number: number + 1,
                });
            }
        }
        (delivered > 0).then_some(piece)
    }
}

fn is_of_history(piece: &WatchedChanges) -> bool {
    let mut changes = piece.changes.iter();
    changes.any(|change| change.kind != ChangeKind::Resolve)
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::{Meta, Shown};
    use dhlrs_wire::{Incarnation, WatchedChange};

    use super::*;

    const LIFE: Incarnation = Incarnation(7);

    fn at(number: u64) -> Revision {
        Revision {
            incarnation: LIFE,
            number,
        }
    }

    fn stream() -> Stream {
        let watch = Watch {
            selection: Selection::Pattern("**".parse().unwrap()),
            from: None,
            kinds: Kinds::default(),
            credit: 100,
            node: None,
        };
        let mut stream = Stream::new("m/p/s".parse().unwrap(), watch, false);
        stream.next = Some(at(1));
        stream
    }

    fn piece(number: u64, paths: &[&str], more: bool) -> WatchedChanges {
        let change = |path: &&str| WatchedChange {
            kind: ChangeKind::Insert,
            path: path.parse().unwrap(),
            old_path: None,
            old: Shown::Absent,
            new: Shown::Scalar(1.into()),
            attributes: Vec::new(),
            index: None,
            autocreated: false,
        };
        WatchedChanges {
            revision: at(number),
            meta: Meta::default(),
            transaction: false,
            changes: paths.iter().map(change).collect(),
            more,
        }
    }

    /// Returns the paths of the changes that the caller gets.
    fn told(stream: &mut Stream, piece: WatchedChanges) -> Vec<String> {
        let told = stream.advance(piece).into_iter();
        let changes = told.flat_map(|piece| piece.changes);
        changes.map(|change| change.path.to_string()).collect()
    }

    #[test]
    fn a_revision_that_was_cut_off_goes_on_where_it_stopped() {
        let mut stream = stream();
        assert_eq!(told(&mut stream, piece(1, &["a", "b"], true)), ["a", "b"]);
        stream.resume();
        assert_eq!(told(&mut stream, piece(1, &["a"], true)), [""; 0]);
        assert_eq!(told(&mut stream, piece(1, &["b", "c"], false)), ["c"]);
        assert_eq!(told(&mut stream, piece(2, &["d"], false)), ["d"]);
    }

    #[test]
    fn the_revision_after_a_lost_half_revision_is_delivered_whole() {
        let mut stream = stream();
        told(&mut stream, piece(1, &["a", "b"], true));
        stream.resume();
        assert!(stream.passed_by(at(2)));
        assert_eq!(told(&mut stream, piece(2, &["c"], false)), ["c"]);
        assert_eq!(told(&mut stream, piece(3, &["d", "e"], false)), ["d", "e"]);
    }

    #[test]
    fn a_half_revision_that_is_not_resent_truncates_no_later_revision() {
        let mut stream = stream();
        told(&mut stream, piece(1, &["a", "b"], true));
        stream.resume();
        assert_eq!(told(&mut stream, piece(2, &["c"], false)), ["c"]);
        assert_eq!(told(&mut stream, piece(3, &["d", "e"], false)), ["d", "e"]);
    }

    #[test]
    fn a_half_revision_is_lost_if_another_incarnation_has_its_number() {
        let mut stream = stream();
        told(&mut stream, piece(1, &["a", "b"], true));
        stream.resume();
        let incarnation = Incarnation(8);
        assert!(stream.has_lost_part(Revision {
            incarnation,
            ..at(1)
        }));
        assert!(!stream.has_lost_part(at(1)));
    }

    #[test]
    fn a_loss_of_delivered_revisions_is_ignored() {
        let mut stream = stream();
        told(&mut stream, piece(1, &["a"], false));
        told(&mut stream, piece(4, &["b"], true));
        stream.resume();
        assert!(!stream.passed_by(at(2)));
        assert!(!stream.passed_by(at(4)));
        assert_eq!(told(&mut stream, piece(4, &["b", "c"], false)), ["c"]);
    }
}
