//! A process may end while threads of the client library still run.

use std::env;
use std::process::{self, Command};

use dhlrs_transport::{Keeps, Transport, TransportUrl};
use dhlrs_transport_kafka::KafkaTransport;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

/// Set in the processes that the test starts.
const IS_CHILD: &str = "DHLRS_TEST_ENDS_WHILE_CONNECTING";
/// The crash needs a thread to run at a certain moment of the exit, so there are many of both.
const PROCESSES: usize = 60;
const CLIENTS: usize = 16;

#[test]
fn a_process_ends_well_while_clients_connect() {
    if env::var_os(IS_CHILD).is_some() {
        Runtime::new().unwrap().block_on(end_while_connecting());
    }
    for _ in 0..PROCESSES {
        let output = Command::new(env::current_exe().unwrap())
            .args(["--exact", "exit::a_process_ends_well_while_clients_connect"])
            .env(IS_CHILD, "1")
            .output()
            .unwrap();
        // A process that has found no such test ends with 0.
        assert_eq!(output.status.code(), Some(7), "{output:?}");
    }
}

#[expect(clippy::exit, reason = "the exit is what is tested")]
async fn end_while_connecting() -> ! {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("kafka://{}/exit", listener.local_addr().unwrap());
    let url: TransportUrl = url.parse().unwrap();
    let mut clients = JoinSet::new();
    for _ in 0..CLIENTS {
        let url = url.clone();
        clients.spawn(async move {
            KafkaTransport::new()
                .topic(&url, Keeps::Commands)
                .await
                .err()
        });
    }
    tokio::select! {
        // One client has connected, and the others are on their way.
        _first = listener.accept() => process::exit(7),
        error = clients.join_next() => panic!("no client has connected: {error:?}"),
    }
}
