//! Rules without a tree: guests are seated so that neighbours differ in sex and share a hobby. CLIPS comes with the same
//! problem, and reacts as often.
//!
//! `cargo run -p dhlrs --example rules_alone`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::collections::BTreeMap;

use dhlrs::bag::Timestamp;
use dhlrs::prelude::*;
use dhlrs::rules::{Functions, Reasoner, Rules, RunEnd};

const MANNERS: &str = include_str!("manners.rules");
const GUESTS: [(&str, &str, &[&str]); 8] = [
    ("Amara", "f", &["chess", "tea"]),
    ("Bilal", "m", &["chess", "rowing"]),
    ("Chen", "f", &["rowing", "chess"]),
    ("Dmitri", "m", &["tea", "chess"]),
    ("Esi", "f", &["tea", "rowing"]),
    ("Farid", "m", &["rowing", "tea"]),
    ("Gita", "f", &["chess", "rowing"]),
    ("Hugo", "m", &["chess", "tea"]),
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let rules = Rules::parse_alone("manners.rules", MANNERS)?;
    let mut reasoner = Reasoner::new(rules, Functions::new())?;
    for (name, sex, hobbies) in GUESTS {
        for hobby in hobbies {
            let fields = [("name", name), ("sex", sex), ("hobby", hobby)];
            let fields = fields.map(|(field, value)| (field, Value::from(value)));
            reasoner.insert("Guest", fields)?;
        }
    }
    reasoner.insert("Last", [("seat", 8.into())])?;
    reasoner.insert("Count", [("next", 1.into())])?;
    reasoner.insert("Context", [("state", "start".into())])?;

    let run = reasoner.run(Timestamp::from_ns(0), 10_000);
    assert_eq!(run.end, RunEnd::Halt);
    let seats: BTreeMap<u32, &str> = run
        .logs
        .iter()
        .filter_map(|line| line.split_once(' '))
        .map(|(seat, name)| Ok((seat.parse()?, name)))
        .collect::<Result<_, std::num::ParseIntError>>()?;
    let guest = |name: &str| GUESTS.iter().find(|guest| guest.0 == name);
    let guests: Option<Vec<_>> = seats.values().map(|name| guest(name)).collect();
    let guests = guests.ok_or("somebody came uninvited")?;
    assert_eq!(guests.len(), GUESTS.len());
    for pair in guests.windows(2) {
        assert_ne!(pair[0].1, pair[1].1);
        assert!(pair[0].2.iter().any(|hobby| pair[1].2.contains(hobby)));
    }
    println!("{} reactions: {seats:?}", run.reactions);
    Ok(())
}
