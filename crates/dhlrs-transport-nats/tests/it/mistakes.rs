//! Mistakes of people, each with one message that says what to do.

use std::sync::Arc;

use dhlrs_transport::{Credentials, Keeps, Transport, TransportErrorKind, TransportUrl};
use dhlrs_transport_nats::NatsTransport;
use dhlrs_transport_testkit::{Pair, TlsMaterial, links_both_ways, uses_all_rights};

use crate::server;

use TransportErrorKind::{BadOptions, Denied, Unsupported, WrongProtocol};

async fn fails(nats: &NatsTransport, url: &TransportUrl, kind: TransportErrorKind, why: &str) {
    let err = nats.topic(url, Keeps::Replicas).await.err().unwrap();
    assert_eq!(err.kind(), kind, "{err}");
    let text = err.to_string();
    assert!(
        text.contains(&url.to_string()) || kind == BadOptions,
        "{text}"
    );
    assert!(text.contains(why), "{text}");
}

fn with(url: &TransportUrl, properties: &[(&str, &str)]) -> NatsTransport {
    let server = format!("{}://{}", url.scheme(), url.authority());
    let mut credentials = Credentials::new();
    for (property, value) in properties {
        credentials
            .set(&server.parse().unwrap(), property, value)
            .unwrap();
    }
    NatsTransport::builder()
        .credentials(credentials)
        .build()
        .unwrap()
}

#[tokio::test]
async fn a_login_is_needed_and_must_be_right() {
    let arguments = &["--jetstream", "--user", "dhlrs", "--pass", "secret"];
    let Some(server) = server::with(arguments) else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let table = format!("in the table [\"nats://127.0.0.1:{}\"]", server.port());
    fails(&NatsTransport::new(), &url, Denied, &table).await;
    let wrong = with(&url, &[("user", "dhlrs"), ("password", "guess")]);
    fails(&wrong, &url, Denied, &table).await;
    let right = with(&url, &[("user", "dhlrs"), ("password", "secret")]);
    right.topic(&url, Keeps::Replicas).await.unwrap();

    let with_token = server::with(&["--jetstream", "--auth", "t0ken"]).unwrap();
    let guarded = server::url("nats", &with_token, "shop");
    fails(&NatsTransport::new(), &guarded, Denied, "refuses the login").await;
    let right = with(&guarded, &[("token", "t0ken")]);
    right.topic(&guarded, Keeps::Replicas).await.unwrap();

    let half = with(&url, &[("user", "dhlrs")]);
    fails(&half, &url, BadOptions, "login: `user` and `password`").await;
    let misspelled = with(&url, &[("pasword", "secret")]);
    fails(&misspelled, &url, BadOptions, "\"pasword\" is not known").await;
    let absent = with(&url, &[("creds", "/absent.creds")]);
    fails(&absent, &url, BadOptions, "cannot read the file").await;
}

#[tokio::test]
async fn an_account_without_rights_learns_which_it_lacks() {
    let users = "authorization { users: [{ user: a, password: b, permissions: { publish: x } }] }";
    let Some(server) = server::configured(&["--jetstream"], |_| users.to_owned()) else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let login = with(&url, &[("user", "a"), ("password", "b")]);
    fails(&login, &url, Denied, "$JS.API.STREAM.INFO.shop").await;
}

#[tokio::test]
async fn the_rights_in_the_manual_are_enough() {
    let manual = include_str!("../../../../docs/guides/brokers.md");
    let (_, rights) = manual.split_once("```text nats.conf\n").unwrap();
    let (rights, _) = rights.split_once("```").unwrap();
    let Some(server) = server::configured(&["--jetstream"], |_| rights.to_owned()) else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let user = with(&url, &[("user", "dhlrs"), ("password", "PASSWORD")]);
    let topic = user.topic(&url, Keeps::Publication).await.unwrap();
    uses_all_rights(&*topic).await;
    let other = server::url("nats", &server, "other");
    let other_user = with(&other, &[("user", "dhlrs"), ("password", "PASSWORD")]);
    fails(&other_user, &other, Denied, "$JS.API.STREAM.INFO.other").await;
}

#[tokio::test]
async fn a_server_without_jetstream_says_how_to_enable_it() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    fails(
        &NatsTransport::new(),
        &url,
        Unsupported,
        "start it with `--jetstream`",
    )
    .await;
}

