//! Commands over a slow WebSocket link. The `radio` tests of `dhlrs` cover long transfers, in simulated time.

use dhlrs_process_testkit::Relay;

use crate::world::{Server, World, text};

/// A hub, a pump that reaches it at 8,000 bytes a second, and the line between them.
fn plant(world: &World) -> (Server, Server, Relay) {
    let hub = world.serve(&["--name", "hub/p", "--store", "field=replicated"]);
    let line = Relay::new().unwrap();
    line.throttle(8_000);
    line.open(hub.url["ws://".len()..].parse().unwrap());
    let pump = world.serve(&[
        "--name",
        "pump/p",
        "--store",
        "field=replicated",
        "--connect",
        &line.url(),
    ]);
    pump.dhlrs(world, &["sync", "//field"]).ok();
    (hub, pump, line)
}

#[test]
fn sync_outlasts_its_timeout_while_one_message_moves() {
    let world = World::new();
    let (hub, _pump, _) = plant(&world);
    hub.dhlrs(&world, &["set", "//field/report", &"x".repeat(60_000)])
        .ok();
    assert_eq!(
        hub.dhlrs(&world, &["sync", "//field", "--timeout", "5s"])
            .ok(),
        "in sync with pump/p\n"
    );
}

#[test]
fn fetch_shows_progress_within_a_piece() {
    let world = World::new();
    let (hub, pump, _) = plant(&world);
    hub.dhlrs(
        &world,
        &[
            "attach",
            "//field/photo",
            text(&world.file("photo", [7; 50 << 10])),
        ],
    )
    .ok();
    pump.dhlrs(&world, &["wait", "//field/photo"]).ok();
    let screen = world.on_terminal(&pump.words(&["fetch", "//field/photo", "copy"]));
    let mut positions = screen
        .split(" KiB/50.00 KiB")
        .filter_map(|before| before.rsplit(' ').next()?.parse::<f64>().ok());
    assert!(positions.any(|position| position < 50.0), "{screen}");
}

#[test]
fn wait_does_not_poll_a_stored_value() {
    let world = World::new();
    let (hub, pump, line) = plant(&world);
    hub.dhlrs(&world, &["set", "//field/order", &"x".repeat(2_000)])
        .ok();
    hub.dhlrs(&world, &["sync", "//field"]).ok();
    let before = line.bytes();
    pump.dhlrs(
        &world,
        &["wait", "hub/p/field/order", "go", "--timeout", "5s"],
    )
    .fails(4);
    let bytes = line.bytes() - before;
    assert!(bytes < 8_000, "{bytes}");
}

#[cfg(feature = "redis")]
#[test]
fn a_database_on_a_link_draws_a_warning_that_names_the_realm() {
    let [port] = dhlrs_broker_testkit::free_ports().unwrap();
    let world = World::new();
    let log = world
        .serve(&[
            "--connect",
            &format!("redis://127.0.0.1:{port}/plant/hub?db=2"),
        ])
        .terminate()
        .err;
    assert!(
        log.contains("?db= does not separate links") && log.contains("realm `plant`"),
        "{log}"
    );
}
