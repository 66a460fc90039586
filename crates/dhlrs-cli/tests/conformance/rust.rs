//! The steps as calls of a handle, over a link.

use std::io::Cursor;
use std::time::Duration;

use dhlrs::files::{Export, Import, OutputFormat};
use dhlrs::{
    Content, Decimal, Edit, Error, Node, Note, Position, ServerTime, StoreHandle, WriteOutcome,
};
use dhlrs_bag::{GuardedEdit, Label, Precondition};
use dhlrs_process_testkit::PATIENCE;
use serde_json::{Value as Json, json};
use tokio::runtime::Runtime;

use crate::server::Servers;
use crate::step::{Failure, Op, Step, hours, last_label, text};
use crate::suite;

#[test]
fn all_cases_pass() {
    let servers = Servers::start();
    let runtime = Runtime::new().unwrap();
    let [main, peer] = [
        ("client/main", &servers.main),
        ("client/peer", &servers.peer),
    ]
    .map(|(name, server)| {
        let node = Node::builder(name.parse().unwrap())
            .client(true)
            .connect(&server.url);
        let node = runtime.block_on(Box::pin(node.start())).unwrap();
        runtime.block_on(node.connected(PATIENCE)).unwrap();
        node
    });
    suite::passes(
        "rust",
        |_| true,
        &servers,
        |server, store, step| {
            let node = if server.name == servers.peer.name {
                &peer
            } else {
                &main
            };
            let store = node.handle(&format!("{}/{store}", server.name).parse().unwrap());
            runtime
                .block_on(Box::pin(execute(&store, step)))
                .map_err(|error| Failure {
                    kind: error.kind().name().to_owned(),
                    message: error.to_string(),
                })
        },
    );
}

/// The value of `set_time`.
#[derive(serde::Serialize)]
struct Timed<'a> {
    #[serde(flatten)]
    fields: &'a Json,
    at: ServerTime,
}

async fn execute(store: &StoreHandle, step: &Step) -> Result<Json, Error> {
    let path = step.path.as_str();
    let value = &step.value;
    let get = async |path: &str| {
        store
            .get_into::<Json>(path)
            .await
            .map(Option::unwrap_or_default)
    };
    let gives_fact = step.option("gives").is_some();
    let written = |outcome: WriteOutcome| {
        step.fact(
            outcome.changed,
            outcome.notes.iter().map(|note| note.kind.name()),
        )
        .unwrap_or_default()
    };
    match step.op {
        Op::Part | Op::Meet => unreachable!("the suite does this"),
        Op::Get => get(path).await,
        Op::GetAt => {
            let point = dhlrs_json::past_point(value.as_str().unwrap(), Duration::ZERO).unwrap();
            let reading = store.get(path).at(point).await?;
            Ok(reading.and_then(|own| own.value()?.as_int()).into())
        }
        Op::SetRevision => {
            let revision = store.set(path, value.as_i64().unwrap()).await?.revision;
            Ok(revision.to_string().into())
        }
        Op::Save => store
            .set_from(path, value)
            .base(&step.options["base"])
            .await
            .map(done),
        Op::Restore => store.restore_record(path).outcome().await.map(written),
        Op::Dismiss => store.dismiss_records(path).await.map(done),
        Op::Removed => {
            let conflicts = store.conflicts(path).await?;
            Ok(conflicts
                .iter()
                .filter_map(|conflict| conflict.record.as_ref())
                .map(|record| record.to_type::<Json>().unwrap())
                .collect())
        }
        Op::Set if step.option("unique_labels").is_some() => store
            .set_from(path, value)
            .unique_labels()
            .outcome()
            .await
            .map(written),
        Op::Set => store.set_from(path, value).outcome().await.map(written),
        Op::SetTime => {
            let timed = Timed {
                fields: value,
                at: ServerTime,
            };
            store.set_from(path, &timed).await.map(done)
        }
        Op::SetDecimal => store
            .set(path, text(value).parse::<Decimal>().unwrap())
            .await
            .map(done),
        Op::SetValue => {
            let mut set = store.set(path, value.as_i64().unwrap());
            if step.option("at").is_some() {
                set = set.position(position(step));
            }
            set.outcome().await.map(written)
        }
        Op::Import => {
            let report = Import::new(store, path)
                .read(Cursor::new(value.to_string()))
                .await
                .unwrap();
            Ok(Json::from_iter(
                report.notes.iter().map(ToString::to_string),
            ))
        }
        Op::Export => {
            let export = Export::new(store, path)
                .format(OutputFormat::TypedJson)
                .timeout(PATIENCE);
            Ok(kinds(&export.write(Vec::new()).await.unwrap().notes))
        }
        Op::Sync => Ok(kinds(&store.sync().timeout(PATIENCE).await.unwrap().notes)),
        Op::Update => store
            .update(path, |_: Option<Json>| value.clone())
            .await
            .map(done),
        Op::Append | Op::Insert => {
            let mut append = store.append_from(path, value);
            if step.op == Op::Insert {
                append = append.position(position(step));
            }
            if step.option("keyed").is_some() {
                append = append.keyed();
            }
            if step.option("list").is_some() {
                append = append.to_list();
            }
            if gives_fact {
                return append.outcome().await.map(written);
            }
            Ok(last_label(append.await?.path.as_str()).into())
        }
        Op::Move => {
            let list = step.destination();
            let shift = match position(step) {
                Position::At(index) => store.move_to(path, format!("{list}.#{index}")),
                Position::Last => store.move_to(path, format!("{list}.#-1")),
                beside => store
                    .move_to(path, format!("{list}.{}", last_label(path)))
                    .position(beside),
            };
            shift.await.map(done)
        }
        Op::Remove => store.remove(path).outcome().await.map(written),
        Op::Patch | Op::Transaction => transaction(store, step).await,
        Op::Query | Op::Labels | Op::More | Op::RemoveWhere => search(store, step).await,
        Op::Attach => {
            let attach = store.attach(path, Cursor::new(text(value)));
            attach
                .file_name(step.option("name").unwrap())
                .mime(step.option("type").unwrap())
                .await
                .map(done)
        }
        Op::Fetch => {
            let mut content = Vec::new();
            store.fetch(path, &mut content).await?;
            Ok(String::from_utf8(content).unwrap().into())
        }
        Op::Describe => {
            let mut json = Vec::new();
            Export::new(store, path).write(&mut json).await.unwrap();
            Ok(serde_json::from_slice(&json).unwrap())
        }
        Op::Resave => store.set_from(path, &get(path).await?).await.map(done),
        Op::Expire => store
            .expire(path, value.as_u64().map(Duration::from_millis))
            .await
            .map(done),
        Op::HoursLeft => {
            let left = store.time_to_live(path).await?;
            Ok(hours(left.map(|left| left.as_secs() * 1_000)))
        }
        Op::Lock => {
            let wait = step.options["wait_ms"].as_u64();
            let wait = wait.map_or(Duration::MAX, Duration::from_millis);
            let lock = store.lock(path).wait_at_most(wait).await?;
            let write = store.set_from(step.option("writes").unwrap(), value);
            write.if_locked(lock.holder()).await?;
            lock.release().await.map(done)
        }
        Op::HasDeadline => Ok(store.time_to_live(path).await?.is_some().into()),
    }
}

