//! The guarantees of a store, one module per behaviour, over a log that the test controls.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod adversity;
mod archives;
mod attributions;
mod backlogs;
mod bench;
mod bindings;
mod bound_watches;
mod branch_watches;
mod callers;
mod checkpoints;
mod checks;
mod confirmed;
mod continued_shares;
mod counters;
mod damage;
mod derived;
mod derived_graphs;
mod drafts;
mod earlier_flaws;
mod emitted;
mod expiry;
mod feeds;
mod fence;
mod forward_bulk;
mod forward_cursors;
mod forwards;
mod gaps;
mod gateway;
mod guards;
mod indexed_history;
mod kept_conflicts;
mod kept_history;
mod large_writes;
mod leading_rules;
mod locks;
mod lone_overlays;
mod long_reads;
mod lost_branches;
mod lost_texts;
mod mark_trials;
mod merge_watches;
mod mesh;
mod month;
mod nested_resolvers;
mod older_copies;
mod owned;
mod past;
mod pipeline;
mod policies;
mod policy_histories;
mod policy_oracle;
mod processes;
mod promises;
mod publications;
mod queries;
mod reactive_tree;
mod read_again;
mod reads;
mod record_history;
mod records;
mod released_answers;
mod repairs;
mod replaced_values;
mod replica_images;
mod replicas;
mod resolvers;
mod returns;
mod rooted;
mod rooted_adversity;
mod rooted_restarts;
mod rooted_restores;
mod saved_records;
mod sessions;
mod stalls;
mod standing;
mod starts;
mod stranger;
mod text_histories;
mod texts;
mod topic_checkpoints;
mod translation;
mod watches;
mod whole_copies;
mod whole_records;
mod wide_bags;
mod withdrawn;
mod withdrawn_adversity;
