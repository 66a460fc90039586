//! A hub, a pump behind a thin line, and a laptop on a fast line to the pump.
#![expect(clippy::print_stdout, reason = "the figures are worth reading")]

use std::io::Cursor;
use std::time::Duration;

use dhlrs::bag::Bytes;
use dhlrs::{Node, StoreHandle, StoreOptions};
use tokio::time::{Instant, sleep, timeout};

use crate::field::{HOUR, MINUTE, arrives, fetched, noise, travel_time, until};
use crate::line::Line;

const RATES: [u64; 2] = [9_600, 56_000];

struct Plant {
    line: Line,
    hub: Node,
    pump: Node,
    laptop: Node,
}

impl Plant {
    /// The laptop forwards `out` to the hub, and mirrors the hub's `shown`.
    async fn new(bit_per_s: u64) -> Self {
        let (line, cable) = (Line::new(bit_per_s), Line::new(1_000_000_000));
        let node = |name: &str| {
            Node::builder(name.parse().unwrap())
                .transport("line", line.clone())
                .transport("cable", cable.clone())
                .allow_any()
        };
        let hub = node("hub/main")
            .listen("line://far")
            .store(StoreOptions::owned("main"))
            .store(StoreOptions::owned("shown"));
        let pump = node("pump/main")
            .connect("line://far")
            .listen("cable://far");
        let laptop = node("laptop/main")
            .connect("cable://far")
            .store(StoreOptions::owned("main").forward("out.**", "hub/main/main/in"))
            .store(StoreOptions::mirror("copy", "hub/main/shown").every_ms(60_000));
        let plant = Self {
            hub: hub
                .store(StoreOptions::replicated("field"))
                .start()
                .await
                .unwrap(),
            pump: pump
                .store(StoreOptions::replicated("field"))
                .start()
                .await
                .unwrap(),
            laptop: laptop.start().await.unwrap(),
            line,
        };
        sleep(MINUTE).await;
        plant
    }

    async fn fields(&self) -> (StoreHandle, StoreHandle) {
        (
            self.hub.store("field").await.unwrap(),
            self.pump.store("field").await.unwrap(),
        )
    }

    fn by_laptop(&self, store: &str) -> StoreHandle {
        self.laptop.remote(&store.parse().unwrap())
    }

    /// Asserts that a transfer, and the minute after it, take at most 1.3 times its size on the first connection.
    async fn carries_once(&self, what: &str, bytes: u64, transfer: impl Future<Output = ()>) {
        let (begun, _) = (Instant::now(), self.line.take_bytes());
        transfer.await;
        let took = begun.elapsed();
        sleep(MINUTE).await;
        let ratio = self.line.take_bytes() as f64 / bytes as f64;
        println!("{what}: {ratio:.2} times its size, {took:.0?}");
        assert!((1.0..=1.3).contains(&ratio), "{what}");
        assert_eq!(self.line.connections(), 1, "{what}");
    }

    /// Asserts that small writes pass in both directions during a transfer.
    async fn gives_way(&self, name: &str, transfer: impl Future<Output = ()>) {
        let (hub, pump) = self.fields().await;
        let writes = async {
            for turn in 0..u16::MAX {
                sleep(Duration::from_secs(23)).await;
                let (from, to) = if turn % 2 == 0 {
                    (&hub, &pump)
                } else {
                    (&pump, &hub)
                };
                let path = format!("{name}.n{turn}");
                let took = travel_time(from, to, &path);
                timeout(Duration::from_secs(10), took).await.unwrap();
            }
        };
        tokio::select! {
            () = self.carries_once(name, 1_000_000, transfer) => {}
            () = writes => {}
        }
    }
}

fn value() -> Bytes {
    Bytes::new(&noise(250_000))
}

