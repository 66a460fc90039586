//! The write interfaces. Each translates a write into its own requests, and waits for the outcome.

use std::io::Cursor;
use std::time::Duration;

use dhlrs::transport::{Keeps, Record, TransportErrorKind};
use dhlrs::{Content, Edit, NodeBuilder, Position, StoreHandle, StoreOptions};
use dhlrs_process_testkit::PATIENCE;
use serde_json::{Value as Json, json};

use crate::Result;
use crate::client::{Client, Doors, Outcome, read};
use crate::content::VALUE_BYTES_MAX;
use crate::lists::is_bag;
use crate::model::{RECORD, Tree, Write, in_store, is_attribute, steps};
use crate::store::{BROKER, Store};
use crate::waiting::{ensure, until};

/// The name of the consumed topic.
pub(crate) const COMMANDS: &str = "commands";
/// The name of the rule store that writes.
pub(crate) const WRITING_RULES: &str = "writing";
/// The values of the record, by their depth, and its attributes.
pub(crate) const FACTS: &str = r#"
fact At1(v = "") at "main/data.record.{a}"
fact At2(v = "") at "main/data.record.{a}.{b}"
fact At3(v = "") at "main/data.record.{a}.{b}.{c}"
fact Attributes(colour = "?colour", size = "?size") at "main/data.record"
"#;
/// An interface without acknowledgements writes a new number here after each write. The number arrives after the write.
const RECEIPT: &str = "data.receipt";

row!(WayIn {
    /// Edits, in the process of the store.
    Rust,
    /// `set_from` and `update`, over a link.
    Struct,
    CommandLine,
    /// HTTP without keys, by a client that writes lists whole.
    Http,
    /// HTTP, where each write is sent twice under one key.
    Documents,
    /// `dhlrs transaction`.
    Transaction,
    Import,
    Forward,
    Topic,
    Rule,
});

impl WayIn {
    pub(crate) fn extend_store(self, store: StoreOptions) -> StoreOptions {
        match self {
            Self::Topic => store.consume("data.**", &format!("{BROKER}/{COMMANDS}")),
            _ => store,
        }
    }

    pub(crate) fn extend_node(self, node: NodeBuilder, store: Store) -> NodeBuilder {
        match self {
            Self::Rule => {
                node.store(StoreOptions::rules(WRITING_RULES, FACTS).reacts(store.reacts()))
            }
            _ => node,
        }
    }

    /// The source of a forward needs the record too.
    pub(crate) async fn prepare(self, client: &Client, record: &Tree) -> Result {
        if self == Self::Forward {
            forward(client, &Write::set("", record.0.clone())).await?;
        }
        Ok(())
    }

    /// `seen` is the record before the write. An interface without `add` writes the sum. One without bags writes each value
    /// separately.
    pub(crate) async fn write(
        self,
        client: &Client,
        doors: &Doors,
        seen: &Tree,
        write: &Write,
    ) -> Result<Outcome> {
        for write in self.in_own_verbs(seen, write) {
            let outcome = Box::pin(self.way_for(&write).send(client, doors, seen, &write)).await?;
            if outcome != Outcome::Applied {
                return Ok(outcome);
            }
        }
        Ok(Outcome::Applied)
    }

    /// An interface that cannot edit items writes the whole list. One that cannot preserve the rest of a record writes only the
    /// changed fields.
    fn in_own_verbs(self, seen: &Tree, write: &Write) -> Vec<Write> {
        let has_items = !matches!(self, Self::Http | Self::Import | Self::Topic | Self::Rule);
        if let Some(list) = write.list().filter(|_| !has_items) {
            return vec![Write::set(list, seen.after(write).get(list).clone())];
        }
        let needs_fields = match write {
            Write::Update(_) => !matches!(self, Self::Struct | Self::Documents | Self::Import),
            Write::Set(_, content) => has_file(content) && matches!(self, Self::Http | Self::Topic),
            _ => false,
        };
        match needs_fields {
            true => seen.changed_fields(&seen.after(write)),
            false => vec![write.clone()],
        }
    }

