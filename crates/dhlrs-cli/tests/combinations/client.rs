//! The user's side: a node of its own, the program, an HTTP client and a client of the broker.

use std::cell::Cell;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Stdio;

use dhlrs::transport::{Keeps, ReadFrom, Reading, Record, Topic, Transport};
use dhlrs::{ErrorKind, Node, NodeBuilder, RefusalKind, StoreHandle, StoreOptions, Value};
use dhlrs_process_testkit::PATIENCE;
use serde_json::{Value as Json, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::Result;
use crate::lists::document;
use crate::model::Tree;
use crate::store::{Store, TOKEN, write_admin_key};
use crate::waiting::{ensure, until};

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_dhlrs");

pub(crate) struct Client {
    pub(crate) node: Node,
    /// The store under test, over a link.
    pub(crate) remote: StoreHandle,
    /// A store that forwards to the store under test.
    pub(crate) source: StoreHandle,
    broker: Box<dyn Transport>,
    broker_url: String,
    last_number: Cell<i64>,
    dir: TempDir,
}

/// The entrances of the node that takes the writes. They change when it restarts.
pub(crate) struct Doors {
    pub(crate) store: StoreHandle,
    pub(crate) url: String,
    pub(crate) http: SocketAddr,
    /// The rule stores that write to the store.
    pub(crate) rules: Vec<StoreHandle>,
}

/// The two right ends of a write. Any other one is an error.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Applied,
    Refused(String),
}

impl Outcome {
    pub(crate) fn of<T>(result: std::result::Result<T, dhlrs::Error>) -> Result<Self> {
        let Err(error) = result else {
            return Ok(Self::Applied);
        };
        match error.kind() {
            ErrorKind::WrongType
            | ErrorKind::Refused(RefusalKind::TooLarge | RefusalKind::Invalid) => {
                Ok(Self::Refused(error.to_string()))
            }
            _ => Err(error.into()),
        }
    }

    pub(crate) fn must_name_a_limit(&self) -> Result {
        let Self::Refused(why) = self else {
            return Ok(());
        };
        tracing::info!("refused: {why:.300}");
        let is_clear = ["limit", "too large", "too_large", "at most", "more than"]
            .iter()
            .any(|words| why.contains(words));
        ensure(is_clear, &format!("the refusal names no limit: {why:.300}"))
    }
}

impl Client {
    pub(crate) fn node() -> NodeBuilder {
        Node::builder("client/main".parse().unwrap())
    }

    pub(crate) async fn start(
        node: NodeBuilder,
        store: Store,
        broker: Box<dyn Transport>,
        broker_url: &str,
    ) -> Result<Self> {
        let target = format!("{}/data", store.address());
        let node = node.store(StoreOptions::owned("source").forward("data.**", &target));
        let node = Box::pin(node.start()).await?;
        let client = Self {
            remote: node.handle(&store.address().parse()?),
            source: node.store("source").await?,
            node,
            broker,
            broker_url: broker_url.to_owned(),
            last_number: Cell::new(0),
            dir: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?,
        };
        client.reach().await?;
        Ok(client)
    }

    /// Waits until the store answers over the link.
    pub(crate) async fn reach(&self) -> Result<&StoreHandle> {
        until(async || Ok(self.remote.get("data").await?)).await?;
        Ok(&self.remote)
    }

    /// A number that no earlier call has returned.
    pub(crate) fn number(&self) -> i64 {
        self.last_number.update(|last| last + 1);
        self.last_number.get()
    }

    /// The path of a temporary file.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs the program, with this standard input.
    pub(crate) async fn command(
        &self,
        doors: &Doors,
        words: &[&str],
        input: &str,
    ) -> Result<Outcome> {
        Ok(self.output(doors, words, input).await?.0)
    }

    /// Like [`command`](Self::command), with the standard output.
    pub(crate) async fn output(
        &self,
        doors: &Doors,
        words: &[&str],
        input: &str,
    ) -> Result<(Outcome, String)> {
        let file = self.file("input");
        std::fs::write(&file, input)?;
        write_admin_key(&self.file("identity"))?;
        let output = Command::new(PROGRAM)
            .args([
                "--via",
                &doors.url,
                "--timeout",
                &PATIENCE.as_secs().to_string(),
            ])
            .arg("--identity")
            .arg(self.file("identity"))
            .args(words)
            .stdin(Stdio::from(std::fs::File::open(file)?))
            .output()
            .await?;
        let message = String::from_utf8(output.stderr)?;
        match output.status.code() {
            Some(0) => Ok((Outcome::Applied, String::from_utf8(output.stdout)?)),
            Some(1..=3) => Ok((Outcome::Refused(message), String::new())),
            _ => Err(format!("{words:?}: {}: {message:.300}", output.status).into()),
        }
    }

