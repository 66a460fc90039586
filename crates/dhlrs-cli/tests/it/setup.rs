//! The default data directory, and the set-up that a directory saves.

mod omissions;

use std::fs;

use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;
use serde_json::Value;

use crate::world::{Done, Server, World, free_url};

const FORWARD: &str = "main/orders.**=centre/main/main/shop";

/// Starts a node with these options, as a shell reads them.
fn serve(world: &World, options: &str) -> Server {
    let line = format!("exec dhlrs serve --listen {} {options}", free_url());
    world.serve_by(&mut world.shell(&line))
}

fn run(world: &World, line: &str) -> Done {
    Done::of(world.shell(line).spawn().unwrap())
}

fn status(world: &World, node: &Server) -> Value {
    serde_json::from_str(&node.dhlrs(world, &["status", "--json"]).ok()).unwrap()
}

fn problems(world: &World, node: &Server) -> Vec<String> {
    let status = status(world, node);
    let problems = status["problems"].as_array().unwrap().iter();
    problems
        .map(|problem| problem["kind"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn each_name_keeps_its_data_in_a_folder_that_git_ignores() {
    let world = World::new();
    let folders = [
        ("", ".dhlrs/main"),
        ("--name hill/main", ".dhlrs/hill/main"),
        ("--name main/stores", ".dhlrs/main.machine/stores"),
        ("--name shop/1", ".dhlrs/shop/1.process"),
        ("--name ../Up", ".dhlrs/%2e%2e/%55p"),
    ];
    for (options, folder) in folders {
        let node = serve(&world, options);
        node.dhlrs(&world, &["set", "//main/here", folder]).ok();
        let absolute = world.path(folder).canonicalize().unwrap();
        until("the log names the folder", || {
            node.log().contains(absolute.to_str().unwrap())
        });
    }
    for (options, folder) in folders {
        let read = serve(&world, options).dhlrs(&world, &["get", "//main/here"]);
        assert_eq!(read.ok().trim(), folder);
    }
    if !skip_without(&["git"]) {
        let listed = run(&world, "git init -q . && git status --porcelain -uall");
        assert_eq!(listed.ok(), "?? identity\n");
    }
}

#[test]
fn a_node_in_memory_leaves_no_file_and_a_second_node_in_one_folder_is_told_of_it() {
    let world = World::new();
    let throwaway = serve(&world, "--memory");
    throwaway.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    assert!(!world.path(".dhlrs").exists());

    let _first = serve(&world, "");
    let second = world.dhlrs(&["serve", "--listen", "ws://127.0.0.1:0"]);
    assert!(second.fails(3).contains("--name or --data, or --memory"));
    let limit = world.dhlrs(&["serve", "--memory", "512MiB"]);
    assert!(limit.fails(2).contains("--memory-max 512MiB"));
}

#[test]
fn the_name_is_saved_and_a_given_name_replaces_it() {
    let world = World::new();
    serve(&world, "--data d --name first/main").terminate();
    assert_eq!(serve(&world, "--data d").name, "first/main");
    serve(&world, "--data d --name second/main").terminate();
    assert_eq!(serve(&world, "--data d").name, "second/main");
}

#[test]
fn the_default_name_as_an_option_opens_the_same_node() {
    let world = World::new();
    let unnamed = serve(&world, "");
    let (name, key) = (unnamed.name.clone(), unnamed.key.clone());
    unnamed.terminate();
    assert_eq!(serve(&world, &format!("--name {name}")).key, key);

    let world = World::new();
    let key = serve(&world, &format!("--name {name}")).key.clone();
    assert_eq!(serve(&world, "").key, key);
}

#[test]
fn a_member_keeps_its_name_on_a_host_with_another_name() {
    let world = World::new();
    if !run(&world, "unshare --uts hostname old").err.is_empty() {
        return dhlrs_broker_testkit::skip("cannot change the host name in a namespace");
    }
    let url = free_url();
    let names = ["old", "new"].map(|host| {
        let line = format!(
            "exec unshare --uts sh -c 'hostname {host} && exec dhlrs serve --cluster shop --size 1 --listen {url} --peer {url}'"
        );
        world.serve_by(&mut world.shell(&line)).name.clone()
    });
    assert!(names[0].starts_with("old/shop-1-"), "{names:?}");
    assert_eq!(names[0], names[1]);
    assert_eq!(run(&world, "cat .dhlrs/.gitignore").ok(), "*\n");
}

#[test]
fn given_checks_replace_those_of_their_pattern_and_the_others_stay_until_they_are_dropped() {
    let world = World::new();
    let checks = "--check 'main/stock.*: n >= 0' --check 'main/stock.*: n < 10' --check 'main/users.{id}: n == len(id)'";
    serve(&world, checks).terminate();
    let accepts = |node: &Server, path, n| node.dhlrs(&world, &["set", path, "--", n]).code == 0;

    let node = serve(&world, "--check 'main/stock.*: n < 20'");
    assert!(accepts(&node, "//main/stock.a.n", "-1"));
    assert!(accepts(&node, "//main/stock.a.n", "15"));
    assert!(!accepts(&node, "//main/stock.a.n", "20"));
    assert!(!accepts(&node, "//main/users.a.n", "2"));

    let ambiguous = run(&world, "dhlrs setup drop check");
    assert!(ambiguous.fails(2).contains("main/users.{id}: n == len(id)"));
    run(&world, "dhlrs setup drop check 'main/user.*'").fails(1);
    let dropped = run(&world, "dhlrs setup drop check 'main/users.{id}'").ok();
    assert_eq!(dropped, "check\tmain/users.{id}: n == len(id)\n");
    node.terminate();
    let node = serve(&world, "");
    assert!(accepts(&node, "//main/users.a.n", "2"));
    assert!(!accepts(&node, "//main/stock.a.n", "20"));
}

#[test]
fn an_omitted_forward_collects_in_its_mode_and_sends_only_when_it_is_given_again() {
    let world = World::new();
    let centre = serve(&world, "--name centre/main");
    let connect = format!("--connect {}", centre.url);
    let given = format!("{connect} --forward 'keep=orders.*,{FORWARD}'");
    serve(&world, &given).terminate();

    let shop = serve(&world, &connect);
    shop.dhlrs(&world, &["set", "//main/orders.a", "1"]).ok();
    shop.dhlrs(&world, &["checkpoint", "//main"]).ok();
    shop.dhlrs(&world, &["set", "//main/orders.b", "2"]).ok();
    shop.dhlrs(&world, &["rm", "//main/orders.a"]).ok();
    shop.dhlrs(&world, &["wait", "centre/main/main"]).ok();
    shop.dhlrs(&world, &["set", "centre/main/main/reached", "1"])
        .ok();
    assert_eq!(problems(&world, &shop), ["forward_paused"]);
    let store = &status(&world, &shop)["stores"][0];
    assert_eq!(store["forwards"][0]["phase"], "paused");
    assert_eq!(store["backlogs"][0]["changes"], 3);
    shop.terminate();
    centre.dhlrs(&world, &["get", "//main/shop"]).fails(1);

    let shop = serve(&world, &given);
    centre.dhlrs(&world, &["wait", "//main/shop.b"]).ok();
    let archive = centre.dhlrs(&world, &["get", "//main/shop"]).ok();
    assert_eq!(archive.replace('\n', ""), r#"{"a":1,"b":2}"#);
    assert_eq!(problems(&world, &shop), [""; 0]);
}

#[test]
fn a_forward_stays_an_archive_until_its_saved_option_is_dropped() {
    let world = World::new();
    let centre = serve(&world, "--name centre/main");
    let start = |forward: &str| {
        serve(
            &world,
            &format!("--connect {} --forward '{forward}'", centre.url),
        )
    };
    let is_archived = |shop: Server, label: &str| {
        let order = format!("//main/orders.{label}");
        shop.dhlrs(&world, &["set", &order, "1"]).ok();
        shop.dhlrs(&world, &["rm", &order]).ok();
        shop.dhlrs(&world, &["set", "//main/orders.last", label])
            .ok();
        centre
            .dhlrs(&world, &["wait", "//main/shop.last", label])
            .ok();
        shop.terminate();
        centre
            .dhlrs(&world, &["get", &format!("//main/shop.{label}")])
            .code
            == 0
    };
    start(&format!("keep=orders.*,{FORWARD}")).terminate();
    assert!(is_archived(start(FORWARD), "a"));
    assert!(is_archived(start(&FORWARD.replace("**", "*")), "b"));
    run(&world, "dhlrs setup drop forward").ok();
    assert!(!is_archived(start(FORWARD), "c"));
}

#[test]
fn a_dropped_forward_loses_its_backlog_and_reports_a_gap_if_it_returns() {
    let world = World::new();
    let given = format!("--forward '{FORWARD}'");
    let shop = serve(&world, &given);
    shop.dhlrs(&world, &["set", "//main/orders.a", "1"]).ok();
    shop.dhlrs(&world, &["checkpoint", "//main"]).ok();
    run(&world, &format!("dhlrs setup drop forward '{FORWARD}'")).ok();
    shop.terminate();

    let shop = serve(&world, "");
    assert_eq!(problems(&world, &shop), [""; 0]);
    let spool = world.path(".dhlrs/main/stores/main/spool");
    until("the spool is empty", || {
        fs::read_dir(&spool).map_or(0, Iterator::count) == 0
    });
    shop.terminate();
    let shop = serve(&world, &given);
    assert!(problems(&world, &shop).contains(&"forward_gap".to_owned()));
}

#[test]
fn the_list_has_what_is_saved_and_a_backup_has_it_too() {
    let world = World::new();
    let options = format!(
        "--name shop/main --data d --keep-history 48h --store main=owned,sync=5s --store cache=owned,memory \
         --store field=replicated,attachments=all --forward 'keep=orders.*,{FORWARD}' \
         --forward 'cache/a.**=centre/main/main/a' --check 'main/stock.*: n >= 0'"
    );
    serve(&world, &options).terminate();
    serve(&world, "--data d --store field=replicated").terminate();
    run(&world, "dhlrs backup d copy").ok();
    for dir in ["d", "copy"] {
        assert_eq!(
            run(&world, &format!("dhlrs setup list --data {dir}")).ok(),
            format!(
                "name\tshop/main\nkeep-history\t2d\nattachments\tfield\ncheck\tmain/stock.*: n >= 0\n\
                 forward\tkeep=orders.*,{FORWARD}\nstore\tfield\nstore\tmain\n"
            )
        );
    }
}

#[test]
fn a_refused_start_saves_nothing_and_a_damaged_file_is_not_ignored() {
    let world = World::new();
    serve(&world, "--data d --name a/b --store field=replicated").terminate();
    let before = run(&world, "dhlrs setup list --data d").ok();
    let start = "dhlrs serve --listen ws://127.0.0.1:0 --data d";
    let wrong = format!("{start} --store field=replicated --check 'field/a.*: n > 0'");
    run(&world, &wrong).fails(2);
    assert_eq!(run(&world, "dhlrs setup list --data d").ok(), before);

    world.file("d/setup", "{\"parts\": [");
    let refused = run(&world, start);
    assert!(refused.err.contains("d/setup is damaged"), "{refused:?}");
    assert!(run(&world, "dhlrs verify d").fails(1).contains("d/setup"));
}

#[test]
fn the_saved_options_of_a_release_become_the_set_up() {
    let world = World::new();
    serve(&world, "--data d --store field=replicated").terminate();
    fs::remove_file(world.path("d/setup")).unwrap();
    world.file(
        "d/store-options",
        "field attachments=all principals=shared retain=all\n",
    );
    serve(&world, "--data d --name a/b").terminate();
    assert!(!world.path("d/store-options").exists());
    let listed = run(&world, "dhlrs setup list --data d").ok();
    assert!(listed.contains("retain\tfield\nattachments\tfield\nprincipals\tfield\n"));
}
