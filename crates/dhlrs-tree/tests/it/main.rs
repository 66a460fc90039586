//! The calls of a tree. A law in `dhlrs-store` compares its triggers and resolvers with those of a store.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod settings;
