//! Measures loro, yrs and automerge on the workloads of `cargo xtask bench feed`.
//!
//! That bench starts this program and talks to it, so that all take turns in one run. It sends a line that says what is
//! to be done, then a `PATH VALUE` for each set, then an empty line; the answer has a line for each peer, then an empty
//! one.
//!
//! - `sets N`: sets them in transactions of N, with the update that tells each to others; then applies the updates in
//!   another document. Answers `PEER SET_NS RECEIVED_NS UPDATE_BYTES`, each for one set.
//! - `open`: a new document of them, saved. Answers `PEER OPEN_NS`: to load it and to read one value.
//! - `records FILE`: imports a JSON object of flat records, then syncs a new document. Answers `loro IMPORT_NS SYNC_NS`.
//!
//! A transaction is as long as a run of ours, which is what suits the peers best.

mod automerge;
mod loro;
mod peer;
#[path = "../../timer/mod.rs"]
mod timer;
mod yrs;

use std::io::{BufRead, Lines, StdinLock, Write};

use automerge::Automerge;
use loro::Loro;
use peer::{Failure, Peer};
use timer::Timer;
use yrs::Yrs;

type Sets = Vec<(String, i64)>;

fn main() -> Result<(), Failure> {
    let mut lines = std::io::stdin().lock().lines();
    let mut answers = std::io::stdout().lock();
    let mut loro = Pair::<Loro>::new();
    let mut yrs = Pair::<Yrs>::new();
    let mut automerge = Pair::<Automerge>::new();
    while let Some(told) = lines.next().transpose()? {
        let sets = read(&mut lines)?;
        match told.split_once(' ') {
            Some(("sets", size)) => {
                let size = size.parse()?;
                writeln!(answers, "loro {}", loro.take(&sets, size)?)?;
                writeln!(answers, "yrs {}", yrs.take(&sets, size)?)?;
                // Some fifty times slower: a part of the sets tells as much.
                let some = sets.get(..sets.len().min(1_280)).unwrap_or(&sets);
                let some = if loro.rounds == 1 { &sets } else { some };
                let told = automerge.take(some, size)?;
                writeln!(answers, "automerge {told}")?;
            }
            Some(("records", file)) => writeln!(answers, "loro {}", self::loro::records(file)?)?,
            _ if told == "open" => {
                writeln!(answers, "loro {}", open::<Loro>(&sets)?)?;
                writeln!(answers, "yrs {}", open::<Yrs>(&sets)?)?;
                writeln!(answers, "automerge {}", open::<Automerge>(&sets)?)?;
            }
            _ => {
                return Err(format!("{told}: there are `sets N`, `records FILE` and `open`").into());
            }
        }
        writeln!(answers)?;
        answers.flush()?;
    }
    Ok(())
}

fn read(lines: &mut Lines<StdinLock<'_>>) -> Result<Sets, Failure> {
    let mut sets = Sets::new();
    while let Some(line) = lines.next().transpose()? {
        let Some((path, value)) = line.split_once(' ') else {
            break;
        };
        sets.push((path.to_owned(), value.parse()?));
    }
    Ok(sets)
}

/// A document that is written, and one that receives its updates.
struct Pair<P> {
    writer: P,
    receiver: P,
    rounds: usize,
}

impl<P: Peer> Pair<P> {
    fn new() -> Self {
        Self {
            writer: P::new(1),
            receiver: P::new(2),
            rounds: 0,
        }
    }

    fn take(&mut self, sets: &[(String, i64)], size: usize) -> Result<String, Failure> {
        self.rounds += 1;
        let mut updates = Vec::new();
        let begun = Timer::begin();
        for sets in sets.chunks(size) {
            updates.push(self.writer.set(sets)?);
        }
        let set_us = begun.elapsed_us();
        let begun = Timer::begin();
        for update in &updates {
            self.receiver.apply(update)?;
        }
        let received_us = begun.elapsed_us();
        for (path, value) in sets.iter().rev().take(1) {
            if self.receiver.get(path) != Some(*value) {
                return Err(format!("{path}: the update has not arrived").into());
            }
        }
        let count = sets.len() as f64;
        let bytes = updates.iter().map(Vec::len).sum::<usize>() as f64;
        let (set, received) = (set_us * 1e3 / count, received_us * 1e3 / count);
        Ok(format!("{set:.0} {received:.0} {:.3}", bytes / count))
    }
}

fn open<P: Peer>(sets: &[(String, i64)]) -> Result<String, Failure> {
    let mut writer = P::new(1);
    for sets in sets.chunks(64) {
        writer.set(sets)?;
    }
    let saved = writer.save()?;
    let begun = Timer::begin();
    let opened = P::load(&saved)?;
    let value = sets.last().and_then(|(path, _)| opened.get(path));
    let us = begun.elapsed_us();
    match value == sets.last().map(|(_, value)| *value) {
        true => Ok(format!("{:.0}", us * 1e3)),
        false => Err("a saved document has lost a value".into()),
    }
}
