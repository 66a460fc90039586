//! Executes the admin requests about rights and invitations, and reloads the access file.

use dhlrs_bag::Timestamp;
use dhlrs_engine::Input;
use dhlrs_identity::{Ed25519Verifier, PublicKey};
use dhlrs_node_core::internal::{ADMIN_CALLS_MAX, AdminCall, Clock, Tasks, admin_answer, joined};
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, Holder, KeyLine, Permit, PermitScope,
    Welcome,
};
use dhlrs_wire::{Refusal, RefusalKind};
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::access_source::warn_of_lacking_stores;
use crate::file_watch::FileChange;
#[cfg(feature = "replicated")]
use crate::grants::Grants;
use crate::notes;
use crate::principals::{principals_named, unmet_lines};
use crate::rights::Rights;

/// Executes the admin requests about access one at a time, and reloads the access file when it changes.
pub struct AccessAdmin {
    node: NodeHandle,
    /// `None`: the node has no access file.
    rights: Option<Rights>,
    reloads: watch::Receiver<()>,
    /// The requests that wait for the cluster. They have separate tasks, because two members may call each other at the
    /// same time. A task returns its request if that has yet to be executed.
    waiting: JoinSet<Option<AdminCall>>,
}

impl AccessAdmin {
    /// Takes over the rights. For a member of a cluster, also starts the task that keeps its file and the log in step.
    pub fn start(node: NodeHandle, mut rights: Option<Rights>, tasks: &mut Tasks) -> Self {
        match &mut rights {
            #[cfg(feature = "cluster")]
            Some(Rights::Cluster(member)) => {
                if let Some(upkeep) = member.start(&node) {
                    tasks.service("the upkeep of the rights", upkeep.run());
                }
            }
            Some(rights) => warn_of_lacking_stores(&node, rights.lines()),
            None => {}
        }
        Self {
            reloads: node.shared().reloads.subscribe(),
            node,
            rights,
            waiting: JoinSet::new(),
        }
    }

