//! `policy`, `conflicts`, `token`, and the option `--after`.

use dhlrs::policy::PolicyBindings;
use dhlrs::{Error, RefusalKind, StoreAddress, StoreHandle, Token, View};
use dhlrs_bag::formats::text_to_json;
use dhlrs_path::{Pattern, PatternStep};

use crate::client::Client;
use crate::client::names::learn;
use crate::client::reports::status_of;
use crate::command::{ConflictsArgs, PolicyAction, StoreArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{remark, remark_lacking_conflicts};
use crate::render::{Names, conflict_lines, written};
use crate::values::target::{PatternTarget, StoreTarget};
use crate::write::outcome;

/// The maximum number of paths that the command checks in order to warn that a new policy's pattern matches a bag. The
/// node checks all matching paths, and logs its own warning.
const MATCHES_EXAMINED_MAX: usize = 1_000;

pub(crate) async fn policy(
    client: &Client,
    action: PolicyAction,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (PatternTarget { store, pattern }, name) = match action {
        PolicyAction::List(args) => return list_policies(client, &args.target, json, out).await,
        PolicyAction::Set { target, name, .. } => (target, Some(name)),
        PolicyAction::Rm { target, .. } => (target, None),
    };
    let store = client.store(&store);
    let address = format!("{}/{pattern}", store.address());
    let binding = async || {
        let all = store.policies().timeout(client.timeout()).await?;
        Ok::<_, Error>(all.into_iter().find(|own| own.pattern == pattern))
    };
    let write = match &name {
        Some(name) => store.set_policy(pattern.clone(), name.as_str()),
        None if binding().await?.is_some() => store.remove_policy(pattern.clone()),
        None => {
            return Err(
                Failure::new(FailureKind::Missing, format!("{address} has no policy"))
                    .hint("`dhlrs policy list '//STORE'` shows the patterns"),
            );
        }
    };
    let done = write.timeout(client.timeout()).await?;
    out.line(&written(&address, done.revision, json))?;
    if let Ok(Some(bound)) = binding().await
        && !bound.is_known
    {
        remark_unknown(bound.name.as_str(), json);
    }
    if name.is_some_and(|name| PolicyBindings::passes_over_bags(&pattern, &name)) {
        // The policy is already set, so a failed read only suppresses the note.
        _ = remark_bags(client, &store, &pattern, json).await;
    }
    Ok(Exit::Done)
}

/// Warns if the pattern matches a bag or seems likely to match one, because merge policies apply only to values.
async fn remark_bags(
    client: &Client,
    store: &StoreHandle,
    pattern: &Pattern,
    json: bool,
) -> Result<(), Error> {
    let query = store.query(pattern.clone()).view(View::Stored);
    let mut matches = query.timeout(client.timeout()).await?;
    let mut example = match pattern.steps().last() {
        Some(PatternStep::Any) => Some(format!("if {pattern} is meant to match records")),
        _ => None,
    };
    for _ in 0..MATCHES_EXAMINED_MAX {
        let Some(row) = matches.next().await? else {
            break;
        };
        example = row
            .value
            .is_none()
            .then(|| format!("{} is a bag", row.name));
        if example.is_some() {
            break;
        }
    }
    if let Some(example) = example {
        let hint = format!("{example}: bind the policy to the values, such as {pattern}.FIELD");
        remark(
            "policy_on_bag",
            "a policy merges only values, so a new bag at its path is refused",
            &hint,
            json,
        );
    }
    Ok(())
}

async fn list_policies(
    client: &Client,
    target: &StoreTarget,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    for bound in client
        .store(target)
        .policies()
        .timeout(client.timeout())
        .await?
    {
        let (pattern, name, known) = (bound.pattern.as_str(), bound.name, bound.is_known);
        if json {
            let pattern = text_to_json(pattern);
            out.line(&format!(
                r#"{{"pattern":{pattern},"policy":"{name}","known":{known}}}"#
            ))?;
            continue;
        }
        out.line(&format!("{pattern}\t{name}"))?;
        if !known {
            remark_unknown(name.as_str(), json);
        }
    }
    Ok(Exit::Done)
}

fn remark_unknown(name: &str, json: bool) {
    let message =
        format!("this node has no function `{name}`, so it shows concurrent values as a conflict");
    let hint = "the built-in policies are last, max, min, first, all and text; a Rust program can add others with StoreOptions::policy";
    remark("unknown_policy", &message, hint, json);
}

pub(crate) async fn conflicts(
    client: &Client,
    args: &ConflictsArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (target, prefix) = (&args.target.address, args.target.prefix.as_ref());
    let store = client.store(&target.store);
    let path = &target.path;
    if args.restore || args.dismiss {
        if let Some(prefix) = prefix {
            let message = format!("--restore and --dismiss need one store, not {prefix}");
            return Err(Failure::new(FailureKind::Usage, message)
                .hint("give the address that the listing prints"));
        }
        let write = if args.restore {
            store.restore_record(path)
        } else {
            store.dismiss_records(path)
        };
        let done = write
            .timeout(client.timeout())
            .outcome()
            .await
            .map_err(|cause| match cause.refusal() {
                Some(RefusalKind::Missing | RefusalKind::Exists) => Failure::from(cause)
                    .hint("`dhlrs conflicts '//STORE' --json` shows the removed records"),
                _ => cause.into(),
            })?;
        return outcome::print(&client.address(target).to_string(), &done, json, out);
    }
    let listing = match prefix {
        Some(prefix) => client.group(&target.store, prefix).conflicts(path).await,
        None => {
            store
                .conflicts(path)
                .timeout(client.timeout())
                .listing()
                .await
        }
    };
    let listing = listing.map_err(|cause| match cause.refusal() {
        Some(RefusalKind::Missing) => Failure::new(FailureKind::Missing, cause.message())
            .hint("`dhlrs ls` lists the existing bag nodes"),
        _ => cause.into(),
    })?;
    let conflicts = &listing.rows;
    let mut names = Names::default();
    let authors = conflicts.iter().flat_map(|own| &own.values);
    learn(client, &mut names, authors.map(|own| own.author)).await;
    for conflict in conflicts {
        out.line(&match json {
            true => conflict.to_json(&names),
            false => conflict_lines(conflict, &names),
        })?;
    }
    if !json && conflicts.iter().any(|conflict| conflict.record.is_some()) {
        remark(
            "removed_records",
            "records were removed while another replica edited them",
            "--json shows their content; with the address of a record, --restore writes the record back, and --dismiss discards it",
            json,
        );
    }
    if let Some(time) = listing.cut_time() {
        remark_lacking_conflicts(&time, json);
    }
    Ok(Exit::Done)
}

pub(crate) async fn token(
    client: &Client,
    args: &StoreArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let token = client.store(&args.target).token();
    let token = token.timeout(client.timeout()).await?;
    out.line(&match json {
        true => format!(r#"{{"token":"{token}"}}"#),
        false => token.to_string(),
    })?;
    Ok(Exit::Done)
}

/// Waits until the store has received all changes covered by the `--after` token. If the command addresses no
/// replicated store, waits on the `--via` node.
pub(crate) async fn reach(
    client: &Client,
    store: Option<&StoreTarget>,
    token: &Token,
) -> Result<(), Failure> {
    let reach_at = async |address: StoreAddress| {
        let reach = client.node().remote(&address).reach(token);
        reach.timeout(client.timeout()).await
    };
    let is = |reached: &Result<(), Error>, kind| {
        (reached.as_ref()).is_err_and(|cause| cause.refusal() == Some(kind))
    };
    let mut unsupported = None;
    if let Some(store) = store {
        let reached = reach_at(store.at(client.via())).await;
        if !is(&reached, RefusalKind::Unsupported) {
            return reached.map_err(not_reached);
        }
        unsupported = reached.err();
    }
    let status = status_of(client, client.via().clone()).await?;
    let stores = status.stores.iter();
    let replicated = stores.filter(|own| own.authority == "replicated");
    for name in replicated.filter_map(|own| own.name.parse().ok()) {
        let reached = reach_at(StoreAddress::new(client.via().clone(), name)).await;
        if !is(&reached, RefusalKind::Invalid) {
            return reached.map_err(not_reached);
        }
    }
    Err(unsupported.map_or_else(of_another_store, Failure::from))
}

fn not_reached(cause: Error) -> Failure {
    match cause.refusal() {
        Some(RefusalKind::Invalid) => of_another_store(),
        Some(RefusalKind::Timeout) => Failure::from(cause).hint(
            "connect this replica to a replica that has the events, or wait longer with --timeout; `dhlrs feeds` shows its peers",
        ),
        _ => cause.into(),
    }
}

fn of_another_store() -> Failure {
    let kind = FailureKind::Refused(RefusalKind::Invalid);
    Failure::new(kind, "the token belongs to another store")
        .hint("get the token from a replica of the same store: dhlrs token '//STORE'")
}
