//! Tests that need the network of the machine.

use std::env;

/// The variable that the runner sets for a test in a network namespace of its own.
pub const OWN_NETWORK_VARIABLE: &str = "DHLRS_OWN_NETWORK";
/// The message of [`require_shared_network`].
pub const NEEDS_SHARED_NETWORK: &str = "this test needs the shared network";

/// Declares that the calling test connects to a server that all tests share.
///
/// # Panics
///
/// In a network namespace of the runner, which then starts the test again outside.
pub fn require_shared_network() {
    let is_isolated = env::var_os(OWN_NETWORK_VARIABLE).is_some();
    assert!(!is_isolated, "{NEEDS_SHARED_NETWORK}");
}
