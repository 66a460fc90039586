//! `rules`: checks, dry-runs and loads rule files, and explains their conclusions.

pub(crate) mod mirror;
pub(crate) mod rule_file;
mod why;

use std::{fmt::Write, path::Path as FilePath};

use dhlrs_bag::{
    Attributes, Bag, BagNode, Edit, Name, Snapshot, Text, Timestamp, Value,
    formats::{ReadLimits, TextEncoding, text_to_json, value_to_json},
};
use dhlrs_path::Path;
use dhlrs_rules::{Changes, Functions, Reasoner, Rules};
use dhlrs_store::{RULES_NODE, rules_facts, rules_read};
use dhlrs_wire::RefusalKind;
use dhlrs_wire::status_view::{HealthGrade, RulesView, STATUS};

use crate::client::Client;
use crate::command::RulesAction;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::note;
use crate::render::{counted, counted_as, written};
use crate::rules::rule_file::{invalid, parsed};
use crate::values::literal;
use crate::values::target::StoreTarget;

/// The failure kind when a store that the rules read is not available yet.
const NOT_YET: FailureKind = FailureKind::Refused(RefusalKind::Unavailable);

/// Validates the arguments before connecting to a node.
pub(crate) fn check(action: &RulesAction) -> Result<(), Failure> {
    match action {
        RulesAction::Load { file, encoding, .. } => parsed(file, *encoding).map(drop),
        RulesAction::WhyNot { fields, .. } => wanted("", fields).map(drop),
        _ => Ok(()),
    }
}

/// Runs the actions that do not need a node.
pub(crate) fn alone(action: &RulesAction, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    match action {
        RulesAction::Check { file, encoding } => {
            let rules = checked(file, *encoding)?;
            let (types, names) = (rules.types().len(), rules.names().count());
            let stores: Vec<String> = rules_read(&rules).iter().map(ToString::to_string).collect();
            out.line(&match json {
                true => {
                    let stores: Vec<String> =
                        stores.iter().map(|store| text_to_json(store)).collect();
                    format!(
                        r#"{{"types":{types},"rules":{names},"stores":[{}]}}"#,
                        stores.join(",")
                    )
                }
                false => format!(
                    "ok: {}, {}, which read {}",
                    counted(types as u64, "type"),
                    counted(names as u64, "rule"),
                    stores.join(", ")
                ),
            })?;
        }
        RulesAction::Run {
            file,
            encoding,
            stores,
        } => try_on(checked(file, *encoding)?, stores, json, out)?,
        _ => {}
    }
    Ok(Exit::Done)
}

/// Parses a rule file, and fails wherever `serve` would refuse its text for a new store.
fn checked(file: &FilePath, encoding: Option<TextEncoding>) -> Result<Rules, Failure> {
    let rules = parsed(file, encoding)?;
    rules.check_new().map_err(invalid)?;
    rules
        .check_functions(&Functions::new())
        .map_err(|unknown| {
            invalid(unknown).hint("only a Rust program can register functions for expressions")
        })?;
    warn(file, &rules);
    Ok(rules)
}

pub(crate) fn warn(file: &FilePath, rules: &Rules) {
    for warning in rules.warnings() {
        note(&format!("{}:{warning}", file.display()));
    }
}

