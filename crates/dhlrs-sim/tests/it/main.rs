//! Clusters from one seed, and what must hold in them.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that cannot go on has failed"
)]

mod attachments;
mod bound_watches;
mod chained_rules;
mod deferred_syncs;
mod determinism;
mod distant_rules;
mod durability;
mod everyday_rules;
mod forwards;
mod hostile;
mod linked_rules;
mod mesh_proofs;
mod mesh_storms;
mod mirrors;
#[expect(
    dead_code,
    reason = "the model of dhlrs-reducer's own tests, of which not all is of use here"
)]
#[path = "../../../dhlrs-reducer/tests/it/naive/mod.rs"]
mod naive;
mod own_facts;
mod paces;
mod replicas;
mod rooted;
mod routes;
mod rules;
mod storms;
mod tiers;
mod watches;
mod whole_copies;
mod world;
