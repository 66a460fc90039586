//! Administration of a running node: its access file, added stores, invitations and known keys.

pub(crate) mod access_copy;
pub(crate) mod access_file;
pub(crate) mod access_source;
pub(crate) mod access_text;
pub(crate) mod attributions;
mod backups;
pub(crate) mod cluster_rights;
pub(crate) mod file_watch;
mod grants;
pub(crate) mod history;
pub(crate) mod joined;
pub(crate) mod kept_options;
pub(crate) mod memory;
pub(crate) mod moves;
mod notes;
pub(crate) mod old_copies;
mod removals;
pub(crate) mod rights;
pub(crate) mod sign_in;
pub(crate) mod store_tasks;
pub(crate) mod stores;

use dhlrs_bag::Timestamp;
use dhlrs_engine::Input;
use dhlrs_identity::{Ed25519Verifier, PublicKey};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, Holder, KeyLine, Permit, PermitPlace,
    Welcome,
};
use dhlrs_wire::{Refusal, RefusalKind};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::admin::file_watch::FileChange;
use crate::admin::grants::Grants;
use crate::admin::kept_options::{Kept, KeptOptions};
use crate::admin::rights::Rights;
use crate::admin::stores::RunningStores;
use crate::api::attachments::fetcher::Fetcher;
use crate::api::node_handle::NodeHandle;
use crate::clock::Clock;
use crate::config::store_options::StoreOptions;
use crate::error::Error;
use crate::mailbox::command::{AdminCall, Command};
use crate::supervisor::{self, Tasks};

/// The maximum number of queued admin requests, and of requests that wait for the cluster.
pub(crate) const ADMIN_CALLS_MAX: usize = 256;

/// The task that executes admin requests one at a time, and reloads the access file when it changes.
pub(crate) struct Administration {
    stores: RunningStores,
    /// `None`: the node has no access file.
    rights: Option<Rights>,
    /// The requests that wait for the cluster. They have separate tasks, because two members may call each other at the
    /// same time. A task returns its request if that has yet to be executed.
    waiting: JoinSet<Option<AdminCall>>,
    kept: KeptOptions,
    /// A task for each store that an admin has told to fetch all attachments.
    fetchers: Tasks,
    backups: backups::Backups,
    moves: moves::MoveQueue,
}

impl Administration {
    pub(crate) fn new(
        stores: RunningStores,
        rights: Option<Rights>,
        kept: KeptOptions,
        moves: moves::MoveQueue,
    ) -> Self {
        Self {
            fetchers: Tasks::new(&stores.node.shared.supervisor),
            stores,
            rights,
            waiting: JoinSet::new(),
            kept,
            backups: backups::Backups::default(),
            moves,
        }
    }

    pub(crate) async fn run(mut self, mut calls: mpsc::Receiver<AdminCall>) {
        let mut reloads = self.stores.node.shared.reloads.subscribe();
        if let Some(rights @ Rights::File(_)) = &self.rights {
            notes::warn_of_lacking_stores(&self.stores.node, rights.lines());
        }
        loop {
            tokio::select! {
                call = calls.recv(), if self.waiting.len() < ADMIN_CALLS_MAX => match call {
                    Some(call) => self.take(call).await,
                    None => return,
                },
                change = next_change(self.rights.as_mut(), &mut reloads) => self.reload(change).await,
                Some(ended) = self.waiting.join_next() => if let Some(call) = supervisor::joined(ended).flatten() {
                    self.serve(call).await;
                },
            }
        }
    }

    async fn take(&mut self, call: AdminCall) {
        use AdminRequest::{Edit, Invite, List};

        let Some(Rights::Cluster(member)) = &mut self.rights else {
            return self.serve(call).await;
        };
        if let Some(answering) = member.answer(&call.request) {
            let node = self.stores.node.clone();
            self.waiting.spawn(async move {
                send(&node, vec![answer(call.id, answering.await)]).await;
                None
            });
        } else if matches!(*call.request, List | Edit(_) | Invite { .. }) && !member.refresh() {
            let catching_up = member.catch_up();
            self.waiting.spawn(async move {
                catching_up.await;
                Some(call)
            });
        } else {
            self.serve(call).await;
        }
    }

