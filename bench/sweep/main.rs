//! Executes the steps of `bench/scripts/sweep.py` through the Rust API. That script describes the protocol.
//!
//! The arguments are the interface, the kind of store, a URL and a data directory. The interface `rust-remote` connects to
//! the URL. The others run the node in this process, and listen there.
#![expect(
    clippy::unwrap_used,
    reason = "a measurement that cannot go on is over"
)]
#![expect(clippy::print_stdout, reason = "the script reads the replies")]

mod handle;
mod primitives;

use dhlrs::prelude::*;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::handle::Handle;
use crate::primitives::Primitives;

/// That of the program `dhlrs`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const STORE: &str = "shop";
/// The error of a step for which the interface has no call.
const UNSUPPORTED: &str = "unsupported";

type Outcome = Result<(), Box<dyn std::error::Error>>;

#[derive(Deserialize)]
struct Step {
    op: String,
    path: String,
    #[serde(default)]
    value: Json,
    options: Json,
}

#[tokio::main]
async fn main() -> Outcome {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [interface, kind, url, folder, ..] = &arguments[..] else {
        return Err("`cargo xtask bench sweep` runs this program".into());
    };
    let indexed = |store: StoreOptions| store.index("Orders.*", "owner");
    if interface != "rust-remote" && kind == "strong" {
        let peers = url.strip_prefix("ws://");
        let config = ClusterConfig::new(STORE).peers(peers).size(1).data(folder);
        let cluster = Box::pin(Cluster::new(config.store(indexed).report(|_| {}))).await?;
        if interface == "primitives" {
            let mut primitives = Primitives::open(cluster).await?;
            return serve(async |step| Box::pin(primitives.execute(step)).await).await;
        }
        return serve_store(cluster.store(), kind).await;
    }
    let builder = if interface == "rust-remote" {
        Node::client(url)?
    } else {
        let store = match kind.as_str() {
            "owned" => StoreOptions::owned(STORE),
            _ => StoreOptions::replicated(STORE),
        };
        let builder = Node::builder("bench/main".parse()?).data_dir(folder);
        builder.store(indexed(store)).listen(url)
    };
    let node = Box::pin(builder.start()).await?;
    let prefix = if interface == "rust-remote" { "//" } else { "" };
    serve_store(node.store(&format!("{prefix}{STORE}")).await?, kind).await
}

async fn serve_store(store: StoreHandle, kind: &str) -> Outcome {
    let mut handle = Handle::new(store, kind == "replicated");
    Box::pin(serve(async |step| handle.execute(step).await)).await
}

async fn serve(mut execute: impl AsyncFnMut(&Step) -> Outcome) -> Outcome {
    println!("\"\"");
    // The main thread is no worker of the runtime, so it may block.
    for line in std::io::stdin().lines() {
        let mut error = String::new();
        for step in serde_json::from_str::<Vec<Step>>(&line?)? {
            if let Err(failure) = execute(&step).await {
                error = failure.to_string();
                break;
            }
        }
        println!("{}", json!(error));
    }
    Ok(())
}
