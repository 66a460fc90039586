//! The commands for resolved values: `refresh`, `invalidate` and `materialise`.

use dhlrs_bag::formats::text_to_json;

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

pub(crate) async fn invalidate(
    client: &Client,
    args: EditArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let done = client
        .store(&args.target.store)
        .invalidate(args.target.path.clone())
        .timeout(client.timeout())
        .await?;
    out.line(&written(&address.to_string(), done.revision, json))?;
    Ok(Exit::Done)
}

pub(crate) async fn materialise(
    client: &Client,
    args: EditArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let done = client
        .store(&args.target.store)
        .materialise(args.target.path.clone())
        .timeout(client.timeout())
        .await?;
    out.line(&written(&address.to_string(), done.revision, json))?;
    Ok(Exit::Done)
}
