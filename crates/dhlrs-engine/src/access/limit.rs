//! The requests that a limited key may send and receive.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_document::written_hashes;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_store::RESTORED_WITH_REACTIONS;
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{
    BlobRequest, ControlRequest, EXTRAS_MAX, Extra, ReadTree, Refusal, RefusalKind, Request,
    RequestEffect, RequestTarget, WriteOrigin, WritePurpose, views,
};

/// The maximum number of bytes of a process name that are kept before the hash in [`Limit::source`].
const PROCESS_BYTES_MAX: usize = 200;
const SOURCE_HASH_DIGITS: usize = 24;

/// The combined access file lines of a limited key.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Limit {
    pub(super) principal: Arc<Principal>,
    /// The names that are reserved for the key. Any other name is an unverified claim.
    pub(super) names: BTreeSet<NodeName>,
}

impl Limit {
    pub(crate) fn reaches_nodes(&self) -> bool {
        self.principal.reaches_nodes()
    }

    pub(crate) fn has_name(&self, name: &NodeName) -> bool {
        self.names.contains(name)
    }

    /// Whether the key has this right to a whole store of this process.
    pub(crate) fn has_store(&self, right: Right, store: &StoreName) -> bool {
        self.principal.scope(right, true).covers(store, &Path::ROOT)
    }

    /// Checks that the key may make a request. The error completes the sentence "The key may not".
    pub(crate) fn check(
        &self,
        request: &Request,
        store: Option<&StoreName>,
        ends_here: bool,
    ) -> Result<(), String> {
        let require = |holds: bool, what: &str| holds.then_some(()).ok_or_else(|| what.to_owned());
        require(ends_here || self.reaches_nodes(), "reach other nodes")?;
        if let Request::Stores(wanted) = request {
            let readable = self.principal.scope(Right::Read, ends_here);
            readable.check_all(&wanted.prefix, &wanted.path)?;
        }
        let facts = request.facts();
        let Some(store) = store else {
            return require(
                facts.target == RequestTarget::Process && !self.principal.permits().is_empty(),
                "read the status",
            );
        };
        let right = match facts.effect {
            RequestEffect::Reads if *request != Request::Checkpoint => Right::Read,
            _ => Right::Write,
        };
        let scope = self.principal.scope(right, ends_here);
        scope.check(store, &facts.paths())?;
        match request {
            Request::Drain { .. } => Err("drain a member".to_owned()),
            Request::Read(read) if matches!(&read.tree, ReadTree::Reduced(name) if views::shows_sources(name.as_str())) => {
                require(
                    scope.has_all_stores(),
                    "read all stores, which is required because this answer can show data from any of them",
                )
            }
            _ => require(!facts.writes_resolver(), "write a resolver"),
        }
    }

