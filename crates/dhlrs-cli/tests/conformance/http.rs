//! The steps as HTTP requests.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use serde_json::Value as Json;
use url::form_urlencoded::byte_serialize;

use crate::server::{Server, Servers};
use crate::step::{Failure, Op, Outcome, Step, hours, text};
use crate::suite;

#[test]
fn all_cases_pass() {
    suite::passes("http", |_| true, &Servers::start(), execute);
}

fn execute(server: &Server, store: &str, step: &Step) -> Outcome {
    let url = |flag: &str| {
        let options = step.given(&[
            "to", "at", "before", "after", "where", "sort", "desc", "limit", "name", "list",
            "keyed",
        ]);
        let mut query = Vec::from_iter(
            options
                .iter()
                .map(|(name, value)| format!("{name}={}", encoded(value))),
        );
        query.extend((!flag.is_empty()).then(|| flag.to_owned()));
        match step.op {
            Op::Transaction => format!("/v2/transactions/{store}"),
            _ => format!(
                "/v2/stores/{store}/{}?{}",
                encoded(&step.path),
                query.join("&")
            ),
        }
    };
    let media_type = step
        .option("type")
        .unwrap_or_else(|| "application/json".to_owned());
    let send = |method: &str, flag: &str, body: &str| {
        let (head, body) = request(server, method, &url(flag), &media_type, body)?;
        let answer: Json = serde_json::from_str(&body).unwrap_or_default();
        let header = head
            .lines()
            .find_map(|line| line.strip_prefix("dhlrs-notes: "));
        let header = header.map(|notes| serde_json::from_str::<Json>(notes).unwrap());
        let notes = header
            .as_ref()
            .or(answer.get("note_details"))
            .unwrap_or(&answer["notes"]);
        let kinds = notes
            .as_array()
            .into_iter()
            .flatten()
            .map(|note| note["kind"].clone());
        Ok(step
            .fact(answer["changed"].clone(), kinds)
            .map_or(body, |fact| fact.to_string()))
    };
    let ask = |method: &str, flag: &str, body: &str| -> Outcome {
        Ok(serde_json::from_str(&send(method, flag, body)?).unwrap())
    };
    let value = step.value.to_string();
    let gives_fact = step.option("gives").is_some();
    match step.op {
        Op::SetValue | Op::Import | Op::Export | Op::Sync | Op::Part | Op::Meet => {
            unreachable!("HTTP has no such call")
        }
        Op::SetTime => ask("PUT", "", &step.timed()),
        Op::SetDecimal => ask("PUT", "", &step.decimal()),
        Op::Append if gives_fact => ask("POST", "", &value),
        Op::Query if gives_fact => ask("GET", "args=%7B%7D", ""),
        Op::Get => ask("GET", "", "").or_else(Failure::null_if_missing),
        Op::GetAt => ask("GET", &format!("at={}", encoded(&text(&step.value))), "")
            .or_else(Failure::null_if_missing),
        Op::SetRevision => Ok(text(&ask("PUT", "", &value)?["revision"]).into()),
        Op::Save => ask(
            "PUT",
            "base",
            &format!(r#"{{"base":{},"value":{value}}}"#, step.options["base"]),
        ),
        Op::Restore => ask("POST", "restore", ""),
        Op::Dismiss => ask("POST", "dismiss", ""),
        Op::Removed => {
            let conflicts = ask("GET", "conflicts", "")?;
            Ok(conflicts
                .as_array()
                .unwrap()
                .iter()
                .filter_map(|conflict| conflict.get("record").cloned())
                .collect())
        }
        Op::Set => ask("PUT", "", &value),
        Op::Update => ask("PUT", "update", &value),
        Op::Patch => ask("PATCH", "", &value),
        Op::Append | Op::Insert => Ok(ask("POST", "", &value)?["label"].take()),
        Op::Move => ask("POST", "move", ""),
        Op::Remove | Op::RemoveWhere => ask("DELETE", "", ""),
        Op::Transaction => ask("POST", "", &value),
        // Without any option, a pattern is not treated as a record query.
        Op::Query | Op::Labels => {
            Ok(step.column(ask("GET", "args=%7B%7D", "")?["rows"].as_array().unwrap()))
        }
        Op::More => Ok(ask("GET", "args=%7B%7D", "")?["more"].take()),
        Op::Attach => ask("PUT", "attachment", &text(&step.value)),
        Op::Fetch => send("GET", "attachment", "").map(Json::from),
        Op::Describe => ask("GET", "", ""),
        Op::Resave => ask("PUT", "", &send("GET", "", "")?),
        Op::Expire => ask("POST", &format!("expire={}", step.ttl()), ""),
        Op::HoursLeft => Ok(hours(ask("GET", "ttl", "")?["ttl_ms"].as_u64())),
        Op::Lock => {
            let wait_ms = u128::from(step.options["wait_ms"].as_u64().unwrap_or(60_000));
            let began = Instant::now();
            let left_ms = || wait_ms.saturating_sub(began.elapsed().as_millis());
            let acquire = || format!("acquire&ttl=60s&wait={}ms", left_ms());
            while let Err(failure) = ask("PUT", &acquire(), r#"{"holder-1":"HTTP"}"#) {
                if failure.kind != "precondition_failed" || left_ms() == 0 {
                    return Err(failure);
                }
            }
            let condition = format!("lock={}.holder-1", encoded(&step.path));
            let target = encoded(&step.option("writes").unwrap());
            let target = format!("/v2/stores/{store}/{target}?{condition}");
            request(server, "PUT", &target, &media_type, &value)?;
            ask("DELETE", &condition, "")
        }
        Op::HasDeadline => Ok(ask("GET", "ttl", "")?["ttl_ms"].is_number().into()),
    }
}

fn encoded(text: &str) -> String {
    String::from_iter(byte_serialize(text.as_bytes())).replace('+', "%20")
}

/// Returns the head and the body. An answer to HTTP/1.0 has no chunks.
fn request(
    server: &Server,
    method: &str,
    url: &str,
    media_type: &str,
    body: &str,
) -> Result<(String, String), Failure> {
    let request = format!(
        "{method} {url} HTTP/1.0\r\nHost: localhost\r\nContent-Type: {media_type}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut socket = TcpStream::connect(&server.http).unwrap();
    socket.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    match head.split(' ').nth(1) {
        Some("200" | "201") => Ok((head.to_owned(), body.to_owned())),
        _ => Err(Failure::parse(body)),
    }
}
