//! The wait for a lock, in simulated time.

use std::time::Duration;

use tokio::time::Instant;

use crate::mesh::{Mesh, start, store};

#[tokio::test(start_paused = true)]
async fn the_limit_of_a_wait_holds_for_an_outage_from_the_start() {
    let node = start(Mesh::default().owner("here")).await;
    for (wait_s, timeout_s) in [(40, 5), (4, 30)] {
        let began = Instant::now();
        let lock = store(&node, "absent")
            .lock("gate")
            .wait_at_most(Duration::from_secs(wait_s))
            .timeout(Duration::from_secs(timeout_s));
        assert!(lock.await.unwrap_err().is_outage());
        assert!((wait_s..wait_s + 4).contains(&began.elapsed().as_secs()));
    }
}
