//! Command lines that are nearly right: each gets the right result, or a hint with the words to type.

use std::fs;

use crate::{
    desk::{Desk, is_quiet, says},
    world::{Done, World},
};

#[test]
fn addresses_in_the_syntax_of_other_programs_get_ours() {
    let desk = Desk::new();
    desk.import(
        "b.json",
        r#"{"shelves":[{"n":1}],"sizes":[1,2]}"#,
        "//main/lib",
    )
    .ok();
    for (line, code, hint) in [
        ("get //main.lib.sizes", 3, "'//main/lib.sizes'"),
        ("set //main.lib/sizes 1", 3, "'//main/lib.sizes'"),
        (
            "get //main/lib.shelves[0].n",
            1,
            "'//main/lib.shelves.#0.n'",
        ),
        ("get //main/lib.sizes[1]", 1, "the whole list"),
        ("get //main/lib@floor", 1, "'//main/lib?floor'"),
        ("set //main/lib@floor 2", 0, "'//main/lib?floor'"),
    ] {
        says(&desk.run(line), code, &[hint]);
    }
    for line in [
        "set //main/lib@floor 3",
        "get //main/lib@floor",
        "set //main/grid[0] 1",
        "get //main/grid[0]",
    ] {
        is_quiet(&desk.run(line));
    }
}

#[test]
fn arguments_in_the_wrong_place_get_the_right_line() {
    let desk = Desk::new();
    fs::create_dir_all(desk.world.path("in/may")).unwrap();
    desk.world.file("in/may/b.csv", "a,b\n");
    for (line, hint) in [
        (
            "set //main/title Dry season --reason x",
            "dhlrs set '//main/title' 'Dry season'",
        ),
        ("import b.csv //main/lib", "dhlrs import '//main/lib' b.csv"),
        (
            "import in/may/b.csv //main/lib",
            "dhlrs import '//main/lib' in/may/b.csv",
        ),
        ("attach b.csv //main/lib", "dhlrs attach '//main/lib' b.csv"),
        (
            "export //main lib.json",
            "dhlrs export '//main' --output lib.json",
        ),
    ] {
        says(&desk.run(line), 2, &[hint]);
    }
    for (line, hint) in [
        ("serve ./lib", "dhlrs serve --data ./lib"),
        ("serve lib.toml", "dhlrs serve --config lib.toml"),
        ("serve --store x,y", "--store a --store b"),
        ("serve --store x=replicated,y", "--store a --store b"),
    ] {
        says(
            &desk.world.dhlrs(&line.split(' ').collect::<Vec<_>>()),
            2,
            &[hint],
        );
    }
}

#[test]
fn a_rename_to_an_address_names_the_move_that_was_meant() {
    let desk = Desk::new();
    desk.run("set //main/draft 1").ok();
    let done = desk.run("rename //main/draft //main/final");
    let (_, advice) = done.err.split_once("dhlrs mv ").unwrap();
    let mut shell = desk
        .world
        .shell(&format!("dhlrs mv --via {} {advice}", desk.node.url));
    Done::of(shell.spawn().unwrap()).ok();
    assert_eq!(desk.json("//main"), r#"{"final":1}"#);
    is_quiet(&desk.run("rename //main/final 2026/05/01"));
}

#[test]
fn a_grant_without_a_root_says_how_to_make_one() {
    let desk = Desk::new();
    says(
        &desk.run(&format!("grant //field {}", desk.node.key)),
        3,
        &["--root-key root.key"],
    );
}

#[test]
fn a_tilde_is_the_home_directory_unless_such_a_directory_is_in_use() {
    let world = World::new();
    world.file("node.toml", "data = \"~/stores\"\n");
    let serve = || world.serve(&["--config", "node.toml"]).terminate().err;
    assert!(!serve().contains('~'));
    assert!(world.path("stores/FORMAT").exists() && !world.path("~").exists());
    fs::create_dir_all(world.path("~/stores")).unwrap();
    assert!(serve().contains("./~/stores, which exists"));
    assert!(world.path("~/stores/FORMAT").exists());
}

#[test]
fn the_file_behind_standard_output_is_not_replaced() {
    let desk = Desk::new();
    desk.world.file("journal", "kept\n");
    let export = |output: &str| {
        let line = format!(
            "dhlrs export //main --via {} -o {output} >>journal",
            desk.node.url
        );
        Done::of(desk.world.shell(&line).spawn().unwrap())
    };
    std::os::unix::fs::symlink("/dev/fd/1", desk.world.path("out")).unwrap();
    says(&export("out"), 2, &["use - as the file name"]);
    is_quiet(&export("-"));
    assert_eq!(
        fs::read_to_string(desk.world.path("journal")).unwrap(),
        "kept\n{}\n"
    );
}

#[test]
fn one_of_a_kind_is_counted_in_the_singular() {
    let desk = Desk::new();
    desk.run("set //main/a?by me").ok();
    says(&desk.run("export //main"), 0, &["1 attribute, 0 resolvers"]);
    desk.world.file(
        "r.rules",
        "fact A(n) at \"main/*\"\nrule \"r\"\nwhen a: A()\nthen log \"seen\"\n",
    );
    let checked = desk.world.dhlrs(&["rules", "check", "r.rules"]).ok();
    assert_eq!(checked, "ok: 1 type, 1 rule, which read main\n");
}
