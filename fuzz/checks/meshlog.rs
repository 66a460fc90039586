//! A meshlog message that the bridge takes is passed on as one that it takes again, unchanged.

use dhlrs_meshlog::respelled;

/// Panics if a promise is broken.
pub(crate) fn check(data: &[u8]) {
    if let Some(message) = respelled(data) {
        assert!(message.len() <= data.len());
        assert_eq!(respelled(message.as_bytes()).as_ref(), Some(&message));
    }
}