    async fn reload(&mut self, change: Option<FileChange>) {
        let (Some(Rights::File(file)), node) = (&mut self.rights, &self.stores.node) else {
            return;
        };
        if change.is_some() {
            let outcome = file.reload().await;
            notes::warn_of_lacking_stores(node, file.text.lines());
            file.watch.report(node, outcome).await;
        }
        send(node, vec![Input::Access(file.list())]).await;
    }

    async fn serve(&mut self, call: AdminCall) {
        use AdminRequest::{Edit, Enrol, EnrolAgain, Invite};

        let (node, id) = (self.stores.node.clone(), call.id);
        if let AdminRequest::Backup(request) = *call.request {
            return self.backups.serve(&node, id, call.caller, request).await;
        }
        if let AdminRequest::Move(request) = *call.request {
            return self.moves.push(&node, id, *request).await;
        }
        let may_edit = matches!(
            *call.request,
            Edit(_) | Invite { .. } | Enrol { .. } | EnrolAgain { .. }
        );
        let mut result = self.execute(call.caller, *call.request).await;
        match self.rights.as_ref().filter(|_| may_edit) {
            // Send the answer first, because the change may close the caller's link.
            Some(Rights::File(file)) => {
                send(&node, vec![answer(id, result), Input::Access(file.list())]).await;
            }
            Some(Rights::Cluster(member)) if result.is_ok() => {
                let spreading = member.spread(node.clone());
                self.waiting.spawn(async move {
                    let members = spreading.await;
                    if let Ok(AdminReply::Edited(change)) = &mut result {
                        change.members = members;
                    }
                    send(&node, vec![answer(id, result)]).await;
                    None
                });
            }
            _ => send(&node, vec![answer(id, result)]).await,
        }
    }

    async fn execute(
        &mut self,
        caller: PublicKey,
        request: AdminRequest,
    ) -> Result<AdminReply, Error> {
        Ok(match request {
            AdminRequest::Backup(_) | AdminRequest::Move(_) => return Err(Error::unexpected()),
            AdminRequest::Principals { name } => AdminReply::Principals(match name {
                Some(name) => self.stores.node.principals_named(&name).await?,
                None => self.stores.node.trusted(),
            }),
            AdminRequest::UnmetLines { name } => {
                AdminReply::UnmetLines(self.stores.node.unmet_lines(&name).await)
            }
            AdminRequest::List => AdminReply::Lines(self.rights()?.lines().cloned().collect()),
            AdminRequest::Edit(edit) => AdminReply::Edited(self.edit(caller, edit).await?),
            AdminRequest::AddReplica {
                name,
                root,
                fetches_attachments,
                retains_all,
            } => {
                let asked = Kept {
                    fetches_attachments,
                    retains_all,
                };
                let is_new = self.add_replica(name, root, asked).await?;
                AdminReply::StoreAdded { is_new }
            }
            AdminRequest::SharePrincipals { name } => {
                self.share_principals(name).await?;
                AdminReply::StoreAdded { is_new: false }
            }
            AdminRequest::AddStore { name } => AdminReply::StoreAdded {
                is_new: self.stores.add(&name, false, None, false).await?,
            },
            AdminRequest::RemoveStore { name } => {
                let has_changed = self.stores.remove(&name).await?;
                self.kept.forget(&name);
                AdminReply::Edited(AccessChange {
                    has_changed,
                    ..AccessChange::default()
                })
            }
            AdminRequest::Invite {
                key,
                name,
                permits,
                valid_ms,
            } => AdminReply::Invited {
                until: self.invite(caller, key, name, permits, valid_ms).await?,
            },
            AdminRequest::Enrol { key, proof }
                if AdminRequest::proves(&Ed25519Verifier, &key, &caller, &proof) =>
            {
                self.enrol(caller, key, key).await?;
                self.welcome(key).await?
            }
            AdminRequest::EnrolAgain {
                key,
                proof,
                old_key,
                old_proof,
            } if AdminRequest::proves(&Ed25519Verifier, &key, &caller, &proof)
                && AdminRequest::proves(&Ed25519Verifier, &old_key, &caller, &old_proof) =>
            {
                self.enrol(caller, key, old_key).await?;
                self.welcome(key).await?
            }
            AdminRequest::Enrol { .. } | AdminRequest::EnrolAgain { .. } => {
                return Err(Refusal::new(
                    RefusalKind::Invalid,
                    "the enrolment request is not signed by the new key",
                )
                .into());
            }
            AdminRequest::Welcome => self.welcome(caller).await?,
            AdminRequest::WelcomeBrowser => {
                let welcome = self.welcome(caller).await?;
                let lines = self.lines_of(caller)?;
                let permits = lines.iter().map(|line| &line.permit);
                Grants::among(&self.stores.node, permits)
                    .note_browser(caller)
                    .await?;
                welcome
            }
            AdminRequest::Leave => {
                self.grants().retire(caller).await?;
                AdminReply::Edited(AccessChange::default())
            }
            AdminRequest::Rights => AdminReply::Rights(self.rights()?.text().rights()),
            AdminRequest::OwnFile | AdminRequest::AwaitRights { .. } => {
                self.rights()?;
                let message = "the node is not a member of a cluster";
                return Err(Refusal::new(RefusalKind::Invalid, message).into());
            }
        })
    }