    /// The interface to use for this write: a fallback if this one cannot attach files, set TTLs or write lists.
    fn way_for(self, write: &Write) -> Self {
        match (self, write) {
            (Self::Transaction | Self::Import, Write::Attach(..) | Write::Expire(..)) => {
                Self::CommandLine
            }
            (Self::Topic | Self::Rule, Write::Attach(..) | Write::Expire(..)) => Self::Rust,
            // A rule writes single values, and the key `0` does not make a list.
            (Self::Rule, Write::Set(_, list @ Json::Array(_))) if is_bag(list) => Self::Rust,
            // An upload needs rights to the whole store, which the client may lack.
            (Self::Struct, Write::Attach(..)) => Self::Rust,
            _ => self,
        }
    }

    async fn send(
        self,
        client: &Client,
        doors: &Doors,
        seen: &Tree,
        write: &Write,
    ) -> Result<Outcome> {
        match self {
            Self::Rust => call(&doors.store, write).await,
            Self::Struct => typed(client.reach().await?, write).await,
            Self::CommandLine => command_line(client, doors, seen, write).await,
            Self::Http => http(doors, "", write).await,
            Self::Documents => {
                let key = format!("Idempotency-Key: {}\r\n", client.number());
                http(doors, &key, write).await?;
                http(doors, &key, write).await
            }
            Self::Transaction => transaction(client, doors, write).await,
            Self::Import => import(client, doors, seen, write).await,
            Self::Forward => forward(client, write).await,
            Self::Topic => topic(client, seen, write).await,
            Self::Rule => rule(client, doors, seen, write).await,
        }
    }
}

pub(crate) async fn call(store: &StoreHandle, write: &Write) -> Result<Outcome> {
    let path = in_store(write.path());
    Outcome::of(match write {
        Write::Set(_, Json::String(text)) => store.set(path, text.as_str()).timeout(PATIENCE).await,
        Write::Set(_, content) if has_file(content) => {
            store.set_from(path, content).timeout(PATIENCE).await
        }
        Write::Set(_, content) => match Content::from_type(content) {
            Ok(content) => store.set(path, content).timeout(PATIENCE).await,
            Err(error) => return Ok(Outcome::Refused(error.to_string())),
        },
        Write::Fill(_, bag) => {
            let mut edits = Vec::new();
            for (label, value) in bag.as_object().unwrap() {
                let path = format!("{path}.{label}").parse()?;
                edits.push(Edit::set(path, Content::from_type(value)?).into());
            }
            store.transaction(edits).timeout(PATIENCE).await
        }
        Write::Add(_, amount) => store.add(path, *amount).timeout(PATIENCE).await,
        Write::Remove(_) => store.remove(path).timeout(PATIENCE).await,
        Write::Insert(_, at, item) => {
            let insert = store
                .append_from(path, item)
                .position(Position::At(i64::try_from(*at)?));
            return Outcome::of(insert.timeout(PATIENCE).await);
        }
        Write::Move(_, from, to) => {
            store
                .move_to(format!("{path}.#{from}"), format!("{path}.#{to}"))
                .timeout(PATIENCE)
                .await
        }
        Write::Attach(_, text) => {
            return Outcome::of(
                store
                    .attach(path, Cursor::new(text))
                    .timeout(PATIENCE)
                    .await,
            );
        }
        Write::Expire(_, ms) => {
            store
                .expire(path, Duration::from_millis(*ms))
                .timeout(PATIENCE)
                .await
        }
        Write::Update(_) => return lacks(write),
    })
}

async fn typed(store: &StoreHandle, write: &Write) -> Result<Outcome> {
    if matches!(write, Write::Expire(..)) {
        return call(store, write).await;
    }
    // A step `#N` needs rights to the whole store, which the client may lack.
    if let Write::Set(path, content) = write
        && write.list().is_none()
    {
        return Outcome::of(
            store
                .set_from(in_store(path), content)
                .timeout(PATIENCE)
                .await,
        );
    }
    let change = |record: Option<Json>| Tree(record.unwrap_or_default()).after(write).0;
    Outcome::of(store.update(RECORD, change).timeout(PATIENCE).await)
}

