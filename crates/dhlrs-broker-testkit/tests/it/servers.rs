//! Controlling a server that a test has started.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use dhlrs_broker_testkit::{Home, Server, Setup, find_program};

/// Sends a line to a server and returns the first line of the answer.
fn ask(server: &Server, question: &str) -> std::io::Result<String> {
    let url = &server.endpoints()[0].url;
    let (_, address) = url.split_once("://").unwrap();
    let mut socket = TcpStream::connect(address)?;
    socket.set_read_timeout(Some(Duration::from_millis(300)))?;
    socket.write_all(question.as_bytes())?;
    let (mut answer, mut byte) = (Vec::new(), [0]);
    while socket.read(&mut byte)? == 1 && byte[0] != b'\n' {
        answer.push(byte[0]);
    }
    Ok(String::from_utf8_lossy(&answer).trim_end().to_owned())
}

#[test]
fn a_server_keeps_its_address_and_data_through_a_crash() {
    if find_program(Setup::Redis.program()).is_none() {
        return dhlrs_broker_testkit::skip("redis-server is not installed");
    }
    let folder = tempfile::tempdir().unwrap();
    let home = Home::at(folder.path());
    let mut server = Server::create(Setup::Redis, &folder.path().join("own"), &home).unwrap();
    assert_eq!(ask(&server, "SET a 1\r\n").unwrap(), "+OK");

    server.pause().unwrap();
    assert!(
        ask(&server, "GET a\r\n").is_err(),
        "a suspended server answers"
    );
    server.resume().unwrap();
    assert_eq!(ask(&server, "GET a\r\n").unwrap(), "$1");

    server.kill().unwrap();
    assert!(
        ask(&server, "GET a\r\n").is_err(),
        "a killed server answers"
    );
    assert!(server.pause().unwrap_err().to_string().contains("is down"));
    server.start().unwrap();
    assert_eq!(ask(&server, "GET a\r\n").unwrap(), "$1");
}

#[test]
fn kafka_without_its_jars_says_what_to_run() {
    let folder = tempfile::tempdir().unwrap();
    let home = Home::at(folder.path());
    let error = Server::create(Setup::Kafka, &folder.path().join("own"), &home).unwrap_err();
    assert!(
        error.to_string().contains("cargo xtask brokers up"),
        "{error}"
    );
}
