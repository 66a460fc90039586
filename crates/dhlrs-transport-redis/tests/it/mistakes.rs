//! Mistakes of people, each with one message that says what to do.

use std::process::Command;
use std::sync::Arc;

use dhlrs_transport::{Credentials, Keeps, Transport, TransportErrorKind, TransportUrl};
use dhlrs_transport_redis::RedisTransport;
use dhlrs_transport_testkit::{Pair, TlsMaterial, links_both_ways, uses_all_rights};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::server;

use TransportErrorKind::{BadOptions, BadUrl, Denied, Unavailable, Unsupported, WrongProtocol};

async fn fails(redis: &RedisTransport, url: &TransportUrl, kind: TransportErrorKind, why: &str) {
    let err = redis.topic(url, Keeps::Replicas).await.err().unwrap();
    assert_eq!(err.kind(), kind, "{err}");
    assert!(err.to_string().contains(why), "{err}");
}

fn with(url: &TransportUrl, properties: &[(&str, &str)]) -> RedisTransport {
    let server = format!("{}://{}", url.scheme(), url.authority());
    let mut credentials = Credentials::new();
    for (property, value) in properties {
        credentials
            .set(&server.parse().unwrap(), property, value)
            .unwrap();
    }
    RedisTransport::builder()
        .credentials(credentials)
        .build()
        .unwrap()
}

#[tokio::test]
async fn a_login_is_needed_and_must_be_right() {
    let Some(server) = server::with(&["--requirepass", "secret"]) else {
        return;
    };
    let url = server::url("redis", &server, "shop");
    let table = format!("in the table [\"redis://127.0.0.1:{}\"]", server.port());
    fails(&RedisTransport::new(), &url, Denied, &table).await;
    fails(&with(&url, &[("password", "guess")]), &url, Denied, &table).await;
    let right = with(&url, &[("password", "secret")]);
    right.topic(&url, Keeps::Replicas).await.unwrap();
    let misspelled = with(&url, &[("pasword", "secret")]);
    fails(&misspelled, &url, BadOptions, "\"pasword\" is not known").await;
}

#[tokio::test]
async fn the_rights_in_the_manual_are_enough() {
    let manual = include_str!("../../../../docs/guides/brokers.md");
    let manual = manual.replace("\\\n", "").replace('\'', "");
    let (_, rights) = manual.split_once("ACL SETUSER ").unwrap();
    let rights = rights.lines().next().unwrap().split_whitespace();
    let rights: Vec<String> = rights.map(str::to_owned).collect();
    let Some(server) = server::made(move |port, _| {
        let mut command = Command::new("redis-server");
        command.args(["--port", &port.to_string(), "--user"]);
        command.args(&rights);
        command
    }) else {
        return;
    };
    let url = server::url("redis", &server, "shop");
    let user = with(&url, &[("user", "dhlrs"), ("password", "PASSWORD")]);
    let topic = user.topic(&url, Keeps::Publication).await.unwrap();
    uses_all_rights(&*topic).await;
    let history = server::url("redis", &server, "shop?history");
    let warnings = user
        .topic(&history, Keeps::Commands)
        .await
        .unwrap()
        .warnings()
        .concat();
    assert!(!warnings.contains("cannot mark"), "{warnings}");
    let other = server::url("redis", &server, "other");
    let other_user = with(&other, &[("user", "dhlrs"), ("password", "PASSWORD")]);
    fails(
        &other_user,
        &other,
        Denied,
        "the account lacks a permission",
    )
    .await;
}

#[tokio::test]
async fn a_server_that_loses_records_is_refused_or_warned_of() {
    let arguments = &["--appendonly", "no", "--maxmemory-policy", "allkeys-lru"];
    let Some(server) = server::with(arguments) else {
        return;
    };
    let url = server::url("redis", &server, "shop");
    let redis = RedisTransport::new();
    fails(
        &redis,
        &url,
        Unsupported,
        "set `maxmemory-policy noeviction`",
    )
    .await;
    let topic = redis.topic(&url, Keeps::Publication).await.unwrap();
    let warnings = topic.warnings();
    assert!(
        warnings[0].contains("set `maxmemory-policy noeviction`"),
        "{warnings:?}"
    );
    assert!(warnings[1].contains("set `appendonly yes`"), "{warnings:?}");
}

