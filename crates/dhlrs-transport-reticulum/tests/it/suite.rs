//! The promises of every transport.

use std::sync::Arc;

use dhlrs_transport_reticulum::{Radio, ReticulumTransport};
use dhlrs_transport_testkit::{Pair, conformance};

fn pair() -> Pair {
    let (radio, air) = Radio::builder().build();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build();
        runtime
            .unwrap()
            .block_on(air.carry(std::future::pending::<()>()));
    });
    Pair {
        near: Arc::new(ReticulumTransport::new(&[1; 32]).on(radio.station())),
        far: Arc::new(ReticulumTransport::new(&[2; 32]).on(radio.station())),
        url: "rns://radio".parse().unwrap(),
    }
}

conformance!(pair);
