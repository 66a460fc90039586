//! Logins, TLS, and servers or options that do not fit.

use std::fs::{self, Permissions};
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::thread;

use dhlrs_process_testkit::until;
use dhlrs_transport_testkit::TlsMaterial;

use super::Gateway;
use super::broker::Broker;
use crate::desk::says;
use crate::world::World;

/// The password of `gateway` is `secret`.
const PASSWORDS: &str = "gateway:$7$101$sdINIPuzzmg5r08b$fzCbKnEyBl1HH1lgeUMfXA/qbPsZwHkX0QUT2l7B8W3Xql2SOTf49PdwYTZM6gOADQpqOBgUQHQWAbzRsyqQCQ==\n";

fn consumer(world: World, url: &str, options: &[&str]) -> Gateway {
    let consume = format!("main/in.*={url}/t");
    let options = [&["--consume", &consume], options].concat();
    Gateway::start(world, options.into_iter().map(str::to_owned).collect())
}

fn reports(gateway: &Gateway, words: &str) {
    until(words, || {
        gateway.status()["topics"].to_string().contains(words)
    });
}

#[test]
fn a_broker_with_tls_takes_a_password_and_a_client_certificate() {
    let (server, client) = (TlsMaterial::new(), TlsMaterial::new());
    let [port] = dhlrs_broker_testkit::free_ports().unwrap();
    let Some(broker) = Broker::with(|world| {
        world.file("passwords", PASSWORDS);
        world.file("clients.pem", &client.ca);
        world.file("cert.pem", &server.cert);
        world.file("key.pem", &server.key);
        format!(
            "password_file passwords\nlistener {port} 127.0.0.1\ncafile clients.pem\ncertfile cert.pem\nkeyfile key.pem\n\
             require_certificate true\n"
        )
    }) else {
        return;
    };
    broker.retain("t/a", "1");
    let url = format!("mqtt+tls://127.0.0.1:{port}");
    let start = |ca: &str, login: &str| {
        let world = World::new();
        world.file("ca.pem", ca);
        world.file("cert.pem", &client.cert);
        world.file("key.pem", &client.key);
        let file = world.file(
            "logins.toml",
            format!("[\"{url}\"]\nuser = 'gateway'\n{login}"),
        );
        fs::set_permissions(file, Permissions::from_mode(0o600)).unwrap();
        consumer(
            world,
            &url,
            &["--credentials", "logins.toml", "--tls-ca", "ca.pem"],
        )
    };
    let login = "password = 'secret'\ncertificate = 'cert.pem'\nkey = 'key.pem'\n";
    start(&server.ca, login).wait("in.a", "1");
    reports(
        &start(&server.ca, &login.replace("secret", "wrong")),
        "correct `user` or `password`",
    );
    reports(&start(&client.ca, login), "certificate is invalid");
    reports(
        &start(&server.ca, "password = 'secret'"),
        "a client certificate",
    );
}

#[test]
fn a_broker_with_only_version_3_gets_a_clear_error() {
    /// CONNACK of 3.1.1: unacceptable protocol version.
    const REFUSAL: [u8; 4] = [0x20, 2, 0, 1];
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("mqtt://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            _ = client
                .read(&mut [0; 1_024])
                .and_then(|_| client.write_all(&REFUSAL));
        }
    });
    reports(
        &consumer(World::new(), &url, &[]),
        "does not answer in MQTT 5",
    );
}

#[test]
fn options_that_mqtt_cannot_serve_stop_the_start() {
    let world = World::new();
    let outer = "main/z.*=mqtt://127.0.0.1:1/z";
    for (option, value, words) in [
        (
            "--consume",
            "main/z.{id}=mqtt://127.0.0.1:1/z/{id}",
            "twice",
        ),
        (
            "--consume",
            "main/in.*=mqtt://127.0.0.1:1/t/*",
            "into the pattern",
        ),
        ("--consume", "main/in.*=mqtt://127.0.0.1:1/t/#", "with `**`"),
        (
            "--consume",
            "main/in.{id}=mqtt://127.0.0.1:1/t",
            "{id} as a whole level",
        ),
        (
            "--publish",
            "main/out.*=mqtt://127.0.0.1:1/d",
            "same topics",
        ),
        (
            "--consume",
            "main/in.*=mqtt://127.0.0.1:1/$share/g/t",
            "shared",
        ),
        ("--consume", "main/in.*=mqtt://127.0.0.1:1/t?qos=1", "qos"),
        ("--publish", "main/**=mqtt://127.0.0.1:1/t", "--function"),
        (
            "--consume",
            "main/in.*=mqtt://127.0.0.1:1/t/+",
            "into the pattern",
        ),
        (
            "--consume",
            "main/in.**.a=mqtt://127.0.0.1:1/t",
            "last step",
        ),
        (
            "--function",
            "f=mqtt://127.0.0.1:1/t/x{id}",
            "whole topic level",
        ),
    ] {
        let words_of_node = [
            "serve",
            "--data",
            "data",
            "--listen",
            "ws://127.0.0.1:0",
            "--consume",
            outer,
            "--publish",
            "main/siren=mqtt://127.0.0.1:1/d/siren",
            option,
            value,
        ];
        says(&world.dhlrs(&words_of_node), 2, &[words]);
    }
    let refused = world.dhlrs(&[
        "serve",
        "--consume",
        "main/in.*=mqtt://user:secret@127.0.0.1:1/t",
    ]);
    assert!(!refused.fails(2).contains("secret"), "{refused:?}");
}

#[test]
fn a_broker_that_derives_the_client_id_from_the_login_serves_an_older_directory() {
    let Some(broker) = Broker::with(|_| "use_username_as_clientid true\n".to_owned()) else {
        return;
    };
    let world = World::new();
    let file = world.file(
        "logins.toml",
        format!(
            "[\"{}\"]\nuser = 'gateway'",
            broker.url("").trim_end_matches('/')
        ),
    );
    fs::set_permissions(file, Permissions::from_mode(0o600)).unwrap();
    let consume = format!("main/in.*={}", broker.url("t"));
    let options = ["--consume", &consume, "--credentials", "logins.toml"];
    let retain = || broker.publish_with(&["-u", "device", "-t", "t/a", "-r", "-m", "1"], b"");
    let gateway = Gateway::start(world, Vec::new()).restarted_with(&options, retain);
    gateway.await_replay(1);
    assert_eq!(gateway.status()["problems"].to_string(), "[]");
}

#[test]
fn each_broker_keeps_its_session_while_others_come_and_go() {
    let Some((first, second)) = Broker::new().zip(Broker::new()) else {
        return;
    };
    let [of_first, of_second] =
        [&first, &second].map(|broker| format!("--consume=main/in.*={}", broker.url("t")));
    let gateway = Gateway::at(&first, "in.*", &[]).restarted_with(&[&of_second], || {});
    gateway.await_subscriptions();
    let gateway = gateway.restarted_with(&[&of_first, &of_second], || {
        first.publish("t/a", "1");
        second.publish("t/b", "2");
    });
    gateway.wait("in.a", "1");
    gateway.wait("in.b", "2");
}
