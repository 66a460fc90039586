//! The promises of every transport.

use std::sync::Arc;

use dhlrs_transport_tcp::TcpTransport;
use dhlrs_transport_testkit::{Pair, conformance, conformance_tcp};

fn pair() -> Pair {
    Pair {
        near: Arc::new(TcpTransport::new()),
        far: Arc::new(TcpTransport::new()),
        url: "tcp://127.0.0.1:0".parse().unwrap(),
    }
}

conformance!(pair);
conformance_tcp!(pair);
