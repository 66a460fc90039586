//! The calls of an application. Their options and results match `/v2/` of the HTTP API.

use dhlrs_json::document::Settlement;
use dhlrs_path::{Dotted, Path};
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{DraftsRequest, RefusalKind, Reply, Request};
use serde::Deserialize;

use crate::failure::{Failure, Result};
use crate::handle::{Handle, Shared};
use crate::instruction::Instruction;
use crate::reading::Reader;
use crate::settings::signer;
use crate::writing::Writer;
use crate::{attachments, kept_files, live_queries, rejoin, status, unsent};

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Call {
    pub(crate) op: String,
    store: String,
    /// A path or a pattern.
    pub(crate) path: String,
    /// Whether the caller has given `path` as a list of labels, so that it has only one reading.
    labels: bool,
    pub(crate) body: String,
    /// The idempotency key, which only retries of this call share.
    pub(crate) key: String,
    /// The precondition: `missing`, `present` or a revision.
    pub(crate) condition: Option<String>,
    pub(crate) reason: Option<String>,
    pub(crate) update: bool,
    /// Whether the body of a `set` is an object with `base` and `value`.
    pub(crate) base: bool,
    pub(crate) parts: bool,
    pub(crate) confirm: bool,
    /// Whether an append needs a list.
    pub(crate) list: bool,
    /// Whether an append is meant to create an object.
    pub(crate) keyed: bool,
    /// Whether all records are treated as unsent, or all files that the tree refers to are kept.
    whole: bool,
    /// The list that an item moves to.
    pub(crate) to: Option<String>,
    /// The index of an inserted or moved item.
    pub(crate) index: Option<i64>,
    pub(crate) at: Option<String>,
    pub(crate) reach: Option<String>,
    pub(crate) r#where: Option<String>,
    pub(crate) args: Option<String>,
    pub(crate) sort: Option<String>,
    pub(crate) desc: bool,
    pub(crate) limit: Option<u32>,
    pub(crate) fields: Option<String>,
    pub(crate) count: bool,
    /// Whether the caller removes the matches of the query.
    pub(crate) removes: bool,
    pub(crate) after: Option<String>,
    /// The name of the live query. Empty: the query is not live.
    pub(crate) follow: String,
    /// The revision of a watch's last read. The answer may then contain only the changes after it. `None`: the answer is whole.
    pub(crate) since: Option<String>,
    pub(crate) siblings: bool,
    pub(crate) before: Option<String>,
    pub(crate) name: String,
    pub(crate) mime: String,
    /// The hash of an attachment.
    pub(crate) hash: String,
    /// The size of an attachment, in bytes.
    pub(crate) size: u64,
}

impl Call {
    /// Parses the path or the pattern.
    pub(crate) fn target<T: Dotted>(&self) -> Result<T> {
        Ok(self.path.parse::<T>()?.dotted(!self.labels))
    }

    pub(crate) fn bag_node(&self) -> Result<Path<'static>> {
        Some(self.target::<Path<'static>>()?)
            .filter(|path| path.query().is_none())
            .ok_or_else(|| Failure::usage("this call requires a bag node, not an attribute"))
    }
}

pub(crate) async fn execute(shared: &Shared, json: &str, content: Vec<u8>) -> Result<Instruction> {
    let call: &Call = &serde_json::from_str(json)
        .map_err(|error| Failure::usage(format!("invalid option: {error}")))?;
    if call.op == "welcome" {
        return welcome(shared, content.as_chunks().0).await;
    }
    if call.op == "leave" {
        shared
            .ask_base(None, Request::Admin(Box::new(AdminRequest::Leave)))
            .await?;
        return Ok(Instruction::answer("null".to_owned()));
    }
    let address = shared.with(|process| {
        Some(
            process
                .engine
                .store(&call.store.parse().ok()?)?
                .address()
                .clone(),
        )
    });
    let address = address.ok_or_else(|| {
        Failure::refused(
            RefusalKind::NoStore,
            format!("there is no replica of {}", call.store),
        )
    })?;
    let store = &Handle {
        shared: shared.clone(),
        address,
    };
    store.opened().await?;
    let (reader, writer) = (Reader { store, call }, Writer { store, call });
    match call.op.as_str() {
        "open" => Ok(Instruction::answer("null".to_owned())),
        "get" => reader.get().await,
        "items" => reader.items().await,
        "query" => reader.query().await,
        "unfollow" => Ok(live_queries::end(store, &call.follow)),
        "matches" => reader.matches().await,
        "children" => reader.children().await,
        "history" => reader.history().await,
        "conflicts" => reader.conflicts().await,
        "token" => reader.token().await,
        "reachServer" => reader.reach_server().await,
        "drafts" => reader.drafts().await,
        "set" => writer.set().await,
        "patch" => writer.patch().await,
        "append" => writer.append().await,
        "move" => writer.shift().await,
        "add" => writer.add().await,
        "remove" => writer.remove().await,
        "restore" => writer.settle(Settlement::restore).await,
        "dismiss" => writer.settle(Settlement::dismiss).await,
        "transaction" => writer.transaction().await,
        "applyDrafts" => writer.decide(DraftsRequest::Apply { newer: false }).await,
        "dropDrafts" => writer.decide(DraftsRequest::Drop).await,
        "attach" => attachments::attach(writer, &content).await,
        "upload" => attachments::upload_only(store, call, &content).await,
        "fetch" => attachments::fetch(store, call).await,
        "fetchFile" => attachments::fetch_file(store, call).await,
        "settleFile" => attachments::settle_file(writer).await,
        "content" => attachments::content(store, &call.name).await,
        "freeSpace" => attachments::free_space(store, call.whole).await,
        "keepFiles" => kept_files::fetch_missing(store).await,
        "status" => status::status(store).await,
        "unsent" => status::unsent(store),
        "unsentRecords" => unsent::records(store, &call.path.parse()?, call.whole),
        "return" => rejoin::finish(store).await,
        "stateHash" => status::state_hash(store),
        other => Err(Failure::refused(
            RefusalKind::Unsupported,
            format!("a browser replica does not support `{other}`"),
        )),
    }
}

/// Asks the server for the name and the stores assigned to this process's key. If `seeds` is not empty, the process's
/// key is an invitation, and enrols the key of the first seed. A second seed identifies the old key to replace.
async fn welcome(shared: &Shared, seeds: &[[u8; 32]]) -> Result<Instruction> {
    let key = shared.with(|process| process.engine.keys().signer.public_key());
    let request = match *seeds {
        [] => AdminRequest::WelcomeBrowser,
        [seed] => AdminRequest::enrol(&signer(seed), &key),
        [seed, old, ..] => AdminRequest::enrol_again(&signer(seed), &signer(old), &key),
    };
    match shared
        .ask_base(None, Request::Admin(Box::new(request)))
        .await?
    {
        Reply::Admin(ref reply) if let AdminReply::Welcome(welcome) = &**reply => Ok(
            Instruction::answer(dhlrs_json::welcome_value(welcome).to_string()),
        ),
        _ => Err(Failure::unexpected()),
    }
}
