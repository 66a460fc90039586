//! The calls that read a store.

use dhlrs_bag::{Attributes, Bytes, Content, Name, Value};
use dhlrs_feed::{Epoch, EventDot, FeedId};
use dhlrs_identity::PublicKey;
use dhlrs_json::document::{
    Document, content_json, flat_items, item_members, last_label, record_json,
};
use dhlrs_json::query::{ask_for_more, summary_members};
use dhlrs_json::{
    Listing, Names, asked, chosen, draft_json, event_json, match_json, moment, query_value,
    row_json,
};
use dhlrs_path::{Path, Pattern};
use dhlrs_wire::{
    Drafts, DraftsRequest, HISTORY_ROWS_MAX, HistoryCursor, HistoryRequest, Page, Read, ReadRow,
    ReadTree, RefusalKind, Reply, Request, SEARCH_RECORDS_MAX, Search, SearchPurpose, Searched,
    Selection, Token, View, views,
};
use serde_json::json;

use crate::call::Call;
use crate::changes::{ChangedChildren, changed_children};
use crate::failure::{Failure, Result};
use crate::handle::{Handle, contents, read_of};
use crate::instruction::Instruction;
use crate::live_queries;

const DEFAULT_ROWS_MAX: u32 = 1_000;
const REACH_MS_MAX: u64 = 5_000;
const REACH_PAUSE_MS: u64 = 50;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a> {
    pub(crate) store: &'a Handle,
    pub(crate) call: &'a Call,
}

