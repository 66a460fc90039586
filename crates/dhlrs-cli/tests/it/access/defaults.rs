//! The trust of nodes without options: other users, dialled peers, and changed keys.

use std::fs;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::until;

use super::tunnel::{Tunnel, skip_without_root};
use super::words;
use crate::cluster::member::{Member, Site};
use crate::desk::says;
use crate::status::problems;
use crate::world::{Done, Server, World, free_url};

const LONG: &str = "--timeout 60s";

fn run(world: &World, node: &Server, line: &str) -> Done {
    node.dhlrs(world, &words(line))
}

/// A world with a fixed URL for a hub, and the URL at which another user's tunnel leads to it.
fn with_hub_urls() -> (World, String, String) {
    let [port] = free_ports().unwrap();
    let url = format!("ws://127.0.0.1:{port}");
    let far = Tunnel::Stranger.to(&url);
    (World::new(), url, far)
}

fn hub(world: &World, url: &str, options: &str) -> Server {
    world.serve(&words(&format!(
        "--name hub/main --store notes=replicated --allow any --listen {url} {options}"
    )))
}

fn pump(world: &World, url: &str) -> Server {
    let pump = world.serve(&words(&format!(
        "--name pump/main --data pump --store notes=replicated --connect {url}"
    )));
    run(world, &pump, "set //notes/pin 2468").ok();
    pump
}

#[track_caller]
fn has_the_notes(world: &World, hub: &Server) {
    run(world, hub, &format!("wait //notes/pin 2468 {LONG}")).ok();
}

fn knows(world: &World, key: &str) -> bool {
    fs::read_to_string(world.path("pump/known-keys")).is_ok_and(|text| text.contains(key))
}

#[test]
fn a_changed_key_gets_nothing_until_the_url_names_it() {
    if skip_without_root() {
        return;
    }
    let (world, url, far) = with_hub_urls();
    let (first, node) = (hub(&world, &url, "--data first"), pump(&world, &far));
    until("the key is saved", || knows(&world, &first.key));
    drop(first);
    let second = hub(&world, &url, "--data second");
    let accepting = format!("?key={}", second.key);
    let is_refusing = |node: &Server| {
        until("the status has it", || {
            problems(&world, node).contains(&"key_changed".to_owned())
        });
        assert!(run(&world, node, "status").out.contains(&accepting));
        run(&world, &second, "get //notes/pin").fails(1);
    };
    is_refusing(&node);
    drop(node);
    is_refusing(&pump(&world, &far));

    let pinned = pump(&world, &format!("{far}{accepting}"));
    has_the_notes(&world, &second);
    until("the new key is saved", || knows(&world, &second.key));
    assert!(problems(&world, &pinned).is_empty());
}

#[test]
fn a_hub_in_memory_or_of_the_own_user_may_change_its_key() {
    if skip_without_root() {
        return;
    }
    for is_own in [false, true] {
        let (world, url, far) = with_hub_urls();
        let _pump = pump(&world, if is_own { &url } else { &far });
        for data in ["--data first", "--data second"] {
            has_the_notes(&world, &hub(&world, &url, if is_own { data } else { "" }));
        }
    }
}

#[test]
fn another_user_cannot_take_the_port_of_the_own_hub() {
    if skip_without_root() {
        return;
    }
    let (world, url, far) = with_hub_urls();
    let own = hub(&world, &url, "");
    let node = pump(&world, &url);
    until("the key is saved", || knows(&world, &own.key));
    drop((node, own));
    // The tunnel stands for another user's node at the same URL.
    let known = fs::read_to_string(world.path("pump/known-keys")).unwrap();
    world.file("pump/known-keys", known.replace(&url, &far));
    let (other, node) = (hub(&world, &url, ""), pump(&world, &far));
    until("it is refused", || {
        problems(&world, &node).contains(&"key_changed".to_owned())
    });
    run(&world, &other, "get //notes/pin").fails(1);
}

#[test]
fn a_node_follows_a_cluster_through_the_rotation_of_its_secret() {
    if skip_without_root() {
        return;
    }
    let site = Site::new();
    let world = &site.world;
    let [old, new] = ["o", "n"].map(|letter| letter.repeat(32));
    let far = Tunnel::Stranger.to(&site.url(0));
    for (secret, other) in [
        (&old, None),
        (&old, Some(&new)),
        (&new, Some(&old)),
        (&new, None),
    ] {
        let mut serve = site.serve(&words("--size 1 --allow any"));
        serve.env("DHLRS_SECRET", secret);
        serve.envs(other.map(|other| ("DHLRS_OTHER_SECRET", other)));
        let member = site.spawn(serve);
        member.ready();
        let node = pump(world, &far);
        run(world, &node, &format!("set shop/any/shop/a 1 {LONG}")).ok();
        let known = || fs::read_to_string(world.path("pump/known-keys")).unwrap_or_default();
        until("the keys are saved", || {
            known().lines().count() == 1 + usize::from(other.is_some())
        });
    }
}

