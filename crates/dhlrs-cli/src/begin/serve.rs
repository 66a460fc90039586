//! `serve`: runs a node and its stores until a signal stops it.

mod capacity;
pub(crate) mod cluster;
pub(crate) mod functions;
pub(crate) mod http;
pub(crate) mod reloading;
pub(crate) mod store_options;
pub(crate) mod topics;

use std::path::Path;

use dhlrs::cluster::{hide_from_git, host_name};
use dhlrs::{Identity, Node, NodeBuilder, PublicKey, Setup};
use dhlrs_bag::formats::text_to_json;
use dhlrs_path::NodeName;
use dhlrs_storage::file_names::{FORMAT, IDENTITY};
use dhlrs_wire::access::PrincipalKind;
use dhlrs_wire::{AuthorStanding, ControlStanding, RefusalKind};

use crate::begin::serve::functions::with_functions;
use crate::begin::serve::http::Server;
use crate::begin::serve::reloading::Reloading;
use crate::begin::serve::store_options::{stores, template, with_limits};
use crate::begin::serve::topics::with_brokers;
use crate::client::{identity_file, node_name};
use crate::command::{DEFAULT_URL, ServeArgs};
use crate::directory;
use crate::error::{Exit, Failure, FailureKind};
use crate::maintenance::version;
use crate::output::Output;
use crate::output::notes::{note, remark};
use crate::process::second_signal;
use crate::process::signals::Stop;
use crate::process::systemd;
use crate::render::principals::trusted_text;
use crate::values::binding::Allowed;

const DEFAULT_PROCESS: &str = "main";

pub(crate) async fn serve(
    mut args: ServeArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    // Registered first, so that an early signal is not lost.
    let stop = Stop::new()?;
    second_signal::ends_the_process()?;
    if !args.memory {
        let dir = directory::given_or_default(args.data.take(), args.name.as_ref());
        directory::check(&dir, &args, json)?;
        args.data = Some(dir);
    }
    let is_new = (args.data.as_ref()).is_some_and(|dir| !dir.join(FORMAT).exists());
    let root_key = args.root_key.as_deref().map(root_key).transpose()?;
    let root = root_key.as_ref().map(Identity::key);
    let files = Reloading::open(&args)?;
    let http = Server::open(&args, &files).await?;
    if let Some(dir) = &args.data {
        hide_from_git(dir);
    }
    let name = tokio::select! {
        name = name(&args, &files, json) => name?,
        () = Stop::new()?.asked() => return Ok(Exit::Done),
    };
    let node = builder(&args, &files, name, root_key)?.start().await?;
    dhlrs::NodeHandle::from(&node)
        .report_commit(version::commit())
        .await;
    match &args.data {
        Some(dir) => directory::announce(dir, is_new),
        None => note("everything is kept in memory, and is lost when this process exits"),
    }
    let has_joined = args
        .data
        .as_deref()
        .is_some_and(|dir| matches!(dhlrs::joined_name(dir), Ok(Some(_))));
    let mut is_root = args.templates().next().is_some();
    for store in node.status_of(None).await?.stores {
        if store.authority == "replicated" {
            let control = match node.store(&store.name).await?.control().await {
                Ok(control) => Some(control.standing),
                Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => None,
                // On a full disk, the store only serves reads and does not report its root key.
                Err(cause) if cause.refusal() == Some(RefusalKind::Unavailable) => {
                    is_root = true;
                    continue;
                }
                Err(cause) => return Err(cause.into()),
            };
            let is_own = root.is_some() && root == control.map(|control| control.root);
            is_root |= is_own;
            // The root-key node grants itself write access once it has heard from its peers.
            // The hint does not apply to a node whose rights come from an access file.
            if !(is_own || has_joined || args.access.is_some() && control.is_none()) {
                say_who_writes(&store.name, &node.key(), control);
            }
        }
    }
    if let Some(root) = root.filter(|_| !is_root) {
        let why = format!("no store of this node has the root key {root}");
        let hint = "add --store NAME=replicated, or leave --root-key out";
        return Err(Failure::new(FailureKind::Usage, why).hint(hint));
    }
    #[cfg(feature = "_planted-faults")]
    plant_failure(&(&node).into());
    let urls = node.listen_urls();
    let http_url = http.url();
    let serving = http.serve((&node).into());
    say_who_may_connect(&args, &(&node).into());
    say_ready(
        node.name(),
        &node.key(),
        urls.into_iter().chain(http_url),
        json,
        out,
    );
    systemd::notify_ready("serving");
    let reloading = files.follow((&node).into());

    // In-flight requests are still answered while the node shuts down.
    let running = async {
        tokio::select! {
            biased;
            why = node.stopped() => return Err(Failure::new(FailureKind::Node(why.kind()), why.to_string())),
            () = stop.asked_or_let_go(args.until_stdin_ends) => {}
        }
        node.shutdown().await;
        Ok(Exit::Done)
    };
    tokio::select! {
        never = serving => match never {},
        never = reloading => match never {},
        ended = running => ended,
    }
}

