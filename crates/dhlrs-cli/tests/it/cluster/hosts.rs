//! Three hosts, each in a network namespace of its own, with a bridge and a name server in a fourth. No packet leaves them.

use std::process::{Command, Stdio};

use super::member::Member;
use crate::world::{Done, World, text};

const SECRET: &str = "a secret of more than thirty-two characters";
/// The index of the namespace with the bridge and the name server.
pub(crate) const HUB: usize = 3;

pub(crate) struct Network {
    world: World,
    /// For each namespace, a process that keeps it.
    holders: Vec<Member>,
}

impl Network {
    /// `None`: this user cannot make namespaces.
    pub(crate) fn new() -> Option<Self> {
        let probe = "ip link add name hub type bridge && ip link add name a0 type veth peer name b0 && dnsmasq --version";
        if !Command::new("unshare")
            .args(["-n", "-m", "sh", "-c", probe])
            .output()
            .is_ok_and(|done| done.status.success())
        {
            dhlrs_transport_testkit::skip("network namespaces need root, iproute2 and dnsmasq");
            return None;
        }
        let world = World::new();
        let resolver = world.file("resolv.conf", "nameserver 10.77.0.254\n");
        let keep = format!(
            "mount --bind {} /etc/resolv.conf && ip link set lo up && echo up && exec cat",
            text(&resolver)
        );
        let hold = |_| {
            Member::of(
                world
                    .program("unshare")
                    .args(["-n", "-m", "sh", "-c", &keep])
                    .stdin(Stdio::piped()),
            )
        };
        let holders: Vec<Member> = (0..=HUB).map(hold).collect();
        holders.iter().for_each(|holder| drop(holder.says("up")));
        let network = Self { world, holders };
        network.run(HUB, "ip link add name hub type bridge mcast_snooping 0 && ip address add 10.77.0.254/24 dev hub").ok();
        for host in 0..HUB {
            let (id, address) = (network.holders[host].id(), host + 1);
            let wire = format!("ip link add name port{host} type veth peer name lan netns {id}");
            network.run(HUB, &format!("{wire} && ip link set dev port{host} master hub up && ip link set dev hub up")).ok();
            network
                .run(
                    host,
                    &format!(
                        "ip address add 10.77.0.{address}/24 dev lan && ip link set dev lan up"
                    ),
                )
                .ok();
        }
        Some(network)
    }

    pub(crate) fn command(&self, host: usize, line: &str) -> Command {
        let (id, here) = (self.holders[host].id(), self.world.path(""));
        let mut command = self.world.shell(&format!(
            "exec nsenter -t {id} -n -m sh -c 'cd {} && {line}'",
            text(&here)
        ));
        command
            .env("DHLRS_SECRET", SECRET)
            .env_remove("DHLRS_IDENTITY");
        command
    }

    pub(crate) fn run(&self, host: usize, line: &str) -> Done {
        Done::of(self.command(host, line).spawn().unwrap())
    }

    /// A name server that asks no other one. It knows `a.test` to `c.test`, and the names of two clusters.
    fn name_server(&self) -> Member {
        let mut line = "exec dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --bind-interfaces \
                        --listen-address=10.77.0.254"
            .to_owned();
        for (name, address) in [("a", 1), ("b", 2), ("c", 3)] {
            line += &format!(
                " --host-record={name}.test,10.77.0.{address} --host-record=plain.test,10.77.0.{address}"
            );
            line += &format!(" --srv-host=_dhlrs._tcp.served.test,{name}.test,700{address}");
        }
        let server = Member::of(&mut self.command(HUB, &line));
        server.says("started");
        server
    }

    /// Starts a cluster with these peers, then cuts off one host.
    fn check(&self, peers: &str, port_of: fn(usize) -> usize) {
        let serve = |host| format!("exec dhlrs serve --cluster shop --data {host} --peer {peers}");
        let members = [0, 1, 2].map(|host| Member::of(&mut self.command(host, &serve(host))));
        members.iter().for_each(|member| drop(member.ready()));
        let at = |host, member: usize, words: &str| {
            self.run(
                host,
                &format!(
                    "dhlrs {words} --via ws://10.77.0.{}:{}",
                    member + 1,
                    port_of(member)
                ),
            )
        };
        at(0, 1, "set shop/any/shop/x 1 --timeout 60s").ok();
        assert_eq!(at(2, 2, "get //shop/x --timeout 60s").ok(), "1\n");

        self.run(HUB, "ip link set dev port2 down").ok();
        at(0, 1, "set shop/any/shop/x 2 --timeout 60s").ok();
        let cut_off = at(2, 2, "get //shop/x --timeout 2s");
        assert!(cut_off.code != 0 && cut_off.out.is_empty(), "{cut_off:?}");
        self.run(HUB, "ip link set dev port2 up").ok();
        assert_eq!(at(2, 2, "get //shop/x --timeout 80s").ok(), "2\n");
    }
}

#[test]
fn a_cluster_starts_by_an_address_list() {
    let Some(network) = Network::new() else {
        return;
    };
    network.check("10.77.0.1:5001,10.77.0.2:5001,10.77.0.3:5001", |_| 5001);
}

#[test]
fn a_cluster_starts_by_address_records() {
    let Some(network) = Network::new() else {
        return;
    };
    let _server = network.name_server();
    network.check("plain.test", |_| 7421);
}

#[test]
fn a_cluster_starts_by_service_records() {
    let Some(network) = Network::new() else {
        return;
    };
    let _server = network.name_server();
    network.check("served.test", |member| 7001 + member);
}

#[test]
fn a_cluster_starts_on_the_lan() {
    let Some(network) = Network::new() else {
        return;
    };
    network.check("shop.local", |_| 7421);
}

#[test]
fn beyond_loopback_a_member_and_its_clients_need_the_secret() {
    let Some(network) = Network::new() else {
        return;
    };
    for options in [
        "--peer 10.77.0.1:5001",
        "--peer shop.local",
        "--listen ws://0.0.0.0:5001 --allow any",
    ] {
        let done = network.run(
            0,
            &format!("DHLRS_SECRET= dhlrs serve --cluster shop {options}"),
        );
        assert!(
            done.code != 0 && done.err.contains("export DHLRS_SECRET="),
            "{options}: {done:?}"
        );
    }
    let member = Member::of(&mut network.command(
        0,
        "exec dhlrs serve --cluster shop --size 1 --peer 10.77.0.1:5001",
    ));
    member.ready();
    let status = "dhlrs status --via ws://10.77.0.1:5001";
    network.run(1, status).ok();
    assert_ne!(
        network
            .run(1, &format!("DHLRS_SECRET= {status} --identity stranger"))
            .code,
        0
    );
}
