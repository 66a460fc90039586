//! The tests of `dhlrs-socket`. Those of its listener are in the conformance suite of transports.
#![cfg(target_os = "linux")]

mod owner;
