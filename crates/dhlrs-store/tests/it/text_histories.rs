//! Three replicas insert and delete words in one text, under random partitions, restarts and compaction.

use std::collections::BTreeSet;

use dhlrs_process_testkit::Random;
use dhlrs_wire::Request;

use crate::bench::local;
use crate::callers::pass_ms;
use crate::lost_texts::listed;
use crate::mesh::Mesh;
use crate::rooted::let_the_root_mark;

const STEPS: usize = 40;
const TEXT: &str = "notes.a.body";

/// The edits that one replica has seen. Each word is inserted once.
#[derive(Clone, Default)]
struct Seen {
    inserted: BTreeSet<String>,
    deleted: BTreeSet<String>,
}

struct History {
    seed: u64,
    mesh: Mesh,
    random: Random,
    seen: [Seen; 3],
    /// Each text that was written, as words.
    written: Vec<Vec<String>>,
}

impl History {
    fn new(seed: u64) -> Self {
        let mut history = Self {
            seed,
            mesh: Mesh::with_root(3, seed.is_multiple_of(3).then_some(6)),
            random: Random::new(seed),
            seen: Default::default(),
            written: Vec::new(),
        };
        // The first text is plain, merged or missing.
        if seed % 4 == 1 {
            history.edit(0);
        }
        history.mesh.nodes[0].bind("notes.*.body", "text");
        if seed % 4 > 1 {
            history.edit(0);
        }
        history.meet(&[0, 1, 2]);
        history
    }

    fn words(&self, at: usize) -> Vec<String> {
        let text = self.mesh.nodes[at].shown(TEXT).unwrap_or_default();
        text.split_whitespace().map(str::to_owned).collect()
    }

    fn edit(&mut self, at: usize) {
        let mut words = self.words(at);
        for change in 0..=self.random.below(3) {
            if words.is_empty() || self.random.below(5) < 3 {
                let word = format!(
                    "{}{}x{change}",
                    ["w", "é", "🦀"][change],
                    self.written.len()
                );
                self.seen[at].inserted.insert(word.clone());
                words.insert(self.random.below(words.len() + 1), word);
            } else {
                self.seen[at]
                    .deleted
                    .insert(words.remove(self.random.below(words.len())));
            }
        }
        let text = words.join([" ", " ", " ", "\n"][self.random.below(4)]);
        self.mesh.nodes[at].set(TEXT, text.as_str());
        assert_eq!(
            self.mesh.nodes[at].shown(TEXT),
            Some(text),
            "seed {}",
            self.seed
        );
        self.written.push(words);
    }

    fn meet(&mut self, line: &[usize]) {
        self.mesh.meet(line);
        let mut all = Seen::default();
        for at in line {
            all.inserted.extend(self.seen[*at].inserted.clone());
            all.deleted.extend(self.seen[*at].deleted.clone());
        }
        line.iter().for_each(|at| self.seen[*at] = all.clone());
    }

    fn step(&mut self) {
        let at = self.random.below(3);
        pass_ms(&mut self.mesh, 10);
        match self.random.below(100) {
            0..58 => self.edit(at),
            // Enough edits for a fold.
            58 => (0..66).for_each(|_| self.edit(at)),
            59..82 => self.meet(&[at, (at + 1) % 3]),
            82..86 => _ = self.mesh.nodes[at].request_of(local(), Request::Checkpoint),
            86..94 => self.mesh.restart(at),
            _ => {
                (1..3).for_each(|at| self.mesh.link(0, at));
                let_the_root_mark(&mut self.mesh);
                (1..3).for_each(|at| self.mesh.cut(0, at));
                self.meet(&[0, 1, 2]);
            }
        }
    }

    fn assert_words(&self) {
        for (at, seen) in self.seen.iter().enumerate() {
            let mut words = self.words(at);
            words.sort();
            assert_eq!(
                words,
                Vec::from_iter(&seen.inserted - &seen.deleted),
                "seed {}",
                self.seed
            );
        }
    }

    /// Returns whether the history was compacted.
    fn run(mut self) -> bool {
        for _ in 0..STEPS {
            self.step();
            self.assert_words();
        }
        self.meet(&[0, 1, 2]);
        self.assert_words();
        self.mesh.assert_equal();
        assert_eq!(
            listed(&mut self.mesh.nodes[0]),
            [""; 0],
            "seed {}",
            self.seed
        );
        let last = self.words(0);
        for words in &self.written {
            let places = words
                .iter()
                .filter_map(|word| last.iter().position(|own| own == word));
            assert!(
                places.is_sorted(),
                "seed {}: {words:?} in {last:?}",
                self.seed
            );
        }
        self.mesh.control(0).standing.mark > 0
    }
}

fn run_all(seeds: std::ops::Range<u64>) {
    let count = seeds.clone().count();
    let compacted = seeds.filter(|seed| History::new(*seed).run()).count();
    assert!(
        compacted > count / 2,
        "{compacted} of {count} were compacted"
    );
}

#[test]
fn no_word_is_lost_doubled_or_revived() {
    run_all(0..16);
}

#[test]
#[ignore = "the long form"]
fn no_word_is_lost_doubled_or_revived_in_two_thousand_histories() {
    std::thread::scope(|scope| {
        scope.spawn(|| run_all(0..1_000));
        run_all(1_000..2_000);
    });
}
