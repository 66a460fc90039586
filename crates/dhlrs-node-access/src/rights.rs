//! The rights that admin requests read and edit: those of an access file, or those of a cluster.

use std::path::Path;

use dhlrs_engine::AccessList;
use dhlrs_identity::PublicKey;
use dhlrs_node_core::Error;
use dhlrs_node_core::internal::wall_timestamp;
use dhlrs_path::StoreName;
use dhlrs_wire::Refusal;
use dhlrs_wire::access::KeyLine;

use crate::access_file::AccessFile;
use crate::access_source::AccessSource;
use crate::access_text::AccessText;
#[cfg(feature = "cluster")]
use crate::cluster_rights::MemberRights;

/// The rights of keys at a node that has an access file.
#[derive(Debug)]
pub enum Rights {
    /// The file itself has the rights.
    File(AccessFile),
    /// The log of a cluster has the rights.
    #[cfg(feature = "cluster")]
    Cluster(MemberRights),
}

impl Rights {
    /// Reads the access file. `strong` is the cluster's first strong store, and is `None` outside a cluster.
    ///
    /// # Errors
    ///
    /// The file is invalid, or can be neither read nor created.
    pub fn open(
        source: AccessSource,
        strong: Option<StoreName>,
        data_dir: Option<&Path>,
    ) -> Result<Self, String> {
        match strong {
            #[cfg(feature = "cluster")]
            Some(store) => MemberRights::open(source, store, data_dir).map(Self::Cluster),
            #[cfg(not(feature = "cluster"))]
            Some(store) => Err(format!(
                "the rights of the strong store {store} need the feature `cluster`"
            )),
            None => AccessFile::open(source, data_dir).map(Self::File),
        }
    }

    /// Returns the list that the engine enforces. A member's list is only a stand-in, because its store supplies the rights.
    pub fn list(&self) -> AccessList {
        match self {
            Self::File(file) => file.list(),
            #[cfg(feature = "cluster")]
            Self::Cluster(member) => AccessList::stand_in(member.text.lines()),
        }
    }

    pub(crate) const fn text(&self) -> &AccessText {
        match self {
            Self::File(file) => &file.text,
            #[cfg(feature = "cluster")]
            Self::Cluster(member) => &member.text,
        }
    }

    pub(crate) fn source(&self) -> &AccessSource {
        match self {
            Self::File(file) => &file.source,
            #[cfg(feature = "cluster")]
            Self::Cluster(member) => &member.source,
        }
    }

    /// Returns all lines except the lines of expired invitations.
    pub(crate) fn lines(&self) -> impl Iterator<Item = &KeyLine> {
        self.text().lines_at(wall_timestamp())
    }

    /// Whether a key may connect.
    pub fn admits(&self, key: PublicKey) -> bool {
        self.source().unlimited.contains(&key) || self.text().of_key(key).next().is_some()
    }

    /// Edits the newest rights durably. Also returns whether they have changed.
    pub(crate) async fn edit<T: Send + 'static>(
        &mut self,
        author: &str,
        edit: impl Fn(&mut AccessText) -> Result<T, Refusal> + Send + Sync + 'static,
    ) -> Result<(T, bool), Error> {
        match self {
            Self::File(file) => Ok(file.edit(author, edit).await?),
            #[cfg(feature = "cluster")]
            Self::Cluster(member) => member.edit(author, edit).await,
        }
    }
}