fn address(client: &Client, path: &str) -> String {
    format!("{}/{}", client.remote.address(), in_store(path))
}

async fn command_line(
    client: &Client,
    doors: &Doors,
    seen: &Tree,
    write: &Write,
) -> Result<Outcome> {
    let at = address(client, write.path());
    // Without a type, `set` would keep such a text a text.
    let needs_type = |path: &str| matches!(seen.get(path).as_str(), Some("007" | "true"));
    match write {
        Write::Set(path, value) if needs_type(path) => {
            let words = ["set", &at, "-", "--type", "json"];
            client.command(doors, &words, &value.to_string()).await
        }
        Write::Add(_, amount) => {
            client
                .command(doors, &["add", &at, &amount.to_string()], "")
                .await
        }
        Write::Set(_, value) if !value.is_object() && !value[0].is_object() => {
            client
                .command(doors, &["set", &at, "-"], &value.to_string())
                .await
        }
        Write::Set(_, content) if content.is_array() || has_file(content) => {
            client
                .command(
                    doors,
                    &["set", &at, "-", "--type", "json"],
                    &content.to_string(),
                )
                .await
        }
        Write::Remove(_) => client.command(doors, &["rm", &at], "").await,
        Write::Insert(_, index, item) => {
            let words = ["append", &at, "-", "--position", &format!("at:{index}")];
            client.command(doors, &words, &item.to_string()).await
        }
        Write::Move(_, from, to) => {
            let words = ["mv", &format!("{at}.#{from}"), &format!("{at}.#{to}")];
            client.command(doors, &words, "").await
        }
        Write::Attach(_, text) => {
            let file = client.file("attachment").display().to_string();
            std::fs::write(&file, text)?;
            client.command(doors, &["attach", &at, &file], "").await
        }
        Write::Expire(_, ms) => {
            client
                .command(doors, &["expire", &at, &format!("{ms}ms")], "")
                .await
        }
        _ => {
            let mut lines = String::new();
            for single in seen.changed_fields(&seen.after(write)) {
                let at = address(client, single.path());
                match single {
                    Write::Set(path, value) if needs_type(&path) => {
                        let words = ["set", &at, "-", "--type", "json"];
                        client.command(doors, &words, &value.to_string()).await?;
                    }
                    Write::Set(_, value) => lines += &format!("{at}\t{value}\n"),
                    _ => _ = client.command(doors, &["rm", &at], "").await?,
                }
            }
            // The choice depends only on the content, so that a case is reproducible.
            let words = &["set", "--stdin", "--batch"][..2 + lines.len() % 2];
            client.command(doors, words, &lines).await
        }
    }
}

/// Whether a saved record has an attachment. No case writes another null.
fn has_file(content: &Json) -> bool {
    content
        .as_object()
        .is_some_and(|record| record.values().any(Json::is_null))
}

fn lacks(write: &Write) -> Result<Outcome> {
    Err(format!("the way in has no verb for {write:?}").into())
}

async fn http(doors: &Doors, key: &str, write: &Write) -> Result<Outcome> {
    let url = format!(
        "/v2/stores/main/{}",
        in_store(write.path())
            .replace('?', "%3F")
            .replace('#', "%23")
    );
    match write {
        Write::Set(_, content) => doors.request("PUT", &url, key, &content.to_string()).await,
        Write::Fill(_, bag) => doors.request("PATCH", &url, key, &bag.to_string()).await,
        Write::Remove(_) => doors.request("DELETE", &url, key, "").await,
        Write::Update(record) => {
            doors
                .request("PUT", &format!("{url}?update"), key, &record.to_string())
                .await
        }
        Write::Insert(_, at, item) => {
            doors
                .request("POST", &format!("{url}?at={at}"), key, &item.to_string())
                .await
        }
        Write::Move(_, from, to) => {
            doors
                .request("POST", &format!("{url}.%23{from}?move&at={to}"), key, "")
                .await
        }
        Write::Attach(_, text) => {
            doors
                .request("PUT", &format!("{url}?attachment"), key, text)
                .await
        }
        Write::Expire(_, ms) => {
            doors
                .request("POST", &format!("{url}?expire={ms}ms"), key, "")
                .await
        }
        Write::Add(_, amount) if !key.is_empty() => {
            doors
                .request("POST", &format!("{url}?add"), key, &amount.to_string())
                .await
        }
        Write::Add(_, amount) => {
            let revision = until(async || Ok(doors.store.read(RECORD).await?.revision())).await?;
            let once = format!(
                "If-Match: \"{}/{}\"\r\n",
                revision.incarnation, revision.number
            );
            doors
                .request("POST", &format!("{url}?add"), &once, &amount.to_string())
                .await
        }
    }
}