#[tokio::test]
async fn tls_on_one_side_only_names_the_other_scheme() {
    let material = TlsMaterial::new();
    let files = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let file = files.path().join(name);
        std::fs::write(&file, text).unwrap();
        file
    };
    let ca = write("ca.pem", &material.ca);
    let (cert, key) = (
        write("cert.pem", &material.cert),
        write("key.pem", &material.key),
    );
    let Some(secure) = server::made(move |port, _| {
        let mut command = Command::new("redis-server");
        command.args(["--port", "0", "--tls-port", &port.to_string()]);
        command
            .args(["--tls-auth-clients", "no", "--tls-cert-file"])
            .arg(&cert);
        command.arg("--tls-key-file").arg(&key);
        command
    }) else {
        return;
    };
    let url = server::url("redis+tls", &secure, "shop");
    let trusting = RedisTransport::builder().tls_ca(&ca).build().unwrap();
    trusting.topic(&url, Keeps::Replicas).await.unwrap();
    fails(
        &RedisTransport::new(),
        &url,
        Denied,
        "specify it with --tls-ca",
    )
    .await;
    let plain = server::url("redis", &secure, "shop");
    fails(&trusting, &plain, Unavailable, "write redis+tls://").await;

    let open = server::with(&[]).unwrap();
    let url = server::url("redis+tls", &open, "shop");
    let err = trusting.topic(&url, Keeps::Replicas).await.err().unwrap();
    assert!(err.to_string().contains("write redis://"), "{err}");
}

#[tokio::test]
async fn a_wrong_url_reads_how_a_right_one_does() {
    let redis = RedisTransport::new();
    let url = |text: &str| text.parse().unwrap();
    fails(
        &redis,
        &url("nats://h/shop"),
        BadUrl,
        "supports redis:// and redis+tls:// only",
    )
    .await;
    fails(&redis, &url("redis://h"), BadUrl, "write redis://h/TOPIC").await;
    fails(
        &redis,
        &url("redis://h/{a}"),
        BadUrl,
        "must not contain braces",
    )
    .await;
    // Ours, so that no server can be there.
    let silent = tokio::net::TcpSocket::new_v4().unwrap();
    silent.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let absent = url(&format!("redis://{}/shop", silent.local_addr().unwrap()));
    fails(&redis, &absent, Unavailable, "no server listens").await;
    let err = redis.connect(&absent).await.err().unwrap();
    assert_eq!(err.kind(), BadUrl);
    assert!(err.to_string().contains("/REALM/NAME"), "{err}");
}

#[tokio::test]
async fn another_kind_of_server_is_named_so() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("redis://{}/shop", listener.local_addr().unwrap());
    let answering = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let answer = b"HTTP/1.1 400 Bad Request\r\n\r\n";
        stream.write_all(answer).await.unwrap();
        // Open until the client has read the answer.
        let _ = stream.read_to_end(&mut Vec::new()).await;
    });
    let redis = RedisTransport::new();
    fails(&redis, &url.parse().unwrap(), WrongProtocol, "not Redis").await;
    answering.await.unwrap();
}

#[tokio::test]
async fn the_rights_for_links_in_the_manual_are_enough() {
    let manual = include_str!("../../../../docs/guides/transports.md").replace('\'', "");
    let (_, rights) = manual.split_once("ACL SETUSER ").unwrap();
    let rights = rights.lines().next().unwrap().split_whitespace();
    let rights: Vec<String> = rights.map(str::to_owned).collect();
    let Some(server) = server::made(move |port, _| {
        let mut command = Command::new("redis-server");
        command.args(["--port", &port.to_string(), "--user"]);
        command.args(&rights);
        command
    }) else {
        return;
    };
    let url = server::url("redis", &server, "plant/hub");
    let user = Arc::new(with(&url, &[("user", "linked"), ("password", "PASSWORD")]));
    let (near, far) = (user.clone(), user.clone());
    links_both_ways(Pair { near, far, url }).await;
    let other = server::url("redis", &server, "other/hub");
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
async fn a_cluster_is_refused_and_a_replica_is_passed_over() {
    let servers = [
        &["--cluster-enabled", "yes"][..],
        &["--replicaof", "127.0.0.1", "0"],
        &[],
    ];
    let [Some(cluster), Some(replica), Some(primary)] = servers.map(server::with) else {
        return;
    };
    let redis = RedisTransport::new();
    fails(
        &redis,
        &server::url("redis", &cluster, "shop"),
        Unsupported,
        "Redis Cluster",
    )
    .await;
    fails(
        &redis,
        &server::url("redis", &replica, "shop"),
        Unavailable,
        "?also=HOST",
    )
    .await;
    let both = format!("shop?also=127.0.0.1:{}", primary.port());
    let topic = redis
        .topic(&server::url("redis", &replica, &both), Keeps::Replicas)
        .await;
    topic
        .unwrap()
        .append(vec![Default::default()], None)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_database_is_an_option_and_no_topic() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    let redis = RedisTransport::new();
    let open = async |topic| {
        redis
            .topic(&server::url("redis", &server, topic), Keeps::Replicas)
            .await
            .unwrap()
    };
    assert!(open("0").await.warnings()[0].contains("/TOPIC?db=0"));
    let end = open("shop?db=3")
        .await
        .append(vec![Default::default()], None)
        .await
        .unwrap();
    assert_eq!(open("shop?db=3").await.newest().await.unwrap(), end);
    assert_ne!(open("shop").await.newest().await.unwrap(), end);
}
