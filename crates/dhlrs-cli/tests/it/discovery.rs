//! Finding a node, its stores and the right command.

use std::{ffi::OsStr, fs, os::unix::ffi::OsStrExt};

use clap::CommandFactory;
use dhlrs_cli::command::Cli;
use serde_json::Value as Json;

use crate::world::{Done, World};

#[test]
fn ls_without_a_store_lists_the_stores_of_all_nodes_that_are_reached() {
    let world = World::new();
    let far = world.serve(&["--name", "far/main", "--store", "stock"]);
    far.dhlrs(&world, &["set", "//stock/a", "1"]).ok();
    let near = world.serve(&[
        "--name",
        "near/main",
        "--store",
        "main",
        "--store",
        "field=replicated",
        "--connect",
        &far.url,
    ]);
    let known = (0..500).any(|_| near.dhlrs(&world, &["get", "far/main/stock/a"]).code == 0);
    assert!(known);
    let listed = near.dhlrs(&world, &["ls"]).ok();
    assert_eq!(
        listed,
        "//field\treplicated, in memory, 0 nodes\n//main\towned, in memory, 0 nodes\nfar/main/stock\towned, in memory, 1 node\n"
    );
    assert_eq!(near.dhlrs(&world, &["ls", "//"]).ok(), listed);
    let json = near.dhlrs(&world, &["ls", "--json"]).ok();
    let rows: Vec<Json> = json
        .lines()
        .map(|row| serde_json::from_str(row).unwrap())
        .collect();
    let addresses: Vec<_> = rows
        .iter()
        .map(|row| row["address"].as_str().unwrap())
        .collect();
    assert_eq!(
        addresses,
        ["near/main/field", "near/main/main", "far/main/stock"]
    );
    // Each can be listed in turn.
    assert_eq!(near.dhlrs(&world, &["ls", "far/main/stock"]).ok(), "a\t1\n");

    // One that does not answer is said to be missing.
    far.pause();
    let done = near.dhlrs(&world, &["ls", "--timeout", "300ms"]);
    assert!(
        done.err
            .contains("note: cannot list the stores of far/main"),
        "{done:?}"
    );
    assert_eq!(done.ok().lines().count(), 2);
}

#[test]
fn an_environment_variable_names_the_node() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let run_at = |words: &[&str], url: &OsStr| {
        let mut command = world.command(words);
        Done::of(command.env("DHLRS_URL", url).spawn().unwrap())
    };
    let run = |words: &[&str], url: &str| run_at(words, url.as_ref());
    run(&["set", "//main/a", "1"], &server.url).ok();
    assert_eq!(run(&["get", "//main/a"], &server.url).ok(), "1\n");
    let get = ["get", "//main/a", "--via", &server.url];
    assert_eq!(run(&get, "ws://127.0.0.1:1").ok(), "1\n", "--via wins");
    for url in [&b"localhost:7411"[..], b"ws://\xff:7411"] {
        let wrong = run_at(&["get", "//main/a"], OsStr::from_bytes(url));
        assert!(wrong.fails(2).contains("$DHLRS_URL"), "{wrong:?}");
    }
    let help = run(&["get", "--help"], "").ok();
    assert!(
        help.contains("$DHLRS_URL") && help.contains("ws://127.0.0.1:7411"),
        "{help}"
    );
}

#[test]
fn the_version_is_a_command_too() {
    let world = World::new();
    let version = world.dhlrs(&["version"]).ok();
    assert_eq!(version, world.dhlrs(&["--version"]).ok());
    let json: Json = serde_json::from_str(&world.dhlrs(&["version", "--json"]).ok()).unwrap();
    assert_eq!(
        version,
        format!("dhlrs {}\n", json["version"].as_str().unwrap())
    );
    let commit = json["commit"].as_str().unwrap_or("unknown");
    assert_eq!(
        world.dhlrs(&["version", "--verbose"]).ok(),
        format!(
            "{version}protocol version {}\ncommit {commit}\n",
            dhlrs::PROTOCOL_VERSION
        )
    );
    let status = world
        .serve(&["--store=main"])
        .dhlrs(&world, &["status", "--json"])
        .ok();
    let status: Json = serde_json::from_str(&status).unwrap();
    for field in ["version", "level", "commit"] {
        assert_eq!(status.get(field), Some(&json[field]));
    }
}

#[test]
fn help_lists_each_command_once_below_a_heading() {
    let world = World::new();
    let help = world.dhlrs(&["--help"]).ok();
    let (commands, _) = help.split_once("Options:").unwrap();
    for heading in [
        "Get started:",
        "Read:",
        "Write:",
        "Replicated stores:",
        "Options:",
        "Examples:",
    ] {
        assert!(
            help.lines().any(|line| line == heading),
            "{heading}: {help}"
        );
    }
    for command in Cli::command()
        .get_subcommands()
        .map(clap::Command::get_name)
    {
        let own = commands
            .lines()
            .filter(|line| line.starts_with(&format!("  {command} ")));
        assert_eq!(own.count(), 1, "{command}: {help}");
    }
}

#[test]
fn a_directory_with_other_files_is_reported_before_more_are_added() {
    let world = World::new();
    fs::create_dir(world.path("photos")).unwrap();
    world.file("photos/well.jpg", "");
    let told = "note: photos contains other files, and no dhlrs data yet";
    let first = world.serve(&["--data", "photos"]).terminate();
    assert!(first.err.contains(told), "{first:?}");
    let again = world.serve(&["--data", "photos"]).terminate();
    assert!(!again.err.contains(told), "{again:?}");
    fs::create_dir(world.path("empty")).unwrap();
    let empty = world.serve(&["--data", "empty"]).terminate();
    assert_eq!(empty.err, "");
}

#[test]
fn a_data_directory_that_is_deleted_under_a_node_is_noticed() {
    let world = World::new();
    let server = world.serve(&[
        "--data",
        "data",
        "--store",
        "main",
        "--store",
        "field=replicated",
    ]);
    for address in ["//main/a", "//field/a"] {
        server.dhlrs(&world, &["set", address, "1"]).ok();
    }
    let saved = world.serve(&["--store", "saved"]);
    fs::remove_dir_all(world.path("data")).unwrap();
    let is_told = (0..500).any(|_| {
        let status = server.dhlrs(&world, &["status"]).ok();
        status.matches("not written").count() == 2 && !status.contains("durable")
    });
    assert!(is_told, "{:?}", server.dhlrs(&world, &["status"]));
    assert_eq!(
        crate::status::problems(&world, &server),
        ["store_fenced"; 2]
    );
    for address in ["//main/a", "//field/a"] {
        let done = server.dhlrs(&world, &["set", address, "2"]);
        assert!(done.fails(4).contains("not found"), "{done:?}");
        assert_eq!(server.dhlrs(&world, &["get", address]).ok(), "1\n");
        // The suggested fix works exactly as printed.
        let store = &address[..address.len() - 2];
        let file = format!("{}.json", &store[2..]);
        let export = ["export", store, "--typed", "--output", &file];
        let told = format!("dhlrs export '{store}' --typed --output {file}");
        assert!(done.err.contains(&told), "{done:?}");
        server.dhlrs(&world, &export).ok();
        let import = ["import", "//saved", &file, "--typed"];
        saved.dhlrs(&world, &import).ok();
        assert_eq!(saved.dhlrs(&world, &["get", "//saved/a"]).ok(), "1\n");
    }
}
