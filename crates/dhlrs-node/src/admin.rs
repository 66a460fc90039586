//! Administration of a running node: its access file, added stores, invitations and known keys.

pub(crate) mod access_copy;
pub(crate) mod access_file;
mod access_text;
pub(crate) mod attributions;
mod comparison;
pub(crate) mod file_watch;
mod first_copy;
pub(crate) mod history;
pub(crate) mod joined;
pub(crate) mod kept_options;
pub(crate) mod lines_by_key;
mod members;
pub(crate) mod memory;
mod notes;
pub(crate) mod old_copies;
mod removals;
mod round;
pub(crate) mod stores;

use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_bag::Timestamp;
use dhlrs_engine::Input;
use dhlrs_identity::{Ed25519Verifier, PublicKey};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, Holder, KeyLine, KeyRights, Permit,
    PermitPlace, Welcome,
};
use dhlrs_wire::{Refusal, RefusalKind};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::admin::access_file::{AccessFile, wall_time};
use crate::admin::comparison::Comparison;
use crate::admin::file_watch::FileChange;
use crate::admin::kept_options::{Kept, KeptOptions};
use crate::admin::members::{Update, Updated};
use crate::admin::round::Round;
use crate::admin::stores::RunningStores;
use crate::api::attachments::fetcher::Fetcher;
use crate::api::node_handle::NodeHandle;
use crate::clock::Clock;
use crate::config::store_options::StoreOptions;
use crate::error::Error;
use crate::mailbox::command::{AdminCall, Command};
use crate::supervisor::{self, Tasks};

/// The maximum number of queued admin requests, and of edits that wait for other members.
pub(crate) const ADMIN_CALLS_MAX: usize = 256;
/// How long a request waits for the access file of a new member. It is shorter than the timeout of another member's edit.
const DEFERRAL_TIME_MAX: Duration = Duration::from_secs(2);

/// The task that executes admin requests one at a time, and reloads the access file when it changes.
pub(crate) struct Administration {
    stores: RunningStores,
    file: Option<AccessFile>,
    /// These edits run in separate tasks, because two members may call each other at the same time. A task returns
    /// the id of the request that waits for it, if there is one.
    edits_at_members: JoinSet<Option<(u64, Updated)>>,
    /// The requests that wait for the access file, each with its time of arrival. At most [`ADMIN_CALLS_MAX`].
    deferred: Vec<(Instant, AdminCall)>,
    kept: KeptOptions,
    /// A task for each store that an admin has told to fetch all attachments.
    fetchers: Tasks,
}

impl Administration {
    pub(crate) fn new(stores: RunningStores, file: Option<AccessFile>, kept: KeptOptions) -> Self {
        Self {
            fetchers: Tasks::new(&stores.node.shared.supervisor),
            stores,
            file,
            edits_at_members: JoinSet::new(),
            deferred: Vec::new(),
            kept,
        }
    }

    pub(crate) async fn run(mut self, mut calls: mpsc::Receiver<AdminCall>) {
        let mut reloads = self.stores.node.shared.reloads.subscribe();
        if let Some(file) = &self.file {
            notes::warn_of_lacking_stores(&self.stores.node, file.lines());
        }
        let mut comparison = Comparison::start(self.stores.node.clone(), self.file.as_ref());
        loop {
            tokio::select! {
                call = calls.recv(), if self.edits_at_members.len() < ADMIN_CALLS_MAX => match call {
                    Some(call) if self.defers(&call.request) => self.deferred.push((Instant::now(), call)),
                    Some(call) => self.serve(call).await,
                    None => return,
                },
                change = next_change(self.file.as_mut(), &mut reloads) => self.reload(change).await,
                Some(round) = comparison.answers() => self.compare(&mut comparison, round).await,
                Some(ended) = self.edits_at_members.join_next() => if let Some((id, updated)) = supervisor::joined(ended).flatten() {
                    self.answer_update(id, updated).await;
                },
            }
        }
    }

    /// A cluster accepts writes a moment before its new members have their files, and a script may not wait for these.
    fn defers(&self, request: &AdminRequest) -> bool {
        use AdminRequest::{Edit, Invite, List, Push};

        self.stores.node.awaits_rights()
            && self.deferred.len() < ADMIN_CALLS_MAX
            && matches!(request, List | Edit { .. } | Invite { .. } | Push)
    }

