//! A `get` between two nodes that a broker links, beside a request and a reply of the broker's bare clients.

use std::future::IntoFuture;
use std::time::{Duration, Instant};

use dhlrs_node::{Node, StoreHandle, StoreOptions};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::round_trips::Echo;
use crate::{Wrong, node};

/// Bytes of the value, and of a bare request and its reply.
const VALUE_BYTES: usize = 200;
/// The time of each turn.
const TURN: Duration = Duration::from_millis(500);
/// Gets that are under way together while memory is measured.
const WINDOW: usize = 512;

pub(crate) struct Figures {
    pub(crate) get_us: f64,
    pub(crate) bare_us: f64,
    /// The growth of this process over 1,000,000 messages: gets and their answers.
    pub(crate) growth_mb: f64,
}

pub(crate) async fn measure(server: &str, rounds: usize) -> Result<Figures, Wrong> {
    let (hub, pump) = linked(&format!("{server}/bench/hub")).await?;
    let store = pump.remote(&"hub/main/main".parse()?);
    store.set("x", "0".repeat(VALUE_BYTES)).await?;
    let mut echo = Echo::start(server).await?;
    let (mut gets, mut bare) = (Vec::new(), Vec::new());
    // The first round warms up.
    for round in 0..=rounds {
        if round == 1 {
            (gets, bare) = (Vec::new(), Vec::new());
        }
        turn(&mut gets, async || Ok(store.get("x").await.map(drop)?)).await?;
        turn(&mut bare, async || echo.round_trip(&[0; VALUE_BYTES]).await).await?;
    }
    drop(echo);
    many_gets(&store, 50_000).await?;
    let before_mb = resident_mb()?;
    many_gets(&store, 500_000).await?;
    let growth_mb = resident_mb()? - before_mb;
    pump.shutdown().await;
    hub.shutdown().await;
    Ok(Figures {
        get_us: median_us(gets),
        bare_us: median_us(bare),
        growth_mb,
    })
}

async fn linked(url: &str) -> Result<(Node, Node), Wrong> {
    let hub = node("hub")?.store(StoreOptions::owned("main"));
    let hub = hub.listen(url).allow_any().start().await?;
    let pump = node("pump")?.connect(url).start().await?;
    pump.connected(Duration::from_secs(60)).await?;
    Ok((hub, pump))
}

async fn turn(
    times: &mut Vec<Duration>,
    mut call: impl AsyncFnMut() -> Result<(), Wrong>,
) -> Result<(), Wrong> {
    let end = Instant::now() + TURN;
    while Instant::now() < end {
        let begun = Instant::now();
        call().await?;
        times.push(begun.elapsed());
    }
    Ok(())
}

async fn many_gets(store: &StoreHandle, count: usize) -> Result<(), Wrong> {
    let gets = stream::repeat_with(|| store.get("x").into_future()).take(count);
    let answers = gets.buffer_unordered(WINDOW);
    Ok(answers.try_for_each(async |_| Ok(())).await?)
}

fn median_us(mut times: Vec<Duration>) -> f64 {
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    median.as_secs_f64() * 1e6
}

fn resident_mb() -> Result<f64, Wrong> {
    let bytes = dhlrs_process_testkit::resident_bytes(std::process::id());
    Ok(bytes.ok_or("the system reports no resident memory")? as f64 / 1e6)
}
