//! Reads: values, branches and matches.

pub(crate) mod children;
pub(crate) mod evaluation;
pub(crate) mod export;
pub(crate) mod groups;
pub(crate) mod items;
pub(crate) mod replicas;
pub(crate) mod search;

use std::io::Write;
use std::time::UNIX_EPOCH;

use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_bag::formats::{
    JsonDocumentWriter, TypedJsonWriter, append_document, attributes_to_json,
};
use dhlrs_bag::{Attributes, Row, Value};
use dhlrs_json::document::value_json;
use dhlrs_json::{chosen, match_json, past_point, query_value};
use dhlrs_node_core::{LocalLookup, ReadBuilder, RowStream, SearchBuilder, StoreHandle};
use dhlrs_path::{Path, Pattern, Query};
use dhlrs_wire::{PastPoint, ReadRow, RefusalKind, Revision, Selection, View};
use tempfile::SpooledTempFile;

use crate::read::items::ItemWriter;
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::response::tags::Tag;
use crate::response::{JSON, answer};
use crate::state::Api;

/// The maximum number of rows in a response to `?children` or `?history`.
const ROWS_MAX: usize = 1_000;
/// The maximum bytes of a list that are buffered in memory until its end is known.
pub(crate) const LIST_BYTES_MAX: usize = 64 << 10;

/// The maximum size in bytes of a document that is written straight from the published tree.
pub(crate) const LOCAL_BYTES_MAX: usize = 32 << 10;

/// The options of a read that is not a query. `lists` asks for the default.
const OPTIONS: [&str; 10] = [
    "typed",
    "lists",
    "at",
    "items",
    "children",
    "history",
    "attachment",
    "conflicts",
    "token",
    "why",
];

/// The JSON form of a branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// Lists are preserved, and values of types that JSON lacks are tagged with their type.
    Document,
    /// The form of `export --typed`, which also has the attributes.
    Typed,
}

/// The JSON of a path or a pattern, at one revision.
#[derive(Debug)]
pub(crate) struct Document {
    /// The JSON text, which is `null` if the path does not exist.
    pub(crate) json: Spool,
    pub(crate) revision: Revision,
    pub(crate) is_there: bool,
}

/// The options of a read.
#[derive(Clone, Debug)]
pub(crate) struct Reader {
    pub(crate) form: Form,
    pub(crate) view: View,
    pub(crate) at: Option<PastPoint>,
    pub(crate) search: Option<SearchBuilder>,
    /// Whether a list is read as the rows of its items.
    pub(crate) shows_items: bool,
}

impl Document {
    /// Answers with the document and its tag, or with 304 if the request names that tag.
    fn into_answer(mut self, request: &Parts) -> Result<Response, Failure> {
        let tag = Tag {
            revision: self.revision,
            hash: &self.json.hash()?,
        };
        let fresh = || tag.put_on(answer(StatusCode::OK, JSON, self.json.into_body()));
        Ok(tag.not_modified(request).unwrap_or_else(fresh))
    }
}

impl Reader {
    /// Creates a reader for the current state.
    pub(crate) fn new(
        target: &Target,
        parameters: &Parameters,
        view: View,
        search: Option<SearchBuilder>,
    ) -> Result<Self, Failure> {
        let form = if parameters.flag("typed")? {
            Form::Typed
        } else {
            Form::Document
        };
        let shows_items = parameters.flag("items")?;
        if shows_items && form != Form::Document {
            return Err(Failure::usage("`items` cannot be combined with `typed`"));
        }
        if shows_items {
            target
                .bag_node()
                .map_err(|failure| failure.hint("`items` requires the path of one list"))?;
        }
        Ok(Self {
            form,
            view,
            at: None,
            search,
            shows_items,
        })
    }
}

pub(crate) async fn get(
    api: &Api,
    target: &Target,
    request: &Parts,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    let search = search::of(&target.handle(&api.node), target, parameters, &[])?;
    parameters.only(&[&OPTIONS[..], &search::OPTIONS].concat())?;
    let wrong = || {
        Failure::usage(
            "the option `at` must be a time such as 2026-01-31T12:00:00Z, a revision, or a `stamp` from the history",
        )
    };
    let at = parameters
        .text("at")
        .map(|text| past_point(text, UNIX_EPOCH.elapsed().unwrap_or_default()).ok_or_else(wrong))
        .transpose()?;
    if at.is_some() {
        target.path()?;
    }
    let mut reader = Reader::new(target, parameters, View::Resolve, search)?;
    reader.at = at;
    let found = document(api, target, &reader).await?;
    if !found.is_there {
        return Err(missing(target));
    }
    found.into_answer(request)
}

pub(crate) fn missing(target: &Target) -> Failure {
    let message = format!("{}/{}: there is nothing", target.store, target.prefix());
    Failure::refused(RefusalKind::Missing, message)
}

pub(crate) async fn document(
    api: &Api,
    target: &Target,
    reader: &Reader,
) -> Result<Document, Failure> {
    let store = target.handle(&api.node);
    let read = || async {
        let mut json = Spool::new(&api.room);
        if let Some(search) = &reader.search {
            let search = search.clone().preferring_json();
            return search::document(search.ask().await?, reader, json);
        }
        let (revision, is_there) = match &target.selection {
            Selection::Path(path) => tree(&store, path, reader, &mut json).await?,
            Selection::Pattern(pattern) => (matches(&store, pattern, &mut json).await?, true),
        };
        if !is_there {
            json.write_all(b"null")?;
        }
        Ok(Document {
            json,
            revision,
            is_there,
        })
    };
    api.rereads.run(read).await
}

