//! Reads the markers of a log that an earlier release has opened.
//!
//! Releases that know no markers leave none, or one that lags behind. Releases that know no backup marker create their
//! own marker beside it.

use crate::newest::Marker;

/// Returns the marker that counts. `None`: the log has no marker, and gets one when a segment is next synced.
pub(crate) fn current_marker(markers: &[Marker]) -> Option<Marker> {
    markers
        .iter()
        .copied()
        .max_by_key(|marker| !marker.is_backup())
}

/// Whether the log is a backup that no release has written to. A second marker shows that an earlier release has.
pub(crate) fn is_unused_backup(markers: &[Marker]) -> bool {
    matches!(markers, [only] if only.is_backup())
}
