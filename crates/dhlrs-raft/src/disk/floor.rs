//! The floor: the commit that a rolled-back member has to reach. A file preserves the floor across restarts.
//!
//! The file is `MEMBER-TERM-INDEX.floor`, beside the log. The file is empty, so a crash cannot tear it. Its name
//! includes the member id, so the floor does not apply to a new member created by recovery.

use std::io::{self, ErrorKind};
use std::path::Path;

use dhlrs_storage::{Vfs, VfsFile};

use crate::error::{RaftError, RaftErrorKind};
use crate::protocol::format::PlainLogId;
use crate::protocol::raft_config::{LogId, MemberId};

const SUFFIX: &str = ".floor";

/// The committed entry that this member must catch up to after losing acknowledged entries. The leader specifies the
/// entry. `None`: the member knows of no loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Floor(pub(crate) Option<LogId>);

impl Floor {
    /// Whether a replica whose last applied index is `applied` has yet to reach the required commit (the floor).
    pub(crate) fn is_above(self, applied: Option<u64>) -> bool {
        applied < self.0.map(|floor| floor.index)
    }

    /// Whether this member may vote for a candidate whose log ends at `last`. This also applies to
    /// its own candidacy.
    pub(crate) fn may_elect(self, last: Option<LogId>) -> bool {
        last >= self.0
    }

    /// Reads the floor of a member whose log ends at `last`. Once the log has reached the floor,
    /// Raft's own election restriction suffices.
    pub(crate) fn read(
        vfs: &impl Vfs,
        dir: &Path,
        member: MemberId,
        last: Option<LogId>,
    ) -> Result<Self, RaftError> {
        let files = vfs
            .list(dir)
            .map_err(|error| failure("list", dir, &error))?;
        let floors = files.iter().filter_map(|file| parse(&file.name, member));
        Ok(Self(floors.max().filter(|floor| Some(*floor) > last)))
    }

    /// Makes the floor durable, then deletes the files of earlier floors.
    pub(crate) fn write(
        self,
        vfs: &impl Vfs,
        dir: &Path,
        member: MemberId,
    ) -> Result<(), RaftError> {
        let Some(PlainLogId { term, index }) = self.0.map(Into::into) else {
            return Ok(());
        };
        let name = format!("{member}-{term}-{index}{SUFFIX}");
        let path = dir.join(&name);
        let created = vfs.create(&path).and_then(|mut file| file.sync());
        created.map_err(|error| failure("create", &path, &error))?;
        // Where a directory cannot be synced, most file systems persist the directory entry when the file is synced.
        if let Err(error) = vfs.sync_dir(dir)
            && !matches!(
                error.kind(),
                ErrorKind::InvalidInput | ErrorKind::Unsupported
            )
        {
            return Err(failure("sync", dir, &error));
        }
        // A leftover file is harmless, because only the highest floor is used.
        for file in vfs.list(dir).unwrap_or_default() {
            if file.name.ends_with(SUFFIX) && file.name != name {
                let _ = vfs.remove(&dir.join(file.name));
            }
        }
        Ok(())
    }
}

/// `None`: the file is not a floor of this member.
fn parse(name: &str, member: MemberId) -> Option<LogId> {
    let numbers = name
        .strip_suffix(SUFFIX)?
        .strip_prefix(&format!("{member}-"))?;
    let (term, index) = numbers.split_once('-')?;
    let term = term.parse().ok()?;
    let index = index.parse().ok()?;
    Some(PlainLogId { term, index }.into())
}

fn failure(action: &str, path: &Path, error: &io::Error) -> RaftError {
    let message = format!("cannot {action} {}: {error}", path.display());
    RaftError::new(RaftErrorKind::Storage, message)
}

#[cfg(test)]
mod tests {
    use dhlrs_storage::MemoryVfs;

    use super::*;

    #[test]
    fn the_newest_floor_binds_its_own_member_until_the_log_reaches_it() {
        let at = |index| Some(LogId::from(PlainLogId { term: 2, index }));
        let disk = MemoryVfs::new();
        let dir = Path::new("log");
        disk.create_dir(dir).unwrap();
        for index in [9, 10] {
            Floor(at(index)).write(&disk, dir, 55).unwrap();
        }
        let names = disk.list(dir).unwrap().into_iter().map(|file| file.name);
        assert_eq!(names.collect::<Vec<_>>(), ["55-2-10.floor"]);

        let read = |member, last| Floor::read(&disk, dir, member, last).unwrap().0;
        assert_eq!(read(55, at(9)), at(10));
        assert_eq!(read(55, at(10)), None);
        assert_eq!(read(5, at(9)), None);
    }
}