async fn tree(
    store: &StoreHandle,
    path: &Path<'static>,
    &Reader {
        form,
        view,
        at,
        shows_items,
        ..
    }: &Reader,
    out: &mut Spool,
) -> Result<(Revision, bool), Failure> {
    if form == Form::Document
        && view == View::Resolve
        && at.is_none()
        && !shows_items
        && let Some((revision, json)) = local_document(store, path)
    {
        out.write_all(&json)?;
        return Ok((revision, true));
    }
    // The typed form shows the resolvers themselves.
    let view = match (form, view) {
        (Form::Typed, View::Resolve) => View::Listing,
        _ => view,
    };
    let read = at
        .into_iter()
        .fold(store.read(path).view(view), ReadBuilder::at);
    let mut rows = if path.query().is_some() {
        read.depth(0)
    } else {
        read
    }
    .await?;
    let revision = rows.revision();
    if shows_items {
        let writer = ItemWriter { rows, out };
        return writer.list().await.map(|()| (revision, true));
    }
    let Some(top) = rows.next().await? else {
        return Ok((revision, false));
    };
    match (path.query(), &top.value) {
        (Some(query), _) => return Ok((revision, attributes(&top, query, form, out)?)),
        (None, Some(own)) => value(own, &top.attributes, form, out)?,
        (None, None) => branch(&mut rows, &top.attributes, form, out).await?,
    }
    Ok((revision, true))
}

/// `None`: the store must answer the read.
fn local_document(store: &StoreHandle, path: &Path<'_>) -> Option<(Revision, Vec<u8>)> {
    let tree = store.local_tree().filter(|tree| tree.answers_reads())?;
    let LocalLookup::Found(node) = tree.look_up(path) else {
        return None;
    };
    let mut json = Vec::with_capacity(256);
    append_document(node, &mut json, LOCAL_BYTES_MAX).then(|| (tree.revision(), json))
}

/// Writes one attribute as a value, or several as an object. Returns `false` if a single attribute was requested and is
/// missing.
fn attributes(
    row: &ReadRow,
    query: Query<'_>,
    form: Form,
    out: &mut Spool,
) -> Result<bool, Failure> {
    let mut names = query.names();
    if let (Query::Names(_), Some(name), None) = (&query, names.next(), names.next()) {
        let Some(own) = row.attributes.get(&name) else {
            return Ok(false);
        };
        value(own, &Attributes::new(), form, out)?;
        return Ok(true);
    }
    let chosen = chosen(&row.attributes, Some(query));
    match form {
        Form::Typed => value(&Value::Null, &chosen, form, out)?,
        Form::Document => out.write_all(attributes_to_json(&chosen).as_bytes())?,
    }
    Ok(true)
}

fn value(
    value: &Value,
    attributes: &Attributes,
    form: Form,
    out: &mut Spool,
) -> std::io::Result<()> {
    match form {
        Form::Typed => TypedJsonWriter::value(out, value, attributes),
        Form::Document => out.write_all(value_json(value, attributes).as_bytes()),
    }
}

async fn branch(
    rows: &mut RowStream,
    attributes: &Attributes,
    form: Form,
    out: &mut Spool,
) -> Result<(), Failure> {
    macro_rules! write_with {
        ($writer:expr) => {{
            let mut writer = $writer;
            while let Some(row) = next_row(rows).await? {
                writer.row(&row)?;
            }
            writer.finish(attributes)?;
        }};
    }
    match form {
        Form::Typed => write_with!(TypedJsonWriter::begin(out)?),
        Form::Document => {
            let writer = JsonDocumentWriter::new(out, SpooledTempFile::new(LIST_BYTES_MAX), None)
                .of(attributes);
            write_with!(writer.with_types());
        }
    }
    Ok(())
}

async fn next_row(rows: &mut RowStream) -> Result<Option<Row>, Failure> {
    Ok(rows
        .next()
        .await?
        .map(ReadRow::into_branch_row)
        .transpose()?)
}

async fn matches(
    store: &StoreHandle,
    pattern: &Pattern,
    out: &mut Spool,
) -> Result<Revision, Failure> {
    let mut rows = store.query(pattern).await?;
    let mut comma = "";
    out.write_all(b"[")?;
    while let Some(row) = rows.next().await? {
        if pattern.query().is_none() || query_value(&row, pattern.query()).is_some() {
            write!(
                out,
                "{comma}{}",
                match_json(&row, pattern.query(), rows.revision())
            )?;
            comma = ",";
        }
    }
    out.write_all(b"]")?;
    Ok(rows.revision())
}

pub(crate) fn limit(parameters: &Parameters) -> Result<usize, Failure> {
    match parameters.parsed("limit")?.unwrap_or(ROWS_MAX) {
        limit @ ..=ROWS_MAX => Ok(limit),
        _ => Err(Failure::usage(format!(
            "the option `limit` must be at most {ROWS_MAX}"
        ))),
    }
}
