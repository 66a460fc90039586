//! The steps as commands of the program.

use std::fs::{self, File};
use std::process::{Command, Output};

use serde_json::Value as Json;

use crate::server::{PROGRAM, Server, Servers};
use crate::step::{Failure, Op, Outcome, Step, hours, last_label, text};
use crate::suite;

// Each step starts a process, so a single test would come near its time limit on a busy machine.
#[test]
fn all_cases_pass_in_a_strong_store() {
    suite::passes(
        "command_line",
        |store| store == "strong",
        &Servers::start(),
        execute,
    );
}

#[test]
fn all_cases_pass_in_the_other_stores() {
    suite::passes(
        "command_line",
        |store| store != "strong",
        &Servers::start(),
        execute,
    );
}

fn execute(server: &Server, store: &str, step: &Step) -> Outcome {
    let at = &format!("//{store}/{}", step.path);
    let ask = |words: &[&str], input: &str| -> Outcome {
        let output = run(server, words, input)?;
        let result = values(&output.stdout).pop().unwrap_or_default();
        let notes = step
            .option("gives")
            .map(|_| values(&output.stderr))
            .unwrap_or_default();
        let kinds = notes.iter().filter_map(|line| {
            line["note"]
                .get("detail")
                .or(line["note"].get("kind"))
                .cloned()
        });
        Ok(step
            .fact(result["changed"].clone(), kinds)
            .unwrap_or(result))
    };
    let set = |value: &str| ask(&["set", at, "-", "--type=json"], value);
    let value = step.value.to_string();
    let gives_fact = step.option("gives").is_some();
    match step.op {
        Op::Part | Op::Meet => unreachable!("the suite does this"),
        Op::SetTime => set(&step.timed()),
        Op::SetDecimal => set(&step.decimal()),
        Op::SetValue => ask(
            &Vec::from_iter(
                ["set", at, &value]
                    .into_iter()
                    .chain(position(step).as_deref()),
            ),
            "",
        ),
        Op::Import => ask(&["import", at, "-"], &value),
        Op::Export => ask(&["export", at, "--typed"], ""),
        Op::Sync => ask(&["sync", &format!("//{store}")], ""),
        // The node binds a resolver to this label, and an export runs none.
        Op::Get if at.contains(".lazy") || at.ends_with(".record") => {
            ask(&["get", at], "").map(|read| read.get("value").cloned().unwrap_or(read))
        }
        Op::Get => ask(&["export", at], "").or_else(Failure::null_if_missing),
        Op::GetAt => ask(&["get", at, "--at", step.value.as_str().unwrap()], "")
            .map(|read| read["value"].clone())
            .or_else(Failure::null_if_missing),
        Op::SetRevision => Ok(set(&value)?["revision"].to_string().into()),
        Op::Save => ask(
            &[
                "set",
                at,
                "-",
                "--type=json",
                "--base",
                &step.options["base"].to_string(),
            ],
            &value,
        ),
        Op::Restore => ask(&["conflicts", "--restore", at], ""),
        Op::Dismiss => ask(&["conflicts", "--dismiss", at], ""),
        Op::Removed => {
            let conflicts = values(&run(server, &["conflicts", at], "")?.stdout);
            Ok(conflicts
                .iter()
                .filter_map(|conflict| conflict.get("record").cloned())
                .collect())
        }
        Op::Set => set(&value),
        Op::Update => ask(&["set", at, "-", "--type=json", "--update"], &value),
        Op::Append | Op::Insert => {
            let position = position(step);
            let mut words = vec!["append", at, "-", "--type=json"];
            words.extend(position.as_deref());
            words.extend(step.option("keyed").map(|_| "--keyed"));
            words.extend(step.option("list").map(|_| "--list"));
            if gives_fact {
                return ask(&words, &value);
            }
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
            if gives_fact {
                return ask(&words, "");
            }
            Ok(step.column(&values(&run(server, &words, "")?.stdout)))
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
        Op::Describe => ask(&["export", at], ""),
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

/// Returns each JSON value that a command has printed.
fn values(output: &[u8]) -> Vec<Json> {
    let results = serde_json::Deserializer::from_slice(output).into_iter();
    results.map(Result::unwrap).collect()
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
