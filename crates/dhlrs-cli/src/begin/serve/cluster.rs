//! `serve --cluster`.

use dhlrs::cluster::{Cluster, ClusterConfig, Prepared};
use serde_json::json;

use crate::begin::serve::http::Server;
use crate::begin::serve::reloading::Reloading;
use crate::begin::serve::store_options::with_bindings;
use crate::begin::serve::{extended, say_ready, say_who_may_connect};
use crate::command::ServeArgs;
use crate::directory;
use crate::error::{Exit, Failure};
use crate::maintenance::version;
use crate::output::notes::remark;
use crate::output::{Output, log};
use crate::process::second_signal;
use crate::process::signals::Stop;
use crate::process::systemd;

/// Runs a member until it receives a stop signal or fails.
pub(crate) async fn serve(args: ServeArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    // Registered first, so that an early signal is not lost.
    let stop = Stop::new()?;
    second_signal::ends_the_process()?;
    let args = std::sync::Arc::new(args);
    let files = Reloading::open(&args)?;
    let http = Server::open(&args, &files).await?;
    let http_url = http.url();
    let mut prepared = Prepared::open(config(&args, json)).await?;
    directory::announce(prepared.directory(), false);
    let further = args.listen.get(1..).unwrap_or_default();
    let builder = extended(prepared.node_builder(), &args, &files, further)?;
    let cluster = prepared.spawn(builder).await?;
    let Ok(node) = cluster.node() else {
        return Err(cluster.stopped().await.into());
    };
    node.report_commit(version::commit()).await;
    warn_of_owned_stores(&node, cluster.name(), json).await;
    #[cfg(feature = "_planted-faults")]
    super::plant_failure(&node);
    // Waiting for a quorum would block `systemctl start` on the first member, before the operator can start the others.
    systemd::notify_ready("waiting to join the cluster");
    let ended = tokio::select! {
        never = http.serve(node.clone()) => match never {},
        never = files.follow(node.clone()) => match never {},
        failure = run(&cluster, (&args, http_url), json, out) => Err(failure),
        () = stop.asked_or_let_go(args.until_stdin_ends) => Ok(Exit::Done),
    };
    cluster.close().await;
    ended
}

async fn run(
    cluster: &Cluster,
    (args, http_url): (&ServeArgs, Option<String>),
    json: bool,
    out: &mut Output,
) -> Failure {
    if let Err(error) = cluster.ready().await {
        return error.into();
    }
    systemd::notify_ready("joined the cluster");
    let url = cluster.url().unwrap_or_default();
    if let Ok(node) = cluster.node() {
        say_who_may_connect(args, &node);
    }
    let urls = [url].into_iter().chain(http_url);
    say_ready(cluster.node_name(), &cluster.key(), urls, json, out);
    cluster.stopped().await.into()
}

/// Each member has its own store of such a name, so `//STORE` reaches different data at each member.
async fn warn_of_owned_stores(node: &dhlrs::NodeHandle, cluster: &str, json: bool) {
    let stores = node.status_of(None).await.map(|status| status.stores);
    for store in stores
        .iter()
        .flatten()
        .filter(|store| store.authority == "owned")
    {
        remark(
            "store_not_replicated",
            &format!(
                "the store {} belongs to this member alone, and the cluster does not replicate it",
                store.name
            ),
            &format!("the cluster's store is {cluster}/any/{cluster}"),
            json,
        );
    }
}

fn config(args: &std::sync::Arc<ServeArgs>, json: bool) -> ClusterConfig {
    let (member, bindings) = (&args.member, args.clone());
    let name = member.cluster.clone().unwrap_or_default();
    let mut config = ClusterConfig::new(&name)
        .store(move |options| match options.has_name(&name) {
            true => with_bindings(options, &bindings, &name),
            false => options,
        })
        .report(move |line| match json {
            true => log::line(&json!({ "cluster": line }).to_string()),
            false => log::line(line),
        });
    if !member.peer.is_empty() {
        config = config.peers(&member.peer);
    }
    if let Some(size) = member.size {
        config = config.size(size);
    }
    if let Some(shards) = member.shards {
        config = config.shards(shards);
    }
    if let Some(timeout) = member.session_timeout {
        config = config.session_timeout(timeout);
    }
    if let Some(timeout) = member.election_timeout {
        config = config.election_timeout(timeout);
    }
    if let Some(timeout) = member.drain_timeout {
        config = config.drain_timeout(timeout);
    }
    if let Some(time) = args.keep_history {
        config = config.keep_history(time);
    }
    if member.never_vote {
        config = config.never_vote();
    }
    if let Some(dir) = &args.data {
        config = config.data(dir);
    }
    match args.listen.first() {
        Some(url) => config.listen(url),
        None => config,
    }
}