    async fn edit(&mut self, caller: PublicKey, edit: AccessEdit) -> Result<AccessChange, Error> {
        let asked = edit.clone();
        if let AccessEdit::Remove { holder, places } = &edit {
            self.check_final_removal(holder, places).await?;
        }
        let admin = self.name_of(caller)?;
        let editing = self.rights()?.edit(&admin, move |text| match &edit {
            AccessEdit::Add { holder, permits } => {
                text.add(holder, permits).map(|()| Default::default())
            }
            AccessEdit::Remove { holder, places } => text.remove(holder, places),
        });
        let (mut narrowed, has_changed) = editing.await?;
        if let AccessEdit::Remove {
            holder: Holder::Name(name),
            ..
        } = &asked
            && narrowed.is_empty()
        {
            narrowed.extend(self.rights()?.text().rights().former_key(name));
        }
        let mut change = AccessChange {
            has_changed,
            ..AccessChange::default()
        };
        if has_changed {
            change.notes =
                notes::of_edit(&self.stores.node.clone(), self.rights()?, caller, &asked).await?;
        }
        if let AccessEdit::Remove { places, .. } = &asked {
            for key in narrowed {
                self.trim_grants(key, places, &mut change).await?;
            }
        }
        Ok(change)
    }

    /// Refuses a removal that may mean a narrowing, if it would revoke a grant for good.
    async fn check_final_removal(
        &mut self,
        holder: &Holder,
        places: &[PermitPlace],
    ) -> Result<(), Error> {
        let node = self.stores.node.clone();
        let text = self.rights()?.text();
        let Some(scope) = text.unnamed_last_scope(holder, places) else {
            return Ok(());
        };
        for key in text.keys(holder) {
            if Grants::everywhere(&node).has_grant(key).await? {
                let message = format!(
                    "nothing was removed, because {scope} would go too, and the key would be revoked permanently. To \
                     do that, name no scope. To keep {scope}, edit the access file, and narrow the grant with `dhlrs grant`"
                );
                return Err(Refusal::new(RefusalKind::Invalid, message).into());
            }
        }
        Ok(())
    }

