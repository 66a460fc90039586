//! The faults of a relay take effect.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use dhlrs_process_testkit::Relay;

#[test]
fn a_line_is_slow_and_can_be_cut_and_opened_again() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = Relay::new().unwrap();
    relay.delay(Duration::from_millis(50));
    relay.throttle(1_000);
    for round in 1..=2 {
        relay.open(server.local_addr().unwrap());
        let mut near = TcpStream::connect(relay.address()).unwrap();
        let (mut far, _) = server.accept().unwrap();
        let start = Instant::now();
        near.write_all(&[7; 50]).unwrap();
        far.read_exact(&mut [0; 50]).unwrap();
        assert!(start.elapsed() >= Duration::from_millis(100));
        assert_eq!(relay.bytes(), 50 * round);

        relay.cut();
        let late = TcpStream::connect(relay.address()).unwrap();
        for mut socket in [near, far, late] {
            assert_eq!(socket.read(&mut [0]).unwrap(), 0);
        }
    }
}