impl Reader<'_> {
    /// Returns a document. The text is empty if the document has not changed after the revision `since`.
    pub(crate) async fn get(self) -> Result<Instruction> {
        if let Some(token) = &self.call.reach {
            self.reach(&token.parse().map_err(Failure::usage)?).await?;
        }
        let tree = match &self.call.at {
            Some(at) => ReadTree::Past(moment(at).ok_or_else(|| {
                Failure::usage("the option `at` must be a time, or a timestamp from the history")
            })?),
            None => ReadTree::Present,
        };
        let path = self.call.target::<Path<'static>>()?;
        if let Some(changed) = self.changed_children(&path).await?
            && changed.labels.is_empty()
        {
            return Ok(Instruction::answer(String::new()).with_key(changed.revision));
        }
        let depth = if path.query().is_some() { 0 } else { u16::MAX };
        let page = self
            .store
            .read(Read {
                tree,
                view: View::Cached,
                ..read_of(&path, depth)
            })
            .await?;
        let (top, content) = contents(page.rows)?.pop().ok_or_else(|| missing(&path))?;
        let json = match path.query() {
            None => content_json(&content, &top.attributes),
            Some(query) if query.names().count() == 1 => {
                query_value(&top, Some(query)).ok_or_else(|| missing(&path))?
            }
            Some(query) => asked(&chosen(&top.attributes, Some(query.clone())), &query).1,
        };
        Ok(Instruction::answer(json).with_key(page.revision))
    }

    /// Returns the rows of `?items`, one per line, so that a watch can compare them as strings. After the line
    /// `changed`, the rows are only those of the items that may have changed after the revision `since`.
    pub(crate) async fn items(self) -> Result<Instruction> {
        let path = self.call.bag_node()?;
        if let Some(changed) = self.changed_children(&path).await?
            && let Some(rows) = self.changed_items(&changed).await?
        {
            return Ok(Instruction::answer(rows).with_key(changed.revision));
        }
        let page = self.subtree(&path).await?;
        let mut rows = page.rows.into_iter();
        let mut lines = Vec::new();
        if let Some(top) = rows.next() {
            let list: Path<'static> = top.name.parse()?;
            let rows = rows.chain(flat_items(&top)).map(|row| ReadRow {
                depth: row.depth.saturating_sub(1),
                ..row
            });
            for (item, content) in contents(rows.collect())? {
                lines.push(item_json(&list.child(&item.name)?, &item, &content));
            }
        }
        Ok(Instruction::answer(lines.join("\n")).with_key(page.revision))
    }

    async fn changed_children(self, path: &Path<'_>) -> Result<Option<ChangedChildren>> {
        changed_children(self.store, path, self.call.since.as_deref()).await
    }

    /// Returns `None` if the store has changed between the reads of two items.
    async fn changed_items(self, changed: &ChangedChildren) -> Result<Option<String>> {
        let mut lines = vec!["changed".to_owned()];
        for (at, label) in changed.labels.iter().enumerate() {
            let path = changed.parent.child(label)?;
            if at < changed.removed {
                lines.push(format!("{{{}}}", item_members(&path, None)));
                continue;
            }
            let page = self.subtree(&path).await?;
            if page.revision != changed.revision {
                return Ok(None);
            }
            let (item, content) = contents(page.rows)?.pop().ok_or_else(Failure::unexpected)?;
            lines.push(item_json(&path, &item, &content));
        }
        Ok(Some(lines.join("\n")))
    }

    async fn subtree(self, path: &Path<'_>) -> Result<Page> {
        let read = Read {
            view: View::Cached,
            ..read_of(path, u16::MAX)
        };
        self.store.read(read).await
    }

    pub(crate) async fn query(self) -> Result<Instruction> {
        let (searched, more) = self.search(self.call.target()?, false).await?;
        let Searched {
            page,
            count,
            after,
            notes,
            ..
        } = searched;
        let rows = contents(page.rows)?.into_iter().map(|(row, content)| {
            Ok(record_json(
                &row.name.parse()?,
                &content_json(&content, &row.attributes),
            ))
        });
        let rows = list(rows.collect::<Result<Vec<_>>>()?);
        let summary = summary_members(count, after.as_deref(), &notes, more);
        let json = format!(r#"{{"rows":{rows},{summary}}}"#);
        Ok(Instruction::answer(json).with_key(page.revision))
    }

    pub(crate) async fn matches(self) -> Result<Instruction> {
        let pattern: Pattern = self.call.target()?;
        let page = self
            .store
            .read(Read {
                selection: Selection::Pattern(pattern.clone()),
                ..read_of(&Path::ROOT, 0)
            })
            .await?;
        let rows = page
            .rows
            .iter()
            .filter(|row| query_value(row, pattern.query()).is_some());
        Ok(Instruction::answer(list(rows.map(|row| {
            match_json(row, pattern.query(), page.revision)
        }))))
    }

    pub(crate) async fn children(self) -> Result<Instruction> {
        let path = self.call.bag_node()?;
        let top = self.store.get(&path).await?.ok_or_else(|| missing(&path))?;
        let pattern = format!(
            "{}{}*",
            top.name,
            if top.name.is_empty() { "" } else { "." }
        );
        let (Searched { page, after, .. }, _) = self.search(pattern.parse()?, true).await?;
        let rows = page.rows.into_iter().map(|row| {
            Ok(row_json(
                "label",
                &ReadRow {
                    depth: 1,
                    name: last_label(&row.name.parse()?),
                    ..row
                },
                page.revision,
            ))
        });
        let (node, rows) = (
            row_json("path", &top, page.revision),
            list(rows.collect::<Result<Vec<_>>>()?),
        );
        Ok(Instruction::answer(format!(
            r#"{{"node":{node},"rows":{rows},"after":{}}}"#,
            json!(after)
        )))
    }

    pub(crate) async fn history(self) -> Result<Instruction> {
        let (path, limit) = (
            self.call.path.parse::<Path<'static>>()?,
            self.call.limit.unwrap_or(DEFAULT_ROWS_MAX) as usize,
        );
        let stamp = self
            .call
            .before
            .as_deref()
            .map(str::parse)
            .transpose()
            .map_err(Failure::usage)?;
        let first_of_all = EventDot::new(
            FeedId::new(PublicKey::from_bytes([0; 32]), Epoch::numbered(0)),
            0,
        );
        let (mut before, mut rows) = (
            stamp.map(|stamp| HistoryCursor {
                stamp,
                dot: first_of_all,
            }),
            Vec::new(),
        );
        while rows.len() < limit {
            let request = HistoryRequest {
                path: path.clone(),
                siblings: self.call.siblings,
                before,
                limit: (limit - rows.len()).min(HISTORY_ROWS_MAX) as u16,
            };
            let Reply::History(page) = self.store.ask(Request::History(Box::new(request))).await?
            else {
                return Err(Failure::unexpected());
            };
            rows.extend(page.rows);
            before = page.next;
            if before.is_none() {
                break;
            }
        }
        let since = dhlrs_wire::covered_since(&rows, limit, 0);
        let (view, arguments) = Listing::cut_view(since, self.call.siblings);
        let names = self.names();
        let rows = rows.iter().map(|row| event_json(row, &names));
        self.with_cut(rows.collect(), view, arguments).await
    }

    pub(crate) async fn conflicts(self) -> Result<Instruction> {
        let path = self.call.bag_node()?;
        let conflicts = self.store.conflicts(&path).await?;
        let names = self.names();
        let rows = conflicts.iter().map(|conflict| conflict.to_json(&names));
        self.with_cut(rows.collect(), views::CONFLICTS_CUT, Attributes::new())
            .await
    }

    /// Builds the response for a history or conflict list, which has no revision. The response's `key` is the time up
    /// to which entries may be missing, or empty if the list is complete.
    async fn with_cut(
        &self,
        rows: Vec<String>,
        view: &str,
        arguments: Attributes,
    ) -> Result<Instruction> {
        let listing = Listing::new(rows, &self.store.view(view, &Path::ROOT, arguments).await?);
        let cut_time = listing.cut_time().unwrap_or_default();
        Ok(Instruction::answer(list(listing.rows)).with_key(cut_time))
    }

    /// Waits until the replica has all writes that the server had acknowledged at the call.
    pub(crate) async fn reach_server(self) -> Result<Instruction> {
        let read = Read {
            tree: ReadTree::Reduced(Name::new(views::TOKEN)?),
            ..read_of(&Path::ROOT, 1)
        };
        let store = Some(self.store.name().clone());
        let Reply::Page(page) = self
            .store
            .shared
            .ask_base(store, Request::Read(Box::new(read)))
            .await?
        else {
            return Err(Failure::unexpected());
        };
        self.reach(&token_in(&page.rows)?).await?;
        Ok(Instruction::answer("null".to_owned()))
    }

    pub(crate) async fn token(self) -> Result<Instruction> {
        let rows = self
            .store
            .view(views::TOKEN, &Path::ROOT, Attributes::new())
            .await?;
        let token = token_in(&rows)?;
        Ok(Instruction::answer(
            json!({ "token": token.to_string() }).to_string(),
        ))
    }

    pub(crate) async fn drafts(self) -> Result<Instruction> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            match self
                .store
                .ask(Request::Drafts(DraftsRequest::List { after }))
                .await?
            {
                Reply::Drafts(ref drafts) if let Drafts::List { rows, next } = &**drafts => {
                    all.extend(rows.iter().map(draft_json));
                    after = *next;
                }
                _ => return Err(Failure::unexpected()),
            }
            if after.is_none() {
                return Ok(Instruction::answer(list(all)));
            }
        }
    }

    async fn reach(self, token: &Token) -> Result<()> {
        let arguments = Attributes::from_iter([(
            Name::new(views::TOKEN_ARGUMENT)?,
            Value::Bytes(Bytes::new(token.as_bytes())),
        )]);
        for _ in 0..REACH_MS_MAX / REACH_PAUSE_MS {
            let rows = self
                .store
                .view(views::REACHED, &Path::ROOT, arguments.clone())
                .await?;
            if rows
                .first()
                .is_some_and(|row| row.value == Some(true.into()))
            {
                return Ok(());
            }
            self.store.shared.sleep(REACH_PAUSE_MS).await;
        }
        Err(Failure::refused(
            RefusalKind::Timeout,
            format!(
                "timed out after {REACH_MS_MAX} ms: the replica still lacks events that the token refers to"
            ),
        ))
    }

    /// Returns the search result, and whether further records match.
    async fn search(self, pattern: Pattern, is_shallow: bool) -> Result<(Searched, bool)> {
        if pattern.as_path().is_some() {
            return Err(Failure::new(
                "bad_address",
                "a query needs a pattern: `orders.*` matches the records in the bag `orders`",
            ));
        }
        let call = self.call;
        let (purpose, limit_max) = if call.removes {
            (SearchPurpose::Removal, DEFAULT_ROWS_MAX)
        } else if is_shallow || call.limit.is_some() {
            (SearchPurpose::Page, DEFAULT_ROWS_MAX)
        } else {
            (SearchPurpose::Whole, SEARCH_RECORDS_MAX as u32)
        };
        let mut search = Search {
            pattern,
            filter: call.r#where.clone(),
            sort: call.sort.clone(),
            arguments: arguments(call.args.as_deref().unwrap_or("{}"))?,
            is_descending: call.desc,
            fields: call
                .fields
                .iter()
                .flat_map(|list| list.split(','))
                .map(|field| field.trim().to_owned())
                .collect(),
            is_shallow,
            prefers_json: false,
            counts: call.count,
            limit: call.limit.unwrap_or(limit_max),
            purpose,
            after: call.after.clone(),
        };
        let has_more = ask_for_more(&mut search);
        let request = match call.follow.as_str() {
            "" => Request::Search(Box::new(search)),
            name => live_queries::request(self.store, name, search).await?,
        };
        match self.store.ask(request).await? {
            Reply::Searched(mut searched) => {
                let more = has_more(&mut searched);
                searched.page = self.store.completed(searched.page).await?;
                Ok((*searched, more))
            }
            _ => Err(Failure::unexpected()),
        }
    }

    /// Returns the known node names. A browser replica has no peer other than its server.
    fn names(self) -> Names {
        self.store.shared.with(|process| {
            let mut names = Names::default();
            names.insert(
                process.engine.keys().signer.public_key(),
                process.engine.node().clone(),
            );
            if let Some(base) = &process.base {
                names.insert(base.key, base.name.clone());
            }
            names
        })
    }
}

fn arguments(json: &str) -> Result<Attributes> {
    let wrong = || Failure::usage("the option `args` must be an object of scalars and flat lists");
    let Document::Object(members) = Document::parse(json)? else {
        return Err(wrong());
    };
    members
        .into_iter()
        .map(|(name, member)| Ok((Name::new(&name)?, member.into_value().ok_or_else(wrong)?)))
        .collect()
}

fn item_json(path: &Path<'_>, item: &ReadRow, content: &Content) -> String {
    let members = item_members(path, Some(&item.attributes));
    let value = content_json(content, &item.attributes);
    format!(r#"{{{members},"value":{value}}}"#)
}

fn missing(path: &Path<'_>) -> Failure {
    Failure::refused(RefusalKind::Missing, format!("{path}: there is nothing"))
}

fn list(items: impl IntoIterator<Item = String>) -> String {
    format!("[{}]", Vec::from_iter(items).join(","))
}

fn token_in(rows: &[ReadRow]) -> Result<Token> {
    let bytes = rows.last().and_then(|row| row.value.as_ref()?.as_bytes());
    bytes
        .and_then(|bytes| Token::from_bytes(bytes).ok())
        .ok_or_else(Failure::unexpected)
}