    /// Makes the grants of a key follow the removal of these scopes. Empty: all stores.
    async fn trim_grants(
        &mut self,
        key: PublicKey,
        places: &[PermitPlace],
        change: &mut AccessChange,
    ) -> Result<(), Error> {
        let lines = self.lines_of(key)?;
        if lines.is_empty() && self.rights()?.source().unlimited.contains(&key) {
            return Ok(());
        }
        let is_everywhere = places.is_empty() || lines.is_empty() && change.has_changed;
        let is_meant = |store: &StoreName| {
            is_everywhere
                || places
                    .iter()
                    .any(|place| place.store.matches(store.as_str()))
        };
        self.grants()
            .trim_grants(key, &lines, is_meant, change)
            .await
    }

    /// Returns whether the store is new. An existing store keeps its options, except that fetching of attachments can
    /// be enabled.
    async fn add_replica(
        &mut self,
        name: StoreName,
        root: Option<PublicKey>,
        asked: Kept,
    ) -> Result<bool, Error> {
        let options = StoreOptions {
            root,
            retains_all: asked.retains_all,
            ..StoreOptions::replicated(name.as_str())
        };
        let is_new = self.stores.add_with(&name, options).await?;
        let before = self.kept.get(&name);
        if !is_new && asked.retains_all && !before.retains_all {
            let message = format!(
                "the store {name} is open without retain=all: restart the node with that option in \
                 `dhlrs serve --store`"
            );
            return Err(Refusal::new(RefusalKind::Exists, message).into());
        }
        self.kept.add(&name, asked).await.map_err(|error| {
            let message =
                format!("the store {name} is open, but its options could not be saved: {error}");
            Refusal::new(RefusalKind::Unavailable, message)
        })?;
        if asked.fetches_attachments && !before.fetches_attachments {
            self.fetchers.task(
                "a fetcher of attachments",
                Fetcher::new(self.stores.node.clone(), name).run(),
            );
        }
        Ok(is_new)
    }

    async fn share_principals(&mut self, name: StoreName) -> Result<(), Error> {
        self.kept.share_principals(&name).await.map_err(|error| {
            let message = format!("the options of the store {name} could not be saved: {error}");
            Refusal::new(RefusalKind::Unavailable, message)
        })?;
        let shared = &self.stores.node.shared;
        let sent = shared.commands.send(Command::SharePrincipals(name)).await;
        sent.map_err(|_| Error::closed())
    }

    async fn invite(
        &mut self,
        caller: PublicKey,
        key: PublicKey,
        name: NodeName,
        permits: Vec<Permit>,
        valid_ms: u64,
    ) -> Result<Timestamp, Error> {
        let is_listed = self
            .rights()?
            .lines()
            .any(|line| line.name.as_ref() == Some(&name) && line.invited_until.is_none());
        let shared = &self.stores.node.shared;
        if name == shared.node || !is_listed && shared.neighbours.borrow().is_linked(&name) {
            return Err(Refusal::new(
                RefusalKind::Exists,
                format!("a running node already has the name {name}: choose another one"),
            )
            .into());
        }
        if let Some(store) = self.stores.node.lacking_stores(&permits).first() {
            return Err(shared.no_store(store));
        }
        let until_s = Clock::new()
            .now()
            .wall_ms
            .saturating_add(valid_ms)
            .div_ceil(1_000);
        let until = Timestamp::from_ms(until_s.saturating_mul(1_000));
        let admin = self.name_of(caller)?;
        self.rights()?
            .edit(&admin, move |text| text.invite(key, &name, until, &permits))
            .await?;
        Ok(until)
    }

