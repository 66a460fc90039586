//! Runs tests of any language side by side, each in a process of its own and with a time limit.

mod descendants;
mod durations;
mod job;
mod logs;
mod namespace;
mod pool;
mod reaper;

pub(super) use self::{
    durations::Durations,
    job::Job,
    namespace::prefix as namespace_prefix,
    pool::{cores, run},
};