/// Like the log, these lines are dropped if they cannot be written: they often share its file.
fn say_ready(
    name: &NodeName,
    key: &PublicKey,
    mut urls: impl Iterator<Item = String>,
    json: bool,
    out: &mut Output,
) {
    let said = urls.try_for_each(|url| out.line(&ready_line(name, key, &url, json)));
    if said.and_then(|()| out.flush()).is_err() {
        // Otherwise the buffered lines would fail the command when it ends.
        *out = Output::new();
    }
}

#[cfg(feature = "_planted-faults")]
fn plant_failure(node: &dhlrs::NodeHandle) {
    if std::env::var_os("DHLRS_PLANTED_FAULT").is_some_and(|fault| fault == "end-a-task") {
        tokio::spawn(node.supervisor().service("a planted task", async {}));
    }
}

fn ready_line(name: &NodeName, key: &PublicKey, url: &str, json: bool) -> String {
    if !json {
        return format!("ready {name} {key} {url}");
    }
    let (name, url) = (text_to_json(name.as_str()), text_to_json(url));
    format!(r#"{{"ready":{{"node":{name},"key":"{key}","url":{url}}}}}"#)
}

fn say_who_may_connect(args: &ServeArgs, node: &dhlrs::NodeHandle) {
    if args.allow.contains(&Allowed::Any) {
        note(
            "--allow any lets everybody who reaches a listener read and write the stores of this node",
        );
    }
    for principal in node.trusted() {
        if principal.kind() != PrincipalKind::Own {
            note(&format!(
                "trusted without a line in the access file: {}",
                trusted_text(&principal)
            ));
        }
    }
}

fn say_who_writes(store: &str, key: &PublicKey, control: Option<ControlStanding>) {
    match control {
        None => note(&format!(
            "store {store} has no root key: every connected node may write to it, and its history is never compacted"
        )),
        Some(control) if control.author == AuthorStanding::NotGranted => note(&format!(
            "store {store} can only be read here until its root key lets this node write: dhlrs grant '//{store}' {key}"
        )),
        Some(_) => {}
    }
}

// A mistyped file name must not create a new root key.
fn root_key(file: &Path) -> Result<Identity, Failure> {
    if !file.exists() {
        return Err(Failure::new(FailureKind::File, "there is no such key file")
            .at(file.display())
            .hint(format!(
                "`dhlrs key --identity {}` creates one",
                file.display()
            )));
    }
    Identity::load_or_create(file).map_err(|cause| {
        // The usual hint is to create a new key, but a store's root key cannot be replaced.
        Failure::new(
            FailureKind::Identity,
            "the root key cannot be used: other users can read the file, or it contains no key",
        )
        .at(file.display())
        .hint("`chmod 600` the file, or restore it from a copy; no other key can replace the root key")
        .caused_by(cause)
    })
}

/// Returns the node's name, after redeeming the invitation of `--join` if there is one.
async fn name(args: &ServeArgs, files: &Reloading, json: bool) -> Result<NodeName, Failure> {
    let joined = match (&args.data, &args.join) {
        (Some(dir), Some(invitation)) => {
            let joining = dhlrs::join_with(dir, invitation, |client| {
                with_transports(client, args, files)
            });
            Some(
                joining
                    .await
                    .map_err(|failure| match failure.kind().exit() {
                        Exit::Unreachable => failure
                            .hint("run the command again when the inviting node can be reached; if its address is \
                             wrong, create a new invitation with `dhlrs invite --url`"),
                        _ => failure,
                    })?,
            )
        }
        (Some(dir), None) => dhlrs::joined_name(dir)?,
        (None, _) => None,
    };
    if let Some((given, joined)) = args
        .name
        .as_ref()
        .zip(joined.as_ref())
        .filter(|(given, joined)| given != joined)
    {
        remark(
            "other_name",
            &format!(
                "the inviting node knows this node as {joined}, so it will not route requests to the name {given}"
            ),
            "leave out --name",
            json,
        );
    }
    let saved = args.data.as_ref().map(Setup::read).transpose()?;
    args.name
        .clone()
        .or(joined)
        .or_else(|| saved?.name())
        .map_or_else(|| node_name(&host_name(), DEFAULT_PROCESS), Ok)
}

fn builder(
    args: &ServeArgs,
    files: &Reloading,
    name: NodeName,
    root_key: Option<Identity>,
) -> Result<NodeBuilder, Failure> {
    let mut builder = Node::builder(name).restored(args.restored);
    if let Some(dir) = &args.data {
        builder = builder.data_dir(dir);
    }
    if let Some(time) = args.keep_history {
        builder = builder.keep_history(time);
    }
    let default = [DEFAULT_URL.to_owned()];
    let listen = if args.listen.is_empty() {
        default.as_slice()
    } else {
        args.listen.as_slice()
    };
    if let Some(key) = root_key {
        builder = builder.root_key(key);
    }
    extended(builder, args, files, listen)
}

/// Applies the options that standalone nodes and cluster members share.
fn extended(
    mut builder: NodeBuilder,
    args: &ServeArgs,
    files: &Reloading,
    listen: &[String],
) -> Result<NodeBuilder, Failure> {
    let stores = stores(args)?;
    for url in listen {
        builder = builder.listen(url);
    }
    for url in &args.connect {
        builder = builder.connect(url);
    }
    for allow in &args.allow {
        builder = match allow {
            Allowed::Any => builder.allow_any(),
            Allowed::Key(allow) => builder.allow(allow.key, allow.name.clone()),
        };
    }
    for key in &args.admin {
        builder = builder.admin(*key);
    }
    if let Some(wait) = args.evict_after {
        builder = builder.evict_after_ms(u64::try_from(wait.as_millis()).unwrap_or(u64::MAX));
    }
    for options in stores {
        builder = builder.store(options);
    }
    for option in args.templates() {
        builder = builder.template(template(args, option));
    }
    builder = with_functions(builder, args)?;
    #[cfg(feature = "_planted-faults")]
    if std::env::var_os("DHLRS_PLANTED_FAULT").is_some_and(|fault| fault == "skip-log-replay") {
        builder = builder.skip_log_replay();
    }
    if let Some(file) = &args.access {
        builder = builder.access_file(file);
    }
    if let Some(key) = user_key(args)? {
        builder = builder.first_admin(key);
    }
    if args.relay {
        builder = builder.relay(true);
    }
    builder = builder
        .require_auth(args.require_auth)
        .memory_limit(files.capacity.memory);
    with_transports(builder.store_defaults(with_limits(args)), args, files)
}

/// Returns the user's key, which is created if necessary. `None`: the user has no usable key, as in a container.
fn user_key(args: &ServeArgs) -> Result<Option<PublicKey>, Failure> {
    let creates_file = args.access.as_ref().is_some_and(|file| !file.exists());
    let failure = match identity_file::of_user(None, !creates_file) {
        Ok(user) => return Ok(Some(Identity::from_seed(user.to_bytes()).key())),
        Err(_) if !creates_file => return Ok(None),
        Err(failure) if identity_file::is_expected() => return Err(failure),
        Err(failure) => failure,
    };
    let way_in = match (&args.member.cluster, &args.data) {
        (Some(_), _) => "run `dhlrs access add` with $DHLRS_SECRET".to_owned(),
        (None, Some(dir)) => format!(
            "run `dhlrs access add` with --identity {}",
            dir.join(IDENTITY).display()
        ),
        (None, None) => "edit the file".to_owned(),
    };
    note(&format!(
        "cannot add a first admin to a new access file ({failure}); to add a key, {way_in}"
    ));
    Ok(None)
}

fn with_transports(
    builder: NodeBuilder,
    args: &ServeArgs,
    files: &Reloading,
) -> Result<NodeBuilder, Failure> {
    Ok(with_brokers(builder, args)?
        .web_socket(files.web_socket.clone())
        .links_max(files.capacity.links))
}
