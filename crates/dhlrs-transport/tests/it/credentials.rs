//! Which properties belong to which server, and that `Debug` hides their values.

use dhlrs_transport::{Credentials, TransportErrorKind, TransportUrl};

fn url(text: &str) -> TransportUrl {
    text.parse().unwrap()
}

fn known() -> Credentials {
    let mut credentials = Credentials::new();
    let server = url("nats+tls://broker.example");
    credentials.set(&server, "user", "alice").unwrap();
    credentials.set(&server, "password", "hunter2").unwrap();
    credentials
}

#[test]
fn a_server_is_known_by_scheme_host_and_port() {
    let user = |text: &str| {
        let found = known().of(&url(text), 4222);
        found.get("user").map(str::to_owned)
    };
    assert_eq!(
        user("nats+tls://Broker.example:4222/shop").unwrap(),
        "alice"
    );
    assert_eq!(user("nats+tls://broker.example/shop").unwrap(), "alice");
    assert_eq!(user("nats://broker.example/shop"), None);
    assert_eq!(user("nats+tls://broker.example:4223/shop"), None);
    assert_eq!(user("nats+tls://other.example/shop"), None);
}

#[test]
fn no_value_is_shown() {
    let of_server = known().of(&url("nats+tls://broker.example"), 4222);
    let shown = format!("{:?} {of_server:?}", known());
    assert!(shown.contains("password"), "{shown}");
    assert!(
        !shown.contains("hunter2") && !shown.contains("alice"),
        "{shown}"
    );
}

#[test]
fn a_misspelled_property_is_named_with_the_known_ones() {
    let of_server = known().of(&url("nats+tls://broker.example"), 4222);
    let err = of_server
        .only(&url("nats+tls://broker.example/shop"), &["user", "token"])
        .unwrap_err();
    assert_eq!(
        err.to_string(),
        "bad options: credentials for nats+tls://broker.example: \"password\" is not known; the \
         known options are user, token"
    );
}

#[test]
fn a_table_is_for_a_server_and_names_each_property_once() {
    let mut credentials = known();
    for (server, property) in [
        ("nats+tls://broker.example/shop", "token"),
        ("nats+tls://broker.example", "user"),
    ] {
        let err = credentials.set(&url(server), property, "x").unwrap_err();
        assert_eq!(err.kind(), TransportErrorKind::BadOptions);
    }
}