    /// Checks the right to use the write reason that suppresses the reactions of rules. `rule_stores` are the rule
    /// stores of this process.
    ///
    /// The error completes the sentence "The key may not".
    pub(crate) fn check_reasons<'a>(
        &self,
        request: &mut Request,
        store: &StoreName,
        ends_here: bool,
        rule_stores: impl Iterator<Item = &'a StoreName>,
    ) -> Result<(), &'static str> {
        let intents = match request {
            Request::Write(intent) => std::slice::from_mut(&mut **intent),
            Request::Writes(intents) => intents,
            _ => return Ok(()),
        };
        let mut skipping = intents
            .iter_mut()
            .filter(|intent| {
                WritePurpose::of(intent.reason.as_deref()) == WritePurpose::QuietRestore
            })
            .peekable();
        let scope = self.principal.scope(Right::Write, ends_here);
        if skipping.peek().is_none() || scope.has_all_stores() {
            return Ok(());
        }
        let mut rule_stores = rule_stores.peekable();
        let may_meet_rules = !ends_here || rule_stores.peek().is_some();
        let is_writable = |store: &StoreName| scope.covers(store, &Path::ROOT);
        if ends_here && is_writable(store) && rule_stores.all(is_writable) {
            return Ok(());
        }
        for intent in skipping {
            // Do not refuse a write that has a cause. Such a write comes from a forward, and a refusal would stop the
            // forward permanently.
            if may_meet_rules && intent.origin() == WriteOrigin::Caller {
                return Err(
                    "suppress rule reactions: that needs the right to write the whole store and all rule stores. \
                     A restore with the option `react` lets them react",
                );
            }
            intent.reason = Some(RESTORED_WITH_REACTIONS.to_owned());
        }
        Ok(())
    }

    /// Adds the key's scopes to each write that refers to files. Only the store knows the paths of those files.
    pub(crate) fn add_file_scopes(
        &self,
        request: &mut Request,
        store: &StoreName,
        ends_here: bool,
    ) {
        let intents = match request {
            Request::Write(intent) => std::slice::from_mut(&mut **intent),
            Request::Writes(intents) => intents,
            _ => return,
        };
        let readable = self.principal.scope(Right::Read, ends_here);
        if readable.covers(store, &Path::ROOT) {
            return;
        }
        for intent in intents {
            // A key that relays the write may have added narrower scopes.
            intent.extras.retain(
                |extra| !matches!(extra, Extra::FileScope(path) if !readable.covers(store, path)),
            );
            let has_scope = intent
                .extras
                .iter()
                .any(|extra| matches!(extra, Extra::FileScope(_)));
            if !has_scope
                && intent
                    .edits
                    .iter()
                    .any(|guarded| !written_hashes(&guarded.edit).is_empty())
            {
                let places = readable.places_in(store.as_str());
                let room = EXTRAS_MAX.saturating_sub(intent.extras.len()).max(1);
                intent
                    .extras
                    .splice(..0, places.take(room).cloned().map(Extra::FileScope));
            }
        }
    }

    /// Checks whether a request may be sent to the key.
    pub(crate) fn check_delivery(
        &self,
        peer: &Peer,
        request: &Request,
        store: Option<&StoreName>,
    ) -> Result<(), Refusal> {
        let has_store = store.is_some_and(|store| self.has_store(Right::Read, store));
        // A download asks every node whether it has the blob, so a missing right is reported as a missing blob.
        if !has_store
            && matches!(request, Request::Blob(blob) if matches!(**blob, BlobRequest::Find(_)))
        {
            let message = format!("{} has no right to this store", peer.name);
            return Err(Refusal::new(RefusalKind::NoBlob, message));
        }
        if self.has_name(&peer.name) || has_store && is_for_any_replica(request) {
            return Ok(());
        }
        let Peer { key, name } = peer;
        Err(Refusal::new(
            RefusalKind::NoRoute,
            format!(
                "no route to {name}: a limited key receives requests only under the name in its line of the access file, as in {key}={name}"
            ),
        ))
    }

    /// Returns the source name under which stores see this key's requests. Sessions and cursors belong to their source,
    /// so an unverified name gets a suffix that no other key can produce.
    pub(crate) fn source(&self, peer: &Peer, claimed: &NodeName) -> Option<NodeName> {
        if *claimed == peer.name && self.has_name(claimed) {
            return Some(claimed.clone());
        }
        let hash = blake3::keyed_hash(peer.key.as_bytes(), claimed.as_str().as_bytes()).to_hex();
        let process =
            &claimed.process()[..claimed.process().floor_char_boundary(PROCESS_BYTES_MAX)];
        NodeName::new(
            claimed.machine(),
            &format!("{process}@{}", &hash[..SOURCE_HASH_DIGITS]),
        )
        .ok()
    }
}

/// Whether replicas send this request to each other in order to sync.
pub(crate) fn is_for_any_replica(request: &Request) -> bool {
    match request {
        Request::Blob(_) => request.facts().effect == RequestEffect::Reads,
        Request::Control(control) => matches!(**control, ControlRequest::Show { .. }),
        Request::Feeds { .. }
        | Request::CompactionCheckpoint { .. }
        | Request::SignedAttributions(_) => true,
        _ => false,
    }
}
