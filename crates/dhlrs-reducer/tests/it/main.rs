//! The reducer beside a naive fold, over random histories and the ones that once went wrong.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod directed;
mod field_records;
mod history;
mod images;
mod intents;
mod intents_together;
mod long_runs;
mod marks;
mod naive;
mod naming;
mod new_bags;
mod past;
mod past_branches;
#[cfg(feature = "_planted-faults")]
mod planted_faults;
mod policies;
mod random_histories;
mod record_events;
mod released_hashes;
mod scenarios;
mod scene;
mod state_hash_words;
mod wide_bags;
mod writer;