#[tokio::test]
async fn tls_on_one_side_only_names_the_other_scheme() {
    let material = TlsMaterial::new();
    let files = tempfile::tempdir().unwrap();
    let ca = files.path().join("ca.pem");
    std::fs::write(&ca, &material.ca).unwrap();
    let Some(secure) = server::configured(&["--jetstream"], move |data| {
        let write = |name: &str, text: &str| {
            let file = data.join(name);
            if data.is_dir() {
                std::fs::write(&file, text).unwrap();
            }
            file
        };
        let cert = write("cert.pem", &material.cert);
        let key = write("key.pem", &material.key);
        format!("tls {{ cert_file: {cert:?}, key_file: {key:?} }}")
    }) else {
        return;
    };
    let url = server::url("nats+tls", &secure, "shop");
    let trusting = NatsTransport::builder().tls_ca(&ca).build().unwrap();
    trusting.topic(&url, Keeps::Replicas).await.unwrap();
    fails(
        &NatsTransport::new(),
        &url,
        Denied,
        "specify it with --tls-ca",
    )
    .await;
    let plain = server::url("nats", &secure, "shop");
    fails(&trusting, &plain, Denied, "write nats+tls://").await;

    let open = server::with(&["--jetstream"]).unwrap();
    let url = server::url("nats+tls", &open, "shop");
    fails(
        &trusting,
        &url,
        WrongProtocol,
        "to connect without TLS, write nats://",
    )
    .await;

    let err = NatsTransport::builder().tls_ca("/absent.pem").build();
    let err = err.unwrap_err().to_string();
    assert!(err.contains("--tls-ca: cannot read /absent.pem"), "{err}");
}

#[tokio::test]
async fn the_rights_for_links_in_the_manual_are_enough() {
    let manual = include_str!("../../../../docs/guides/transports.md");
    let (_, rights) = manual.split_once("```text nats.conf\n").unwrap();
    let (rights, _) = rights.split_once("```").unwrap();
    let Some(server) = server::configured(&[], |_| rights.to_owned()) else {
        return;
    };
    let url = server::url("nats", &server, "plant/hub");
    let user = Arc::new(with(&url, &[("user", "linked"), ("password", "PASSWORD")]));
    let (near, far) = (user.clone(), user.clone());
    links_both_ways(Pair { near, far, url }).await;
    let other = server::url("nats", &server, "other/hub");
    let refusals = [
        user.listen(&other).await.err(),
        user.connect(&other).await.err(),
    ];
    for err in refusals.map(Option::unwrap) {
        assert_eq!(err.kind(), Denied, "{err}");
        assert!(
            err.to_string().contains("the account lacks a permission"),
            "{err}"
        );
    }
}

#[tokio::test]
async fn a_server_with_small_messages_carries_no_links() {
    let Some(server) = server::configured(&[], |_| "max_payload: 4096".to_owned()) else {
        return;
    };
    let url = server::url("nats", &server, "plant/hub");
    let err = NatsTransport::new().listen(&url).await.err().unwrap();
    assert_eq!(err.kind(), Unsupported, "{err}");
    assert!(err.to_string().contains("raise its `max_payload`"), "{err}");
}

#[tokio::test]
async fn an_account_that_may_not_delete_consumers_works() {
    let manual = include_str!("../../../../docs/guides/brokers.md");
    let rights = manual
        .split("```text nats.conf\n")
        .nth(1)
        .unwrap()
        .split("```")
        .next()
        .unwrap();
    let rights = rights.replace("CONSUMER.DELETE", "CONSUMER.NOTHING");
    let Some(server) = server::configured(&["--jetstream"], move |_| rights.clone()) else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let user = with(&url, &[("user", "dhlrs"), ("password", "PASSWORD")]);
    uses_all_rights(&*user.topic(&url, Keeps::Publication).await.unwrap()).await;
}

#[tokio::test]
async fn a_server_that_wants_a_certificate_gets_that_of_the_credentials() {
    let (material, files) = (TlsMaterial::new(), tempfile::tempdir().unwrap());
    let [ca, cert, key] = [
        ("ca", &material.ca),
        ("cert", &material.cert),
        ("key", &material.key),
    ]
    .map(|(name, text)| {
        let file = files.path().join(name);
        std::fs::write(&file, text).unwrap();
        file.to_str().unwrap().to_owned()
    });
    let tls =
        format!("tls {{ cert_file: {cert:?}, key_file: {key:?}, ca_file: {ca:?}, verify: true }}");
    let Some(server) = server::configured(&["--jetstream"], move |_| tls.clone()) else {
        return;
    };
    let url = server::url("nats+tls", &server, "shop");
    let open = async |properties: &[(&str, &str)]| {
        let (table, mut credentials) = (
            format!("nats+tls://{}", url.authority()),
            Credentials::new(),
        );
        for (name, value) in properties {
            credentials
                .set(&table.parse().unwrap(), name, value)
                .unwrap();
        }
        let nats = NatsTransport::builder()
            .tls_ca(&ca)
            .credentials(credentials);
        nats.build()
            .unwrap()
            .topic(&url, Keeps::Replicas)
            .await
            .map(drop)
    };
    open(&[("cert", &cert), ("key", &key)]).await.unwrap();
    open(&[]).await.unwrap_err();
    assert_eq!(
        open(&[("cert", &cert)]).await.unwrap_err().kind(),
        BadOptions
    );
}
