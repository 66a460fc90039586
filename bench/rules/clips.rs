//! Two programs that CLIPS comes with in spirit, in our language and in its own, on the same facts.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Functions, Reasoner, Rules, RunEnd};

use crate::Wrong;

/// The release of PyPI that has CLIPS 6.4.2.
const PACKAGE: &str = "clipspy==1.0.6";
/// The newest Python for which [`PACKAGE`] has a wheel.
const PYTHON_VERSION: &str = include_str!(".python-version");
const REACTIONS_MAX: u64 = 10_000_000;

/// A fact: its type, and its fields by name.
pub(crate) type Fact = (&'static str, Vec<(&'static str, Value)>);

/// The result of running a program in CLIPS.
pub(crate) struct Peer {
    /// How often its rules reacted, apart from conclusions.
    reactions: u64,
    pub(crate) conclusions: u64,
    seconds: f64,
    /// Memory that its facts and matches take.
    pub(crate) bytes: f64,
}

pub(crate) struct Program {
    pub(crate) name: String,
    rules: &'static str,
    peer: &'static str,
    facts: Vec<Fact>,
}

pub(crate) fn programs() -> Vec<Program> {
    let manners = [64, 128].map(|guests| Program {
        name: format!("manners {guests}, s"),
        rules: include_str!("../../crates/dhlrs-rules/tests/programs/manners.rules"),
        peer: "manners.clp",
        facts: guests_of(guests),
    });
    let waltz = Program {
        name: "waltz 50, s".to_owned(),
        rules: include_str!("../../crates/dhlrs-rules/tests/programs/waltz.rules"),
        peer: "waltz.clp",
        facts: cubes(50),
    };
    manners.into_iter().chain([waltz]).collect()
}

impl Program {
    /// Reactions, and the seconds that they take. Nothing else runs in this thread, so that is its CPU time or more.
    pub(crate) fn run(&self) -> Result<(u64, f64), Wrong> {
        let functions = Functions::new().pure("angle", |arguments| match arguments {
            [Value::Int(x), Value::Int(y)] => {
                let degrees = (*y as f64).atan2(*x as f64).to_degrees().round() as i64;
                Value::Int(degrees.rem_euclid(360))
            }
            _ => Value::Null,
        });
        let mut reasoner = Reasoner::new(Rules::parse_alone(&self.name, self.rules)?, functions)?;
        let begun = Instant::now();
        for (fact, fields) in &self.facts {
            let inserted = reasoner.insert(fact, fields.iter().cloned());
            inserted.map_err(|error| error.to_string())?;
        }
        let run = reasoner.run(Timestamp::from_ns(0), REACTIONS_MAX);
        let took = begun.elapsed().as_secs_f64();
        match run.end {
            RunEnd::Halt | RunEnd::Done => Ok((run.reactions, took)),
            end => Err(format!("{}: {end:?}", self.name).into()),
        }
    }

    /// The same in CLIPS.
    pub(crate) fn run_peer(&self, python: &Path) -> Result<(u64, f64), Wrong> {
        let peer = run_peer(python, self.peer, &self.facts)?;
        Ok((peer.reactions, peer.seconds))
    }
}

/// Runs a program on these facts in CLIPS.
pub(crate) fn run_peer(python: &Path, program: &str, facts: &[Fact]) -> Result<Peer, Wrong> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("rules");
    let mut peer = Command::new(python)
        .arg(folder.join("peer.py"))
        .arg(program)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let facts = facts.iter().map(|(fact, fields)| {
        let fields = fields.iter().map(|(name, value)| match value {
            Value::Text(text) => format!(" ({name} \"{text}\")"),
            Value::Bool(is_true) => format!(" ({name} {})", is_true.to_string().to_uppercase()),
            Value::Null => format!(" ({name} nil)"),
            other => format!(" ({name} {other})"),
        });
        format!("({}{})\n", fact.to_lowercase(), fields.collect::<String>())
    });
    let facts: String = facts.collect();
    let mut input = peer.stdin.take().ok_or("no input")?;
    input.write_all(facts.as_bytes())?;
    drop(input);
    let output = String::from_utf8(peer.wait_with_output()?.stdout)?;
    let mut figures = output.split_whitespace();
    let mut figure = || figures.next().ok_or("CLIPS has failed");
    Ok(Peer {
        reactions: figure()?.parse()?,
        conclusions: figure()?.parse()?,
        seconds: figure()?.parse()?,
        bytes: figure()?.parse()?,
    })
}

