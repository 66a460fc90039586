//! The name of a dialled node belongs to its key, so a forward never reaches another node of that name.

use std::fs;

use dhlrs_process_testkit::until;

use super::tunnel::{Tunnel, skip_without_root};
use super::words;
use crate::cluster::member::Site;
use crate::world::{Done, Server, World, free_url};

const CENTRE: &str = "--name centre/main --allow any";
const REFUSAL: &str = "a peer that only syncs cannot stand in";

fn run(world: &World, node: &Server, line: &str) -> Done {
    node.dhlrs(world, &words(line))
}

fn serve(world: &World, line: &str) -> Server {
    world.serve(&words(line.trim()))
}

/// Starts a shop that dials these URLs, and forwards its orders to the centre.
fn shop(world: &World, urls: &[&str], options: &str) -> Server {
    let connects = urls.join(" --connect ");
    let forward = "--forward main/orders.**=centre/main/main/orders";
    serve(
        world,
        &format!("--name shop/main --data shop {forward} --connect {connects} {options}"),
    )
}

/// Returns a partner, and the URL at which it appears as another user's node.
fn partner(world: &World) -> (Server, String) {
    let partner = serve(world, "--name partner/main --data partner --allow any");
    let far = Tunnel::Stranger.to(&partner.url);
    (partner, far)
}

fn until_known(world: &World, text: &str) {
    until("the name is saved", || {
        fs::read_to_string(world.path("shop/known-keys")).is_ok_and(|known| known.contains(text))
    });
}

#[track_caller]
fn until_refused(world: &World, shop: &Server, store: &str) {
    until("the shop refuses the route", || {
        let line = format!("get {store}/orders --timeout 1s");
        run(world, shop, &line).err.contains(REFUSAL)
    });
}

#[track_caller]
fn delivers(world: &World, shop: &Server, order: &str, target: &Server) {
    run(world, shop, &format!("set //main/orders.{order} 1")).ok();
    let line = format!("wait //main/orders.{order} 1 --timeout 60s");
    run(world, target, &line).ok();
}

#[test]
fn a_namesake_behind_a_partner_gets_nothing_while_the_centre_is_dialled() {
    if skip_without_root() {
        return;
    }
    let world = World::new();
    let url = free_url();
    let far = Tunnel::Stranger.to(&url);
    let start_centre = || serve(&world, &format!("{CENTRE} --data centre --listen {url}"));
    let (partner, far_partner) = partner(&world);
    let line = format!("{CENTRE} --data other --connect {}", partner.url);
    let other = serve(&world, &line);
    let centre = start_centre();
    // This shop has the line of release 0.1.3, which lacks the name.
    let first = serve(&world, "--name shop/main --data shop");
    first.terminate();
    world.file("shop/known-keys", format!("{} {far}\n", centre.key));
    let urls = [far.as_str(), &far_partner];
    let line = format!("--data shop --connect {far} --connect {far_partner}");
    let first = serve(&world, &line);
    until_known(&world, &format!("{} {far} centre/main\n", centre.key));
    first.terminate();

    let node = shop(&world, &urls, "");
    delivers(&world, &node, "o1", &centre);
    centre.terminate();
    run(&world, &node, "set //main/orders.o2 1").ok();
    until_refused(&world, &node, "centre/main/main");
    node.terminate();
    let node = shop(&world, &urls, "");
    until_refused(&world, &node, "centre/main/main");
    let centre = start_centre();
    delivers(&world, &node, "o3", &centre);
    run(&world, &centre, "get //main/orders.o2").ok();
    run(&world, &other, "get //main/orders").fails(1);
}

#[test]
fn a_hub_relays_to_the_centre_if_it_is_allowed_or_the_centre_is_no_longer_dialled() {
    if skip_without_root() {
        return;
    }
    let world = World::new();
    let (hub, far_hub) = partner(&world);
    let centre = serve(&world, &format!("{CENTRE} --data centre"));
    let far = Tunnel::Stranger.to(&centre.url);
    let node = shop(&world, &[&far], "");
    until_known(&world, "centre/main");
    node.terminate();
    centre.terminate();

    let line = format!("{CENTRE} --data centre --connect {}", hub.url);
    let centre = serve(&world, &line);
    let allowed = format!("--allow {}", hub.key);
    for (order, urls, options) in [
        ("allowed", &[far.as_str(), &far_hub][..], allowed.as_str()),
        ("own", &[far.as_str(), &hub.url], ""),
        ("undialled", &[far_hub.as_str()], ""),
    ] {
        let node = shop(&world, urls, options);
        delivers(&world, &node, order, &centre);
        node.terminate();
    }
}

#[test]
fn a_dialled_namesake_gets_nothing_until_the_centre_is_no_longer_dialled() {
    if skip_without_root() {
        return;
    }
    let world = World::new();
    let [centre, other] =
        ["centre", "other"].map(|data| serve(&world, &format!("{CENTRE} --data {data}")));
    let [far, far_other] = [&centre, &other].map(|node| Tunnel::Stranger.to(&node.url));
    let node = shop(&world, &[&far], "");
    until_known(&world, "centre/main");
    node.terminate();
    centre.terminate();
    for _ in 0..2 {
        let node = shop(&world, &[&far, &far_other], "");
        run(&world, &node, "set //main/orders.o1 1").ok();
        until_known(&world, &other.key);
        until_refused(&world, &node, "centre/main/main");
        node.terminate();
    }
    run(&world, &other, "get //main/orders").fails(1);
    let node = shop(&world, &[&far_other], "");
    run(&world, &node, "set centre/main/main/a 1 --timeout 60s").ok();
}

#[test]
fn another_cluster_of_the_same_name_gets_no_request() {
    if skip_without_root() {
        return;
    }
    let world = World::new();
    let (partner, far_partner) = partner(&world);
    let [site, other_site] = [Site::with_secret(), Site::new()];
    let member = site.spawn(site.serve(&words("--size 1 --allow any")));
    let far = Tunnel::Stranger.to(&member.ready().1);
    let node = shop(&world, &[&far, &far_partner], "");
    run(&world, &node, "set shop/any/shop/orders 1 --timeout 60s").ok();
    until_known(&world, "/shop-");
    drop(member);
    let line = format!("--size 1 --allow any --connect {}", partner.url);
    let other = other_site.spawn(other_site.serve(&words(&line)));
    other.ready();
    until_refused(&world, &node, "shop/any/shop");
}