fn try_on(rules: Rules, stores: &[String], json: bool, out: &mut Output) -> Result<(), Failure> {
    let mut facts = Changes::new();
    for option in stores {
        let (store, file) = option.split_once('=').ok_or_else(|| {
            Failure::new(
                FailureKind::Usage,
                format!("`{option}` does not specify a file"),
            )
            .hint("write STORE=FILE: field=field.json")
        })?;
        if !rules_read(&rules).iter().any(|read| read.as_str() == store) {
            let why = format!("the rules do not read the store {store}");
            return Err(Failure::new(FailureKind::Usage, why)
                .hint("the store name is the first part of `at \"STORE/PATTERN\"`"));
        }
        facts.extend(rules_facts(&rules, store, &exported(file)?));
    }
    let mut reasoner = Reasoner::new(rules, Functions::new()).map_err(invalid)?;
    reasoner.set_reacts(false);
    let since = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    let now = Timestamp::from_ns(i64::try_from(since.as_nanos()).unwrap_or(i64::MAX));
    let step = reasoner.step(now, facts);
    for mismatch in reasoner.misfits() {
        let times = counted(mismatch.count, "time");
        note(&format!(
            "{}, {times}: {}",
            mismatch.place, mismatch.example
        ));
    }
    reasoner
        .fact_warnings()
        .iter()
        .for_each(|warning| note(warning));
    for conclusion in step.conclusions {
        let fields = object(conclusion.new.unwrap_or_default().iter());
        out.line(&match json {
            true => format!(
                r#"{{"path":{},"fields":{fields}}}"#,
                text_to_json(&conclusion.path)
            ),
            false => format!("{}\t{fields}", conclusion.path),
        })?;
    }
    let names: Vec<String> = reasoner.rules().names().map(ToOwned::to_owned).collect();
    for rule in names {
        if let Some(status) = reasoner.status(&rule).filter(|status| status.matches > 0) {
            let matches = counted_as(status.matches, "match", "matches");
            out.line(&match json {
                true => format!(
                    r#"{{"rule":{},"matches":{}}}"#,
                    text_to_json(&rule),
                    status.matches
                ),
                false => format!("rule {rule} would react to {matches}"),
            })?;
        }
    }
    Ok(())
}

fn exported(file: &str) -> Result<Snapshot, Failure> {
    let unreadable = |cause: &dyn std::fmt::Display| {
        Failure::new(FailureKind::BadInput, format!("cannot be read: {cause}"))
            .at(file)
            .hint("`dhlrs export '//STORE' --typed -o FILE` writes such a file")
    };
    let bytes = std::fs::read(file).map_err(|cause| unreadable(&cause))?;
    let limits = ReadLimits::default();
    let read = match bytes.trim_ascii_start().starts_with(b"{\"$bag\"") {
        true => Bag::from_typed_json(&bytes, &limits),
        false => Bag::from_json(&bytes, &limits),
    };
    Ok(read.map_err(|cause| unreadable(&cause))?.snapshot())
}

fn object<'a>(fields: impl Iterator<Item = &'a (Text, Value)>) -> String {
    let fields =
        fields.map(|(name, value)| format!("{}:{}", text_to_json(name), value_to_json(value)));
    format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
}

pub(crate) async fn ask(
    client: &Client,
    action: &RulesAction,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    match action {
        RulesAction::Load {
            target,
            file,
            encoding,
            dry_run,
            skip,
            ..
        } => {
            let rules = parsed(file, *encoding)?;
            warn(file, &rules);
            load(client, target, &rules, (*dry_run, *skip), json, out).await
        }
        RulesAction::Why { target, .. } => why::why(client, target, json, out).await,
        RulesAction::WhyNot {
            target,
            rule,
            fields,
            ..
        } => {
            let arguments = wanted(rule, fields)?;
            let shown = asked(client, target, Path::ROOT, "why_not", arguments).await?;
            show(&shown, json, out, |text| explain_not(&shown, text))
        }
        RulesAction::Status { target, .. } => {
            let shown = asked(client, target, Path::ROOT, STATUS, Attributes::new()).await?;
            // A mirror also responds to this status request, with different fields. A parse error thus means "no
            // rules".
            let view: RulesView = shown.root().to_type().map_err(|_| without_rules(target))?;
            show(&shown, json, out, |text| write_status(&view, text))?;
            Ok(exit_of(view.health))
        }
        RulesAction::Check { .. } | RulesAction::Run { .. } => Ok(Exit::Done),
    }
}

