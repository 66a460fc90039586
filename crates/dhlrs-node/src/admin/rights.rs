//! The rights that admin requests read and edit: those of an access file, or those of a cluster.

use dhlrs_engine::AccessList;
use dhlrs_identity::PublicKey;
use dhlrs_wire::Refusal;
use dhlrs_wire::access::KeyLine;

use super::access_file::AccessFile;
use super::access_source::AccessSource;
use super::access_text::{AccessText, wall_time};
use super::cluster_rights::MemberRights;
use crate::error::Error;

#[derive(Debug)]
pub(crate) enum Rights {
    File(AccessFile),
    Cluster(MemberRights),
}

impl Rights {
    /// Returns the list that the engine enforces. A member's list is only a stand-in, because its store supplies the rights.
    pub(crate) fn list(&self) -> AccessList {
        match self {
            Self::File(file) => file.list(),
            Self::Cluster(member) => AccessList::stand_in(member.text.lines()),
        }
    }

    pub(super) const fn text(&self) -> &AccessText {
        match self {
            Self::File(file) => &file.text,
            Self::Cluster(member) => &member.text,
        }
    }

    pub(super) fn source(&self) -> &AccessSource {
        match self {
            Self::File(file) => &file.source,
            Self::Cluster(member) => &member.source,
        }
    }

    /// Returns all lines except the lines of expired invitations.
    pub(super) fn lines(&self) -> impl Iterator<Item = &KeyLine> {
        self.text().lines_at(wall_time())
    }

    pub(super) fn admits(&self, key: PublicKey) -> bool {
        self.source().unlimited.contains(&key) || self.text().of_key(key).next().is_some()
    }

    /// Edits the newest rights durably. Also returns whether they have changed.
    pub(super) async fn edit<T: Send + 'static>(
        &mut self,
        author: &str,
        edit: impl Fn(&mut AccessText) -> Result<T, Refusal> + Send + Sync + 'static,
    ) -> Result<(T, bool), Error> {
        match self {
            Self::File(file) => Ok(file.edit(author, edit).await?),
            Self::Cluster(member) => member.edit(author, edit).await,
        }
    }
}
