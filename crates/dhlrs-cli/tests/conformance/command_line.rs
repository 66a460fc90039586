//! The steps as commands of the program.

use std::fs::{self, File};
use std::process::{Command, Output};

use serde_json::{Value as Json, json};

use crate::server::{PROGRAM, Server};
use crate::step::{FILE_FIELDS, Failure, Op, Outcome, Step, hours, last_label, text};
use crate::suite;

#[test]
fn all_cases_pass() {
    let server = Server::start();
    suite::passes(&|store, step| execute(&server, store, step));
}

fn execute(server: &Server, store: &str, step: &Step) -> Outcome {
    let at = &format!("//{store}/{}", step.path);
    let ask = |words: &[&str], input: &str| {
        command(server, words, input).map(|mut results| results.pop().unwrap_or_default())
    };
    let set = |value: &str| ask(&["set", at, "-", "--type=json"], value);
    let value = step.value.to_string();
    match step.op {
        Op::Get => ask(&["export", at], "").or_else(Failure::null_if_missing),
        Op::Set => set(&value),
        Op::Update => ask(&["set", at, "-", "--type=json", "--update"], &value),
        Op::Append | Op::Insert => {
            let position = position(step);
            let mut words = vec!["append", at, "-", "--type=json"];
            words.extend(position.as_deref());
            Ok(last_label(&text(&ask(&words, &value)?["address"])).into())
        }
        Op::Move => {
            let list = format!("//{store}/{}", step.destination());
            match (step.option("at"), position(step)) {
                (None, Some(beside)) => ask(
                    &["mv", at, &format!("{list}.{}", last_label(at)), &beside],
                    "",
                ),
                (index, _) => ask(
                    &[
                        "mv",
                        at,
                        &format!("{list}.#{}", index.as_deref().unwrap_or("-1")),
                    ],
                    "",
                ),
            }
        }
        Op::Remove => ask(&["rm", at], ""),
        Op::RemoveWhere => ask(&["rm", at, "--where", &step.option("where").unwrap()], ""),
        Op::Patch | Op::Transaction => {
            let lines = Vec::from_iter(step.edits().iter().map(Json::to_string));
            ask(&["transaction", &format!("//{store}")], &lines.join("\n"))
        }
        Op::Query | Op::Labels | Op::More => {
            // Without any option, a pattern is not treated as a record query.
            let limit = step.option("limit").unwrap_or_else(|| "1000".to_owned());
            let filter = step
                .option("where")
                .map(|filter| format!("--where={filter}"));
            let sort = step.option("sort").map(|sort| format!("--sort={sort}"));
            let mut words = vec!["query", at, "--limit", &limit];
            words.extend(filter.as_deref());
            words.extend(sort.as_deref());
            words.extend((step.options["desc"] == true).then_some("--desc"));
            if step.op == Op::More {
                let notes = String::from_utf8(run(server, &words, "")?.stderr).unwrap();
                return Ok(notes.contains(r#""kind":"more""#).into());
            }
            Ok(step.column(&command(server, &words, "")?))
        }
        Op::Attach => {
            let name = step.option("name").unwrap();
            fs::write(server.dir.path().join(&name), text(&step.value)).unwrap();
            ask(
                &["attach", at, &name, "--mime", &step.option("type").unwrap()],
                "",
            )
        }
        Op::Fetch => {
            ask(&["fetch", at, "fetched"], "")?;
            Ok(fs::read_to_string(server.dir.path().join("fetched"))
                .unwrap()
                .into())
        }
        Op::Describe => {
            let attributes = ask(&["attrs", at], "")?;
            let fields = FILE_FIELDS.map(|(field, name)| (field, attributes[name].clone()));
            Ok(json!({"$file": Json::from_iter(fields)}))
        }
        Op::Resave => set(&ask(&["export", at], "")?.to_string()),
        Op::Expire => ask(&["expire", at, &step.ttl()], ""),
        Op::HoursLeft => Ok(hours(ask(&["expire", at], "")?["ttl_ms"].as_u64())),
        Op::Lock => {
            let wait = step.option("wait_ms").map(|ms| match ms.as_str() {
                "0" => "--no-wait".to_owned(),
                _ => format!("--wait={ms}ms"),
            });
            let target = format!("//{store}/{}", step.option("writes").unwrap());
            let script = r#""$0" --via "$1" --identity=identity --json set "$2" - --type=json --if-locked "$DHLRS_LOCK""#;
            let mut words = vec!["lock", at];
            words.extend(wait.as_deref());
            words.extend(["--", "sh", "-c", script, PROGRAM, &server.url, &target]);
            ask(&words, &value)
        }
        Op::HasDeadline => Ok(ask(&["expire", at], "")?["ttl_ms"].is_number().into()),
    }
}

fn position(step: &Step) -> Option<String> {
    let (name, value) = step.given(&["at", "before", "after"]).pop()?;
    Some(match step.options["at"] == -1 {
        true => "--position=last".to_owned(),
        false => format!("--position={name}:{value}"),
    })
}

/// Returns each JSON value that the command prints.
fn command(server: &Server, words: &[&str], input: &str) -> Result<Vec<Json>, Failure> {
    let output = run(server, words, input)?;
    let results = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
    Ok(results.map(Result::unwrap).collect())
}

fn run(server: &Server, words: &[&str], input: &str) -> Result<Output, Failure> {
    let file = server.dir.path().join("input");
    fs::write(&file, input).unwrap();
    let output = Command::new(PROGRAM)
        .args([
            "--via",
            &server.url,
            "--identity=identity",
            "--timeout=60s",
            "--json",
        ])
        .args(words)
        .current_dir(&server.dir)
        .stdin(File::open(file).unwrap())
        .output()
        .unwrap();
    if !output.status.success() {
        let notes = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::parse(notes.lines().last().unwrap_or_default()));
    }
    Ok(output)
}
