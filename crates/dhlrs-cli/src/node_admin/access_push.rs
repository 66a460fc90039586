//! The checks before `access push`: its source must be unambiguous, and the user sees the rights that it removes.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs::{NodeHandle, lost_by_push, rights_differ};
use dhlrs_path::NodeName;
use dhlrs_wire::access::KeyRights;
use dhlrs_wire::{MemberState, RefusalKind};
use futures_util::future::join_all;

use crate::client::reports::status_of;
use crate::client::{Client, split_urls};
use crate::command::ClientArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::remark;
use crate::output::question::may_proceed;

/// The time limit for reading a member that `--via` does not name. Its address may be unreachable from this machine.
const UNNAMED_TIME_MAX: Duration = Duration::from_secs(3);
const NAME_THE_SOURCE: &str = "compare `dhlrs access list --via URL` at each member, then push again with --via set \
 only to the member whose list is correct";

/// The effect of a push.
#[derive(Default)]
pub(super) struct Preview {
    /// The member whose list is copied. `None`: the node has no list to push, and will refuse the push.
    source: Option<NodeName>,
    /// A sentence for each line that a member loses, and for each member whose list is unknown.
    losses: Vec<String>,
}

impl Preview {
    /// Reads the lists of the members. Fails if `--via` names members whose lists differ.
    pub(super) async fn read(
        client: &Client,
        args: &ClientArgs,
        json: bool,
    ) -> Result<Self, Failure> {
        let source = client.via();
        let Some(pushed) = list_of(client).await? else {
            return Ok(Self::default());
        };
        let stores = status_of(client, source.clone()).await?.stores;
        let Some(cluster) = stores.into_iter().find_map(|store| store.cluster) else {
            return Ok(Self::default());
        };
        let mut lists = named_lists(args, json).await?;
        let mut named = lists
            .iter()
            .filter_map(|(member, list)| Some((member, list.as_ref()?)));
        if let Some((other, _)) = named.find(|(_, list)| rights_differ(list, &pushed)) {
            return Err(refused(format!(
                "nothing was pushed: --via names {source} and {other}, whose access lists differ"
            ))
            .hint(NAME_THE_SOURCE));
        }
        let running = cluster
            .roster
            .iter()
            .filter(|row| row.state != MemberState::Away);
        let others = running.filter_map(|row| Some((row.name.as_ref()?, row.address.as_deref())));
        let others = Vec::from_iter(others.filter(|(member, _)| *member != source));
        let unnamed = others
            .iter()
            .filter(|(member, _)| !lists.contains_key(*member));
        let timeout = args.timeout.min(UNNAMED_TIME_MAX);
        let reads = unnamed.filter_map(|(_, url)| Some(list_at((*url)?, args, timeout, json)));
        let read = join_all(Vec::from_iter(reads)).await;
        lists.extend(read.into_iter().flatten());

        let mut losses = Vec::new();
        for (member, _) in others {
            let Some(list) = lists.get(member) else {
                losses.push(format!(
                    "{member} may lose rights: this command cannot read its access list"
                ));
                continue;
            };
            let lost = list.iter().flat_map(|list| lost_by_push(list, &pushed));
            losses.extend(lost.map(|line| format!("{member} loses: {line}")));
        }
        Ok(Self {
            source: Some(source.clone()),
            losses,
        })
    }

    /// Prints the preview. If the push may remove rights, asks at a terminal.
    pub(super) async fn confirm(&self, is_confirmed: bool, json: bool) -> Result<(), Failure> {
        let Some(source) = &self.source else {
            return Ok(());
        };
        let message = format!("the push copies the access list of {source} to the other members");
        remark(
            "push_source",
            &message,
            "to push from another member, select it with --via",
            json,
        );
        for loss in &self.losses {
            remark(
                "push_removes",
                loss,
                "to restore a right afterwards, use `dhlrs access add`",
                json,
            );
        }
        if self.losses.is_empty() || is_confirmed || json || may_proceed("push this list?").await {
            return Ok(());
        }
        Err(refused("nothing was pushed".to_owned()).hint(NAME_THE_SOURCE))
    }
}

/// Reads the list at each reachable URL of `--via`, if there are several.
async fn named_lists(
    args: &ClientArgs,
    json: bool,
) -> Result<BTreeMap<NodeName, Option<KeyRights>>, Failure> {
    let urls = Vec::from_iter(args.via.iter().flat_map(|urls| split_urls(urls)));
    let mut lists = BTreeMap::new();
    if urls.len() == 1 {
        return Ok(lists);
    }
    for read in join_all(
        urls.iter()
            .map(|url| list_at(url, args, args.timeout, json)),
    )
    .await
    {
        match read {
            Ok((member, list)) => _ = lists.insert(member, list),
            Err(failure) if failure.kind().exit() == Exit::Unreachable => {}
            Err(failure) => {
                let message = format!(
                    "nothing was pushed: --via names a member whose access list could not be read, and may differ: {failure}"
                );
                return Err(refused(message).hint(NAME_THE_SOURCE));
            }
        }
    }
    Ok(lists)
}

/// Opens a link of its own, because a member relays no admin request.
async fn list_at(
    url: &str,
    args: &ClientArgs,
    timeout: Duration,
    json: bool,
) -> Result<(NodeName, Option<KeyRights>), Failure> {
    let args = ClientArgs {
        via: vec![url.to_owned()],
        timeout,
        ..args.clone()
    };
    let client = Client::connect(&args, false, json).await?;
    let read = list_of(&client)
        .await
        .map(|list| (client.via().clone(), list));
    client.close().await;
    read
}

/// `None`: the node has no access file.
async fn list_of(client: &Client) -> Result<Option<KeyRights>, Failure> {
    let node = NodeHandle::from(client.node());
    match node.rights_at(client.via(), client.timeout()).await {
        Err(error)
            if matches!(
                error.refusal(),
                Some(RefusalKind::Invalid | RefusalKind::Missing)
            ) =>
        {
            Ok(None)
        }
        read => Ok(Some(read?)),
    }
}

fn refused(message: String) -> Failure {
    Failure::new(
        FailureKind::Refused(RefusalKind::PreconditionFailed),
        message,
    )
}
