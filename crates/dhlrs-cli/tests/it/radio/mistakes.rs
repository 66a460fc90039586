//! Messages that say what to do.

use dhlrs_broker_testkit::free_ports;

use super::rnsd::{Rnsd, environment};
use crate::world::{Running, World};

const ADDRESS: &str = "0123456789abcdef0123456789abcdef";

fn listener(world: &World, server: &str) -> Running {
    let words = [
        "serve",
        "--listen",
        &format!("rns://{server}"),
        "--allow",
        "any",
    ];
    Running::of(world.command(&words).spawn().unwrap())
}

fn first_warning(node: &mut Running) -> String {
    std::iter::repeat_with(|| node.note())
        .find(|line| line.contains("WARN"))
        .unwrap()
}

#[test]
fn rnsd_is_not_running() {
    let (world, server) = (
        World::new(),
        format!("127.0.0.1:{}", free_ports::<1>().unwrap()[0]),
    );
    let done = world.dhlrs(&["status", "--via", &format!("rns://{server}/{ADDRESS}")]);
    assert!(
        done.fails(4)
            .contains("Start rnsd with a TCPServerInterface"),
        "{done:?}"
    );
    let warning = first_warning(&mut listener(&world, &server));
    assert!(warning.contains("Start rnsd"), "{warning}");
}

#[test]
fn rnsd_is_no_transport_node_and_an_address_has_never_announced() {
    let Some(bin) = environment("0.5.0") else {
        return;
    };
    let (world, rnsd) = (World::new(), Rnsd::start(&bin, false, ""));
    let mut node = listener(&world, &rnsd.server());
    let done = world.dhlrs(&[
        "status",
        "--via",
        &format!("rns://{}/{ADDRESS}", rnsd.server()),
    ]);
    for advice in [
        "has never announced, start its node",
        "`enable_transport = Yes`",
    ] {
        assert!(done.fails(4).contains(advice), "{done:?}");
    }
    let warning = first_warning(&mut node);
    assert!(warning.contains("rnsd is no transport node"), "{warning}");
}

#[test]
fn a_listener_needs_allow() {
    let url = format!("rns://127.0.0.1:{}", free_ports::<1>().unwrap()[0]);
    let done = World::new().dhlrs(&["serve", "--listen", &url]);
    assert!(done.err.contains("every node of the mesh"), "{done:?}");
}
