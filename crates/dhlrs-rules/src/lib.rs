//! An incremental rule engine: it keeps conclusions up to date as facts change, and reacts once to each match.
//!
//! ```
//! use dhlrs_rules::{Action, Changes, Functions, Outcome, Reasoner, Rules};
//!
//! let rules = Rules::parse(
//!     r#"
//!     fact Well(level: number, place)  at "field/wells.{well}"
//!     fact Visit(at: timestamp)        at "field/wells.{well}.visits.*"
//!     fact Dry(well, place)            key well
//!
//!     rule "dry"
//!     when w: Well(level < 2)
//!          not Visit(well == w.well, at > now - 3d)
//!     then emit Dry(well: w.well, place: w.place)
//!
//!     rule "tell" per d
//!     when d: Dry()
//!     then call sms(text: "no water: " + d.place)
//!     "#,
//! )?;
//! let mut reasoner = Reasoner::new(rules, Functions::new())?;
//!
//! // Revision 1 of the store `field` has a well that is nearly dry.
//! let now = "2026-11-21T10:00:00Z".parse()?;
//! let well = [1.4.into(), "upper valley".into(), "w7".into()];
//! let step = reasoner.step(now, Changes::of("field", 1).put("Well", "wells.w7", well));
//! assert_eq!(step.conclusions[0].path, "Dry.w7");
//!
//! // The caller executes the reaction, and reports the outcome.
//! let reaction = reasoner.next(now).ok_or("nobody is told")?;
//! assert!(matches!(&reaction.action, Action::Call { function, .. } if function == "sms"));
//! reasoner.settle(now, &reaction, Outcome::Answered { answer: "sent".into() });
//! assert_eq!(reasoner.next(now), None);
//!
//! // A visit clears the alarm for three days.
//! let visit = [now.into(), "w7".into()];
//! let step = reasoner.step(now, Changes::of("field", 2).put("Visit", "wells.w7.visits.1", visit));
//! assert_eq!(step.conclusions[0].new, None);
//! assert_eq!(reasoner.next_wake(), Some("2026-11-24T10:00:00Z".parse()?));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! - **[`Rules`]** is a parsed and validated rule set. Invalid source gets a message for each error, with its position
//!   and a suggested fix.
//! - **[`Reasoner::step`]** takes the changed facts of a revision and returns the conclusions that were added, changed
//!   or removed. Its cost grows with the matches that the change touches, not with the number of facts.
//! - **[`Reasoner::next`]** chooses the next match to react, and **[`Reasoner::settle`]** accepts the outcome. The
//!   caller persists the state of each reaction (a [`Record`]), and passes it back after a restart. A call is recorded
//!   in the step in which its match begins, and is made even if the match has ended since.
//! - **[Own facts](Rules::own_types)** are written by reactions within the step, and are reported like conclusions.
//! - **[`Reasoner::why`]** and **[`Reasoner::why_not`]** explain why a conclusion exists, or why a rule does not match.
//! - **[`Reasoner::insert`]** and **[`Reasoner::run`]** are for programs without a store: reactions change the facts at once.
//!
//! No IO, no clock, no random source, no dependence on hash order: the same calls return the same results in every
//! process. The caller stores the results, and executes writes and calls.

mod agenda;
mod changes;
mod check;
mod error;
mod exact_sum;
mod explanation;
mod label;
mod limits;
#[cfg(test)]
mod naive;
mod network;
mod options;
mod outline;
mod parser;
mod printing;
mod reaction;
mod reasoner;
mod record;
mod rules;
mod step;
mod syntax;
mod type_mismatch;

pub use agenda::CAUSES_MAX;
pub use changes::Changes;
pub use dhlrs_expr::{
    ARGUMENT_BYTES_MAX, CALL_MS_MAX, CALLS_MAX, CATCH_UP_MS_MAX, EXPRESSION_DEPTH_MAX, FactField,
    FactType, FieldKind, Fields, FunctionOptions, Functions, Key, LARGE_REGEXES_BYTES_MAX,
    MISTAKES_MAX, Mistake, MistakeKind, Origin, Outcome, ParseKeyError, REGEX_BYTES_MAX,
    REGEXES_MAX, Source, argument_of_bag, argument_to_json, is_document, unfit_argument,
};
pub use error::RulesError;
pub use explanation::{FailedTest, Obstacle, Passed, REASONS_MAX, Reason, WhyNot, Witness};
pub use limits::{
    CONDITIONS_MAX, FAILED_CALLS_MAX, FIELDS_MAX, KEY_FIELDS_MAX, MATCHES_MAX, PACED_CALLS_MAX,
    PAIRS_MAX, REACTIONS_MAX, RULES_MAX, TEXT_BYTES_MAX, WORD_BYTES_MAX,
};
pub use options::Options;
pub use outline::RuleOutline;
pub use reaction::{Action, Reaction, RuleStatus, Transaction, Write};
pub use reasoner::{FactId, InsertError, Reasoner, Run, RunEnd};
pub use record::{HaltReason, Halted, Record, RecordChange, RecordState};
pub use rules::Rules;
pub use step::{Conclusion, Step};
pub use type_mismatch::TypeMismatch;
