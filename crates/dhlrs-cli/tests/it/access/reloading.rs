//! Files that a running node reads again.

use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;
use dhlrs_transport_testkit::TlsMaterial;

use super::{Office, words};
use crate::http::curl;
use crate::status::problems;
use crate::world::{Done, Running, World};

#[test]
fn a_wrong_or_half_written_access_file_changes_nothing() {
    let office = Office::new();
    let line = format!("{} read prices\n", office.key("anna"));
    let (world, listed) = (&office.world, || office.run("access list").ok());
    for wrong in [&line[..69], &line.replace("read", "raed")] {
        world.file("keys", &line);
        until("the line holds", || {
            listed() == line && problems(world, &office.node).is_empty()
        });
        world.file("keys", wrong);
        until("the status has it", || {
            problems(world, &office.node) == ["file_refused"]
        });
        office
            .run(&format!("access add {} admin", office.key("ben")))
            .fails(3);
        assert_eq!((listed(), office.file()), (line.clone(), wrong.to_owned()));
    }
    world.file("keys", "");
    until("all is withdrawn", || listed().is_empty());
    world.file("keys", line.trim());
    office.node.hang_up();
    until("it is refused", || {
        problems(world, &office.node) == ["file_refused"]
    });
    assert_eq!(listed(), "");
}

#[test]
fn a_withdrawn_token_ends_its_stream_and_no_other() {
    if skip_without(&["curl"]) {
        return;
    }
    let (world, tokens) = (
        World::new(),
        ["token-that-goes-away", "token-that-stays-here"],
    );
    world.file(
        "tokens",
        tokens.map(|token| format!("{token} read\n")).concat(),
    );
    Done::of(world.shell("chmod 600 tokens").spawn().unwrap()).ok();
    let mut node = world.serve(&words("--http 0 --http-tokens tokens"));
    let url = format!("{}/v2/stores/main", node.http_address());
    let [gone, mut stays] = tokens.map(|token| {
        let line = format!("exec curl --noproxy '*' -fsN -H 'Accept: text/event-stream' --oauth2-bearer {token} {url}");
        let mut stream = Running::of(world.shell(&line).spawn().unwrap());
        stream.line();
        stream
    });
    world.file("tokens", format!("{} read\n", tokens[1]));
    assert_ne!(gone.end().code, 0);
    assert!(
        curl(&world, &format!("--oauth2-bearer {} {url}", tokens[0]))
            .err
            .contains("401")
    );
    node.dhlrs(&world, &words("set //main/a later")).ok();
    while !stays.line().contains("later") {}
    world.file("tokens", "");
    assert_ne!(stays.end().code, 0);
    let log = node.terminate().err;
    assert_eq!(
        log.matches("has removed: token unnamed").count(),
        2,
        "{log}"
    );
    assert!(!log.contains(tokens[0]), "{log}");
}

#[test]
fn a_renewed_certificate_serves_both_ports_once_its_key_is_there() {
    if skip_without(&["curl"]) {
        return;
    }
    let (world, old, new) = (World::new(), TlsMaterial::new(), TlsMaterial::new());
    for (name, text) in [
        ("cert", &old.cert),
        ("key", &old.key),
        ("old", &old.ca),
        ("new", &new.ca),
    ] {
        world.file(name, text);
    }
    let mut node = world.serve(&words(
        "--listen wss://127.0.0.1:0 --http 0 --tls-cert cert --tls-key key",
    ));
    let address = node.http_address();
    let status = |ca| node.dhlrs(&world, &["status", "--tls-ca", ca]);
    world.file("cert", &new.cert);
    until("the status has it", || {
        status("old").ok().contains("file_refused")
    });
    world.file("key", &new.key);
    until("the new one serves", || status("new").code == 0);
    curl(&world, &format!("--cacert new https://{address}/healthz")).ok();
}
