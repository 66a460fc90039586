//! Exit codes and hints for the errors of a cluster.

use dhlrs::NodeErrorKind;
use dhlrs::cluster::{ClusterError, ClusterErrorKind};

use crate::error::{Failure, FailureKind};

impl From<ClusterError> for Failure {
    fn from(error: ClusterError) -> Self {
        let kind = match error.kind() {
            ClusterErrorKind::Config => NodeErrorKind::Config,
            ClusterErrorKind::Storage => NodeErrorKind::Storage,
            _ => NodeErrorKind::Closed,
        };
        let failure = Self::new(FailureKind::Node(kind), error.to_string());
        match kind {
            NodeErrorKind::Config => {
                failure.hint("`dhlrs serve --help` lists the options of a cluster")
            }
            _ => failure,
        }
        .caused_by(error)
    }
}
