//! `mirror`: prints the health of a mirror, or accepts its new source.

use dhlrs::{Error, StoreHandle};
use dhlrs_bag::Bag;
use dhlrs_bag::formats::text_to_json;
use dhlrs_path::Path;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::status_view::{MirrorView, STATUS};

use crate::client::Client;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::rules::{exit_of, show};
use crate::values::target::StoreTarget;

/// Fetches a mirror's status, both parsed and as a raw tree. `None`: the store is not a mirror.
pub(crate) async fn asked(
    client: &Client,
    store: &StoreHandle,
) -> Result<Option<(MirrorView, Bag)>, Error> {
    let read = store.read(Path::ROOT).reduced_by(STATUS);
    let shown = match read.timeout(client.timeout()).await {
        Ok(rows) => rows.into_bag().await?,
        Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => None,
        Err(cause) => return Err(cause),
    };
    // A rule store also responds to this status request, with different fields. A parse error thus means "not a
    // mirror".
    Ok(shown.and_then(|shown| Some((shown.root().to_type().ok()?, shown))))
}

pub(crate) async fn accept(
    client: &Client,
    target: &StoreTarget,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(target);
    store.accept_source().timeout(client.timeout()).await?;
    if json {
        let address = text_to_json(&store.address().to_string());
        out.line(&format!(r#"{{"address":{address}}}"#))?;
    }
    Ok(Exit::Done)
}

pub(crate) async fn status(
    client: &Client,
    target: &StoreTarget,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let Some((view, shown)) = asked(client, &client.store(target)).await? else {
        let why = format!("store {} is not a mirror", target.store);
        return Err(
            Failure::new(FailureKind::Refused(RefusalKind::Unsupported), why).hint(
                "`dhlrs status` shows the stores; --store NAME=mirror:ADDRESS creates a mirror",
            ),
        );
    };
    show(&shown, json, out, |text| {
        for field in shown.root().children() {
            let value = field.value().map(ToString::to_string).unwrap_or_default();
            *text += format!("{:<12} {value}", field.label().as_str()).trim_end();
            text.push('\n');
        }
    })?;
    Ok(exit_of(view.health))
}