    async fn compare(&mut self, comparison: &mut Comparison, round: Round) {
        let Some(file) = &mut self.file else {
            return;
        };
        let before = file.digest_in_force();
        comparison.conclude(file, round).await;
        let (node, is_awaited) = (&self.stores.node, file.is_awaited);
        if file.digest_in_force() != before || node.awaits_rights() != is_awaited {
            send(node, vec![Input::Access(file.list())]).await;
            node.shared
                .awaits_rights
                .store(is_awaited, Ordering::Relaxed);
        }
        let due = self
            .deferred
            .partition_point(|(since, _)| !is_awaited || since.elapsed() >= DEFERRAL_TIME_MAX);
        for (_, call) in Vec::from_iter(self.deferred.drain(..due)) {
            self.serve(call).await;
        }
    }

    /// Takes over the removal counts of a push before it answers. Otherwise a later comparison would mistake them for
    /// missed removals, and drop the rights that this member has added since.
    async fn answer_update(&mut self, id: u64, Updated { change, pushed }: Updated) {
        let result = Ok(AdminReply::Edited(change));
        let mut inputs = vec![Input::Administered { id, result }];
        if let Some(file) = self.file.as_mut().filter(|_| !pushed.is_empty()) {
            for (member, rights) in pushed {
                // The next comparison reports a file that cannot be written.
                let author = format!("the member {member}");
                let _ = file.take_removals(&author, &rights).await;
            }
            inputs.push(Input::Access(file.list()));
        }
        send(&self.stores.node, inputs).await;
    }

    async fn reload(&mut self, change: Option<FileChange>) {
        let (Some(file), node) = (&mut self.file, &self.stores.node) else {
            return;
        };
        if change.is_some() {
            let outcome = file.reload().await;
            notes::warn_of_lacking_stores(node, file.lines());
            file.watch.report(node, outcome).await;
        }
        send(node, vec![Input::Access(file.list())]).await;
    }

    async fn serve(
        &mut self,
        AdminCall {
            id,
            caller,
            request,
        }: AdminCall,
    ) {
        let node = self.stores.node.clone();
        let result = self.execute(caller, (*request).clone()).await;
        let result = result.map_err(|error| refusal_of(&error));
        let may_edit = matches!(
            *request,
            AdminRequest::Edit { .. }
                | AdminRequest::Invite { .. }
                | AdminRequest::Enrol { .. }
                | AdminRequest::EnrolAgain { .. }
                | AdminRequest::Rights { unless: None }
                | AdminRequest::Push
                | AdminRequest::Replace(_)
        );
        let access = self
            .file
            .as_ref()
            .filter(|_| may_edit)
            .map(|file| Input::Access(file.list()));
        let update = match (*request, &self.file) {
            (
                AdminRequest::Edit {
                    edit,
                    at_all_members,
                },
                _,
            ) => at_all_members.then_some(Update::Edit(edit)),
            (AdminRequest::Push, Some(file)) => Some(Update::Replace(file.text.rights())),
            _ => None,
        };
        match (update, result) {
            (Some(update), Ok(AdminReply::Edited(change))) if node.shared.any.is_some() => {
                send(&node, Vec::from_iter(access)).await;
                self.edits_at_members
                    .spawn(async move { Some((id, members::update(&node, update, change).await)) });
            }
            // Send the answer first, because the change may close the caller's link.
            (_, result) => {
                send(
                    &node,
                    [Input::Administered { id, result }]
                        .into_iter()
                        .chain(access)
                        .collect(),
                )
                .await
            }
        }
    }

