//! Large stores and long lives, measured at the program.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::time::{Duration, Instant};

use dhlrs_process_testkit::anonymous_bytes;

use crate::nodes::Figure;
use crate::program::{Import, Serving, Wrong, program};

const REPLICATED: [&str; 4] = ["--data", "data", "--store", "main=replicated"];
const ROOT: [&str; 2] = ["--root-key", "root.key"];
const ROUNDS: usize = 3;
/// The time of steady writes, in which a store of 500,000 bag nodes writes two Marks.
const STEADY: Duration = Duration::from_secs(60);
/// The pause between two bursts of steady writes.
const BURST_PAUSE: Duration = Duration::from_millis(10);
const BURST_WRITES: usize = 64;
/// A burst that takes longer counts as a stop.
const STOP_MIN: Duration = Duration::from_millis(100);

pub(crate) fn figures() -> Result<Vec<Figure>, Wrong> {
    let (stop_ms, stopped) = stops()?;
    let (import, restart) = with_root()?;
    let figures = [
        ("root, 500,000 nodes: longest stop, ms", stop_ms, 200.0),
        ("root, 500,000 nodes: share of stops", stopped, 0.1),
        ("root, 800,000 nodes: import / without", import, 1.5),
        ("root, 800,000 nodes: restart / without", restart, 1.5),
        (
            "newcomer, 10,000 feeds / 1,000",
            crate::newcomer::ratio()?,
            12.0,
        ),
        (
            "rules load 100,000 facts / 10,000",
            load_s(100_000)? / load_s(10_000)?,
            12.0,
        ),
        ("memory of a lone write, bytes", lone_write_bytes()?, 300.0),
        (
            "files after 100 starts that write",
            files_after_starts()?,
            10.0,
        ),
    ];
    Ok(figures
        .map(|(name, value, aim)| (name.to_owned(), value, Some(aim)))
        .into())
}

/// A file of so many values, and the options of a node with the root key.
fn rooted(values: usize) -> Result<(Import, Vec<&'static str>), Wrong> {
    let import = Import::of(values, 9)?;
    program(import.folder())?
        .args(["key", "--identity", ROOT[1]])
        .output()?;
    Ok((import, [&REPLICATED[..], &ROOT].concat()))
}

/// The times of an import and of a restart with a root, by those without.
fn with_root() -> Result<(f64, f64), Wrong> {
    let (import, options) = rooted(720_000)?;
    let (mut imports, mut restarts) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let (without, with) = (import.run_with(&REPLICATED)?, import.run_with(&options)?);
        imports.push(with.import_s / without.import_s);
        restarts.push(with.restart_s / without.restart_s);
    }
    Ok((median(imports), median(restarts)))
}

/// Under steady writes: the longest stop in ms, and the share of the time that stops take.
fn stops() -> Result<(f64, f64), Wrong> {
    let (import, options) = rooted(450_000)?;
    let node = Serving::start(import.folder(), &options)?;
    node.ask(&["import", "//main", "values.json"])?;
    let (began, mut longest, mut stopped) = (Instant::now(), Duration::ZERO, Duration::ZERO);
    write_while(&node, BURST_WRITES, |_, took| {
        longest = longest.max(took);
        stopped += if took > STOP_MIN {
            took
        } else {
            Duration::ZERO
        };
        std::thread::sleep(BURST_PAUSE);
        began.elapsed() < STEADY
    })?;
    Ok((
        longest.as_secs_f64() * 1e3,
        stopped.div_duration_f64(began.elapsed()),
    ))
}

/// The growth of a store without a root, once its window of changes is full. With a log, each write is signed alone.
fn lone_write_bytes() -> Result<f64, Wrong> {
    const WRITES: [usize; 2] = [200_000, 500_000];
    // On a disk, so many syncs would take minutes.
    let folder = tempfile::tempdir_in("/dev/shm")?;
    let node = Serving::start(folder.path(), &REPLICATED)?;
    let mut resident = Vec::new();
    write_while(&node, 1, |writes, _| {
        if WRITES.contains(&writes) {
            resident.extend(anonymous_bytes(node.process.id()));
        }
        writes < WRITES[1]
    })?;
    let [early, late] = resident[..] else {
        return Err("the memory of the node cannot be read".into());
    };
    Ok((late as f64 - early as f64) / (WRITES[1] - WRITES[0]) as f64)
}

/// Writes in bursts. After each one, `goes_on` gets the number of writes so far, and the time of the burst.
fn write_while(
    node: &Serving<'_>,
    burst: usize,
    mut goes_on: impl FnMut(usize, Duration) -> bool,
) -> Result<(), Wrong> {
    let mut set = node.client(&["set", "--stdin"])?;
    let mut set = set.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut input = set.stdin.take().ok_or("no pipe")?;
    let mut answers = BufReader::new(set.stdout.take().ok_or("no pipe")?).lines();
    for first in (0..).step_by(burst) {
        let lines = (first..first + burst).map(|n| format!("//main/b{}.n1\t-{n}\n", n % 1_000));
        let began = Instant::now();
        input.write_all(lines.collect::<String>().as_bytes())?;
        answers.nth(burst - 1).ok_or("the writes have ended")??;
        if !goes_on(first + burst, began.elapsed()) {
            break;
        }
    }
    drop(input);
    set.wait()?;
    Ok(())
}

/// The time from the load of a rule until it has concluded from so many facts.
fn load_s(facts: usize) -> Result<f64, Wrong> {
    let import = Import::of(facts, 1)?;
    let fact = "fact Item(n0: number) at \"main/{item}\"\nfact Seen(item) key item\n";
    let rule = "rule \"seen\" when i: Item(n0 >= 0) then emit Seen(item: i.item)\n";
    fs::write(import.folder().join("none.rules"), "")?;
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let node = Serving::start(
            import.folder(),
            &[
                "--memory",
                "--store",
                "main",
                "--store",
                "seen=rules:none.rules",
            ],
        )?;
        node.ask(&["import", "//main", "values.json"])?;
        let began = Instant::now();
        node.ask(&[
            "set",
            "//seen/rules",
            "--type",
            "text",
            &[fact, rule].concat(),
        ])?;
        while node
            .ask(&["get", &format!("//seen/Seen.b{}.item", facts - 1)])
            .is_err()
        {
            if began.elapsed() > STEADY {
                return Err("the rule concludes nothing".into());
            }
        }
        rounds.push(began.elapsed().as_secs_f64());
    }
    Ok(median(rounds))
}

fn files_after_starts() -> Result<f64, Wrong> {
    let folder = tempfile::tempdir()?;
    for start in 0..100 {
        Serving::start(folder.path(), &REPLICATED)?.ask(&[
            "set",
            "//main/start",
            &start.to_string(),
        ])?;
    }
    Ok(fs::read_dir(folder.path().join("data/stores/main"))?.count() as f64)
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}
