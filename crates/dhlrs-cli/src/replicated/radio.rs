//! `radio config`: the configuration of `rnsd`.

use serde_json::json;

use crate::command::{RadioAction, RadioArgs};
use crate::error::{Exit, Failure};
use crate::output::Output;

pub(crate) fn radio(args: &RadioArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let RadioArgs {
        action: RadioAction::Config,
        port,
    } = args;
    let config = format!(include_str!("rnsd.conf"), port = port);
    match json {
        true => out.line(
            &json!({ "config": config, "url": format!("rns://127.0.0.1:{port}") }).to_string(),
        )?,
        false => config.lines().try_for_each(|line| out.line(line))?,
    }
    Ok(Exit::Done)
}
