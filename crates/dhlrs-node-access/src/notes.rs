//! Warnings about side effects of an access file edit that the admin may not expect.

use dhlrs_identity::PublicKey;
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_wire::access::{AccessEdit, Right};

#[cfg(feature = "replicated")]
use crate::grants::Grants;
use crate::rights::Rights;

/// Returns the notes for an edit that is already applied to the rights. Each note is a message and a remedy.
pub(crate) async fn of_edit(
    node: &NodeHandle,
    rights: &Rights,
    caller: PublicKey,
    edit: &AccessEdit,
) -> Result<Vec<(String, String)>, Error> {
    let text = rights.text();
    let (shared, mut notes) = (&node.shared(), Vec::new());
    let mut note = |message: String, remedy: &str| notes.push((message, remedy.to_owned()));
    if let AccessEdit::Add { holder, permits } = edit {
        for store in node.lacking_stores(permits) {
            note(
                format!("{} has no store {store}", shared.node),
                "check the name; an invited node gets its replica within a minute of `dhlrs store add`",
            );
        }
        for scope in permits.iter().flat_map(|permit| &permit.places) {
            let is_claim = |label: &str| label.starts_with('{') && label.ends_with('}');
            if scope
                .path
                .steps()
                .any(|step| step.label().is_some_and(is_claim))
            {
                note(
                    format!(
                        "a key has no JWT claims, so {scope} is interpreted as a label with braces"
                    ),
                    "remove that scope, and name the label itself; claims belong in the --http-jwt file",
                );
            }
        }
        #[cfg(feature = "replicated")]
        for key in text.keys(holder) {
            let lines = Vec::from_iter(text.of_key(key).cloned());
            if let Some(store) = Grants::everywhere(node).revoked_in(key, &lines).await? {
                note(
                    format!("the key is revoked permanently in {store}"),
                    "to let its node write again, run `dhlrs invite NAME`, then start that node with `--join` and \
                     the same data directory",
                );
            }
            for store in Grants::everywhere(node).grants_below(key, &lines).await? {
                if permits
                    .iter()
                    .any(|permit| permit.writes() && permit.enters(store.as_str()))
                {
                    note(
                        format!(
                            "the grant of the key in {store} covers less than its lines in the access file"
                        ),
                        "widen the grant with `dhlrs grant`",
                    );
                }
            }
        }
    }
    let own_right = text.of_key(caller).map(|line| line.permit.right).max();
    let is_admin = if rights.source().first_admin == Some(caller) {
        own_right == Some(Right::Admin)
            || rights.lines().all(|line| line.permit.right < Right::Admin)
    } else {
        own_right.map_or(text.removals.count(caller) == 0, |right| {
            right == Right::Admin
        })
    };
    if !is_admin {
        note(
            "your own key is no longer an admin".to_owned(),
            "to undo that, give your key a line with `admin` in the access file",
        );
    }
    Ok(notes)
}
