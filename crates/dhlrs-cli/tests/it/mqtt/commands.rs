//! Calls of rules as messages to devices.

use super::Gateway;
use super::broker::Broker;
use crate::world::World;

const RULES: &str = r#"
fact Order(device, state) at "main/orders.{id}"
rule "switch" per o when o: Order() then call relay(id: o.device, state: o.state, order: o.id)
fact Toggle(device = "") at "main/toggles.{id}"
rule "toggle" per t when t: Toggle() then call plain(id: t.device, payload: "TOGGLE")
"#;

fn gateway(broker: &Broker, options: &[&str]) -> Gateway {
    let world = World::new();
    world.file("shop.rules", RULES);
    let relay = format!("relay={}", broker.url("t/{id}/set"));
    let plain = format!("plain={}", broker.url("t/{id}/POWER"));
    let functions = ["--function", &relay, "--function", &plain];
    let stores = ["--store", "main", "--store", "rules=rules:shop.rules"];
    Gateway::within(
        world,
        broker,
        "in.**",
        &[&functions, &stores, options].concat(),
    )
}

fn order(gateway: &Gateway, id: &str, device: &str) {
    let order = format!(r#"{{"device":"{device}","state":"ON"}}"#);
    gateway.run(&[
        "set",
        &format!("//main/orders.{id}"),
        &order,
        "--type",
        "json",
    ]);
}

#[test]
fn commands_are_ordered_expire_and_are_neither_retained_nor_consumed() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = gateway(&broker, &[]);
    let mut device = broker.subscribe("t/+/+", "%E %q %r %t %p");
    for id in 0..20 {
        order(&gateway, &format!("o{id}"), "siren");
    }
    gateway.run(&["set", "//main/toggles.a", "lamp"]);
    let mut lines = Vec::from_iter((0..21).map(|_| {
        let line = device.line();
        let (expiry_s, rest) = line.trim_end().split_once(' ').unwrap();
        assert!(expiry_s.parse::<u32>().unwrap() <= 60, "{line}");
        rest.to_owned()
    }));
    // Only the calls to one topic are ordered.
    lines.retain(|line| line != "1 0 t/lamp/POWER TOGGLE");
    let expected = (0..20).map(|id| format!(r#"1 0 t/siren/set {{"state":"ON","order":"o{id}"}}"#));
    assert_eq!(lines, Vec::from_iter(expected));

    broker.publish("t/other/set", "1");
    gateway.wait("in.other.set", "1");
    assert!(gateway.lacks("in.siren") && gateway.lacks("in.lamp"));
}

#[test]
fn an_object_is_sent_as_plain_json() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = gateway(&broker, &[]);
    let mut device = broker.subscribe("t/+/+", "%p");
    let order = r#"{"device":"lamp","state":{"on":true,"level":{"$dec":"0.50"},"plan":[{"at":{"$dt":"2027-01-01T00:00:00Z"}}]}}"#;
    gateway.run(&["set", "//main/orders.o1", order, "--type", "json"]);
    assert_eq!(
        device.line().trim_end(),
        r#"{"state":{"on":true,"level":0.50,"plan":[{"at":"2027-01-01T00:00:00Z"}]},"order":"o1"}"#
    );
}

#[test]
fn an_argument_is_exactly_one_level() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = gateway(&broker, &[]);
    let mut device = broker.subscribe("t/+/+/#", "%t");
    for (id, name) in ["a/b", "+", "#", "", "\u{ffff}", "a.b"].iter().enumerate() {
        order(&gateway, &format!("o{id}"), name);
    }
    assert_eq!(device.line().trim_end(), "t/a.b/set");
    gateway.run(&["wait", "//rules/failed.switch.#4"]);
    let failed = gateway.run(&["get", "//rules/failed.switch"]);
    assert!(failed.contains("is not one level of a topic"), "{failed}");
}

#[test]
fn a_command_that_has_expired_during_an_outage_is_not_sent() {
    let Some(mut broker) = Broker::new() else {
        return;
    };
    let gateway = gateway(&broker, &["--function-options", "relay:expires=1s"]);
    drop(broker.subscribe("t/+/+", "%t"));
    broker.save_and_kill();
    order(&gateway, "o1", "siren");
    gateway.run(&["wait", "//rules/failed.switch.#0"]);
    assert!(
        gateway
            .run(&["get", "//rules/failed.switch"])
            .contains("expired")
    );
    broker.start();
    let mut device = broker.subscribe("t/+/+", "%t");
    gateway.run(&["set", "//main/toggles.a", "lamp"]);
    assert_eq!(device.line().trim_end(), "t/lamp/POWER");
}

#[test]
fn a_command_waits_for_its_device_and_absent_ones_block_no_other() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let world = World::new();
    world.file("shop.rules", RULES);
    let relay = format!("--function=relay={}", broker.url("t/{id}/set"));
    let plain = format!("--function=plain={}", broker.url("t/{id}/POWER"));
    let options = [
        &relay,
        &plain,
        "--store=main",
        "--store=rules=rules:shop.rules",
        "--function-options=plain:expires=3s",
    ];
    broker.retain("t/replayed", "1");
    let gateway = Gateway::within(world, &broker, "in.*", &options);
    // Until then, a command waits for the node's own subscription to end.
    gateway.await_replay(1);
    for id in 0..8 {
        order(&gateway, &format!("o{id}"), &format!("away{id}"));
    }
    order(&gateway, "long", &"x".repeat(70_000));
    gateway.run(&["set", "//main/toggles.a", "lamp"]);
    gateway.run(&["wait", "//rules/failed.toggle.#0"]);
    let failed = gateway.run(&["get", "//rules/failed"]);
    assert!(
        failed.contains("1 to 65535 bytes")
            && failed.contains("no device is subscribed to t/lamp/POWER"),
        "{failed}"
    );

    let mut device = broker.subscribe("t/away3/set", "%t");
    assert_eq!(device.line().trim_end(), "t/away3/set");
    assert_eq!(broker.connections().len(), 1);
}
