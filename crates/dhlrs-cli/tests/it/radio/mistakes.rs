//! Error messages and hints for radio links.

use std::{io::Write, net::TcpStream, thread::sleep, time::Duration};

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{Relay, poll, until};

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
        "that the node is running and in range",
        "`enable_transport = Yes`",
    ] {
        assert!(done.fails(4).contains(advice), "{done:?}");
    }
    let warning = first_warning(&mut node);
    assert!(
        warning.contains("rnsd is not a transport node"),
        "{warning}"
    );
}

/// A request for the path to `address`, framed for a TCP interface. `rnsd` ignores one whose `tag` it has seen.
fn path_request(address: u128, tag: u128) -> Vec<u8> {
    const PATH_REQUESTS: u128 = 0x6b9f_6601_4d98_53fa_ab22_0fba_47d0_2761;
    let (to, address, tag) = (
        PATH_REQUESTS.to_be_bytes(),
        address.to_be_bytes(),
        tag.to_be_bytes(),
    );
    let packet = [&[0x08, 0][..], &to, &[0], &address, &tag].concat();
    let escaped = packet.into_iter().flat_map(|byte| match byte {
        0x7d | 0x7e => vec![0x7d, byte ^ 0x20],
        _ => vec![byte],
    });
    [0x7e].into_iter().chain(escaped).chain([0x7e]).collect()
}

#[test]
fn a_listener_does_not_warn_because_peers_ask_for_its_path_at_its_start() {
    let Some(bin) = environment("0.5.0") else {
        return;
    };
    let (world, rnsd) = (World::new(), Rnsd::start(&bin, true, ""));
    let line = Relay::new().unwrap();
    line.open(rnsd.server().parse().unwrap());
    let mut node = listener(&world, &line.address().to_string());
    let ready = node.line();
    let (_, address) = ready.split_once(&format!("{}/", line.address())).unwrap();
    let address = u128::from_str_radix(&address[..ADDRESS.len()], 16).unwrap();
    // The listener asks after 2 s.
    sleep(Duration::from_millis(1_900));
    let mut peer = TcpStream::connect(rnsd.server()).unwrap();
    for tag in 0..20 {
        peer.write_all(&path_request(address, tag)).unwrap();
        sleep(Duration::from_millis(50));
    }
    // Each request has a connection of its own. A retry, or the warning, follows its end at once.
    until("the listener asks", || line.accepted() > 1);
    let is_asking = || (line.connections() > 1).then_some(());
    until("the listener stops asking", || {
        poll(Duration::from_secs(2), is_asking).is_none()
    });
    let log = node.stop().err;
    assert!(!log.contains("WARN"), "{log}");
}

#[test]
fn a_listener_needs_allow() {
    let url = format!("rns://127.0.0.1:{}", free_ports::<1>().unwrap()[0]);
    let done = World::new().dhlrs(&["serve", "--listen", &url]);
    assert!(done.err.contains("every node of the mesh"), "{done:?}");
}
