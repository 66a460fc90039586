//! Reconciles the templates of a start with the stores of the data directory.

use std::collections::BTreeSet;
use std::path::Path;

use dhlrs_path::StoreName;
use dhlrs_wire::access::StorePrefix;

use crate::config::template::{StoreTemplate, Template};
use crate::disk::DataDirectory;
use crate::disk::ledger::Ledger;
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::templates::Templates;
use crate::setup::Setup;

/// Validates the templates. Also finishes the removals that a crash has interrupted.
pub(super) fn open_templates(
    given: Vec<StoreTemplate>,
    has_root_key: bool,
    data: Option<&dyn DataDirectory>,
    dir: Option<&Path>,
    configured: &BTreeSet<StoreName>,
) -> Result<Templates, NodeError> {
    let given = given.into_iter().map(Template::new);
    let given: Vec<Template> = given.collect::<Result<_, _>>()?;
    if let Some(template) = given.first().filter(|_| !has_root_key) {
        return Err(mistake(format!(
            "the template {} needs a root key: create one with `dhlrs key --identity root.key`, and add --root-key root.key",
            template.prefix
        )));
    }
    let saved = data.map(Ledger::load).transpose()?.unwrap_or_default();
    if given.is_empty() && saved == Ledger::default() {
        return Ok(Templates::default());
    }
    let mut ledger = saved.clone();
    let mut stored = BTreeSet::new();
    if let Some(data) = data {
        for name in &saved.removing {
            data.remove_store(name)?;
            if let Some(dir) = dir {
                Setup::update(dir, |setup| {
                    setup.forget_store(name);
                    Ok(())
                })?;
            }
            ledger.end_removal(name);
        }
        stored.extend(
            data.stores()?
                .iter()
                .filter_map(|name| name.parse::<StoreName>().ok()),
        );
    }
    reconcile(&mut ledger, &given, &stored, configured)?;
    if let Some(data) = data.filter(|_| ledger != saved) {
        ledger.save(data)?;
    }
    Ok(Templates::new(given, ledger))
}

fn reconcile(
    ledger: &mut Ledger,
    given: &[Template],
    stored: &BTreeSet<StoreName>,
    configured: &BTreeSet<StoreName>,
) -> Result<(), NodeError> {
    let used = BTreeSet::from_iter(
        stored
            .iter()
            .filter_map(|name| ledger.prefix_of(name))
            .cloned(),
    );
    // A store stays with its template, even if an option names it. Any other store is never that of a claim.
    let is_other = |name: &&StoreName| !stored.contains(name) || ledger.prefix_of(name).is_none();
    let others = Vec::from_iter(stored.union(configured).filter(is_other).cloned());
    let mut prefixes = BTreeSet::<StorePrefix>::new();
    let earlier = used
        .iter()
        .filter(|old| given.iter().all(|new| new.prefix != **old));
    for prefix in earlier.chain(given.iter().map(|template| &template.prefix)) {
        if let Some(other) = prefixes.iter().find(|other| other.overlaps(prefix)) {
            let source = if used.contains(other) {
                ", which has stores here,"
            } else {
                ""
            };
            return Err(mistake(format!(
                "the template {other}{source} and the template {prefix} overlap, so two users could get one store"
            )));
        }
        prefixes.insert(prefix.clone());
    }
    let has_prefix = |name: &StoreName| prefixes.iter().any(|prefix| prefix.matches(name.as_str()));
    ledger.others = others.into_iter().filter(has_prefix).collect();
    // An admin has put the files of such a store back, or has configured it.
    ledger
        .removed
        .retain(|name| !stored.contains(name) && !configured.contains(name));
    ledger.prefixes = prefixes;
    Ok(())
}

fn mistake(message: String) -> NodeError {
    NodeError::new(NodeErrorKind::Config, message)
}