#[test]
fn a_cluster_without_a_secret_admits_no_member_of_another_user() {
    if skip_without_root() {
        return;
    }
    for options in ["", "--access keys"] {
        let site = Site::new();
        let member = site.spawn(site.serve(&words(&format!("--size 1 {options}"))));
        let far = Tunnel::Stranger.to(&member.ready().1);
        // The member dials the site's addresses. There it would meet the other process without the tunnel, as its own user.
        let url = free_url();
        let line = format!("--size 1 --data other --listen {url} --peer {far}");
        let other = Member::of(&mut site.serve(&words(&line)));
        member.says("a cluster without a secret admits only processes of its own user");
        other.says("$DHLRS_SECRET");
        let members = site.dhlrs_at(&member, &["cluster", "members"]).ok();
        let address = url.trim_start_matches("ws://");
        assert!(!members.contains(address), "{members}");
    }
}

#[test]
fn a_forward_to_a_node_that_has_only_dialled_waits_until_it_is_allowed() {
    if skip_without_root() {
        return;
    }
    let (world, url, far) = with_hub_urls();
    let source = hub(
        &world,
        &url,
        "--data hub --store jobs --forward jobs/done.**=safe/main/main/old",
    );
    run(&world, &source, "set //jobs/done.j1 5").ok();
    let target = |options: &str| {
        world.serve(&words(&format!(
            "--name safe/main --data safe --connect {far} {options}"
        )))
    };
    let refusing = target("");
    let remedy = format!("--allow {}", source.key);
    until("the status names the remedy", || {
        run(&world, &source, "status").out.contains(&remedy)
    });
    says(
        &run(&world, &source, "get safe/main/main/old"),
        3,
        &[&remedy],
    );
    run(&world, &refusing, "get //main/old.j1").fails(1);
    drop(refusing);
    run(
        &world,
        &target(&remedy),
        &format!("wait //main/old.j1 5 {LONG}"),
    )
    .ok();
}

#[test]
fn the_user_is_an_admin_only_while_the_file_has_none() {
    let world = World::new();
    let boss = world.dhlrs(&["key", "--identity", "boss"]).ok();
    world.file("keys", "");
    let node = world.serve(&words("--access keys"));
    let added = run(
        &world,
        &node,
        &format!("access add {}=boss admin", boss.trim()),
    );
    says(&added, 0, &["no longer an admin"]);
    says(
        &run(&world, &node, "status"),
        3,
        &["not listed", "dhlrs access add"],
    );
    world.file("keys", "# nobody\n");
    until("the user is back", || {
        run(&world, &node, "access list").code == 0
    });
}

#[test]
fn a_dialled_peer_learns_no_route_and_attracts_no_reserved_name() {
    if skip_without_root() {
        return;
    }
    let (world, url, far) = with_hub_urls();
    let hub = hub(&world, &url, "");
    let key = world.dhlrs(&words("key --identity safe")).ok();
    let node = pump(&world, &format!("{far} --allow {}=safe/main", key.trim()));
    let _others = [("safe", &hub), ("shed", &hub), ("inner", &node)].map(|(name, peer)| {
        world.serve(&words(&format!(
            "--name {name}/main --connect {}",
            peer.url
        )))
    });
    run(&world, &hub, &format!("wait safe/main/main {LONG}")).ok();
    for name in ["shed", "inner"] {
        run(&world, &node, &format!("wait {name}/main/main {LONG}")).ok();
    }
    has_the_notes(&world, &hub);
    says(
        &run(&world, &node, "set safe/main/main/pin 1"),
        4,
        &["no route"],
    );
    assert!(!run(&world, &hub, "status").ok().contains("inner/main"));
}

#[test]
fn a_node_that_shares_its_id_with_all_outside_users_trusts_none() {
    if skip_without_root() {
        return;
    }
    let world = World::new();
    let line = "exec unshare --user --map-user=65534 dhlrs serve --listen ws://127.0.0.1:0";
    let node = world.serve_by(&mut world.shell(line));
    let via = Tunnel::Stranger.to(&node.url);
    world
        .dhlrs(&words(&format!("status --identity other --via {via}")))
        .fails(3);
    run(&world, &node, "status").ok();
}
