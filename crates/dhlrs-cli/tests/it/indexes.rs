//! `serve --index`: for each kind of store, from a file, and in the status.

use crate::world::{World, text};

#[test]
fn a_store_its_mirror_and_its_rules_have_their_indexes_after_each_start() {
    let world = World::new();
    let rules = r#"
        fact Pot(id, litres) at "main/pots.{id}"
        fact Large(id, litres) key id
        rule "large" when p: Pot(litres > 2) then emit Large(id: p.id, litres: p.litres)
    "#;
    let rules = format!("found=rules:{}", text(&world.file("pots.rules", rules)));
    let config = format!(
        r#"
        name = "shed/main"
        data = {:?}
        store = ["main", "copy=mirror:shed/main/main/pots", {rules:?}]
        index = ["main/pots.*:litres", "copy/pots.*:litres", "found/Large.*:litres"]
        "#,
        text(&world.path("data"))
    );
    let config = world.file("node.toml", config);
    for count in 1..=2 {
        let server = world.serve(&["--config", text(&config)]);
        let ask = |words: &[&str]| server.dhlrs(&world, words).ok();
        ask(&["set", &format!("//main/pots.p{count}.litres"), "5"]);
        for bag in ["//main/pots", "//copy/pots", "//found/Large"] {
            ask(&["wait", &format!("{bag}.p{count}.litres")]);
            let found = ask(&["query", &format!("{bag}.*"), "--where", "litres == 5"]);
            assert_eq!(found.lines().count(), count, "{bag}");
        }
        assert_eq!(
            ask(&["status"])
                .matches(&format!(".*:litres {count} record"))
                .count(),
            3
        );
        let status: serde_json::Value = ask(&["status", "--json"]).parse().unwrap();
        assert_eq!(status["stores"][0]["indexes"][0]["values"], count);
        server.terminate();
    }
}

#[test]
fn a_wrong_index_is_refused_with_its_remedy() {
    let world = World::new();
    for (index, words) in [
        ("pots.*:litres", "store name is missing"),
        ("main/pots:litres", "STORE/BAG.*:FIELD"),
        ("main/pots.**:litres", "one bag"),
        ("main/pots.*:litres,colour", "one field"),
        ("shed/pots.*:litres", "add --store shed"),
    ] {
        let done = world.dhlrs(&["serve", "--listen", "ws://127.0.0.1:0", "--index", index]);
        assert!(done.fails(2).contains(words), "{index}");
    }
}