#[tokio::test(start_paused = true)]
async fn a_large_value_crosses_once_by_replica_forward_mirror_and_abandoned_write() {
    for rate in RATES {
        let plant = Plant::new(rate).await;
        let (hub, pump) = plant.fields().await;
        let main = plant.hub.store("main").await.unwrap();

        hub.set("report", value()).await.unwrap();
        plant
            .carries_once("replica", 250_000, arrives(&pump, "report"))
            .await;

        plant
            .by_laptop("laptop/main/main")
            .set("out.report", value())
            .await
            .unwrap();
        plant
            .carries_once("forward", 250_000, arrives(&main, "in.report"))
            .await;

        let abandoned = async {
            let begun = Instant::now();
            plant
                .by_laptop("hub/main/main")
                .set("late", value())
                .await
                .unwrap_err();
            assert_eq!(
                begun.elapsed().as_secs(),
                5,
                "the caller's timeout is a deadline"
            );
            arrives(&main, "late").await;
        };
        plant
            .carries_once("abandoned write", 250_000, abandoned)
            .await;

        for page in ["a", "b", "c"] {
            plant
                .hub
                .store("shown")
                .await
                .unwrap()
                .set(page, value())
                .await
                .unwrap();
        }
        let copy = plant.by_laptop("laptop/main/copy");
        let mirrored = until("the mirror", async || {
            matches!(copy.get("c").await, Ok(Some(_)))
        });
        plant.carries_once("mirror", 750_000, mirrored).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_attachment_crosses_once_and_gives_way_by_each_way() {
    for rate in RATES {
        let (plant, file) = (Plant::new(rate).await, noise(1_000_000));
        let (hub, pump) = plant.fields().await;
        hub.attach("photo", Cursor::new(&file)).await.unwrap();
        arrives(&pump, "photo").await;
        let (copy, owned) = (pump, plant.by_laptop("hub/main/main"));
        plant
            .gives_way("to_a_copy", async {
                assert!(fetched(&copy, "photo").await == file)
            })
            .await;
        plant
            .gives_way("upload", async {
                _ = owned.attach("scan", Cursor::new(&file)).await.unwrap()
            })
            .await;
        plant
            .gives_way("download", async {
                assert!(fetched(&owned, "scan").await == file)
            })
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_piece_goes_on_after_its_fetch_was_cancelled_and_after_its_line_was_dead() {
    let plant = Plant::new(9_600).await;
    let (hub, pump) = plant.fields().await;
    hub.attach("photo", Cursor::new(noise(250_000)))
        .await
        .unwrap();
    arrives(&pump, "photo").await;

    timeout(MINUTE, fetched(&pump, "photo")).await.unwrap_err();
    plant.line.take_bytes();
    sleep(MINUTE).await;
    assert!(
        plant.line.take_bytes() < 10_000,
        "a cancelled fetch leaves the line"
    );

    let cut = async {
        sleep(MINUTE).await;
        plant.line.set_dead(true);
    };
    let (failed, ()) = tokio::join!(
        timeout(3 * MINUTE, pump.fetch("photo", tokio::io::sink())),
        cut
    );
    failed.unwrap().unwrap_err();
    sleep(HOUR).await;
    plant.line.set_dead(false);
    travel_time(&hub, &pump, "back").await;

    plant.line.take_bytes();
    assert!(fetched(&pump, "photo").await == noise(250_000));
    assert!(plant.line.take_bytes() < 170_000, "half of it had arrived");
}

#[tokio::test(start_paused = true)]
async fn progress_extends_no_timeout_of_a_caller() {
    let plant = Plant::new(9_600).await;
    let main = plant.hub.store("main").await.unwrap();
    main.attach("photo", Cursor::new(noise(250_000)))
        .await
        .unwrap();
    main.set("report", value()).await.unwrap();
    let (remote, begun) = (plant.by_laptop("hub/main/main"), Instant::now());
    remote
        .fetch("photo", tokio::io::sink())
        .timeout(MINUTE)
        .await
        .unwrap_err();
    remote.get("report").timeout(MINUTE).await.unwrap_err();
    assert!(begun.elapsed() < 2 * MINUTE + Duration::from_secs(5));
}
