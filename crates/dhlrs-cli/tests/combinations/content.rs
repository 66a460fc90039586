//! The row of contents: the writes of a case.

use dhlrs::StoreHandle;
use dhlrs_process_testkit::{PATIENCE, Random};
use serde_json::{Value as Json, json};

use crate::Result;
use crate::model::{Tree, Write, in_store};

/// The limits of `docs/reference/limits.md`.
pub(crate) const VALUE_BYTES_MAX: usize = 500 << 10;
pub(crate) const LIST_ITEMS_MAX: usize = 4096;
/// A TTL that outlasts a case.
const LONG_TTL_MS: u64 = 3_600_000;

row!(Content {
    Value,
    Record,
    List,
    Counter,
    /// `peak` is under `max`, and `claim` under `first`.
    Policy,
    Attributes,
    NearLimit,
    /// Single items of a list are inserted, moved, edited and removed.
    Items,
    File,
    Deadline,
});

/// One step of a case.
pub(crate) enum Step {
    /// The write must be applied.
    Apply(Write),
    /// Reads the record, changes it by the write, and writes the whole of it back.
    Save(Write),
    /// The write exceeds a limit of some interfaces or stores. It is either applied in full or refused.
    Try(Write),
    /// The write must be refused.
    Refuse(Write),
    /// Like `Save`, but asks to write only the difference.
    Update(Write),
    /// Gives this bag node the shortest TTL, and waits for its removal.
    Lapse(&'static str),
}

/// The record at the start. Events write `other` and `visits`, and contents all other fields.
pub(crate) fn first_record() -> Json {
    json!({
        "name": "pump", "other": 0, "visits": 0, "count": 0, "peak": 50, "claim": "north",
        "place": {"lat": 1.5, "lon": 2.5}, "tags": ["new"],
    })
}

impl Content {
    pub(crate) async fn prepare(self, store: &StoreHandle) -> Result {
        if self == Self::Policy {
            for (field, policy) in [("peak", "max"), ("claim", "first")] {
                store
                    .set_policy(in_store(field).as_str(), policy)
                    .timeout(PATIENCE)
                    .await?;
            }
        }
        Ok(())
    }

