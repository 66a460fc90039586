//! The causes that an error shows.

use std::error::Error;

/// Returns the first cause that adds to a message, so that a printed chain says each thing once. An error of the operating
/// system is never skipped, because programs look for its kind.
#[doc(hidden)]
#[must_use]
pub fn unrepeated<'a>(
    message: &str,
    cause: Option<&'a (dyn Error + 'static)>,
) -> Option<&'a (dyn Error + 'static)> {
    std::iter::successors(cause, |cause| (*cause).source())
        .find(|cause| cause.is::<std::io::Error>() || !message.contains(&cause.to_string()))
}
