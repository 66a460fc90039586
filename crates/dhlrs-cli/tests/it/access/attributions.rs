//! The history names the principal and the reason of each write.

use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use super::{Office, words};
use crate::http::curl;
use crate::world::{Done, Server, World};

/// `PRINCIPAL REASON` of these events, the oldest first, without repetitions.
fn origins(events: Vec<Json>) -> Vec<String> {
    let origin = |event: &Json| {
        ["principal", "reason"]
            .map(|field| event[field].as_str().unwrap_or("-"))
            .join(" ")
    };
    let mut origins = Vec::from_iter(events.iter().rev().map(origin));
    origins.dedup();
    origins
}

fn logged(office: &Office, node: &Server) -> Vec<String> {
    let log = office.at(node, "log //prices --json").out;
    origins(
        log.lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect(),
    )
}

fn office_with(names: &[&str]) -> Office {
    let office = Office::new();
    for name in names {
        office
            .run(&format!(
                "access add {}={name} write prices",
                office.key(name)
            ))
            .ok();
        office.run(&format!("grant //prices {name}")).ok();
    }
    office
}

#[test]
fn the_accepting_node_names_keys_and_reasons_after_a_kill_and_in_a_backup() {
    let office = office_with(&["ines", "omar"]);
    office.world.file("list.json", r#"{"rye":3,"oat":2}"#);
    office
        .run("set //prices/tea 4 --reason spring --identity ines")
        .ok();
    office
        .run("set //prices/tea 5 --reason spring --identity ines")
        .ok();
    office.run("set //prices/tea 6 --identity ines").ok();
    office
        .run("attach //prices/sheet list.json --identity omar")
        .ok();
    let office = office.crashed();
    office
        .run("import //prices/grain list.json --identity ines")
        .ok();
    office
        .run("set //prices/tea 0 --reason sold --identity omar")
        .ok();
    let expected = [
        "key:ines/main spring",
        "key:ines/main -",
        "key:omar/main -",
        "key:ines/main -",
        "key:omar/main sold",
    ];
    assert_eq!(logged(&office, &office.node), expected);

    let line = format!(
        "--name shop/main --data shop --store prices=replicated,root={} --connect {}",
        office.key("root"),
        office.node.url
    );
    let shop = office.world.serve(&words(&line));
    office
        .run(&format!("access add {}=shop read prices", shop.key))
        .ok();
    // A refused node waits long before it dials again.
    shop.kill();
    let shop = office.world.serve(&words(&line));
    until("the copy names the signing node", || {
        office
            .at(&shop, "log //prices/tea --names")
            .out
            .contains("office/main")
    });
    assert_eq!(logged(&office, &shop), ["- -"]);

    office.world.dhlrs(&words("backup office saved")).ok();
    office.world.dhlrs(&words("verify saved")).ok();
    let restored = office.world.serve(&words(
        "--name office/main --data saved --root-key root --store prices=replicated",
    ));
    assert_eq!(logged(&office, &restored), expected);
}

#[test]
fn shared_principals_reach_the_office_and_the_other_shops_after_an_outage() {
    let office = office_with(&["ines"]);
    office
        .run("store add prices=replicated,principals=shared")
        .ok();
    let [near, far] = ["near", "far"]
        .map(|name| office.join(name, &office.invite(&format!("{name} --write prices"))));
    let reasons = |office: &Office, node| {
        let origins = logged(office, node).into_iter();
        let known = origins.filter(|origin| origin != "- -");
        Vec::from_iter(known.map(|origin| origin.split_once(' ').unwrap().1.to_owned()))
    };
    office
        .run("set //prices/tea 4 --reason spring --identity ines")
        .ok();
    until("a shop knows the writer at the office", || {
        logged(&office, &near).contains(&"key:ines/main spring".to_owned())
    });

    office.node.pause();
    office
        .at(&near, "set //prices/tea 5 --reason shortage")
        .ok();
    // The office starts without the option, and gets it again without any further change.
    let office = office.crashed();
    office.run("wait //prices/tea 5 --timeout 60s").ok();
    office
        .run("store add prices=replicated,principals=shared")
        .ok();
    until("the office knows the reason", || {
        reasons(&office, &office.node) == ["spring", "shortage"]
    });
    near.kill();
    until("the other shop knows it", || {
        reasons(&office, &far) == ["spring", "shortage"]
    });
    assert!(
        logged(&office, &far)
            .last()
            .unwrap()
            .starts_with("loopback:")
    );
}

#[test]
fn a_reason_cannot_forge_a_line_or_steer_the_terminal() {
    let office = office_with(&["ines"]);
    let mut set = words("set //prices/tea 4 --identity ines --reason");
    set.push("a\"\n\t\x1b[2J\u{9b}\u{202e}é");
    office.node.dhlrs(&office.world, &set).ok();
    let line = office.run("log //prices/tea --limit 1 --names").ok();
    let suffix = r#"# key:ines/main "a\"\n\t\u{1b}[2J\u{9b}\u{202e}é""#;
    assert!(line.ends_with(&format!("\t4\t{suffix}\n")), "{line}");
    assert!(
        office
            .run("log //prices/tea --limit 1")
            .ok()
            .ends_with("\t4\n")
    );
}

#[test]
fn a_store_in_memory_names_tokens_to_readers_of_the_whole_store_only() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let (till, audit) = ("0123456789abcdef", "fedcba9876543210");
    world.file(
        "tokens",
        format!("{till} name=till write prices/tea\n{audit} name=audit write prices\n"),
    );
    Done::of(world.shell("chmod 600 tokens").spawn().unwrap()).ok();
    let mut node = world.serve(&words(
        "--store prices=replicated --http 127.0.0.1:0 --http-tokens tokens",
    ));
    let address = node.http_address();
    let ask = |token: &str, path: &str, more: &str| {
        curl(
            &world,
            &format!("-H 'Authorization: Bearer {token}' 'http://{address}/v2/{path}' {more}"),
        )
        .ok()
    };
    let history = |token, path| origins(serde_json::from_str(&ask(token, path, "")).unwrap());
    ask(till, "stores/prices/tea?reason=new", "-X PUT -d 4");
    ask(audit, "stores/prices/sheet?attachment", "-X PUT -d text");
    ask(
        audit,
        "transactions/prices?reason=check",
        r#"-d '[{"op":"set","path":"tea","value":5}]'"#,
    );
    assert_eq!(
        history(audit, "stores/prices?history"),
        ["token:till new", "token:audit -", "token:audit check"]
    );
    assert_eq!(
        history(audit, "stores/prices/tea?history&siblings"),
        ["token:audit check"]
    );
    assert_eq!(history(till, "stores/prices/tea?history&siblings"), ["- -"]);
}
