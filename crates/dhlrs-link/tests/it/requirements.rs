//! The guarantees that a link requires of a channel.

use dhlrs_link::{ChannelProperties, EndingKind, Side};

use crate::wire::{open, pair, stream};

#[test]
fn connecting_fails_with_all_that_is_missing() {
    let poor = ChannelProperties {
        frame_bytes_max: 500,
        point_to_point: false,
        ..stream()
    };
    let mut world = pair();
    world.connect_as(0, &poor, Side::connected(), open());
    world.run_for(10);
    world.ended(0, EndingKind::Missing);
    world.ended(1, EndingKind::Missing);
    assert_eq!(
        &*world.ending(1).message,
        "the transport lacks required properties: frames of 1048576 bytes (limit 500); a channel for each peer",
    );
}

#[test]
fn a_channel_that_only_reorders_is_accepted() {
    let unordered = ChannelProperties {
        ordered: false,
        ..stream()
    };
    let mut world = pair();
    world.connect_as(0, &unordered, Side::connected(), open());
    world.run_for(10);
    assert_eq!(world.ups(0), [false]);
}