    pub(crate) async fn topic(&self, name: &str, keeps: Keeps) -> Result<Box<dyn Topic>> {
        let url = format!("{}/{name}", self.broker_url).parse()?;
        Ok(self.broker.topic(&url, keeps).await?)
    }

    pub(crate) async fn entries(&self, name: &str, keeps: Keeps) -> Result<Vec<Record>> {
        let topic = self.topic(name, keeps).await?;
        let (mut reader, mut entries) = (topic.read(ReadFrom::Start).await?, Vec::new());
        while let Reading::Record { record, .. } = reader.next().await? {
            entries.push(record);
        }
        Ok(entries)
    }
}

impl Doors {
    /// Sends an HTTP request. It must be safe to retry, because the server may time out on a busy machine. `headers` are whole
    /// lines.
    pub(crate) async fn request(
        &self,
        method: &str,
        url: &str,
        headers: &str,
        body: &str,
    ) -> Result<Outcome> {
        Ok(self.answer(method, url, headers, body).await?.0)
    }

    /// Like [`request`](Self::request), with the body of the answer.
    pub(crate) async fn answer(
        &self,
        method: &str,
        url: &str,
        headers: &str,
        body: &str,
    ) -> Result<(Outcome, String)> {
        // HTTP/1.0 has no chunks.
        let version = if method == "GET" { "1.0" } else { "1.1" };
        let request = format!(
            "{method} {url} HTTP/{version}\r\nHost: localhost\r\nAuthorization: Bearer {TOKEN}\r\nConnection: close\r\n{headers}Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut may_be_applied = false;
        until(async || {
            let mut socket = TcpStream::connect(self.http).await?;
            let ((mut from, mut to), mut answer) = (socket.split(), Vec::new());
            // The server resets the connection after it has refused a body unread.
            let _ = tokio::join!(
                to.write_all(request.as_bytes()),
                from.read_to_end(&mut answer)
            );
            let answer = String::from_utf8(answer)?;
            let (head, body) = answer.split_once("\r\n\r\n").ok_or("no HTTP answer")?;
            let outcome = match head.split(' ').nth(1).unwrap() {
                "200" | "201" => Outcome::Applied,
                "412" if may_be_applied => Outcome::Applied,
                "412" if !headers.contains("If-Match") => Outcome::Refused(body.to_owned()),
                "400" | "404" | "409" | "413" => Outcome::Refused(body.to_owned()),
                status => {
                    may_be_applied |= status == "504";
                    return Err(format!("status {status}: {body}").into());
                }
            };
            Ok((outcome, body.to_owned()))
        })
        .await
    }
}

/// The document at a path. Null if it is missing.
pub(crate) async fn read(store: &StoreHandle, path: &str) -> Result<Tree> {
    Ok(Tree(document(&read_nodes(store, path).await?.0)))
}

/// The bag node at a path and all below it, with the labels and marks of lists. Null if it is missing.
pub(crate) async fn read_nodes(store: &StoreHandle, path: &str) -> Result<Tree> {
    let rows = match store.read(path).await {
        Err(error) if error.refusal() == Some(RefusalKind::Missing) => Vec::new(),
        rows => rows?.collect().await?,
    };
    Ok(tree_of(rows))
}

/// The attribute with the time of a consumed command. The model has no clock, so it lacks this attribute.
pub(crate) const ARRIVAL: &str = "at";

/// The first row is the top.
pub(crate) fn tree_of(rows: Vec<dhlrs_wire::ReadRow>) -> Tree {
    let (mut tree, mut labels) = (Tree::default(), Vec::new());
    for mut row in rows {
        row.attributes.remove(ARRIVAL);
        labels.truncate(row.depth.into());
        labels.push(row.name);
        let node = labels[1..]
            .iter()
            .fold(&mut tree.0, |node, label| &mut node[label]);
        let value = row
            .value
            .filter(|value| *value != Value::Null || row.attributes.is_empty());
        *node = value.as_ref().map_or(json!({}), json_of);
        if let Json::Object(bag) = node {
            bag.extend(
                row.attributes
                    .iter()
                    .map(|(name, value)| (format!("?{name}"), json_of(value))),
            );
        }
    }
    tree
}

pub(crate) fn json_of(value: &Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Bool(own) => json!(own),
        Value::Int(own) => json!(own),
        Value::Float(own) => json!(own),
        Value::Text(_) => json!(value.as_text()),
        Value::List(list) => list.items().iter().map(json_of).collect(),
        // No case writes another type, so this differs from the model.
        other => json!(format!("{other:?}")),
    }
}
