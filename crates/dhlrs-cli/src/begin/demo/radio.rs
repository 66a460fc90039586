//! Measures the replication latency while the teams are connected to the base camp.

use std::time::Instant;

use super::clients::Client;
use super::latency::Latency;
use super::watcher::Watcher;
use super::{CALLS, PATIENCE};
use crate::error::Failure;

/// The number of writes per team.
pub(super) const TEAM_CALLS: u32 = 30;

/// Writes to each team's replica in turn. Each write starts after the previous write has replicated to the base camp.
pub(super) async fn check(teams: [&Client; 2], at_base: &mut Watcher) -> Result<Latency, Failure> {
    let mut latency = Latency::default();
    for team in teams {
        for number in 0..TEAM_CALLS {
            let path = format!("{CALLS}.{}-{number}", team.role.process());
            let began = Instant::now();
            team.store
                .set(&path, i64::from(number))
                .timeout(PATIENCE)
                .await?;
            at_base
                .until(|seen| seen.missed > 0 || seen.writes.contains_key(&path))
                .await?;
            let seen = at_base.look(|seen| seen.writes.get(&path).map(|(_, at)| *at));
            if let Some(at) = seen {
                latency.add(at.duration_since(began));
            }
        }
    }
    Ok(latency)
}