async fn transaction(client: &Client, doors: &Doors, write: &Write) -> Result<Outcome> {
    let path = in_store(write.path());
    let set = |path: &str, value: &Json| json!({"op": "set", "path": path, "value": value});
    let steps = match write {
        Write::Set(_, content) => vec![set(RECEIPT, &client.number().into()), set(&path, content)],
        Write::Fill(_, bag) => {
            let values = bag.as_object().unwrap().iter();
            values
                .map(|(label, value)| set(&format!("{path}.{label}"), value))
                .collect()
        }
        Write::Add(_, amount) => vec![json!({"op": "add", "path": path, "value": amount})],
        Write::Remove(_) => vec![json!({"op": "remove", "path": path})],
        Write::Insert(_, at, item) => {
            vec![json!({"op": "insert", "path": path, "value": item, "at": at})]
        }
        Write::Move(_, from, to) => {
            vec![json!({"op": "move", "path": format!("{path}.#{from}"), "at": to})]
        }
        _ => return lacks(write),
    };
    let lines: Vec<String> = steps.iter().map(Json::to_string).collect();
    let store = client.remote.address().to_string();
    client
        .command(doors, &["transaction", &store], &lines.join("\n"))
        .await
}

async fn import(client: &Client, doors: &Doors, seen: &Tree, write: &Write) -> Result<Outcome> {
    let (path, mut file) = (write.path(), Tree::default());
    let mut options = Vec::new();
    match write {
        Write::Set(_, value) if is_attribute(path) => {
            file.0 = json!({"$bag": [], "attrs": {&path[1..]: value}});
            options.push("--typed");
        }
        Write::Set(_, content) | Write::Fill(_, content) if !is_bag(seen.get(path)) => {
            *file.at(path) = content.clone();
        }
        Write::Add(..) => *file.at(path) = seen.after(write).get(path).clone(),
        _ => {
            file = seen.after(write).without_attributes();
            options.push("--replace");
        }
    }
    let record = address(client, "");
    let words = [vec!["import", &record, "-", "--format", "json"], options].concat();
    Ok(
        match client.command(doors, &words, &file.0.to_string()).await? {
            // `--replace` has written the file, and reports that a policy keeps another value.
            Outcome::Refused(why) if why.contains("merge policy") => Outcome::Applied,
            outcome => outcome,
        },
    )
}

async fn forward(client: &Client, write: &Write) -> Result<Outcome> {
    let (outcome, number) = (call(&client.source, write).await?, client.number());
    client.source.set(RECEIPT, number).timeout(PATIENCE).await?;
    until(async || has_receipt(client, number).await).await?;
    Ok(outcome)
}

async fn has_receipt(client: &Client, number: i64) -> Result {
    let receipt = client.remote.get_as::<i64>(RECEIPT).await?;
    ensure(receipt == Some(number), "the write does not arrive")
}