    async fn execute(
        &mut self,
        caller: PublicKey,
        request: AdminRequest,
    ) -> Result<AdminReply, Error> {
        Ok(match request {
            AdminRequest::Principals { name } => AdminReply::Principals(match name {
                Some(name) => self.stores.node.principals_named(&name).await?,
                None => self.stores.node.trusted(),
            }),
            AdminRequest::UnmetLines { name } => {
                AdminReply::UnmetLines(self.stores.node.unmet_lines(&name).await)
            }
            AdminRequest::List => AdminReply::Lines(self.file()?.lines().cloned().collect()),
            AdminRequest::Edit { edit, .. } => AdminReply::Edited(self.edit(caller, edit).await?),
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
                self.stores.note_browser(caller).await?;
                welcome
            }
            AdminRequest::Leave => {
                self.stores.retire(caller).await?;
                AdminReply::Edited(AccessChange::default())
            }
            AdminRequest::Rights { unless } => {
                let file = self.file()?;
                if unless.is_none() && file.is_member {
                    // The preview of a push must show the lines that the push sends. The push reports an invalid file.
                    let _ = file.reload().await;
                }
                AdminReply::Rights((unless != Some(file.digest)).then(|| file.text.rights()))
            }
            AdminRequest::Push => AdminReply::Edited(self.prepare_push(caller).await?),
            AdminRequest::Replace(rights) => AdminReply::Edited(self.replace(rights).await?),
        })
    }

    async fn replace(&mut self, rights: KeyRights) -> Result<AccessChange, Error> {
        const AUTHOR: &str = "a push from another member";

        let awaited = self.file.as_mut().filter(|file| file.is_awaited);
        let is_new = awaited.is_some();
        if let Some(file) = awaited {
            let installed = file.install(AUTHOR, Some(rights.clone())).await;
            installed.map_err(|why| Refusal::new(RefusalKind::Invalid, why))?;
        }
        let editing = self.file()?.edit(AUTHOR, move |text| {
            let before = text.rights();
            text.replace(&rights);
            Ok(lines_by_key::lost_by_push(&before, &text.rights()))
        });
        let (lost, has_changed) = editing.await?;
        let mut change = AccessChange {
            has_changed: has_changed || is_new,
            ..AccessChange::default()
        };
        for line in lost {
            self.trim_grants(line.key, &line.permit.places, &mut change)
                .await?;
        }
        Ok(change)
    }

    /// Rereads the access file first, because a push often comes right after a manual edit.
    async fn prepare_push(&mut self, caller: PublicKey) -> Result<AccessChange, Refusal> {
        let invalid = |why: String| Refusal::new(RefusalKind::Invalid, why);
        if !self.file()?.is_member {
            return Err(invalid(format!(
                "{} is not a member of a cluster",
                self.stores.node.name()
            )));
        }
        self.file()?.reload().await.map_err(invalid)?;
        if self.file()?.text.rights().lines.is_empty() {
            return Err(invalid(format!(
                "the access file of {} lists no key, so pushing it would remove all keys from the other members: \
                 push from another member, or remove keys with `dhlrs access rm`",
                self.stores.node.name()
            )));
        }
        let admin = self.name_of(caller)?;
        tracing::info!(target: "dhlrs::access", "{admin} pushes the access file to the other members");
        Ok(AccessChange::default())
    }

    async fn edit(&mut self, caller: PublicKey, edit: AccessEdit) -> Result<AccessChange, Error> {
        let asked = edit.clone();
        if let AccessEdit::Remove { holder, places } = &edit {
            self.check_final_removal(holder, places).await?;
        }
        let admin = self.name_of(caller)?;
        let editing = self.file()?.edit(&admin, move |text| match &edit {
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
            narrowed.extend(self.file()?.text.rights().former_key(name));
        }
        let mut change = AccessChange {
            has_changed,
            ..AccessChange::default()
        };
        if has_changed {
            change.notes =
                notes::of_edit(&self.stores.clone(), self.file()?, caller, &asked).await?;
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
        let stores = self.stores.clone();
        let text = &self.file()?.text;
        let Some(scope) = text.unnamed_last_scope(holder, places) else {
            return Ok(());
        };
        for key in text.keys(holder) {
            if stores.has_grant(key).await? {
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
        if lines.is_empty() && self.file()?.is_unlimited(key) {
            return Ok(());
        }
        let is_everywhere = places.is_empty() || lines.is_empty() && change.has_changed;
        let is_meant =
            |store: &StoreName| is_everywhere || places.iter().any(|place| place.store == *store);
        self.stores.trim_grants(key, &lines, is_meant, change).await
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
            .file()?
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
            let message = format!(
                "{} has no store {store}: it has {}",
                shared.node,
                shared.published.names().join(", ")
            );
            return Err(Refusal::new(RefusalKind::NoStore, message).into());
        }
        let until_s = Clock::new()
            .now()
            .wall_ms
            .saturating_add(valid_ms)
            .div_ceil(1_000);
        let until = Timestamp::from_ms(until_s.saturating_mul(1_000));
        let admin = self.name_of(caller)?;
        self.file()?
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
        self.file()?.text.check_invited(invitation)?;
        let offered: Vec<KeyLine> = self.file()?.text.of_key(invitation).cloned().collect();
        if let Some(store) = self.stores.revoked_in(key, &offered).await? {
            let message = format!(
                "the key of this data directory is revoked permanently in {store}: join with an empty directory"
            );
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        // Try the enrolment on a copy of the access text first, so that a refused enrolment changes no control log.
        self.file()?.text.clone().enrol(invitation, key, old_key)?;
        self.stores.pass_forks(key, &offered).await?;
        if old_key != key {
            self.stores.retire(old_key).await?;
        }
        self.file()?
            .edit("the use of an invitation", move |text| {
                text.enrol(invitation, key, old_key)
            })
            .await?;
        // The invitation may have replaced wider rights of this key.
        self.trim_grants(key, &[], &mut AccessChange::default())
            .await?;
        let (node, lines) = (self.stores.node.clone(), self.lines_of(key)?);
        let holder = Holder::Key(key, lines.iter().find_map(|line| line.name.clone()));
        let permits = lines.into_iter().map(|line| line.permit).collect();
        // A member refuses to give the name to the new key while the old key still uses that name.
        let removal = (old_key != key).then(|| AccessEdit::Remove {
            holder: Holder::Key(old_key, None),
            places: Vec::new(),
        });
        let addition = AccessEdit::Add { holder, permits };
        self.edits_at_members.spawn(async move {
            for edit in removal.into_iter().chain([addition]) {
                members::update(&node, Update::Edit(edit), AccessChange::default()).await;
            }
            None
        });
        Ok(())
    }

    async fn welcome(&mut self, key: PublicKey) -> Result<AdminReply, Error> {
        let lines = self.lines_of(key)?;
        if lines.is_empty() {
            // An unused invitation learns only its name, so that a replica of another name can leave it unused.
            let name = self
                .file()?
                .text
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
        self.stores
            .welcome(key, &lines)
            .await
            .map(AdminReply::Welcome)
    }

    /// Returns the name under which an admin appears in log messages.
    fn name_of(&mut self, key: PublicKey) -> Result<String, Refusal> {
        let name = self
            .file()?
            .text
            .of_key(key)
            .find_map(|line| line.name.clone());
        Ok(name.map_or_else(|| format!("key {key}"), |name| format!("key {name}")))
    }

    fn lines_of(&mut self, key: PublicKey) -> Result<Vec<KeyLine>, Refusal> {
        Ok(self
            .file()?
            .text
            .of_key(key)
            .filter(|line| line.invited_until.is_none())
            .cloned()
            .collect())
    }

    fn file(&mut self) -> Result<&mut AccessFile, Refusal> {
        let name = self.stores.node.name();
        match &mut self.file {
            // The other members tell these two cases apart by their kinds.
            Some(file) if file.is_awaited => Err(Refusal::new(
                RefusalKind::Missing,
                format!(
                    "{name} has not copied the cluster's access file yet: wait until this member is ready"
                ),
            )),
            Some(file) => Ok(file),
            None => Err(Refusal::new(
                RefusalKind::Invalid,
                format!("{name} has no access file: start it with --access FILE"),
            )),
        }
    }
}

/// Waits for the next change of the access file. Returns `None` if an invitation expires first.
async fn next_change(
    file: Option<&mut AccessFile>,
    reloads: &mut watch::Receiver<()>,
) -> Option<FileChange> {
    let Some(file) = file else {
        return std::future::pending().await;
    };
    let expiry = file.lines().filter_map(|line| line.invited_until).min();
    let left = expiry.map_or(Duration::MAX, |until| {
        Duration::from_nanos(until.as_ns().abs_diff(wall_time().as_ns()))
    });
    timeout(left, file.watch.next(reloads)).await.ok()
}

async fn send(node: &NodeHandle, inputs: Vec<Input>) {
    // Sending fails only when the node stops.
    let _ = node.shared.commands.send(Command::Inputs(inputs)).await;
}

fn refusal_of(error: &Error) -> Refusal {
    Refusal::new(error.refusal().unwrap_or(RefusalKind::Unavailable), error)
        .with_cause(error.refusal_cause())
}
