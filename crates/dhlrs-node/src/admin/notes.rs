//! The effects of an edit of the access file that its admin may not expect.

use std::net::IpAddr;

use dhlrs_identity::PublicKey;
use dhlrs_transport::TransportUrl;
use dhlrs_wire::access::{AccessEdit, Holder, KeyLine, Right};

use super::access_text::AccessText;
use super::stores::RunningStores;
use crate::api::node_handle::NodeHandle;
use crate::error::Error;

/// `text` has the edit. Each note is a message and its remedy.
pub(super) async fn of_edit(
    stores: &RunningStores,
    text: &AccessText,
    caller: PublicKey,
    edit: &AccessEdit,
) -> Result<Vec<(String, String)>, Error> {
    let (shared, mut notes) = (&stores.node.shared, Vec::new());
    let mut note = |message: String, remedy: &str| notes.push((message, remedy.to_owned()));
    let is_listed = |holder: &Holder| {
        text.keys(holder)
            .iter()
            .any(|key| text.of_key(*key).next().is_some())
    };
    match edit {
        AccessEdit::Add { holder, permits } => {
            for store in stores.node.lacking_stores(permits) {
                note(
                    format!("{} has no store {store}", shared.node),
                    "check the name; an invited node gets its copy within a minute of `dhlrs store add`",
                );
            }
            for key in text.keys(holder) {
                let lines = Vec::from_iter(text.of_key(key).cloned());
                if let Some(store) = stores.revoked_in(key, &lines).await? {
                    note(
                        format!("the key is revoked for good in {store}"),
                        "its node needs a new data directory to write there",
                    );
                }
            }
        }
        AccessEdit::Remove { holder, .. }
            if !is_listed(holder)
                && let Some(url) = shared.listen_urls.iter().find(|url| is_on_loopback(url)) =>
        {
            note(
                format!(
                    "{url} takes every unlisted key of a command on that machine as an admin, now this one too"
                ),
                "check the removal from another machine",
            );
        }
        AccessEdit::Remove { .. } => {}
    }
    if text
        .of_key(caller)
        .map(|line| line.permit.right)
        .max()
        .is_some_and(|right| right < Right::Admin)
    {
        note(
            "your own key is no admin any more".to_owned(),
            "to undo that, edit the access file",
        );
    }
    Ok(notes)
}

pub(super) fn warn_of_lacking_stores<'a>(
    node: &NodeHandle,
    lines: impl Iterator<Item = &'a KeyLine>,
) {
    for store in node.lacking_stores(lines.map(|line| &line.permit)) {
        tracing::warn!(
            "the access file names the store {store}, which this node lacks: correct the name, or add the store"
        );
    }
}

fn is_on_loopback(url: &str) -> bool {
    url.parse().is_ok_and(|url: TransportUrl| {
        matches!(url.scheme(), "ws" | "wss" | "tcp")
            && url
                .host()
                .parse()
                .is_ok_and(|host: IpAddr| host.is_loopback())
    })
}
