//! Messages between two processes, beside what the machine does bare.
//!
//! `cargo xtask bench link [--rounds N] [--seconds S] [--dir DIR] [--json]`. All contestants take
//! turns within each round, so that whatever else the machine does hits them alike. A ratio of rates is the
//! median over the rounds. An aim that is missed by more than a fifth fails the run.
#![expect(
    clippy::unwrap_used,
    reason = "a measurement that cannot go on is over"
)]
#![expect(clippy::print_stdout, reason = "the figures are what this is for")]

mod bare;
mod commands;
mod far_away;
mod messages;
mod meter;
mod nodes;
mod options;
mod redis;

use std::process::ExitCode;

use bare::{Append, Echo};
use commands::Commands;
use messages::{Messages, Socket, VALUE_BYTES};
use meter::{Figures, median};
use mimalloc::MiMalloc;
use nodes::{Pair, Wire};
use options::Options;
use redis::Redis;

/// That of the program `dhlrs`.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// The value that each `set` writes.
const VALUE: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Writers that share group commits, and requests that are under way together.
const WRITERS: usize = 64;

/// One writer must reach this part of what an echo and an append in series do.
const ONE_WRITER_RATIO_MIN: f64 = 0.5;
/// All writers together must reach so many times what appends alone do.
const WRITERS_RATIO_MIN: f64 = 4.0;
/// Sets in memory must reach this part of a bare echo.
const SETS_RATIO_MIN: f64 = 0.2;
/// Sets in memory must reach this part of what Redis does.
const REDIS_RATIO_MIN: f64 = 0.5;
/// Sets over a sealed link must reach this part of those over a plain one.
const SEALED_RATIO_MIN: f64 = 0.85;
/// Sets over TCP must reach this part of those over WebSocket.
const TCP_RATIO_MIN: f64 = 1.0;
/// The most growth of both nodes over 1,000,000 messages.
const GROWTH_MB_MAX: f64 = 8.0;
/// A get takes at most so many times a bare round trip.
const GET_RATIO_MAX: f64 = 1.7;
/// An event takes at most so many times half of a bare round trip.
const EVENT_RATIO_MAX: f64 = 3.0;
/// One command that writes takes at most so many times one of Redis.
const COMMAND_RATIO_MAX: f64 = 1.0;
/// Writes in bulk reach this part of the rate of Redis, in memory and synced.
const BULK_RATIO_MIN: f64 = 0.5;
const SYNCED_BULK_RATIO_MIN: f64 = 1.0;
/// The most processor time of the server for one of them.
const BULK_US_MAX: f64 = 4.0;
/// The most memory of a server after many writes to few paths.
const SERVER_MB_MAX: f64 = 100.0;
/// By this factor an aim may be missed before the run fails.
const TOLERANCE: f64 = 1.2;