fn kinds(notes: &[Note]) -> Json {
    notes.iter().map(|note| note.kind.name()).collect()
}

fn done<T>(_: T) -> Json {
    Json::Null
}

fn position(step: &Step) -> Position {
    match step.given(&["at", "before", "after"]).pop() {
        Some(("before", label)) => Position::BeforeLabel(Label::new(&label).unwrap()),
        Some(("after", label)) => Position::AfterLabel(Label::new(&label).unwrap()),
        Some((_, index)) if index != "-1" => Position::At(index.parse().unwrap()),
        _ => Position::Last,
    }
}

async fn search(store: &StoreHandle, step: &Step) -> Result<Json, Error> {
    let mut search = store.search(step.path.as_str());
    for (name, value) in step.given(&["where", "sort", "limit", "desc"]) {
        search = match name {
            "where" => search.filter(&value),
            "sort" => search.sort(&value),
            "limit" => search.limit(value.parse().unwrap()),
            _ => search.descending(),
        };
    }
    match step.op {
        Op::Query if step.option("gives").is_some() => {
            return Ok(kinds(&search.await?.note_details));
        }
        Op::More => return Ok(search.await?.more.into()),
        Op::RemoveWhere => return search.remove().await.map(|_| Json::Null),
        _ => {}
    }
    let mut rows = Vec::new();
    for hit in search.await?.records {
        rows.push(json!({"label": hit.label(), "value": hit.to_type::<Json>()?}));
    }
    Ok(step.column(&rows))
}

/// A transaction takes edits first, and then values of serde types.
async fn transaction(store: &StoreHandle, step: &Step) -> Result<Json, Error> {
    let steps: Vec<Step> = serde_json::from_value(step.edits().into()).unwrap();
    let needs_edit = |step: &Step| step.op != Op::Set || step.option("if").is_some();
    let (edits, values) = steps.split_at(
        steps
            .iter()
            .rposition(needs_edit)
            .map_or(0, |last| last + 1),
    );
    let write = store.transaction(edits.iter().map(|step| edit(store, step)).collect());
    let write = values.iter().fold(write, |write, set| {
        write.set_from(set.path.as_str(), &set.value)
    });
    write.await.map(done)
}

fn edit(store: &StoreHandle, step: &Step) -> GuardedEdit {
    let path = step.path.parse().unwrap();
    // An append that is not awaited only chooses a label.
    let new_item = |list: &str| store.append(list, 0).path().clone();
    let edit = match step.op {
        Op::Remove => Edit::Remove { path },
        Op::Insert => Edit::Set {
            path: new_item(&step.path),
            content: Some(Content::from_type(&step.value).unwrap()),
            attributes: None,
            position: Some(position(step)),
            overwrite: false,
        },
        Op::Move => Edit::Move {
            to: step
                .option("to")
                .map_or_else(|| step.path.parse().unwrap(), |list| new_item(&list)),
            path,
            position: Some(position(step)),
        },
        other => {
            assert_eq!(other, Op::Set, "no edit does this step");
            Edit::set_from(path, &step.value).unwrap()
        }
    };
    let given = step.option("if").map(|condition| match condition.as_str() {
        "missing" => Precondition::Missing,
        _ => Precondition::Present,
    });
    let precondition = given.or((step.op == Op::Insert).then_some(Precondition::Missing));
    GuardedEdit { edit, precondition }
}
