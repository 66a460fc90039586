//! The commands for resolved values: `refresh`, `invalidate` and `materialise`.

use dhlrs::{StoreHandle, builders::WriteBuilder};
use dhlrs_bag::formats::text_to_json;
use dhlrs_path::Path;

use crate::client::Client;
use crate::command::EditArgs;
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::render::written;

// Runs the resolver again. A refresh creates no revision, so the output only confirms success.
pub(crate) async fn refresh(
    client: &Client,
    args: EditArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    client
        .store(&args.target.store)
        .refresh(args.target.path.clone())
        .timeout(client.timeout())
        .await?;
    if json {
        let address = text_to_json(&address.to_string());
        out.line(&format!(r#"{{"address":{address}}}"#))?;
    }
    Ok(Exit::Done)
}

/// Runs `invalidate` or `materialise`; `edit` is the method of the store.
pub(crate) async fn write(
    client: &Client,
    args: EditArgs,
    edit: fn(&StoreHandle, Path<'static>) -> WriteBuilder,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let write = edit(&client.store(&args.target.store), args.target.path);
    let done = write.timeout(client.timeout()).await?;
    out.line(&written(&address.to_string(), done.revision, json))?;
    Ok(Exit::Done)
}