async fn load(
    client: &Client,
    target: &StoreTarget,
    rules: &Rules,
    (dry_run, skip): (bool, bool),
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let text = rules.text().to_owned();
    let arguments = attributes([("text", Value::from(text.as_str()))]);
    let changes = asked(client, target, Path::ROOT, "trial", arguments).await;
    // New rules cannot be previewed if they read a store that the current rules do not read.
    let changes = match (changes, dry_run) {
        (Err(failure), false) if failure.kind() == NOT_YET => {
            note(&format!(
                "cannot determine the effect of the new rules: {failure}"
            ));
            None
        }
        (changes, _) => Some(changes?),
    };
    if let Some(changes) = changes {
        for warning in children(&changes.root(), "warnings") {
            if let Some(warning) = warning.value() {
                note(&warning.to_string());
            }
        }
        show(&changes, json, out, |text| tell_trial(&changes, skip, text))?;
    }
    if dry_run {
        return Ok(Exit::Done);
    }
    let store = client.store(target);
    let path = Path::parse(RULES_NODE)
        .map(Path::into_owned)
        .unwrap_or_default();
    let edit = Edit::Set {
        path,
        content: Some(Value::from(text.as_str()).into()),
        attributes: Some(match skip {
            true => attributes([("skip", Value::Bool(true))]),
            false => Attributes::new(),
        }),
        position: None,
        overwrite: false,
    };
    let done = store
        .transaction(vec![edit.into()])
        .timeout(client.timeout())
        .await?;
    out.line(&written(&store.address().to_string(), done.revision, json))?;
    Ok(Exit::Done)
}

fn attributes<const N: usize>(list: [(&str, Value); N]) -> Attributes {
    let list = list.into_iter();
    list.filter_map(|(name, value)| Some((Name::new(name).ok()?, value)))
        .collect()
}

/// Builds the arguments of `why-not`: the rule name and the required field values.
fn wanted(rule: &str, fields: &[String]) -> Result<Attributes, Failure> {
    let mut arguments = attributes([("rule", Value::from(rule))]);
    for field in fields {
        let wrong = || {
            Failure::new(
                FailureKind::Usage,
                format!("`{field}` must specify a field and a value"),
            )
            .hint("write VARIABLE.FIELD=VALUE, with a variable of the rule: w.well=w7")
        };
        let (name, value) = field.split_once('=').ok_or_else(wrong)?;
        let name = Some(name).filter(|name| name.contains('.'));
        let name = name
            .and_then(|name| Name::new(name).ok())
            .ok_or_else(wrong)?;
        arguments.insert(name, literal::parse(value, None)?);
    }
    Ok(arguments)
}

async fn asked(
    client: &Client,
    target: &StoreTarget,
    path: Path<'static>,
    question: &str,
    arguments: Attributes,
) -> Result<Bag, Failure> {
    let store = client.store(target);
    let read = store.read(path).reduced_by(question).arguments(arguments);
    let rows = read.timeout(client.timeout()).await;
    let rows = rows.map_err(|cause| match cause.refusal() {
        Some(RefusalKind::Unsupported) => without_rules(target),
        _ => cause.into(),
    })?;
    Ok(rows.into_bag().await?.unwrap_or_default())
}

fn without_rules(target: &StoreTarget) -> Failure {
    let why = format!("store {} has no rules", target.store);
    Failure::new(FailureKind::Refused(RefusalKind::Unsupported), why)
        .hint("`dhlrs status` shows the stores; --store NAME=rules:FILE creates a rule store")
}

pub(crate) fn show(
    shown: &Bag,
    json: bool,
    out: &mut Output,
    text: impl FnOnce(&mut String),
) -> Result<Exit, Failure> {
    if json {
        // Newlines inside strings are escaped, so only formatting is removed.
        out.line(&shown.root().to_json().0.replace('\n', ""))?;
        return Ok(Exit::Done);
    }
    let mut lines = String::new();
    text(&mut lines);
    for line in lines.lines() {
        out.line(line)?;
    }
    Ok(Exit::Done)
}

