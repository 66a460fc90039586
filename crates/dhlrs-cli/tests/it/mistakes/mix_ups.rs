//! Input that was meant as something else gets the meant result, a note, or a hint that fits.

use std::{fs, os::unix::fs::PermissionsExt};

use dhlrs_broker_testkit::free_ports;

use crate::{
    desk::{Desk, is_quiet, says},
    world::{Running, World},
};

fn start(world: &World, options: &str) -> Running {
    let [port] = free_ports().unwrap();
    let line =
        format!("serve --listen=URL {options}").replace("URL", &format!("ws://127.0.0.1:{port}"));
    Running::of(
        world
            .command(&Vec::from_iter(line.split(' ')))
            .spawn()
            .unwrap(),
    )
}

/// Reads the log until it has had each text.
fn logs(node: &mut Running, texts: &[&str]) {
    let mut log = String::new();
    while !texts.iter().all(|text| log.contains(text)) {
        let line = node.note();
        assert!(!line.is_empty(), "no {texts:?} in {log}");
        log += &line;
    }
}

#[test]
fn a_file_in_the_place_of_a_name_draws_a_note_and_the_node_runs() {
    let world = World::new();
    let mut node = start(
        &world,
        "--cluster cluster.toml --size 1 --peer URL --store wells.rules --store $SITE --data shop.db",
    );
    assert!(node.line().starts_with("ready"));
    says(
        &node.stop(),
        0,
        &[
            "`cluster.toml` is interpreted as the name of a cluster",
            "NAME=rules:FILE",
            "`$SITE` is interpreted",
            "shop.db as a directory",
        ],
    );
    says(
        &Desk::new().run("store add shop.JSON"),
        0,
        &["`dhlrs import`"],
    );
}

#[test]
fn a_file_of_another_kind_is_recognised() {
    let world = World::new();
    for (file, text, hint) in [
        (
            "cluster.toml",
            "name = 'shop'\n[[nodes]]\naddr = '127.0.0.1:1'",
            "--cluster NAME --peer",
        ),
        ("a.rules", "fact A(b)", "NAME=rules:FILE"),
        ("node.yaml", "data: x", "only TOML"),
    ] {
        world.file(file, text);
        says(&world.dhlrs(&["serve", "--config", file]), 2, &[hint]);
    }
    let done = world.dhlrs(&["key", "--identity", "a.rules"]);
    says(&done, 2, &["not a key file"]);
    assert!(!done.err.contains("remove"), "{done:?}");
}

#[test]
fn home_is_expanded_unless_a_folder_of_that_name_has_the_data() {
    let world = World::new();
    let run = |data: &str| {
        world.file("node.toml", format!("data = '{data}'"));
        world.serve(&["--config=node.toml"]).terminate()
    };
    is_quiet(&run("$HOME/x"));
    assert!(world.path("x/FORMAT").exists() && !world.path("$HOME").exists());
    is_quiet(&run("./$HOME/old"));
    says(&run("$HOME/old"), 0, &["which exists"]);
    assert!(!world.path("old").exists());
    says(
        &run("var/${SITE}/x"),
        0,
        &["a directory that is called `${SITE}`"],
    );
    says(
        &world.dhlrs(&["backup", "x", "~/copy"]),
        0,
        &["`~` is interpreted as the name of a folder"],
    );
}

