//! `rules why`: explains a conclusion, and recursively explains the facts that other rule stores derived.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write;

use dhlrs::{Error, StoreAddress};
use dhlrs_bag::{Attributes, Bag, BagNode, Value};
use dhlrs_path::Path;
use dhlrs_wire::RefusalKind;

use super::{asked, children, show, witness, word};
use crate::client::Client;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::rules::mirror;
use crate::values::target::PathTarget;

/// The maximum length of the chain of stores through which a conclusion is traced back to its facts.
const STORES_DEEP_MAX: usize = 16;
/// The maximum number of facts that one command explains.
const FACTS_MAX: usize = 256;

pub(super) async fn why(
    client: &Client,
    target: &PathTarget,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let path = target.path.clone();
    let mut shown = asked(client, &target.store, path, "why", Attributes::new()).await?;
    if shown.root().is_empty() {
        let why = format!("the store has no conclusion {}", target.path);
        return Err(Failure::new(FailureKind::Missing, why)
            .hint("`dhlrs ls` shows conclusions and records; `dhlrs rules why-not` explains why a rule does not match"));
    }
    let mut search = Search::default();
    search.add_facts(client.store(&target.store).address(), &shown, 1);
    search.run(client).await;
    // Nest the results from other stores under `further`.
    for (number, further) in search.found.iter().enumerate() {
        for visited in further.root().stored_walk() {
            if let Some(value) = visited.node.stored_value() {
                let _ = shown.set(
                    &format!("0.further.{number}.{}", visited.node.path()),
                    value.clone(),
                );
            }
        }
    }
    show(&shown, json, out, |text| {
        shown
            .root()
            .children()
            .for_each(|reason| explain(&reason, "", text));
        search
            .found
            .iter()
            .for_each(|further| explain_further(&further.root(), text));
    })
}

/// A fact to trace back to its origin.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Fact {
    store: StoreAddress,
    path: String,
}

/// Where a store's facts come from, if the store has no rules that explain them.
#[derive(Clone)]
enum Origin {
    /// The facts are written directly, not derived.
    Written,
    MirrorOf(StoreAddress),
    Unasked(String),
}

#[derive(Default)]
struct Search {
    /// The facts still to trace, each with the number of stores followed to reach it.
    open: VecDeque<(Fact, usize)>,
    seen: BTreeSet<Fact>,
    /// The stores already known to have no rules.
    origins: BTreeMap<StoreAddress, Origin>,
    /// The results. Each contains `address`, `path`, and one of `reasons`, `original` and `unasked`.
    found: Vec<Bag>,
}

impl Search {
    fn add_facts(&mut self, rules: &StoreAddress, reasons: &Bag, depth: usize) {
        let reasons = reasons.root().children();
        for fact in reasons.flat_map(|reason| children(&reason, "facts")) {
            if let Ok(store) = word(&fact, "store").parse() {
                let store = StoreAddress::new(rules.node().clone(), store);
                self.add(
                    Fact {
                        store,
                        path: word(&fact, "path"),
                    },
                    depth,
                );
            }
        }
    }

    fn add(&mut self, fact: Fact, depth: usize) {
        if self.seen.insert(fact.clone()) {
            self.open.push_back((fact, depth));
        }
    }

    async fn run(&mut self, client: &Client) {
        while let Some((fact, depth)) = self.open.pop_front() {
            if self.found.len() >= FACTS_MAX {
                return self.note(
                    &fact,
                    "unasked",
                    format!("`rules why` explains at most {FACTS_MAX} facts at a time"),
                );
            }
            let origin = match self.origins.get(&fact.store) {
                Some(origin) => origin.clone(),
                None if depth > STORES_DEEP_MAX => Origin::Unasked(format!(
                    "`rules why` follows a chain of at most {STORES_DEEP_MAX} stores"
                )),
                None => {
                    let asked = self.ask(client, &fact, depth).await;
                    let failed = |cause: Error| Some(Origin::Unasked(cause.message().to_owned()));
                    let Some(origin) = asked.unwrap_or_else(failed) else {
                        continue;
                    };
                    self.origins.insert(fact.store.clone(), origin.clone());
                    origin
                }
            };
            match origin {
                Origin::Written => {}
                Origin::Unasked(why) => self.note(&fact, "unasked", why),
                Origin::MirrorOf(store) => {
                    self.note(&fact, "original", store.to_string());
                    self.add(Fact { store, ..fact }, depth + 1);
                }
            }
        }
    }

    /// Asks a store to explain a fact. Returns `None` if the store responds as a rule store, and otherwise the fact's
    /// origin.
    async fn ask(
        &mut self,
        client: &Client,
        fact: &Fact,
        depth: usize,
    ) -> Result<Option<Origin>, Error> {
        let store = client.node().remote(&fact.store);
        let path = Path::parse(&fact.path)
            .map(Path::into_owned)
            .unwrap_or_default();
        let reasons = match store
            .read(path)
            .reduced_by("why")
            .timeout(client.timeout())
            .await
        {
            Ok(rows) => rows.into_bag().await?.unwrap_or_default(),
            Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => {
                let status = mirror::asked(client, &store).await?;
                let original = status.and_then(|(view, _)| view.address.parse().ok());
                return Ok(Some(original.map_or(Origin::Written, Origin::MirrorOf)));
            }
            Err(cause) => return Err(cause),
        };
        if reasons.root().is_empty() {
            self.note(
                fact,
                "unasked",
                "the store has no such conclusion now".to_owned(),
            );
            return Ok(None);
        }
        let mut found = named(fact);
        for visited in reasons.root().stored_walk() {
            if let Some(value) = visited.node.stored_value() {
                let _ = found.set(&format!("reasons.{}", visited.node.path()), value.clone());
            }
        }
        self.found.push(found);
        self.add_facts(&fact.store, &reasons, depth + 1);
        Ok(None)
    }

    fn note(&mut self, fact: &Fact, name: &str, text: String) {
        let mut found = named(fact);
        let _ = found.set(name, Value::from(text));
        self.found.push(found);
    }
}

fn named(fact: &Fact) -> Bag {
    let mut found = Bag::new();
    let _ = found.set("address", fact.store.to_string());
    let _ = found.set("path", fact.path.as_str());
    found
}

/// Formats one explanation. `store` is printed as a prefix of the conclusion's path.
fn explain(reason: &BagNode<'_>, store: &str, text: &mut String) {
    let [path, rule, line] = ["path", "rule", "line"].map(|name| word(reason, name));
    let _ = writeln!(text, "{store}{path}: rule \"{rule}\", line {line}");
    for fact in children(reason, "facts") {
        let _ = writeln!(text, "    {}", witness(&fact));
    }
}

fn explain_further(found: &BagNode<'_>, text: &mut String) {
    let [store, path, original, unasked] =
        ["address", "path", "original", "unasked"].map(|name| word(found, name));
    for reason in children(found, "reasons") {
        explain(&reason, &format!("{store}/"), text);
    }
    if !original.is_empty() {
        let _ = writeln!(text, "{store}/{path}: mirrored from {original}");
    }
    if !unasked.is_empty() {
        let _ = writeln!(text, "{store}/{path}: not explained: {unasked}");
    }
}