fn word(node: &BagNode<'_>, name: &str) -> String {
    let value = node.child(name).and_then(|child| child.value().cloned());
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// The children of the child `name`; none if that child is missing.
fn children<'a>(node: &BagNode<'a>, name: &str) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
    node.child(name).into_iter().flat_map(|bag| bag.children())
}

/// Formats a fact with its type, address and fields, as in `Well field/wells.w7 {"level":1.4}`.
fn witness(fact: &BagNode<'_>) -> String {
    let [kind, store, path] = ["type", "store", "path"].map(|name| word(fact, name));
    let place = match store.is_empty() {
        true => path,
        false => format!("{store}/{path}"),
    };
    let fields: Vec<(Text, Value)> = children(fact, "fields")
        .filter_map(|field| Some((Text::new(field.label().as_str()), field.value()?.clone())))
        .collect();
    let words = [kind, place, object(fields.iter())];
    let words = words.into_iter().filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

fn explain_not(shown: &Bag, text: &mut String) {
    let root = shown.root();
    let below = |name: &str| children(&root, name);
    for condition in below("conditions") {
        let [line, matches] = ["line", "matches"].map(|name| word(&condition, name));
        let _ = writeln!(text, "line {line}: {matches} pass");
    }
    for none in below("obstacle") {
        let kind = none.value().map(ToString::to_string).unwrap_or_default();
        let _ = writeln!(text, "no fact {kind} has the required values");
    }
    for (name, what) in [("in_the_way", "in the way"), ("nearest", "the nearest")] {
        let found = root.child(name).and_then(|found| found.child("facts"));
        for fact in found.into_iter().flat_map(|facts| facts.children()) {
            let _ = writeln!(text, "{what}: {}", witness(&fact));
        }
    }
    for failed in below("failed") {
        let values = children(&failed, "values").zip(children(&failed, "types"));
        let values: Vec<String> = values
            .filter_map(|(value, kind)| {
                let value = value_to_json(value.value()?);
                Some(format!("{value} ({})", kind.value()?))
            })
            .collect();
        let test = word(&failed, "test");
        let _ = writeln!(text, "fails: {test}, with {}", values.join(" and "));
    }
    for field in below("unconverted") {
        let stored = field
            .child("stored")
            .and_then(|own| own.value().map(value_to_json));
        let (name, stored) = (field.label().as_str(), stored.unwrap_or_default());
        let kind = word(&field, "type");
        let _ = writeln!(
            text,
            "{name} is stored as {stored}, which cannot be converted to {kind}"
        );
    }
    if let Some(Value::Int(cut)) = shown.get("loops_cut") {
        let cut = counted_as(cut.unsigned_abs(), "match was", "matches were");
        let _ = writeln!(
            text,
            "{cut} cut as a loop: a rule reacts to the result of its own write only with `again`"
        );
    }
    if root.child("obstacle").is_none() && text.lines().count() == below("conditions").count() {
        let _ = writeln!(text, "nothing is in the way: the rule matches");
    }
    for remark in ["halted", "waits"] {
        if root.child(remark).is_some() {
            let _ = writeln!(text, "{}", word(&root, remark));
        }
    }
}

pub(crate) const fn exit_of(health: HealthGrade) -> Exit {
    match health {
        HealthGrade::Healthy => Exit::Done,
        HealthGrade::Degraded | HealthGrade::Failed => Exit::Missing,
    }
}

fn write_status(view: &RulesView, text: &mut String) {
    let reacts = if view.reacts {
        "reacts here"
    } else {
        "does not react here"
    };
    let _ = writeln!(text, "{}, {reacts}", view.health);
    if let (Some(other), Some(node)) = (&view.reacts_at, &view.node) {
        let _ = writeln!(text, "    reacts={other}, and this node is {node}");
    }
    for problem in &view.problems {
        let _ = writeln!(text, "    {problem}");
    }
    for warning in &view.warnings {
        let _ = writeln!(text, "warning: {warning}");
    }
    if view.catching_up {
        text.push_str(
            "a replica is catching up: the calls of new matches wait until it has finished\n",
        );
    }
    for (name, revision) in &view.sources {
        let age = view.ages.iter().find(|(store, _)| store == name);
        let age = age
            .map(|(_, ms)| format!(", {ms} ms old"))
            .unwrap_or_default();
        let _ = writeln!(text, "reads {name} at revision {revision}{age}");
    }
    for (name, rule) in &view.rules {
        let _ = write!(text, "rule {name}: {}", rule.state);
        for (count, one, many) in [
            (rule.matches, "match", "matches"),
            (rule.due, "due", "due"),
            (rule.pending, "call pending", "calls pending"),
            (rule.failed, "failed", "failed"),
            (rule.loops_cut, "loop cut", "loops cut"),
            (rule.dropped_writes, "write dropped", "writes dropped"),
            (rule.missed_calls, "call missed", "calls missed"),
        ] {
            if let Some(count @ 1..) = count {
                let _ = write!(text, ", {}", counted_as(count, one, many));
            }
        }
        if let Some(error) = &rule.last_error {
            let _ = write!(text, "; last error: {error}");
        }
        text.push('\n');
        if let Some(reason) = &rule.reason {
            let _ = writeln!(text, "    {reason}");
        }
    }
    for (name, function) in &view.functions {
        let workers = function
            .workers
            .map(|count| counted(count, "worker") + ", ");
        let _ = writeln!(
            text,
            "function {name}: {}{}, {}, the last took {} ms, the longest {} ms",
            workers.unwrap_or_default(),
            counted(function.calls, "call"),
            counted(function.failures, "failure"),
            function.last_ms,
            function.max_ms
        );
    }
    for mismatch in &view.misfits {
        let times = counted(mismatch.count, "time");
        let _ = writeln!(text, "{}, {times}: {}", mismatch.place, mismatch.example);
    }
}

fn tell_trial(shown: &Bag, skips: bool, text: &mut String) {
    let root = shown.root();
    let items = |path: &str| shown.get(path).and_then(Value::as_list).unwrap_or_default();
    for (name, what) in [("new", "comes"), ("changed", "changes"), ("gone", "goes")] {
        for rule in items(&format!("rules.{name}")) {
            let _ = writeln!(text, "rule {rule} {what}");
        }
    }
    if let Some(Value::Int(count @ 1..)) = shown.get("repeated.count").filter(|_| !skips) {
        let _ = writeln!(
            text,
            "{} can repeat; --skip prevents that",
            counted(count.unsigned_abs(), "reaction")
        );
        for reaction in items("repeated.first") {
            let _ = writeln!(text, "    {reaction}");
        }
    }
    for name in ["new", "changed", "gone"] {
        let Some(own) = root.child(name) else {
            continue;
        };
        let _ = writeln!(
            text,
            "{} {name}",
            counted(word(&own, "count").parse().unwrap_or(0), "conclusion")
        );
        if let Some(Value::List(first)) = own.child("first").and_then(|first| first.value()) {
            for path in first.items() {
                let _ = writeln!(text, "    {path}");
            }
        }
    }
    for rule in children(&root, "reactions") {
        let [then, now] = ["matches", "matches_now"].map(|name| word(&rule, name));
        let _ = writeln!(
            text,
            "rule {}: {} now, {then} with the new rules",
            rule.label().as_str(),
            counted_as(now.parse().unwrap_or(0), "match", "matches")
        );
        let is_new = items("rules.new").contains(&rule.label().as_str().into());
        if is_new && then != "0" && !skips {
            text.push_str(
                "    a new rule holds its calls and writes for existing matches in `old`\n",
            );
        }
    }
    if let Some(stopped) = &root.child("stopped") {
        for rule in stopped.children() {
            let name = rule.label().as_str();
            let _ = writeln!(text, "rule {name} will stop: {}", word(stopped, name));
        }
    }
}
