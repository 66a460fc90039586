//! Kills a team's process under write load, and checks that no acknowledged write is lost.

use dhlrs::{Revision, StoreHandle};
use dhlrs_path::Path;
use tokio::time::{Duration, sleep};

use super::camp::{Camp, Role};
use super::clients::{Client, awaited};
use super::figures::Crash;
use super::records::{RECORDS, Records};
use super::verdict::{There, Verdict};
use super::writes::{Fate, Load, NOTES, Tried};
use super::{PATIENCE, check_failed};
use crate::error::Failure;

/// The number of concurrent writers in each of the demo's three writer groups.
const WRITERS: u16 = 16;
/// The minimum number of acknowledged writes per team before the north team's process is killed.
const BEFORE_KILL_MIN: u64 = 400;
/// The minimum number of writes that must be acknowledged to the surviving writers after the killed process restarts.
const AFTER_RESTART_MIN: u64 = 200;
const GLANCE_MS: u64 = 1;

/// The write load on both teams.
pub(super) struct Storm {
    // Writers whose client is dropped when the process is killed.
    near: Load,
    near_client: Client,
    // Writers whose session survives the restart.
    far: Load,
    south: Load,
    before: Revision,
}

/// The state of the writers after the north team's process has been killed.
pub(super) struct Aftermath {
    far: Load,
    south: Load,
    // The writes attempted through the client that was dropped.
    tried: Vec<Tried>,
    before: Revision,
    killed_pid: u32,
    in_flight: u64,
    revision_before: u64,
}

impl Storm {
    /// Starts the writers, and waits until they are at full speed.
    pub(super) async fn begin(
        north_url: &str,
        north: &Client,
        south: &Client,
        records: &Records,
    ) -> Result<Self, Failure> {
        let before = revision(&north.store).await?;
        let near_client = Client::connect(Role::North, north_url, "client-near").await?;
        let load = |client: &Client, name: &str| {
            Load::start(&client.store, name, &records.labels, WRITERS)
        };
        let storm = Self {
            near: load(&near_client, "near"),
            near_client,
            far: load(north, "far"),
            south: load(south, "south"),
            before,
        };
        while storm.near.acknowledged() + storm.far.acknowledged() < BEFORE_KILL_MIN
            || storm.south.acknowledged() < BEFORE_KILL_MIN
        {
            sleep(Duration::from_millis(GLANCE_MS)).await;
        }
        Ok(storm)
    }

    /// Kills the north team's process.
    pub(super) async fn strike(self, camp: &mut Camp) -> Result<Aftermath, Failure> {
        let revision_before = self.near.revision().max(self.far.revision());
        let in_flight = self.near.in_flight() + self.far.in_flight();
        let killed_pid = camp.kill(Role::North).await?;
        self.near.stop();
        // Dropping the client cancels its requests, so they are never retried.
        drop(self.near_client);
        Ok(Aftermath {
            far: self.far,
            south: self.south,
            tried: self.near.finish().await?,
            before: self.before,
            killed_pid,
            in_flight,
            revision_before,
        })
    }
}

impl Aftermath {
    pub(super) const fn killed_pid(&self) -> u32 {
        self.killed_pid
    }

    pub(super) const fn in_flight(&self) -> u64 {
        self.in_flight
    }

    pub(super) const fn revision_before(&self) -> u64 {
        self.revision_before
    }

    /// Lets the surviving writers continue for a while, then checks the recorded outcomes against the store. Returns the crash
    /// statistics, and the writes of the north and south teams.
    pub(super) async fn settle(
        self,
        north: &Client,
        records: &Records,
    ) -> Result<(Crash, Vec<Tried>, Vec<Tried>), Failure> {
        let revision_after = revision(&north.store).await?;
        let far = self.far;
        let enough = far.acknowledged() + AFTER_RESTART_MIN;
        while far.acknowledged() < enough && far.in_flight() > 0 {
            sleep(Duration::from_millis(GLANCE_MS)).await;
        }
        let mut tried = self.tried;
        let resumed = far.finish().await?;
        let after = |write: &&Tried| matches!(write.fate, Fate::Acknowledged(at) if at > self.revision_before);
        let resumed_count = resumed.iter().filter(after).count();
        tried.extend(resumed);
        let in_the_south = self.south.finish().await?;

        let (there, revision_at_last) = there(&north.store).await?;
        let verdict = Verdict::of(&tried, &there);
        let mut complaints = verdict.complaints();
        complaints.extend(there.lacks(records));
        if !revision_after
            .incarnation
            .continues(self.before.incarnation)
            || revision_after.number < self.revision_before
        {
            complaints.push(format!(
                "the revision is {revision_after}, but it was {}/{} before the crash",
                self.before.incarnation, self.revision_before
            ));
        }
        let grown = revision_at_last.number.saturating_sub(self.before.number);
        // Each write creates exactly one revision, even if it is retried after the restart.
        if complaints.is_empty() && grown != verdict.applied() {
            complaints.push(format!(
                "{} writes were applied, but the revision number increased by {grown}",
                verdict.applied()
            ));
        }
        if !complaints.is_empty() {
            return Err(check_failed(format!(
                "after the restart of demo/north {}",
                complaints.join("; ")
            )));
        }
        let crash = Crash {
            killed_pid: self.killed_pid,
            in_flight: self.in_flight,
            revision_before: self.revision_before,
            revision_after: revision_after.number,
            acknowledged: verdict.acknowledged,
            unknown_there: verdict.unknown_there,
            unknown_gone: verdict.unknown_gone,
            missing: verdict.missing.len(),
            applied_twice: verdict.doubled.len(),
            resumed: resumed_count as u64,
            ..Crash::default()
        };
        Ok((crash, tried, in_the_south))
    }
}

/// Checks that one replica contains every acknowledged write.
pub(super) async fn judge(
    client: &Client,
    tried: &[Tried],
    records: &Records,
) -> Result<Verdict, Failure> {
    let (there, _) = there(&client.store).await?;
    let verdict = Verdict::of(tried, &there);
    let mut complaints = verdict.complaints();
    complaints.extend(there.lacks(records));
    match complaints.is_empty() {
        true => Ok(verdict),
        false => Err(check_failed(format!(
            "at demo/{} {}",
            client.role.process(),
            complaints.join("; ")
        ))),
    }
}

// Waits until the store is reachable, and returns its current revision.
async fn revision(store: &StoreHandle) -> Result<Revision, Failure> {
    let reading = awaited(|| store.get("")).await?;
    match reading {
        Some(reading) => Ok(reading.revision),
        None => Err(check_failed(format!("{} has no root", store.address()))),
    }
}

async fn there(store: &StoreHandle) -> Result<(There, Revision), Failure> {
    let mut there = There::default();
    let mut labels: Vec<String> = Vec::new();
    let mut rows = store.read(RECORDS).timeout(PATIENCE).await?;
    let revision = rows.revision();
    while let Some(row) = rows.next().await? {
        labels.truncate(usize::from(row.depth));
        labels.push(row.name);
        let is_note = labels.get(2).is_some_and(|label| label == NOTES);
        if is_note && row.depth == 3 {
            let path = Path::from_labels(&labels);
            let path = path.map_err(|cause| check_failed(cause.to_string()).caused_by(cause))?;
            there.writes.insert(path.to_string(), row.value);
        }
        there.nodes += u64::from(row.depth > 0 && !is_note);
        there.records += u64::from(row.depth == 1);
    }
    Ok((there, revision))
}
