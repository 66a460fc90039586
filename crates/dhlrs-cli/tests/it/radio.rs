//! Links and the bridge through a stock `rnsd` on loopback.
#![cfg(feature = "meshlog")]

mod beside;
mod bridge;
mod ether;
mod links;
mod mesh;
mod mistakes;
mod rnsd;

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

const PATIENCE: Duration = Duration::from_secs(240);

#[track_caller]
fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < PATIENCE, "never: {what}");
        sleep(Duration::from_millis(200));
    }
}
