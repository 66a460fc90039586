//! Starts a new group from one member's directory, after the quorum is lost.

use std::sync::Arc;

use dhlrs_path::StoreName;
use dhlrs_storage::{DataDir, Vfs};
use dhlrs_store::records_of_recovery;
use openraft::EntryPayload;

use crate::disk::log::open_one;
use crate::error::{RaftError, RaftErrorKind};
use crate::protocol::format::{MemberRecord, PlainLogId, Record, encode};
use crate::protocol::raft_config::{CommitGroup, Entry, MemberId, Membership, Vote, random};

/// The result of [`recover`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The new id of the member, which is also the id of its group.
    pub id: MemberId,
    /// The strong stores of the directory.
    pub stores: Vec<StoreName>,
    /// Whether the member is known to lack acknowledged writes, because its disk was rolled back.
    pub was_rolled_back: bool,
}

/// Makes the member in this directory the only voter of a new group. The member keeps all its entries, begins a new
/// incarnation, and raises the revision to at least `revision`. Writes that this member lacks are lost. This function
/// blocks.
///
/// Recovery writes one batch per store. After a failure, run the recovery again: a directory with several stores cannot
/// start until recovery has succeeded.
///
/// # Errors
///
/// The errors of [`MemberLog::open`](crate::MemberLog::open); [`Config`](RaftErrorKind::Config) if the directory has no data
/// of a cluster.
pub fn recover<V: Vfs>(vfs: &V, dir: DataDir<V>, revision: u64) -> Result<Recovered, RaftError> {
    let dir = Arc::new(dir);
    let refuse = |what: &str| {
        let message = format!("{} {what}", dir.dir().display());
        RaftError::new(RaftErrorKind::Config, message)
    };
    let stores: Vec<StoreName> = dir
        .stores()?
        .iter()
        .filter_map(|name| name.parse().ok())
        .collect();
    let id = random()?;
    let mut batches = Vec::new();
    let mut was_rolled_back = false;
    for store in &stores {
        let (files, read) = open_one(vfs, &dir, store)?;
        let (Some(member), Some(last)) = (read.member, read.content.last_id()) else {
            return Err(refuse(
                "has never been part of a cluster, so it has no data",
            ));
        };
        was_rolled_back |= !read.content.floor.may_elect(Some(last));
        let voted = read.content.vote.map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(last.leader_id.term) + 1;
        let entry = |after: u64, payload| {
            let log_id = PlainLogId {
                term,
                index: last.index + after,
            }
            .into();
            Record::Entry((&Entry { log_id, payload }).into())
        };
        let records = records_of_recovery(random()?, revision);
        let records =
            records.map_err(|error| RaftError::new(RaftErrorKind::Config, error.to_string()))?;
        let batch = [
            Record::Member(MemberRecord {
                id,
                group: Some(id),
                ..member
            }),
            Record::Vote((&Vote::new(term, id)).into()),
            entry(
                1,
                EntryPayload::Membership(Membership::new_with_defaults(vec![[id].into()], [])),
            ),
            entry(
                2,
                EntryPayload::Normal(CommitGroup {
                    records,
                    ..CommitGroup::default()
                }),
            ),
        ];
        batches.push((files, batch.each_ref().map(encode)));
    }
    if batches.is_empty() {
        return Err(refuse("has no store"));
    }
    for (files, batch) in batches {
        files.append(&batch, false)?;
    }
    Ok(Recovered {
        id,
        stores,
        was_rolled_back,
    })
}
