//! The transport of the example `unix_sockets` passes the suite.
#![cfg(unix)]

#[path = "../../../dhlrs/examples/unix_sockets/transport.rs"]
mod transport;

use std::sync::Arc;

use dhlrs_transport_testkit::{Pair, conformance, realm};

fn pair() -> Pair {
    // The path of a socket has about 100 bytes at most, so it cannot be below the target directory.
    let url = format!(
        "unix://{}/dhlrs-{}.sock",
        std::env::temp_dir().display(),
        realm()
    );
    Pair {
        near: Arc::new(transport::Unix),
        far: Arc::new(transport::Unix),
        url: url.parse().unwrap(),
    }
}

conformance!(pair);