#[tokio::main]
async fn main() -> Result<ExitCode, String> {
    // Cargo adds `--bench`.
    let options = Options::from_arguments(std::env::args().skip(1).filter(|a| a != "--bench"))?;
    std::fs::create_dir_all(&options.dir).unwrap();
    let dir = tempfile::tempdir_in(&options.dir).unwrap();

    let memory = Pair::start(Wire::Memory, &dir.path().join("memory")).await;
    let socket = Pair::start(Wire::WebSocket, &dir.path().join("websocket")).await;
    let record_bytes = socket.record_bytes().await;
    let (request_bytes, reply_bytes) = nodes::message_bytes(VALUE);
    let append = Append::new(&dir.path().join("append"), record_bytes);
    let mut echo = Echo::start(request_bytes, reply_bytes).await;
    let (set_bytes, written_bytes) = nodes::message_bytes(&"0".repeat(VALUE_BYTES));
    let mut echo_set = Echo::start(set_bytes, written_bytes).await;
    // The answer to a get has the value, as the request of a set has.
    let mut echo_get = Echo::start(written_bytes, set_bytes).await;
    let mut messages = Messages::start(Socket::Web).await;
    let mut tcp = Messages::start(Socket::Tcp).await;
    let mut sealed = Messages::start(Socket::SealedTcp).await;
    let growth_mb = sealed.growth_mb(WRITERS).await;
    let redis = Redis::start().await;
    let mut redis =
        redis.ok_or("redis-server is not installed: on Debian, `apt-get install redis-server`")?;
    let mut commands = Commands::start(dir.path());
    if !options.json {
        println!(
            "{} rounds of {:.1} s each; values of {} B, messages of {request_bytes} + \
             {reply_bytes} B, log records of {record_bytes} B, every set synced, in {}; in memory, values of {VALUE_BYTES} B",
            options.rounds,
            options.time.as_secs_f64(),
            VALUE.len(),
            dir.path().display()
        );
    }

    let mut all: [Figures; 16] = [
        "append + fdatasync",
        "websocket echo",
        "memory, 1 writer",
        "memory, 64 writers",
        "websocket, 1 writer",
        "websocket, 64 writers",
        "echo, 64 under way",
        "redis, 64 under way",
        "sets, 64 under way",
        "echo of a get",
        "get",
        "event at a watcher",
        "sets over tcp",
        "sets over tcp, sealed",
        "get over tcp",
        "get over tcp, sealed",
    ]
    .map(Figures::new);
    let mut command_ratios = Vec::new();
    // The first round warms up and counts for nothing.
    for round in 0..=options.rounds {
        let runs = [
            append.run(options.time),
            echo.run(1, options.time).await,
            memory.run(1, options.time).await,
            memory.run(WRITERS, options.time).await,
            socket.run(1, options.time).await,
            socket.run(WRITERS, options.time).await,
            echo_set.run(WRITERS, options.time).await,
            redis.sets(WRITERS, options.time).await,
            messages.sets(WRITERS, options.time).await,
            echo_get.run(1, options.time).await,
            messages.gets(options.time).await,
            messages.events(options.time).await,
            tcp.sets(WRITERS, options.time).await,
            sealed.sets(WRITERS, options.time).await,
            tcp.gets(options.time).await,
            sealed.gets(options.time).await,
        ];
        if round > 0 {
            for (figures, run) in all.iter_mut().zip(runs) {
                figures.add(run);
            }
        }
        if let Some((own_ms, peer_ms)) = commands.as_mut().map(Commands::round)
            && round > 0
        {
            command_ratios.push(own_ms / peer_ms);
        }
    }
    for figures in &mut all {
        figures.print(options.json);
    }
    memory.stop().await;
    socket.stop().await;
    for pair in [messages, tcp, sealed] {
        pair.stop().await;
    }

    let [
        append,
        echo,
        memory_one,
        memory_all,
        socket_one,
        socket_all,
        echo_set,
        redis,
        sets,
        echo_get,
        gets,
        events,
        tcp_sets,
        sealed_sets,
        ..,
    ] = &mut all;
    let rounds = options.rounds;
    let ratio = |of: &Figures, to: &dyn Fn(usize) -> f64| {
        median((0..rounds).map(|round| of.rate(round) / to(round)))
    };
    let series = |round: usize| {
        let (append, echo) = (append.rate(round), echo.rate(round));
        append * echo / (append + echo)
    };
    let appends = |round: usize| append.rate(round);
    let trip_us = echo_get.latency_us();
    let mut at_least = vec![
        (
            "memory, 1 writer / echo and append in series",
            ratio(memory_one, &series),
            ONE_WRITER_RATIO_MIN,
        ),
        (
            "memory, 64 writers / append",
            ratio(memory_all, &appends),
            WRITERS_RATIO_MIN,
        ),
        (
            "websocket, 1 writer / echo and append in series",
            ratio(socket_one, &series),
            ONE_WRITER_RATIO_MIN,
        ),
        (
            "websocket, 64 writers / append",
            ratio(socket_all, &appends),
            WRITERS_RATIO_MIN,
        ),
        (
            "sets / echo, 64 under way",
            ratio(sets, &|round| echo_set.rate(round)),
            SETS_RATIO_MIN,
        ),
        (
            "sets / redis, 64 under way",
            ratio(sets, &|round| redis.rate(round)),
            REDIS_RATIO_MIN,
        ),
        (
            "sets, sealed / plain",
            ratio(sealed_sets, &|round| tcp_sets.rate(round)),
            SEALED_RATIO_MIN,
        ),
        (
            "sets, tcp / websocket",
            ratio(tcp_sets, &|round| sets.rate(round)),
            TCP_RATIO_MIN,
        ),
    ];
    let mut at_most = vec![
        ("get / its echo", gets.latency_us() / trip_us, GET_RATIO_MAX),
        (
            "event / half of an echo",
            events.latency_us() / (trip_us / 2.0),
            EVENT_RATIO_MAX,
        ),
        (
            "growth over 1,000,000 sealed messages, MB",
            growth_mb.max(0.0),
            GROWTH_MB_MAX,
        ),
    ];
    if let Some(commands) = &commands {
        let ratio = median(command_ratios.into_iter());
        at_most.push((
            "dhlrs set / redis-cli set, synced",
            ratio,
            COMMAND_RATIO_MAX,
        ));
        let bulks: Vec<_> = (0..rounds).map(|_| commands.bulk()).collect();
        let of = |figure: fn(&commands::Bulk) -> f64| median(bulks.iter().map(figure));
        at_least.push((
            "set --stdin / redis-benchmark, in memory",
            of(|bulk| bulk.in_memory),
            BULK_RATIO_MIN,
        ));
        at_least.push((
            "set --stdin / redis-benchmark, synced",
            of(|bulk| bulk.synced),
            SYNCED_BULK_RATIO_MIN,
        ));
        at_most.push((
            "the server's processor time for one, us",
            of(|bulk| bulk.server_us),
            BULK_US_MAX,
        ));
        let server_mb = commands.server_mb();
        at_most.push(("server after 156,000 sets, MB", server_mb, SERVER_MB_MAX));
    }
    let mut succeeds = true;
    for (name, ratio, aim) in at_least {
        succeeds &= told(&options, name, ratio, ">=", aim, ratio / aim);
    }
    for (name, ratio, aim) in at_most {
        succeeds &= told(&options, name, ratio, "<=", aim, aim / ratio);
    }
    Ok(match succeeds {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

/// Prints an aim, of which this part was reached. `false` if the run fails by it.
fn told(options: &Options, name: &str, ratio: f64, than: &str, aim: f64, reached: f64) -> bool {
    let is_met = reached >= 1.0;
    if options.json {
        println!(
            r#"{{"aim":"{name}","ratio":{ratio:.3},"than":"{than}","limit":{aim},"met":{is_met}}}"#
        );
    } else {
        let met = if is_met { "met" } else { "MISSED" };
        println!("aim: {name:<48} {ratio:>6.2}, {than} {aim:<4} {met}");
    }
    reached * TOLERANCE >= 1.0
}