    /// `old_key` equals `key` unless the replica is replacing its key.
    async fn enrol(
        &mut self,
        invitation: PublicKey,
        key: PublicKey,
        old_key: PublicKey,
    ) -> Result<(), Error> {
        // Any listed key can send this request, so check the invitation before doing disk IO.
        self.rights()?.text().check_invited(invitation)?;
        let offered: Vec<KeyLine> = self.rights()?.text().of_key(invitation).cloned().collect();
        if let Some(store) = self.grants().revoked_in(key, &offered).await? {
            let message = format!(
                "the key of this data directory is revoked permanently in {store}: join with an empty directory"
            );
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        // Try the enrolment on a copy of the access text first, so that a refused enrolment changes no control log.
        self.rights()?
            .text()
            .clone()
            .enrol(invitation, key, old_key)?;
        self.grants().pass_forks(key, &offered).await?;
        if old_key != key {
            self.grants().retire(old_key).await?;
        }
        self.rights()?
            .edit("the use of an invitation", move |text| {
                text.enrol(invitation, key, old_key)
            })
            .await?;
        // The invitation may have replaced wider rights of this key.
        self.trim_grants(key, &[], &mut AccessChange::default())
            .await
    }

    async fn welcome(&mut self, key: PublicKey) -> Result<AdminReply, Error> {
        let lines = self.lines_of(key)?;
        if lines.is_empty() {
            // An unused invitation learns only its name, so that a replica of another name can leave it unused.
            let name = self
                .rights()?
                .text()
                .of_key(key)
                .find_map(|line| line.name.clone());
            if name.is_none() {
                let message = "the key has no line in the access file";
                return Err(Refusal::new(RefusalKind::Denied, message).into());
            }
            return Ok(AdminReply::Welcome(Welcome {
                name,
                stores: Vec::new(),
                lacks_grant: false,
            }));
        }
        Grants::among(&self.stores.node, lines.iter().map(|line| &line.permit))
            .welcome(key, &lines)
            .await
            .map(AdminReply::Welcome)
    }

    /// Returns the name under which an admin appears in log messages.
    fn name_of(&mut self, key: PublicKey) -> Result<String, Refusal> {
        let name = self
            .rights()?
            .text()
            .of_key(key)
            .find_map(|line| line.name.clone());
        Ok(name.map_or_else(|| format!("key {key}"), |name| format!("key {name}")))
    }

    fn grants(&self) -> Grants<'_> {
        Grants::everywhere(&self.stores.node)
    }

    fn lines_of(&mut self, key: PublicKey) -> Result<Vec<KeyLine>, Refusal> {
        Ok(self
            .rights()?
            .text()
            .of_key(key)
            .filter(|line| line.invited_until.is_none())
            .cloned()
            .collect())
    }

    fn rights(&mut self) -> Result<&mut Rights, Refusal> {
        let name = self.stores.node.name();
        let Some(rights) = &mut self.rights else {
            let message = format!("{name} has no access file: start it with --access FILE");
            return Err(Refusal::new(RefusalKind::Invalid, message));
        };
        if let Rights::Cluster(member) = rights
            && !member.refresh()
        {
            let message = format!(
                "{name} has not caught up with the rights of its cluster: wait until this member is ready"
            );
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        Ok(rights)
    }
}

/// Waits for the next change of the access file of a node outside a cluster. Returns `None` if an invitation expires first.
async fn next_change(
    rights: Option<&mut Rights>,
    reloads: &mut watch::Receiver<()>,
) -> Option<FileChange> {
    let Some(Rights::File(file)) = rights else {
        return std::future::pending().await;
    };
    timeout(file.text.time_to_expiry(), file.watch.next(reloads))
        .await
        .ok()
}

fn answer(id: u64, result: Result<AdminReply, Error>) -> Input {
    let result = result.map_err(|error| refusal_of(&error));
    Input::Administered { id, result }
}

async fn send(node: &NodeHandle, inputs: Vec<Input>) {
    // Sending fails only when the node stops.
    let _ = node.shared.commands.send(Command::Inputs(inputs)).await;
}

fn refusal_of(error: &Error) -> Refusal {
    let refusal = Refusal::new(error.refusal().unwrap_or(RefusalKind::Unavailable), error)
        .with_cause(error.refusal_cause());
    if error.outcome_unknown() {
        refusal.with_unknown_outcome()
    } else {
        refusal
    }
}