/// A Python that has CLIPS, made at the first use.
pub(crate) fn python() -> Result<PathBuf, Wrong> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/clips-venv");
    let python = folder.join("bin/python");
    let done = |command: &mut Command| match command.status()?.success() {
        true => Ok::<_, Wrong>(()),
        false => Err(format!("{command:?} has failed").into()),
    };
    if !python.exists() {
        let program = format!("python{}", PYTHON_VERSION.trim());
        done(Command::new(program).args(["-m", "venv"]).arg(&folder))?;
    }
    done(Command::new(&python).args(["-m", "pip", "install", "--quiet", PACKAGE]))?;
    Ok(python)
}

/// Every guest likes the first hobby, so that each seating can be continued.
fn guests_of(count: i64) -> Vec<Fact> {
    let mut facts = Vec::new();
    for guest in 0..count {
        let sex = if guest % 2 == 0 { "f" } else { "m" };
        for hobby in [0, 1 + guest * guest % 3] {
            let fields = vec![
                ("name", format!("guest {guest}").into()),
                ("sex", sex.into()),
                ("hobby", hobby.into()),
            ];
            facts.push(("Guest", fields));
        }
    }
    facts.push(("Last", vec![("seat", count.into())]));
    facts.push(("Count", vec![("next", 1.into())]));
    facts.push(("Context", vec![("state", "start".into())]));
    facts
}

/// Drawings of cubes side by side, each with seven corners and nine lines.
fn cubes(count: i64) -> Vec<Fact> {
    const CORNERS: [(i64, i64); 7] = [
        (10, 0),
        (18, 5),
        (18, 15),
        (10, 20),
        (2, 15),
        (2, 5),
        (10, 10),
    ];
    const LINES: [(usize, usize); 9] = [
        (0, 1),
        (1, 2),
        (2, 3),
        (3, 4),
        (4, 5),
        (5, 0),
        (6, 1),
        (6, 3),
        (6, 5),
    ];
    const ALLOWED: [(&str, [&str; 3]); 14] = [
        ("L", ["in", "out", ""]),
        ("L", ["out", "in", ""]),
        ("L", ["+", "out", ""]),
        ("L", ["in", "+", ""]),
        ("L", ["-", "in", ""]),
        ("L", ["out", "-", ""]),
        ("fork", ["+", "+", "+"]),
        ("fork", ["-", "-", "-"]),
        ("fork", ["in", "out", "-"]),
        ("fork", ["-", "in", "out"]),
        ("fork", ["out", "-", "in"]),
        ("arrow", ["in", "+", "out"]),
        ("arrow", ["-", "+", "-"]),
        ("arrow", ["+", "-", "+"]),
    ];
    let mut facts = Vec::new();
    for (n, (kind, labels)) in ALLOWED.into_iter().enumerate() {
        let [a, b, c] = labels.map(|label| match label {
            "" => Value::Null,
            label => label.into(),
        });
        let n = Value::from(n as i64);
        let fields = vec![
            ("kind", kind.into()),
            ("n", n),
            ("a", a),
            ("b", b),
            ("c", c),
        ];
        facts.push(("Allowed", fields));
    }
    for (label, other) in [("+", "+"), ("-", "-"), ("in", "out"), ("out", "in")] {
        facts.push((
            "Fits",
            vec![("label", label.into()), ("other", other.into())],
        ));
    }
    for cube in 0..count {
        for (a, b) in LINES {
            let point = |corner: usize| {
                let (x, y) = CORNERS[corner];
                [cube * 7 + corner as i64, x + cube * 20, y].map(Value::Int)
            };
            let ([a, ax, ay], [b, bx, by]) = (point(a), point(b));
            let fields = vec![
                ("a", a),
                ("b", b),
                ("ax", ax),
                ("ay", ay),
                ("bx", bx),
                ("by", by),
            ];
            facts.push(("Line", fields));
        }
    }
    facts
}
