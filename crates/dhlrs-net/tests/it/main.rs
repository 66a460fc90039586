//! The tests of `dhlrs-net`. Those of its listener are in the conformance suite of transports.
#![cfg(all(feature = "transport", target_os = "linux"))]

mod owner;