async fn topic(client: &Client, seen: &Tree, write: &Write) -> Result<Outcome> {
    let body = match write {
        Write::Set(_, content) | Write::Fill(_, content) => Some(content.to_string()),
        Write::Add(path, _) => Some(seen.after(write).get(path).to_string()),
        Write::Remove(_) => None,
        _ => return lacks(write),
    };
    let entry = |key: &str, body: Option<String>| Record {
        key: Some(key.to_owned()),
        headers: Vec::new(),
        body: body.map(Into::into),
    };
    let refused = async || {
        client
            .entries(&format!("{COMMANDS}-refused"), Keeps::Commands)
            .await
    };
    let (refused_before, number) = (refused().await?.len(), client.number());
    let entries = vec![
        entry(&in_store(write.path()), body),
        entry(RECEIPT, Some(number.to_string())),
    ];
    let commands = client.topic(COMMANDS, Keeps::Commands).await?;
    match commands.append(entries, None).await {
        Err(error) if error.kind() == TransportErrorKind::RecordTooLarge => {
            return Ok(Outcome::Refused(error.to_string()));
        }
        appended => appended?,
    };
    until(async || has_receipt(client, number).await).await?;
    Ok(match refused().await?.get(refused_before) {
        Some(entry) => Outcome::Refused(entry.header("refused").unwrap().to_owned()),
        None => Outcome::Applied,
    })
}

/// Loads a rule for this write, and makes its match.
async fn rule(client: &Client, doors: &Doors, seen: &Tree, write: &Write) -> Result<Outcome> {
    let number = client.number();
    let (text, request) = rule_text(number, &seen.changed_fields(&seen.after(write)));
    for rules in &doors.rules {
        let loaded = Outcome::of(rules.set("rules", text.as_str()).timeout(PATIENCE).await)?;
        if loaded != Outcome::Applied {
            return Ok(loaded);
        }
    }
    doors
        .store
        .set_from("request", &request)
        .timeout(PATIENCE)
        .await?;
    until(async || {
        for rules in &doors.rules {
            let failed = read(rules, &format!("failed.w{number}")).await?.0;
            if failed.as_object().is_some_and(|memos| !memos.is_empty()) {
                doors.store.remove("request").await?;
                return Ok(Outcome::Refused(failed.to_string()));
            }
        }
        ensure(
            doors.store.get("request").await?.is_none(),
            "the rule does not react",
        )?;
        Ok(Outcome::Applied)
    })
    .await
}

/// A rule that makes these writes and removes the bag `request`; and that bag, which has the values.
fn rule_text(number: i64, writes: &[Write]) -> (String, Json) {
    let (mut conditions, mut actions) = (String::new(), String::new());
    let mut request = serde_json::Map::from_iter([("n".to_owned(), json!(number))]);
    let mut field_with = |value: Json| {
        let known = request.iter().find(|(_, own)| **own == value);
        let name = known.map_or(format!("v{}", request.len()), |(name, _)| name.clone());
        request.insert(name.clone(), value);
        format!("r.{name}")
    };
    for (place, write) in writes.iter().enumerate() {
        let (path, depth) = (write.path(), steps(write.path()).count());
        let labels = |sign: &str| {
            let named = ('a'..).zip(steps(path));
            let named: Vec<_> = named
                .map(|(name, label)| format!("{name}{sign}{label:?}"))
                .collect();
            named.join(",")
        };
        let term = match write {
            // The rule joins a long text from pieces, so that its own write meets the limit.
            Write::Set(_, Json::String(text)) if text.len() > VALUE_BYTES_MAX / 2 => {
                let pieces = text
                    .as_bytes()
                    .chunks(VALUE_BYTES_MAX / 2)
                    .map(String::from_utf8_lossy);
                pieces
                    .map(|piece| field_with(piece.into()))
                    .collect::<Vec<_>>()
                    .join("+")
            }
            Write::Set(_, value) => field_with(value.clone()),
            _ => {
                conditions += &format!("gone{place}: At{depth}({})\n", labels("=="));
                actions += &format!("remove gone{place}\n");
                continue;
            }
        };
        if let Some(name) = path.strip_prefix('?') {
            conditions += &format!("own{place}: Attributes()\n");
            actions += &format!("set own{place}.{name} = {term}\n");
        } else {
            actions += &format!("put At{depth}({},v:{term})\n", labels(":"));
        }
    }
    let fields = request.keys().cloned().collect::<Vec<_>>().join(",");
    let text = format!(
        "{FACTS}fact Request({fields}) at \"main/request\"\n\
         rule \"w{number}\" when r: Request(n == {number})\n{conditions}then {actions}remove r"
    );
    (text, request.into())
}
