//! Refuses the stores and options whose feature this build lacks.
//!
//! The whole start fails, before any log opens. A node that ran beside a closed store would trim the store's history, and
//! could not revoke its grants. The features of this crate decide, because another crate may turn a feature on further down.

use std::path::Path;

use dhlrs_node_core::internal::{DataDirectory, text_file};
use dhlrs_node_core::{NodeError, NodeErrorKind, StoreOptions, StoreTemplate};
use dhlrs_storage::file_names::JOINED;
use dhlrs_store::{missing_feature, missing_kind};
use dhlrs_wire::access::words_of_lines;

pub(crate) fn check_options(
    stores: &[StoreOptions],
    templates: &[StoreTemplate],
) -> Result<(), NodeError> {
    for options in stores {
        if let Some((subject, feature)) = options
            .needed_features()
            .find(|(_, feature)| !is_built(feature))
        {
            let (store, missing) = (options.name()?, missing_feature(subject, feature));
            return Err(mistake(format!("store {store}: {missing}")));
        }
    }
    templates
        .iter()
        .try_for_each(|template| check_kind(template.names(), "replicated"))
}

/// Changes no file. `dir` is `None` on a simulated file system.
pub(crate) fn check_directory(
    data: &dyn DataDirectory,
    dir: Option<&Path>,
) -> Result<(), NodeError> {
    if is_built("replicated") && is_built("rules") {
        return Ok(());
    }
    for store in data.stores()? {
        if let Some(kind) = data.feature_of(&store)?.filter(|kind| !is_built(kind)) {
            return Err(mistake(format!(
                "{}. The store is in the data directory: add the feature, or use another directory",
                refusal_of_kind(&store, kind)
            )));
        }
    }
    // An invited node gets replicas at any time, and has no log of them before its first start.
    let joined = dir.map(|dir| dir.join(JOINED)).filter(|file| file.exists());
    let Some(file) = joined.filter(|_| !is_built("replicated")) else {
        return Ok(());
    };
    let text = text_file::read(&file).ok().flatten().unwrap_or_default();
    for (_, mut words) in words_of_lines(&text) {
        if let (Some("read" | "write"), Some(store)) = (words.next(), words.next()) {
            check_kind(store, "replicated")?;
        }
    }
    Err(mistake(missing_feature(
        "the data directory of an invited node",
        "replicated",
    )))
}

pub(crate) fn refusal_of_kind(store: &str, kind: &str) -> String {
    format!("store {store}: {}", missing_kind(kind))
}

fn check_kind(store: &str, kind: &str) -> Result<(), NodeError> {
    if is_built(kind) {
        return Ok(());
    }
    Err(mistake(refusal_of_kind(store, kind)))
}

fn is_built(feature: &str) -> bool {
    match feature {
        "replicated" => cfg!(feature = "replicated"),
        "rules" => cfg!(feature = "rules"),
        // Each broker implies `topics`. With `topics`, parsing a URL refuses a broker that has no transport.
        _ => cfg!(feature = "topics"),
    }
}

fn mistake(message: String) -> NodeError {
    NodeError::new(NodeErrorKind::Config, message)
}