    /// Serves `calls` until one is about stores, and returns that call. `None`: the node has stopped.
    ///
    /// Boxing the future keeps its code in this crate.
    pub fn serve_until_store_call<'a>(
        &'a mut self,
        calls: &'a mut mpsc::Receiver<AdminCall>,
    ) -> BoxFuture<'a, Option<AdminCall>> {
        Box::pin(async move {
            loop {
                tokio::select! {
                    call = calls.recv(), if self.waiting.len() < ADMIN_CALLS_MAX => match call {
                        Some(call) if is_about_stores(&call.request) => return Some(call),
                        #[cfg(feature = "cluster")]
                        Some(call) => self.take(call).await,
                        #[cfg(not(feature = "cluster"))]
                        Some(call) => self.serve(call).await,
                        None => return None,
                    },
                    change = next_change(self.rights.as_mut(), &mut self.reloads) => self.reload(change).await,
                    Some(ended) = self.waiting.join_next() => if let Some(call) = joined(ended).flatten() {
                        self.serve(call).await;
                    },
                }
            }
        })
    }

    #[cfg(feature = "cluster")]
    async fn take(&mut self, call: AdminCall) {
        use AdminRequest::{Edit, Invite, List};

        let Some(Rights::Cluster(member)) = &mut self.rights else {
            return self.serve(call).await;
        };
        if let Some(answering) = member.answer(&call.request) {
            let node = self.node.clone();
            self.waiting.spawn(async move {
                node.shared()
                    .send_inputs(vec![admin_answer(call.id, answering.await)])
                    .await;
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
        let (Some(Rights::File(file)), node) = (&mut self.rights, &self.node) else {
            return;
        };
        if change.is_some() {
            let outcome = file.reload().await;
            warn_of_lacking_stores(node, file.text.lines());
            file.watch.report(node, outcome).await;
        }
        node.shared()
            .send_inputs(vec![Input::Access(file.list())])
            .await;
    }

    async fn serve(&mut self, call: AdminCall) {
        use AdminRequest::{Edit, Enrol, EnrolAgain, Invite};

        let (node, id) = (self.node.clone(), call.id);
        let may_edit = matches!(
            *call.request,
            Edit(_) | Invite { .. } | Enrol { .. } | EnrolAgain { .. }
        );
        let mut result = self.execute(call.caller, *call.request).await;
        match self.rights.as_ref().filter(|_| may_edit) {
            // Send the answer first, because the change may close the caller's link.
            Some(Rights::File(file)) => {
                node.shared()
                    .send_inputs(vec![admin_answer(id, result), Input::Access(file.list())])
                    .await;
            }
            #[cfg(feature = "cluster")]
            Some(Rights::Cluster(member)) if result.is_ok() => {
                let spreading = member.spread(node.clone());
                self.waiting.spawn(async move {
                    let members = spreading.await;
                    if let Ok(AdminReply::Edited(change)) = &mut result {
                        change.members = members;
                    }
                    node.shared()
                        .send_inputs(vec![admin_answer(id, result)])
                        .await;
                    None
                });
            }
            _ => {
                node.shared()
                    .send_inputs(vec![admin_answer(id, result)])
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
            AdminRequest::Backup(_)
            | AdminRequest::Move(_)
            | AdminRequest::AddReplica { .. }
            | AdminRequest::SharePrincipals { .. }
            | AdminRequest::AddStore { .. }
            | AdminRequest::RemoveStore { .. } => return Err(Error::unexpected()),
            AdminRequest::Principals { name } => AdminReply::Principals(match name {
                Some(name) => principals_named(&self.node, &name).await?,
                None => self.node.trusted(),
            }),
            AdminRequest::UnmetLines { name } => {
                AdminReply::UnmetLines(unmet_lines(&self.node, &name).await)
            }
            AdminRequest::List => AdminReply::Lines(self.rights()?.lines().cloned().collect()),
            AdminRequest::Edit(edit) => AdminReply::Edited(self.edit(caller, edit).await?),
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
                #[cfg(feature = "replicated")]
                Grants::among(&self.node, permits)
                    .decide(
                        caller,
                        dhlrs_wire::ControlRequest::Browser { author: caller },
                    )
                    .await?;
                welcome
            }
            AdminRequest::Leave => {
                // The secret is deleted, so the key needs no empty grant, which would take another feed.
                #[cfg(feature = "replicated")]
                self.grants()
                    .decide(caller, dhlrs_wire::ControlRequest::Evict { author: caller })
                    .await?;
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
        if let AccessEdit::Remove {
            holder,
            places: scopes,
        } = &edit
        {
            #[cfg(feature = "replicated")]
            self.check_final_removal(holder, scopes).await?;
        }
        let admin = self.name_of(caller)?;
        let editing = self.rights()?.edit(&admin, move |text| match &edit {
            AccessEdit::Add { holder, permits } => {
                text.add(holder, permits).map(|()| Default::default())
            }
            AccessEdit::Remove {
                holder,
                places: scopes,
            } => text.remove(holder, scopes),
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
                notes::of_edit(&self.node.clone(), self.rights()?, caller, &asked).await?;
        }
        if let AccessEdit::Remove { places: scopes, .. } = &asked {
            #[cfg(feature = "replicated")]
            for key in narrowed {
                self.trim_grants(key, scopes, &mut change).await?;
            }
        }
        Ok(change)
    }

    /// Refuses a removal that may mean a narrowing, if it would revoke a grant for good.
    #[cfg(feature = "replicated")]
    async fn check_final_removal(
        &mut self,
        holder: &Holder,
        scopes: &[PermitScope],
    ) -> Result<(), Error> {
        let node = self.node.clone();
        let text = self.rights()?.text();
        let Some(scope) = text.unnamed_last_scope(holder, scopes) else {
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
    #[cfg(feature = "replicated")]
    async fn trim_grants(
        &mut self,
        key: PublicKey,
        scopes: &[PermitScope],
        change: &mut AccessChange,
    ) -> Result<(), Error> {
        let lines = self.lines_of(key)?;
        if lines.is_empty() && self.rights()?.source().unlimited.contains(&key) {
            return Ok(());
        }
        let is_everywhere = scopes.is_empty() || lines.is_empty() && change.has_changed;
        let is_meant = |store: &StoreName| {
            is_everywhere
                || scopes
                    .iter()
                    .any(|scope| scope.store.matches(store.as_str()))
        };
        self.grants()
            .trim_grants(key, &lines, is_meant, change)
            .await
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
        let shared = &self.node.shared();
        if name == shared.node || !is_listed && shared.neighbours.borrow().is_linked(&name) {
            return Err(Refusal::new(
                RefusalKind::Exists,
                format!("a running node already has the name {name}: choose another one"),
            )
            .into());
        }
        if let Some(store) = self.node.lacking_stores(&permits).first() {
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
        #[cfg(feature = "replicated")]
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
        #[cfg(feature = "replicated")]
        {
            self.grants().pass_forks(key, &offered).await?;
            if old_key != key {
                self.grants().retire(old_key).await?;
            }
        }
        self.rights()?
            .edit("the use of an invitation", move |text| {
                text.enrol(invitation, key, old_key)
            })
            .await?;
        // The invitation may have replaced wider rights of this key.
        #[cfg(feature = "replicated")]
        self.trim_grants(key, &[], &mut AccessChange::default())
            .await?;
        Ok(())
    }

    async fn welcome(&mut self, key: PublicKey) -> Result<AdminReply, Error> {
        let lines = self.lines_of(key)?;
        #[cfg(feature = "replicated")]
        if !lines.is_empty() {
            let grants = Grants::among(&self.node, lines.iter().map(|line| &line.permit));
            return grants.welcome(key, &lines).await.map(AdminReply::Welcome);
        }
        // An unused invitation learns only its name, so that a replica of another name can leave it unused.
        let name = self.rights()?.text().name_of(key);
        if name.is_none() && lines.is_empty() {
            let message = "the key has no line in the access file";
            return Err(Refusal::new(RefusalKind::Denied, message).into());
        }
        Ok(AdminReply::Welcome(Welcome {
            name,
            stores: Vec::new(),
            lacks_grant: false,
        }))
    }

    /// Returns the name under which an admin appears in log messages.
    fn name_of(&mut self, key: PublicKey) -> Result<String, Refusal> {
        let name = self.rights()?.text().name_of(key);
        Ok(name.map_or_else(|| format!("key {key}"), |name| format!("key {name}")))
    }

    #[cfg(feature = "replicated")]
    fn grants(&self) -> Grants<'_> {
        Grants::everywhere(&self.node)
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
        let name = self.node.name();
        let Some(rights) = &mut self.rights else {
            let message = format!("{name} has no access file: start it with --access FILE");
            return Err(Refusal::new(RefusalKind::Invalid, message));
        };
        #[cfg(feature = "cluster")]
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

const fn is_about_stores(request: &AdminRequest) -> bool {
    use AdminRequest::{AddReplica, AddStore, Backup, Move, RemoveStore, SharePrincipals};

    matches!(
        request,
        Backup(_)
            | Move(_)
            | AddReplica { .. }
            | SharePrincipals { .. }
            | AddStore { .. }
            | RemoveStore { .. }
    )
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
