//! `meshlog`: the bridge to a mesh of meshlogd nodes.

use std::error::Error as _;

use dhlrs::{
    meshlog::{Bridge, BridgeError, BridgeErrorKind},
    reticulum::Mesh,
};

use crate::client::Client;
use crate::command::MeshlogArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;

pub(crate) fn mesh(args: &MeshlogArgs) -> Result<Mesh, Failure> {
    Mesh::rnsd(&args.rns).map_err(|cause| {
        Failure::new(FailureKind::Usage, "--rns must be HOST:PORT")
            .hint("specify the TCPServerInterface of rnsd: --rns 127.0.0.1:4242")
            .caused_by(cause)
    })
}

pub(crate) async fn bridge(
    client: &Client,
    args: &MeshlogArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (store, path) = (client.store(&args.target.store), args.target.path.clone());
    let bridge = Bridge::open(store, path, mesh(args)?, &args.data).await;
    let bridge = bridge.map_err(failure)?.store_timeout(client.timeout());
    let (author, events) = (bridge.author(), bridge.events());
    out.line(&match json {
        true => format!(r#"{{"ready":{{"author":"{author}","events":{events}}}}}"#),
        false => format!(
            "ready {author} {}",
            crate::render::counted(events as u64, "event")
        ),
    })?;
    out.flush()?;
    Err(failure(bridge.run().await))
}

fn failure(cause: BridgeError) -> Failure {
    if let Some(error) = cause
        .source()
        .and_then(|own| own.downcast_ref::<dhlrs::Error>())
    {
        return error.clone().into();
    }
    let (kind, hint) = match cause.kind() {
        BridgeErrorKind::BadPath => (
            FailureKind::BadAddress,
            "remove the # steps and any ?attribute suffix",
        ),
        BridgeErrorKind::InUse => (
            FailureKind::File,
            "stop that bridge, or choose another --data",
        ),
        _ => (
            FailureKind::File,
            "--data needs a directory that this user can write, on a disk with free space",
        ),
    };
    Failure::new(kind, cause.to_string())
        .hint(hint)
        .caused_by(cause)
}
