//! Lines before brokers and nodes, which can be slow or cut.

use std::net::SocketAddr;

use dhlrs_process_testkit::Relay;

/// An open line to a URL `SCHEME://IP:PORT`, and the address with which it opens again.
pub(crate) fn line_to(url: &str) -> (Relay, SocketAddr) {
    let (_, address) = url.split_once("://").unwrap();
    let address = address.parse().unwrap();
    let relay = Relay::new().unwrap();
    relay.open(address);
    (relay, address)
}
