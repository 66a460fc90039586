//! Dispatches each command to its handler.

use dhlrs::StoreHandle;
use tokio::signal::ctrl_c;

use crate::arguments::misplaced::check_order;
use crate::arguments::{home, mix_ups};
use crate::begin::serve::{self, cluster};
use crate::begin::{demo, key, status, wait};
use crate::client::Client;
use crate::command::{
    Cli, ClusterAction, ClusterArgs, Command, DraftsAction, RecordAction, SearchArgs,
};
use crate::error::refusal::OUTCOME_UNKNOWN_HINT;
use crate::error::{Exit, Failure, FailureKind, broke_off};
use crate::maintenance::{
    attachments, backup, checkpoint, completions, members, recover, restore, setup, verify, version,
};
use crate::node_admin::{access, forward, invite, store};
use crate::output::Output;
use crate::program::misread;
use crate::read::{export, fetch, follow, history, rows, search, stores, watch};
use crate::replicated::{conflicts, control, radio, record, replica, sync};
use crate::resolved;
use crate::rules::{self, mirror};
use crate::write::{
    add, attach, edit, expiry, import, lock, remove_where, set, stream, transaction,
};

/// Executes a command.
pub(crate) async fn act(cli: Cli) -> Result<Exit, Failure> {
    let Cli { json, mut command } = cli;
    if let Command::Serve(args) = &mut command {
        home::expand(args, json)?;
    }
    mix_ups::note(&command, json);
    let mut out = Output::new();
    let exit = match command {
        Command::Demo(args) => demo::demo(args, json, &mut out).await?,
        Command::Serve(args) if args.member.cluster.is_some() => {
            cluster::serve(*args, json, &mut out).await?
        }
        Command::Serve(args) => serve::serve(*args, json, &mut out).await?,
        Command::Cluster(ClusterArgs {
            action: ClusterAction::Recover { dir },
        }) => recover::recover(&dir, json, &mut out)?,
        Command::Backup(ref args) if let Some(data) = args.data() => {
            backup::local(data, args.target(), json, &mut out)?
        }
        Command::Log(ref args) if let Some(dir) = &args.from => {
            check_queries(&command)?;
            history::log_of_files(dir, args, json, &mut out)?
        }
        Command::Setup(args) => setup::setup(args, json, &mut out)?,
        Command::Verify(args) => verify::verify(&args, json, &mut out)?,
        Command::Rules(args) if args.action.client().is_none() => {
            rules::alone(&args.action, json, &mut out)?
        }
        Command::Radio(args) => radio::radio(&args, json, &mut out)?,
        Command::Key(args) => key::key(&args, json, &mut out)?,
        Command::Version { verbose } => version::version(verbose, json, &mut out)?,
        Command::Completions { shell, man } => completions::completions(shell, man, &mut out)?,
        command => ask(command, json, &mut out).await?,
    };
    // A full pipe must not block the thread that waits for Ctrl-C.
    let flushed = tokio::task::spawn_blocking(move || out.flush()).await;
    match flushed.unwrap_or_else(|cause| Err(broke_off("printing", &cause))) {
        // An earlier failure takes precedence over a flush error.
        Err(failure) if exit == Exit::Done => Err(failure),
        _ => Ok(exit),
    }
}

// Runs a command that needs a node. Arguments are validated locally before connecting.
async fn ask(command: Command, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let Some(args) = command.client() else {
        return Err(Failure::new(
            FailureKind::Bug,
            "this build has no such command",
        ));
    };
    check_queries(&command)?;
    match &command {
        Command::Get(args) => follow::check(&args.exec)?,
        Command::Ls(args) => stores::check(args)?,
        Command::Rm(args) => remove_where::check_removal(args)?,
        Command::Set(args) => set::check(args)?,
        Command::Append(args) => add::check_append(args)?,
        Command::Import(args) => {
            check_order("import", &args.target, &args.file)?;
            import::check(args)?;
        }
        Command::Export(args) => export::check(args)?,
        Command::Drafts(args) => replica::check_drafts(args)?,
        Command::Emit(args) => replica::check_emit(args)?,
        Command::Control(args) => control::check(args)?,
        Command::Record(args) => record::check(args)?,
        Command::Rules(args) => rules::check(&args.action)?,
        Command::Attach(args) => {
            check_order("attach", &args.target, &args.file)?;
            attach::check(args)?;
        }
        #[cfg(feature = "meshlog")]
        Command::Meshlog(args) => drop(crate::replicated::meshlog::mesh(args)?),
        #[cfg(not(feature = "meshlog"))]
        Command::Meshlog(_) => {
            let message = "this program was built without the feature `meshlog`";
            return Err(Failure::new(FailureKind::Usage, message)
                .hint("build it with `--features meshlog`"));
        }
        _ => {}
    }
    let client = tokio::select! {
        client = Client::connect(args, command.waits_for_node(), json) => client?,
        Ok(()) = ctrl_c() => return Err(interrupted(&command)),
    };
    if let Command::Lock(args) = &command {
        return lock::lock(client, args, json).await;
    }
    let (stopped, handles_signals) = (interrupted(&command), command.handles_signals());
    let result = tokio::select! {
        result = ask_client(&client, command, json, out) => result,
        Ok(()) = ctrl_c(), if !handles_signals => Err(stopped),
    };
    // Close the connection even after Ctrl-C, so that the node can discard this client's state.
    client.close().await;
    result
}