#[test]
fn a_path_that_no_shell_has_expanded_is_written_out() {
    let desk = Desk::new();
    let meant = desk.world.path("x").display().to_string();
    for line in [
        "export //main --output=~/x",
        "import //main $HOME/x",
        "attach //main/a ${HOME}/x",
    ] {
        says(&desk.run(line), 2, &["the shell did not expand", &meant]);
    }
    says(&desk.world.dhlrs(&["verify", "~/x"]), 1, &[&meant]);
    desk.world
        .file("x.rules", r#"fact Well(level) at "field/wells.*""#);
    let run = ["rules", "run", "x.rules", "field=~/x"];
    says(&desk.world.dhlrs(&run), 2, &[&meant]);
    for words in [
        ["key", "--identity=~/x"],
        ["serve", "--config=~/x"],
        ["serve", "--function=f=~/x"],
    ] {
        says(&desk.world.dhlrs(&words), 2, &[&meant]);
    }
}

#[test]
fn rights_for_a_missing_store_draw_a_warning_at_the_start_and_after_an_edit() {
    let world = World::new();
    let key = world.dhlrs(&["key"]).ok();
    let write = |store: &str| {
        for (file, holder) in [("keys", key.trim()), ("tokens", "0123456789abcdef")] {
            let file = world.file(file, format!("{holder} read main {store}/x\n"));
            fs::set_permissions(file, fs::Permissions::from_mode(0o600)).unwrap();
        }
    };
    write("mian");
    let mut node = start(&world, "--http 0 --access keys --http-tokens tokens");
    logs(
        &mut node,
        &[
            "file refers to the store mian",
            "token refers to the store mian",
        ],
    );
    write("perhaps-a-secret-token");
    logs(
        &mut node,
        &[
            "file refers to the store perhaps-a-",
            "token refers to the store perh…,",
        ],
    );
    says(
        &start(&world, "--http 0 --access keys --http-tokens ./keys").end(),
        2,
        &["must be different files"],
    );
}

#[test]
fn a_forward_or_resolver_to_a_missing_store_of_the_node_draws_a_warning() {
    let world = World::new();
    let options = "--name a/b --store main --store copy --forward main/f.**=a/b/kopy/f --resolve main/r.*=a/b/cpoy/r.{id} \
                   --forward main/g.**=a/b/copy/g --forward main/h.**=a/c/far/h";
    let mut node = start(&world, options);
    assert!(node.line().starts_with("ready"));
    let done = node.stop();
    says(
        &done,
        0,
        &[
            "forward refers to the store kopy",
            "resolver refers to the store cpoy",
        ],
    );
    assert_eq!(
        done.err.matches("does not exist on this node").count(),
        2,
        "{done:?}"
    );
}

#[test]
fn a_wrong_url_gets_no_advice_to_rebuild() {
    let world = World::new();
    for line in ["ls --via", "serve --connect", "serve --listen"] {
        let words = Vec::from_iter(line.split(' ').chain(["http://127.0.0.1:1"]));
        let done = world.dhlrs(&words);
        says(&done, 2, &["HTTP API", "ws://127.0.0.1:7411"]);
        assert!(!done.err.contains("feature"), "{done:?}");
    }
    says(
        &world.dhlrs(&["serve", "--cluster=shop", "--peer=http://127.0.0.1:1"]),
        2,
        &["HTTP API"],
    );
    logs(
        &mut start(&world, "--connect URL"),
        &["the node's own listener"],
    );
}

#[test]
fn a_text_without_quotes_is_named_as_such() {
    let desk = Desk::new();
    for (test, value, hint) in [
        ("s == paid", "1", "a string needs double quotes"),
        ("s == in stock", "1", "a string needs double quotes"),
        ("s == very good", "1", "a string needs double quotes"),
        ("s == on-hold", "1", "a string needs double quotes"),
        ("s in [paid]", "1", "a string needs double quotes"),
        ("s == 1", "paid", "\"paid\" for a string"),
    ] {
        let text = format!(
            "fact O(s) at \"main/o.*\"\nfact D(s)\nrule \"r\" when O({test}) then emit D(s: {value})"
        );
        desk.world.file("a.rules", text);
        says(
            &desk.world.dhlrs(&["rules", "check", "a.rules"]),
            2,
            &[hint],
        );
    }
    desk.run("set //main/o.a.s paid").ok();
    says(
        &desk.run("query //main/o.* --where s==paid"),
        0,
        &["double quotes"],
    );
}

#[test]
fn numbers_that_are_texts_come_back_from_a_table() {
    let desk = Desk::new();
    let table = "lon,kg,depth\n-55.963451,1.250,\"-1.250,5\"\n";
    desk.import("t.csv", table, "//main/t --types lon=text,kg=text")
        .ok();
    let export = desk.run("export //main/t --format csv");
    is_quiet(&export);
    assert_eq!(export.out, table);
    says(
        &desk.run("export //main/t --format csv --decimal-comma"),
        0,
        &["the decimal point is kept in 2 texts"],
    );
    desk.import("u.csv", "a,b,c,d\n-1+A1,+49,-inf,-E1\n", "//main/u")
        .ok();
    assert_eq!(
        desk.run("export //main/u --format csv").ok(),
        "a,b,c,d\n'-1+A1,'+49,'-inf,'-E1\n"
    );
}

#[test]
fn an_option_keeps_the_tags_of_yaml() {
    let desk = Desk::new();
    let yaml = "<<: !include a\n<<: [!include {file: b}, !include {file: c}]\nkey: &k !secret wifi\nsame: *k\nname: !Join [a, !Ref b]\nport: !!str 80\n";
    says(
        &desk.import("c.yaml", yaml, "//main/c"),
        2,
        &["line 1", "--keep-tags"],
    );
    for address in ["//main/c", "//field/c"] {
        is_quiet(&desk.import("c.yaml", yaml, &format!("{address} --keep-tags")));
        let kept = r#"{"key":"!secret wifi","same":"!secret wifi","name":{"!Join":["a","!Ref b"]},"port":"80","<<":["!include a",{"!include":{"file":"b"}},{"!include":{"file":"c"}}]}"#;
        assert_eq!(desk.json(address), kept);
    }
    says(
        &desk.import("d.yaml", "!include c.yaml", "//main/d --keep-tags"),
        2,
        &["import that file"],
    );
}