    /// The steps of one of three rounds. The first step writes one value, so that another writer can run beside it.
    pub(crate) fn steps(self, round: u64, random: &mut Random) -> Vec<Step> {
        use Step::{Apply, Lapse, Refuse, Save, Try, Update};
        let remove = |path: &str| Write::Remove(path.to_owned());
        let rename = Write::set("name", format!("pump {}", random.bits()));
        match self {
            Self::Value => vec![
                Apply(Write::set("note", value(random))),
                Save(Write::set("note", value(random))),
                Apply(remove("note")),
                Apply(Write::set("note", value(random))),
            ],
            Self::Record => vec![
                Apply(Write::set("place.lat", value(random))),
                Save(rename),
                Apply(Write::set(
                    "place",
                    json!({"lat": value(random), "site": {"id": round}}),
                )),
                Apply(Write::Fill("parts".to_owned(), bag(3, &value(random)))),
                Save(remove("parts")),
            ],
            Self::List => {
                let mut list = |item: fn(Json) -> Json| -> Json {
                    (0..random.between(1, 4))
                        .map(|_| item(value(random)))
                        .collect()
                };
                vec![
                    Apply(Write::set("tags", list(|tag| tag))),
                    Apply(Write::set("lines", list(|item| json!({"item": item})))),
                    Save(Write::set("tags", list(|tag| tag))),
                ]
            }
            Self::Counter => {
                let mut amount = || random.between(1, 99).cast_signed();
                vec![
                    Apply(Write::Add("count".to_owned(), amount())),
                    Save(rename),
                    Apply(Write::Add("count".to_owned(), -amount())),
                    Save(Write::set("count", amount())),
                    Apply(Write::Add("count".to_owned(), amount())),
                ]
            }
            Self::Policy => vec![
                Apply(Write::set("peak", random.between(51, 500))),
                Apply(Write::set("peak", random.roll(50))),
                Save(Write::set("peak", random.roll(50))),
                Save(Write::set("claim", "north")),
                Save(Write::set("peak", random.between(51, 999))),
            ],
            Self::Attributes => vec![
                Apply(Write::set("?colour", value(random))),
                Save(rename),
                Apply(Write::set("?size", value(random))),
            ],
            Self::NearLimit => vec![
                Apply(Write::set("text", text(VALUE_BYTES_MAX))),
                Refuse(Write::set("text", text(VALUE_BYTES_MAX + 1))),
                Apply(Write::set("text", value(random))),
                match round {
                    0 => Apply(Write::set("large", vec![7; LIST_ITEMS_MAX])),
                    // More than one transaction of a replicated store.
                    1 => Try(Write::set("large", bag(3, &text(200_000)))),
                    // More than one record of the log.
                    _ => Try(Write::set("large", bag(9, &text(VALUE_BYTES_MAX)))),
                },
                Apply(remove("large")),
            ],
            Self::Items => item_steps(round, random),
            Self::File => {
                let attach =
                    |path: &str| Apply(Write::Attach(path.to_owned(), format!("{path} {round}")));
                vec![
                    Apply(Write::set("note", value(random))),
                    attach("photo"),
                    attach("sketch"),
                    Save(rename),
                    Update(Write::set("note", value(random))),
                    Apply(remove("sketch")),
                ]
            }
            Self::Deadline => {
                let lease = format!("leases.r{round}");
                vec![
                    Apply(Write::set(&format!("{lease}.holder"), value(random))),
                    Apply(Write::Expire(lease.clone(), LONG_TTL_MS)),
                    Update(rename),
                    Update(Write::set(&format!("{lease}.holder"), value(random))),
                    Apply(Write::set("brief", value(random))),
                    Lapse("brief"),
                ]
            }
        }
    }

    /// The tree after a write, under the policies of this content.
    pub(crate) fn effect(self, before: &Tree, write: &Write) -> Tree {
        let mut after = before.after(write);
        if self == Self::Policy {
            *after.at("peak") = json!(after.get("peak").as_i64().max(before.get("peak").as_i64()));
        }
        after
    }
}

/// The first round writes a list of three items, and each round leaves three.
fn item_steps(round: u64, random: &mut Random) -> Vec<Step> {
    let jobs = || "jobs".to_owned();
    let job = |id: u64| json!({"id": id, "state": "new"});
    let state = value(random);
    let mut index = || random.roll(4) as usize;
    let mut steps = vec![Step::Apply(Write::set("note", round))];
    if round == 0 {
        steps.push(Step::Apply(Write::Set(jobs(), (0..3).map(job).collect())));
    }
    steps.extend([
        Step::Apply(Write::Insert(jobs(), index(), job(3 + round))),
        Step::Apply(Write::Move(jobs(), index(), index())),
        Step::Apply(Write::Set(format!("jobs.#{}.state", index()), state)),
        Step::Update(Write::Move(jobs(), index(), index())),
        Step::Apply(Write::Remove(format!("jobs.#{}", index()))),
    ]);
    steps
}

pub(crate) fn text(bytes: usize) -> Json {
    "x".repeat(bytes).into()
}

pub(crate) fn bag(children: usize, child: &Json) -> Json {
    (0..children)
        .map(|n| (format!("k{n}"), child.clone()))
        .collect()
}

fn value(random: &mut Random) -> Json {
    match random.roll(4) {
        0 => json!(random.bits().cast_signed()),
        1 => json!(random.roll(40) as f64 / 4.0),
        2 => json!(random.chance(50)),
        _ => json!(random.pick(&["", "007", "true", "Jörg 水", "a.b \"c\"\t\\\n"])),
    }
}
