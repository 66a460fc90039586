//! Reading URLs.

use dhlrs_transport::{TransportErrorKind, TransportUrl, URL_BYTES_MAX};
use proptest::prelude::*;

#[track_caller]
fn refuses(text: &str, message_has: &str) {
    let err = text.parse::<TransportUrl>().unwrap_err();
    assert_eq!(err.kind(), TransportErrorKind::BadUrl, "{text:?}: {err}");
    assert!(err.to_string().contains(message_has), "{text:?}: {err}");
}

#[track_caller]
fn reads(text: &str, scheme: &str, host: &str, port: Option<u16>, path: &str) {
    let url: TransportUrl = text.parse().unwrap();
    assert_eq!(
        (url.scheme(), url.host(), url.port(), url.path()),
        (scheme, host, port, path)
    );
    assert_eq!(url.to_string(), text);
}

#[test]
fn a_printed_url_parses_back() {
    reads("ws://127.0.0.1:7411", "ws", "127.0.0.1", Some(7411), "");
    reads(
        "wss://node.example:443/hlrs/x",
        "wss",
        "node.example",
        Some(443),
        "/hlrs/x",
    );
    reads("ws://[::1]:0", "ws", "::1", Some(0), "");
    reads("ws://[fe80::1]", "ws", "fe80::1", None, "");
    reads("memory://some_node-1", "memory", "some_node-1", None, "");
}

#[test]
fn takes_the_peers_key_and_nothing_else_in_the_query() {
    let key = "0f".repeat(32);
    let text = format!("ws://h:1?key={key}");
    let url: TransportUrl = text.parse().unwrap();
    assert_eq!(url.key().unwrap().to_string(), key);
    assert_eq!(url.to_string(), text);
    assert_eq!(url.without_key().to_string(), "ws://h:1");

    refuses(&format!("ws://h:1?Key={key}"), "only ?key=KEY");
    refuses(&format!("ws://h:1?key={key}&x=1"), "unknown ?x=1");
    refuses(
        &format!("ws://h:1?key={}", key.to_uppercase()),
        "64 lowercase hex",
    );
    refuses("ws://h:1?key=", "64 lowercase hex");
    refuses("ws://h:1?", "only ?key=KEY");
}

#[test]
fn says_what_is_wrong() {
    refuses("", "SCHEME://");
    refuses("localhost:7411", "SCHEME://");
    refuses("WS://h:1", "scheme");
    refuses("1ws://h:1", "scheme");
    refuses("ws://", "host is missing");
    refuses("ws://:7411", "host is missing");
    refuses("ws://h:65536", "not a port");
    refuses("ws://h:+1", "not a port");
    refuses("ws://h:01", "not a port");
    refuses("ws://h:", "not a port");
    refuses("ws://::1:7411", "brackets");
    refuses("ws://[::1", "not closed");
    refuses("ws://[::g]:1", "not an IPv6");
    refuses("ws://[::1]x", "not a port");
    refuses("ws://a,b:1", "','");
    refuses("ws://h:1#x", "fragment");
    refuses("ws://h: 1", "cannot contain");
    refuses("ws://é:1", "cannot contain");
    refuses(
        &format!("ws://{}:1", "a".repeat(URL_BYTES_MAX)),
        "limit 2048",
    );
}

#[test]
fn never_repeats_a_password() {
    for text in [
        "ws://user:secret@h:1",
        "ws://user:se/secret@h:1",
        "ws://user:s#secret@h",
        "secret@",
    ] {
        let err = text.parse::<TransportUrl>().unwrap_err();
        assert!(!err.to_string().contains("secret"), "{err}");
    }
}

proptest! {
    #[test]
    fn any_text_is_refused_or_reads_back_the_same(text in "(ws|memory|[a-z+.]{1,4})(://|:)[ -~]{0,40}") {
        if let Ok(url) = text.parse::<TransportUrl>() {
            let printed = url.to_string();
            prop_assert_eq!(printed.parse::<TransportUrl>().unwrap(), url);
        }
    }
}

#[test]
fn brokers_have_options() {
    let text = "redis://a/shop?also=b&also=[::1]:7&db=3&lists&history";
    let url: TransportUrl = text.parse().unwrap();
    assert_eq!(
        (url.to_string().as_str(), url.db(), url.history()),
        (text, Some(3), true)
    );
    assert_eq!(
        url.with_topic("other").unwrap().to_string(),
        "redis://a/other?also=b&also=[::1]:7&db=3"
    );
    let known = dhlrs_transport::KnownServers::default();
    known.learn(&url, ["b", "c:1", "no server"].map(str::to_owned));
    let servers: Vec<String> = known
        .of(&url)
        .iter()
        .map(|own| own.authority().to_string())
        .collect();
    assert_eq!(servers, ["a", "b", "[::1]:7", "c:1"]);
    for wrong in [
        "ws://a?also=b",
        "nats://a/t?db=1",
        "redis://a/t?db=x",
        "nats://a/t?also=",
        "nats://a/r/n?lists",
        "nats://a/r/n?history",
    ] {
        assert!(wrong.parse::<TransportUrl>().is_err(), "{wrong}");
    }
}

#[test]
fn a_budget_is_bytes_an_hour_and_only_for_a_radio() {
    let parse = |text: &str| text.parse::<TransportUrl>().ok();
    let budget = |rate| parse(&format!("rns://h:1?mesh=a&budget={rate}"))?.budget_bytes_per_h();
    assert_eq!(
        ["5kB/h", "4.5kB/h", "2KiB/h", "900B/h"].map(budget),
        [5_000, 4_500, 2_048, 900].map(Some)
    );
    for wrong in [
        "5kB",
        "5/h",
        "kB/h",
        "5kb/h",
        "0B/h",
        "-1B/h",
        "1.2.3kB/h",
        "1.0001kB/h",
        "5kB/s",
        "99999999999999999MB/h",
    ] {
        assert_eq!(budget(wrong), None, "{wrong}");
    }
    for wrong in [
        "tcp://h:1?budget=5kB/h",
        "rns://h:1?mesh=",
        "rns://h:1?mesh=a?budget=5kB/h",
    ] {
        assert_eq!(parse(wrong), None, "{wrong}");
    }
    let url = parse("rns://h:1?budget=5kB/h&mesh=a").unwrap();
    assert_eq!(parse(&url.to_string()), Some(url));
}
