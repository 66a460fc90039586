//! The node as a systemd service. A datagram socket stands in for systemd.

use std::{
    fs,
    io::ErrorKind,
    os::linux::net::SocketAddrExt,
    os::unix::fs::PermissionsExt,
    os::unix::net::{SocketAddr, UnixDatagram},
    process::Command,
};

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{TestNode, until};

use crate::world::{Done, World, text};

const ANY_PORT: &str = "--listen ws://127.0.0.1:0";

fn manager(world: &World) -> UnixDatagram {
    UnixDatagram::bind(world.path("notify")).unwrap()
}

fn service(world: &World, options: &str) -> Command {
    let mut command = world.shell(&format!("exec dhlrs serve {options}"));
    command.env("NOTIFY_SOCKET", world.path("notify"));
    command
}

fn notification(manager: &UnixDatagram) -> String {
    manager
        .set_read_timeout(Some(std::time::Duration::from_secs(60)))
        .unwrap();
    let mut buffer = [0; 256];
    let length = manager.recv(&mut buffer).unwrap();
    String::from_utf8_lossy(&buffer[..length]).into_owned()
}

#[test]
fn a_node_listens_when_it_reports_readiness() {
    let world = World::new();
    let manager = manager(&world);
    let address = format!("127.0.0.1:{}", free_ports::<1>().unwrap()[0]);
    let _node = TestNode::spawn(&mut service(&world, &format!("--listen ws://{address}"))).unwrap();
    assert_eq!(notification(&manager), "READY=1\nSTATUS=serving\n");
    std::net::TcpStream::connect(address).unwrap();
}

#[test]
fn the_socket_may_have_an_abstract_name() {
    let world = World::new();
    let name = text(&world.path("abstract")).to_owned();
    let manager = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    let _node = world.serve_by(service(&world, ANY_PORT).env("NOTIFY_SOCKET", format!("@{name}")));
    assert!(notification(&manager).starts_with("READY=1\n"));
}

#[test]
fn a_failed_start_reports_no_readiness() {
    let world = World::new();
    let manager = manager(&world);
    let first = world.serve(&["--store", "main"]);
    let mut second = service(&world, &format!("--listen {}", first.url));
    Done::of(second.spawn().unwrap()).fails(3);
    manager.set_nonblocking(true).unwrap();
    assert_eq!(
        manager.recv(&mut [0]).unwrap_err().kind(),
        ErrorKind::WouldBlock
    );
}

#[test]
fn a_missing_socket_causes_only_a_warning() {
    let world = World::new();
    let node = world.serve_by(&mut service(&world, ANY_PORT));
    node.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    assert!(node.terminate().err.contains("cannot notify systemd"));
}

#[test]
fn members_can_be_started_one_after_another() {
    let ports = free_ports::<3>().unwrap();
    let addresses = Vec::from_iter(ports.iter().map(|port| format!("127.0.0.1:{port}")));
    let peers = addresses.join(",");
    let members = Vec::from_iter(addresses.iter().map(|address| {
        let world = World::new();
        let manager = manager(&world);
        let options = format!("--cluster shop --peer {peers} --listen ws://{address}");
        let member = TestNode::spawn(&mut service(&world, &options)).unwrap();
        assert_eq!(
            notification(&manager),
            "READY=1\nSTATUS=waiting to join the cluster\n"
        );
        (member, manager, world)
    }));
    for (_, manager, _) in &members {
        assert!(notification(manager).ends_with("STATUS=joined the cluster\n"));
    }
}

#[test]
fn a_program_that_a_rule_calls_does_not_inherit_the_socket() {
    let world = World::new();
    let _manager = manager(&world);
    world.file("ring", "echo \"${NOTIFY_SOCKET-unset}\" > new; mv new seen");
    world.file(
        "bell.rules",
        "fact Door(open: int) at \"main/{door}\"\nrule \"open\" when d: Door(open > 0) then call ring(door: d.door)\n",
    );
    let options =
        "--store main --store bell=rules:bell.rules --function ring=sh --function-arg ring:ring";
    let node = world.serve_by(&mut service(&world, &format!("{ANY_PORT} {options}")));
    node.dhlrs(&world, &["set", "//main/front.open", "1"]).ok();
    until("the program has run", || world.path("seen").exists());
    assert_eq!(fs::read_to_string(world.path("seen")).unwrap(), "unset\n");
}

#[test]
fn the_package_creates_an_environment_file_that_can_hold_secrets() {
    let world = World::new();
    world.file(
        "postinst",
        include_str!("../../../../../packaging/debian/postinst"),
    );
    // The shell functions keep the script away from the users and services of this machine.
    let line =
        "getent() { :; }; systemctl() { false; }; DPKG_ROOT=.; set -- configure; . ./postinst";
    Done::of(world.shell(line).spawn().unwrap()).ok();
    let file = fs::metadata(world.path("etc/default/dhlrs")).unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o600);
}
