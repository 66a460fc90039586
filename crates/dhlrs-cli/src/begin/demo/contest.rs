//! Both teams write the same fields of the same records while they are disconnected.

use dhlrs::{Path, Value};
use tokio::time::{Duration, sleep};

use super::clients::Client;
use super::records::Field;
use super::{PATIENCE, check_failed};
use crate::error::Failure;

/// The pause between two competing writes. It exceeds a clock tick, so that their order is unambiguous.
const PAUSE_MS: u64 = 3;

/// A field that both teams wrote, with the value of the later write.
#[derive(Debug)]
pub(super) struct Contested {
    pub(super) path: Path<'static>,
    pub(super) later: Value,
}

/// Writes each field from both teams, alternating which team writes last.
pub(super) async fn contest(
    teams: [&Client; 2],
    fields: &[Field],
) -> Result<Vec<Contested>, Failure> {
    let [mut first, mut last] = teams;
    let mut contested = Vec::new();
    for field in fields {
        let path = field.path()?;
        let mut later = Value::Null;
        for team in [first, last] {
            later = Value::from(format!("as {} has it", team.role.process()));
            team.store
                .set(&path, later.clone())
                .timeout(PATIENCE)
                .await?;
            sleep(Duration::from_millis(PAUSE_MS)).await;
        }
        contested.push(Contested { path, later });
        (first, last) = (last, first);
    }
    Ok(contested)
}

/// Checks that, on one replica, each field written by both teams has the value of the later write.
pub(super) async fn judge(client: &Client, contested: &[Contested]) -> Result<(), Failure> {
    for Contested { path, later } in contested {
        let reading = client.store.get(path).timeout(PATIENCE).await?;
        let found = reading.and_then(|reading| reading.value().cloned());
        if found.as_ref() != Some(later) {
            return Err(check_failed(format!(
                "{}/{path} is {found:?}, but the later of the two writes was {later:?}",
                client.store.address()
            )));
        }
    }
    Ok(())
}