// Rejects `?attribute` for commands that need a bag node: an attribute has no children, position or resolver.
fn check_queries(command: &Command) -> Result<(), Failure> {
    let targets = match command {
        Command::Ls(_) => [command.path(), None],
        Command::Tree(args) => [Some(&args.target), None],
        Command::Expire(args) => [Some(&args.target), None],
        Command::Lock(args) => [Some(&args.target), None],
        Command::Restore(args) => [Some(&args.target), None],
        Command::Append(args) => [Some(&args.target), None],
        Command::Conflicts(args) => [Some(&args.target.address), None],
        Command::Export(args) => [Some(&args.target), None],
        Command::Transaction(args) => [Some(&args.target), None],
        Command::Import(args) => [Some(&args.target), None],
        Command::Invalidate(args) | Command::Refresh(args) | Command::Materialise(args) => {
            [Some(&args.target), None]
        }
        Command::Mv(args) => [Some(&args.target), Some(&args.to)],
        Command::Rename(args) => [Some(&args.target), None],
        Command::Log(args) if !args.siblings => [command.path(), None],
        Command::Attach(args) => [Some(&args.target), None],
        Command::Fetch(args) => [Some(&args.target), None],
        _ => [None, None],
    };
    let mut targets = targets.into_iter().flatten();
    let Some(target) = targets.find(|target| target.path.query().is_some()) else {
        return Ok(());
    };
    Err(Failure::new(
        FailureKind::Usage,
        format!("`{}` refers to an attribute, but this command requires a bag node", target.path),
    )
    .hint("leave out the ?attribute suffix; get, attrs, query, set and rm accept attributes: dhlrs get 'ADDRESS?attribute'"))
}

async fn ask_client(
    client: &Client,
    command: Command,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    if let Some(token) = command.client().and_then(|args| args.after.as_ref()) {
        conflicts::reach(client, command.store(), token).await?;
    }
    let misread = misread::Misread::of(client, &command).await;
    misread.explain(run(client, command, json, out).await, json)
}

async fn run(
    client: &Client,
    command: Command,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    match command {
        Command::Get(args) if args.follow => follow::follow(client, &args, json, out).await,
        Command::Get(args) => rows::get(client, &args, json, out).await,
        Command::Ls(args) => rows::ls(client, &args, json, out).await,
        Command::Tree(args) => rows::tree(client, &args, json, out).await,
        Command::Attrs(args) => rows::attrs(client, &args, json, out).await,
        Command::Query(args)
            if args.search != SearchArgs::default() || args.target.prefix.is_some() =>
        {
            search::query(client, &args, json, out).await
        }
        Command::Query(args) => rows::query(client, &args, json, out).await,
        Command::Status(_) => status::status(client, json, out).await,
        Command::Access(args) => access::access(client, args.action, json, out).await,
        Command::Forward(args) => forward::forward(client, &args, json, out).await,
        Command::Store(args) if args.action == "rm" => {
            store::remove(client, args.store.name, json, out).await
        }
        Command::Store(args) => store::add(client, args.store, json, out).await,
        Command::Invite(args) => invite::invite(client, args, json, out).await,
        Command::Wait(args) => wait::wait(client, &args).await,
        Command::Set(args) if args.stdin => stream::set_lines(client, &args, json, out).await,
        Command::Set(args) => set::set(client, args, json, out).await,
        Command::Expire(args) => expiry::expire(client, &args, json, out).await,
        Command::Backup(args) => backup::remote(client, args.target(), json, out).await,
        Command::Restore(args) => restore::restore(client, args, json, out).await,
        Command::Add(args) => add::add(client, args, json, out).await,
        Command::Append(args) => add::append(client, args, json, out).await,
        Command::Policy(args) => conflicts::policy(client, args.action, json, out).await,
        Command::Conflicts(args) => conflicts::conflicts(client, &args, json, out).await,
        Command::Token(args) => conflicts::token(client, &args, json, out).await,
        Command::Rm(args) => edit::rm(client, args, json, out).await,
        Command::Mv(args) => edit::mv(client, args, json, out).await,
        Command::Rename(args) => edit::rename(client, args, json, out).await,
        Command::Invalidate(args) => {
            resolved::write(client, args, StoreHandle::invalidate, json, out).await
        }
        Command::Refresh(args) => resolved::refresh(client, args, json, out).await,
        Command::Materialise(args) => {
            resolved::write(client, args, StoreHandle::materialise, json, out).await
        }
        Command::Watch(args) => watch::watch(client, args, json, out).await,
        Command::Import(args) => import::import(client, args, json, out).await,
        Command::Export(args) if args.follow => follow::export(client, &args, json, out).await,
        Command::Export(args) => export::export(client, args, json, out).await,
        Command::Transaction(args) => transaction::transaction(client, args, json, out).await,
        Command::Sync(args) => sync::sync(client, &args, json, out).await,
        Command::Feeds(args) => replica::feeds(client, &args, json, out).await,
        Command::Grant(args) => control::grant(client, args, json, out).await,
        Command::Revoke(args) => control::revoke(client, &args, json, out).await,
        Command::Evict(args) => control::evict(client, &args, json, out).await,
        Command::Control(args) => control::control(client, &args, json, out).await,
        Command::Log(args) => history::log(client, &args, json, out).await,
        Command::Drafts(args) => replica::drafts(client, &args, json, out).await,
        Command::Emit(args) => replica::emit(client, args, json, out).await,
        Command::Record(args) => record::record(client, args, json, out).await,
        Command::Rules(args) => rules::ask(client, &args.action, json, out).await,
        Command::Cluster(args) => members::ask(client, &args.action, json, out).await,
        Command::Mirror(args) if args.accept => {
            mirror::accept(client, &args.store.target, json, out).await
        }
        Command::Mirror(args) => mirror::status(client, &args.store.target, json, out).await,
        Command::Attach(args) => attach::attach(client, args, json, out).await,
        Command::Fetch(args) => fetch::fetch(client, args, json, out).await,
        Command::Attachments(args) => attachments::attachments(client, &args, json, out).await,
        Command::Checkpoint(args) => checkpoint::checkpoint(client, &args, json, out).await,
        #[cfg(feature = "meshlog")]
        Command::Meshlog(args) => {
            crate::replicated::meshlog::bridge(client, &args, json, out).await
        }
        #[cfg(not(feature = "meshlog"))]
        Command::Meshlog(_) => Ok(Exit::Done),
        Command::Demo(_)
        | Command::Serve(_)
        | Command::Radio(_)
        | Command::Key(_)
        | Command::Setup(_)
        | Command::Verify(_)
        | Command::Lock(_)
        | Command::Version { .. }
        | Command::Completions { .. } => Ok(Exit::Done),
    }
}

/// Builds the failure for a command interrupted by Ctrl-C.
pub(crate) fn interrupted(command: &Command) -> Failure {
    let failure = Failure::new(FailureKind::Interrupted, "interrupted");
    match command {
        Command::Watch(_) => {
            failure.hint("to continue after the last line, add --from REV, where REV is its revision plus 1")
        }
        Command::Set(args) if args.stdin => {
            failure.hint("acknowledged lines are stored; send the rest again")
        }
        Command::Backup(_) => failure.hint("the backup is incomplete, and no node can open it: delete it"),
Command::Restore(_) => failure.hint("run the command again with the same --at: it writes only the difference"),
Command::Import(_) => {
            failure.hint("run the command again: bag nodes that are already imported are merged, not duplicated")
        }
        Command::Attach(_) | Command::Fetch(_) => {
            failure.hint("run the command again: the node keeps the pieces already transferred")
        }
        Command::Record(args) if matches!(args.action, RecordAction::Show | RecordAction::Export) => failure,
        Command::Drafts(args) if args.action != DraftsAction::List => failure.hint(
            "the command may or may not have taken effect: `dhlrs drafts list` shows the remaining drafts",
        ),
        Command::Set(_)
        | Command::Add(_)
        | Command::Append(_)
        | Command::Rm(_)
        | Command::Mv(_)
        | Command::Rename(_)
        | Command::Transaction(_)
        | Command::Emit(_)
        | Command::Record(_)
        | Command::Materialise(_) => {
            failure.hint(OUTCOME_UNKNOWN_HINT)
        }
        _ => failure,
    }
}
