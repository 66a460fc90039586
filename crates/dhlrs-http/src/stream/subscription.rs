//! The events of one followed URL: a state, then changes.

use std::io::Write;
use std::sync::Arc;

use dhlrs_bag::ChangeKind;
use dhlrs_bag::formats::text_to_json;
use dhlrs_node_core::{Error, Follower, Watch, WatchEvent};
use dhlrs_path::{Path, Pattern};
use dhlrs_wire::{
    RefusalKind, Revision, RevisionFrom, Selection, View, WatchedChange, WatchedChanges,
};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, sleep_until};

use crate::read::{Document, Form, Reader, document, search};
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::event::{Data, Event, Events};
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::state::Api;
use crate::stream::heartbeat::{Heard, Heartbeat};
use crate::stream::lists::Lists;
use crate::stream::patches::{Patch, Patches};
use crate::stream::translation::{Incomplete, Translation};
use crate::stream::{items, query};

/// Flow-control credit: the number of changes that a stream buffers ahead of its client.
const CREDIT_CHANGES: u32 = 64;
/// The maximum number of lists that one event reads again. If more lists change, sending the whole state is cheaper.
const CHANGED_LISTS_MAX: usize = 64;

#[derive(Debug)]
pub(crate) struct Subscription {
    api: Arc<Api>,
    target: Target,
    reader: Reader,
    manner: Manner,
    /// `None`: the stream sends no patches.
    patches: Option<Patches>,
    watch: Watch,
    heartbeat: Heartbeat,
    /// The revision of the last state. The watch may still deliver changes that this state already includes.
    state_at: Option<Revision>,
}

#[derive(Debug)]
enum Manner {
    Changes {
        translation: Translation,
        sends_state: bool,
        /// `None`: the lists are not read yet, or the stream does not watch a document.
        lists: Option<Lists>,
    },
    /// Each event contains the whole state, or a patch for it.
    States {
        /// The earliest time of the next read. After a read, the stream pauses for as long as the read took.
        rested: Instant,
    },
}

impl Subscription {
    pub(crate) fn ends_if_away(
        api: &Api,
        target: &Target,
        parameters: &Parameters,
    ) -> Result<bool, Failure> {
        Ok(parameters.flag("live")? || api.node.handle(&target.store).is_strong_here())
    }

    /// `last` is the id of the last event that the client has received. The stream ends after its first failure.
    pub(crate) async fn begin(
        api: &Arc<Api>,
        target: Target,
        parameters: &Parameters,
        last: Option<&str>,
    ) -> Result<Events, Failure> {
        let (store, ends_if_away) = (
            target.handle(&api.node),
            Self::ends_if_away(api, &target, parameters)?,
        );
        let search = search::of(&store, &target, parameters, &["whole", "live"])?;
        let reader = Reader::new(&target, parameters, View::Cached, search)?;
        let (manner, pattern) = Manner::of(&target, &reader, parameters)?;
        let is_whole = matches!(manner, Manner::States { .. });
        let patches = wants_patches(&target, parameters)?
            .then(|| Patches::new(api.clone(), store.clone(), is_whole));
        let watch = || {
            store
                .watch(&pattern)
                .credit(CREDIT_CHANGES)
                .covering_positions(is_whole)
                .ends_if_away(ends_if_away)
        };
        let resumed = match last.and_then(revision_after) {
            Some(from) => match watch().from(from).await.map_err(Failure::from) {
                Err(failure) if ends_if_away && failure.may_pass() => return Err(failure),
                resumed => resumed.ok(),
            },
            None => None,
        };
        if let Some(search) = reader.search.clone() {
            return query::follow(api.clone(), search, reader, ends_if_away, resumed).await;
        }
        let is_resumed = resumed.is_some();
        let watch = match resumed {
            Some(watch) => watch,
            None => watch().await?,
        };
        let before = watch.from().map(|from| Revision {
            number: from.number.saturating_sub(1),
            ..from
        });
        let mut subscription = Self {
            api: api.clone(),
            target,
            reader,
            manner,
            patches,
            watch,
            heartbeat: Heartbeat::new(store, before),
            state_at: None,
        };
        let first = match is_resumed {
            true => None,
            false => {
                subscription
                    .restart(if last.is_some() { "gap" } else { "begin" }, before)
                    .await?
            }
        };
        let rest = stream::try_unfold(subscription, |mut subscription| async {
            Ok(subscription
                .next()
                .await?
                .map(|event| (event, subscription)))
        });
        Ok(stream::iter(first.map(Ok)).chain(rest).boxed())
    }

    async fn next(&mut self) -> Result<Option<Event>, Failure> {
        while let Some(heard) = self.heartbeat.next(&mut self.watch).await {
            let watched = match heard {
                Heard::Watched(watched) => watched,
                Heard::Progress(id) => return Ok(Some(Event::new("progress", id, Data::Absent))),
            };
            let event = match watched {
                WatchEvent::Changes(changes) => self.take_changes(changes).await?,
                WatchEvent::Lagged { next, .. }
                    if self
                        .state_at
                        .is_some_and(|at| at.number.saturating_add(1) >= next) =>
                {
                    None
                }
                WatchEvent::Lagged { .. } => self.restart("gap", self.watch.last_missed()).await?,
                // The next subscription watches the new list.
                WatchEvent::Ended(refusal)
                    if refusal.kind() == RefusalKind::BadPosition
                        && matches!(self.manner, Manner::States { .. }) =>
                {
                    let message =
                        "a number in the path has become a position in a list: subscribe again";
                    return Err(Failure::refused(RefusalKind::Unavailable, message));
                }
                WatchEvent::Ended(refusal) => return Err(Error::from(refusal).into()),
            };
            if event.is_some() {
                return Ok(event);
            }
        }
        Ok(None)
    }

    async fn take_changes(
        &mut self,
        mut changes: WatchedChanges,
    ) -> Result<Option<Event>, Failure> {
        let revision = changes.revision;
        match self.state_at {
            Some(at) if !revision.incarnation.continues(at.incarnation) => {
                return Err(Failure::refused(
                    RefusalKind::Unavailable,
                    "the store's revision history has restarted (new incarnation): subscribe again",
                ));
            }
            // The store has restarted, and may have gone back to before the state.
            Some(at) if at.incarnation != revision.incarnation && revision.number <= at.number => {
                return self.restart("gap", Some(revision)).await;
            }
            Some(at) if revision.number < at.number => return Ok(None),
            // A resolved value creates no revision, so it may be newer than the state.
            Some(at) if revision.number == at.number => changes
                .changes
                .retain(|change| change.kind == ChangeKind::Resolve),
            _ => {}
        }
        if changes.changes.is_empty() {
            return Ok(None);
        }
        let event = match self.entries(&changes).await? {
            Ok(data) => data.map(|data| Event::new("change", revision, data)),
            Err(Incomplete) => self.restart("gap", Some(revision)).await?,
        };
        let is_of_resolver = changes
            .changes
            .iter()
            .all(|change| change.kind == ChangeKind::Resolve);
        Ok(event.map(|event| Event {
            is_of_resolver,
            newest_read: self.newest_read(),
            ..event
        }))
    }

    async fn entries(
        &mut self,
        changes: &WatchedChanges,
    ) -> Result<Result<Option<Data>, Incomplete>, Failure> {
        if let Some(patches) = &mut self.patches {
            patches.learn(changes);
        }
        let Manner::Changes {
            translation, lists, ..
        } = &mut self.manner
        else {
            return Box::pin(self.patch_of_state(changes)).await;
        };
        if self.reader.shows_items {
            let entries = items::entries(&self.api, &self.target, changes);
            return Box::pin(entries).await;
        }
        let text = |entries: Vec<String>| {
            (!entries.is_empty()).then(|| Data::Text(format!("[{}]", entries.join(",")).into()))
        };
        let (Selection::Path(top), Form::Document) = (&self.target.selection, self.reader.form)
        else {
            return Ok(translation.entries(changes, |_| true).map(text));
        };
        let lists = match lists {
            Some(lists) => lists,
            None => {
                let store = self.target.handle(&self.api.node);
                let read = || async { Ok(Lists::read(&store, top).await?) };
                let lists = lists.insert(self.api.rereads.run(read).await?);
                lists.track(self.patches.iter().flat_map(Patches::paths));
                lists
            }
        };
        // A resumed stream can be far behind.
        if self.state_at.is_none() && lists.may_lack(changes) {
            return Ok(Err(Incomplete));
        }
        lists.learn(changes);
        let entries = translation.entries(changes, |change| lists.is_outside(change));
        let (entries, changed) = match (entries, std::mem::take(&mut lists.changed)) {
            (Ok(entries), changed) if changed.is_empty() => return Ok(Ok(text(entries))),
            (Ok(entries), changed) if changed.len() <= CHANGED_LISTS_MAX => (entries, changed),
            _ => return Ok(Err(Incomplete)),
        };
        let mut out = Spool::new(&self.api.room);
        write!(out, "[{}", entries.join(","))?;
        for (at, path) in changed.iter().enumerate() {
            if entries.len() + at > 0 {
                out.write_all(b",")?;
            }
            let path: Path<'static> = path.parse()?;
            if let Some(patches) = &mut self.patches
                && let Some(patch) = Box::pin(patches.patch(&path, changes)).await?
            {
                write_entry(&mut out, &path, Content::Patch(patch), changes)?;
                continue;
            }
            let list = if let Some(patches) = &mut self.patches {
                Box::pin(patches.read(&path)).await?
            } else {
                let target = Target {
                    selection: Selection::Path(path.clone()),
                    ..self.target.clone()
                };
                document(&self.api, &target, &self.reader).await?
            };
            // If the list was removed by a later revision, changes in the list may still follow, so keep tracking it.
            let removes =
                |change: &WatchedChange| change.kind == ChangeKind::Remove && change.path == path;
            if !list.is_there && changes.changes.iter().any(removes) {
                lists.forget(path.as_str());
            }
            write_entry(&mut out, &path, Content::Whole(list), changes)?;
        }
        out.write_all(b"]")?;
        Ok(Ok(Some(Data::Spooled(out.into_line()))))
    }

    /// Returns the data of an event that patches the whole document.
    async fn patch_of_state(
        &mut self,
        changes: &WatchedChanges,
    ) -> Result<Result<Option<Data>, Incomplete>, Failure> {
        let Some(patches) = &mut self.patches else {
            return Ok(Err(Incomplete));
        };
        let top = self.target.path()?;
        let patch = match patches.patch(top, changes).await? {
            None => return Ok(Err(Incomplete)),
            Some(patch) if patch.operations == 0 => return Ok(Ok(None)),
            Some(patch) => patch,
        };
        let mut out = Spool::new(&self.api.room);
        out.write_all(b"[")?;
        write_entry(&mut out, top, Content::Patch(patch), changes)?;
        out.write_all(b"]")?;
        Ok(Ok(Some(Data::Spooled(out.into_line()))))
    }

    /// Returns [`Event::newest_read`].
    fn newest_read(&self) -> u64 {
        let Some(patches) = &self.patches else {
            return 0;
        };
        // An earlier connection may have sent a list as late as the first read of a resumed stream.
        let earlier = match &self.manner {
            Manner::Changes {
                lists: Some(lists), ..
            } if self.state_at.is_none() => lists.revision,
            _ => 0,
        };
        earlier.max(patches.last_read.map_or(0, |read| read.number))
    }

    /// Returns the current state. With `state=false`, returns the event `name` instead, and the stream continues after `at`.
    async fn restart(
        &mut self,
        name: &'static str,
        at: Option<Revision>,
    ) -> Result<Option<Event>, Failure> {
        match &mut self.manner {
            Manner::States { rested, .. } if *rested > Instant::now() => sleep_until(*rested).await,
            Manner::States { .. } => {}
            Manner::Changes {
                lists, sends_state, ..
            } => {
                *lists = None;
                if !*sends_state {
                    return Ok(at.map(|at| Event::new(name, at, Data::Text("null".into()))));
                }
            }
        }
        let began = Instant::now();
        let mut state = match &mut self.patches {
            Some(patches) => Box::pin(patches.read(self.target.path()?)).await?,
            None => Box::pin(document(&self.api, &self.target, &self.reader)).await?,
        };
        self.state_at = Some(state.revision);
        let mut hash = None;
        if let Manner::States { rested } = &mut self.manner {
            *rested = Instant::now() + began.elapsed();
            hash = Some(state.json.hash()?.into());
        }
        Ok(Some(Event {
            hash,
            ..Event::new(
                "state",
                state.revision,
                Data::Spooled(state.json.into_line()),
            )
        }))
    }
}

impl Manner {
    /// Returns the stream's initial mode together with the pattern to watch.
    fn of(
        target: &Target,
        reader: &Reader,
        parameters: &Parameters,
    ) -> Result<(Self, Pattern), Failure> {
        if reader.search.is_some() || parameters.flag("whole")? {
            if reader.search.is_none() {
                parameters.only(&["whole", "typed", "live", "patch"])?;
            }
            let pattern = Pattern::subtree_of(&Follower::watched_for(&target.prefix()))?;
            return Ok((
                Self::States {
                    rested: Instant::now(),
                },
                pattern,
            ));
        }
        parameters.only(&["typed", "state", "live", "items", "patch"])?;
        let (pattern, is_branch, has_query) = match &target.selection {
            Selection::Path(path) => (Pattern::subtree_of(path)?, true, path.query().is_some()),
            Selection::Pattern(pattern) => (pattern.clone(), false, pattern.query().is_some()),
        };
        if has_query {
            return Err(
                Failure::usage("a stream can follow only bag nodes, not attributes")
                    .hint("follow the bag node with ?typed: its changes have the field `attrs`"),
            );
        }
        let translation = Translation {
            pattern: pattern.clone(),
            is_branch,
            form: reader.form,
        };
        Ok((
            Self::Changes {
                translation,
                sends_state: parameters.flag_or("state", true)?,
                lists: None,
            },
            pattern,
        ))
    }
}

/// Returns `false` also for a path that is always sent whole.
fn wants_patches(target: &Target, parameters: &Parameters) -> Result<bool, Failure> {
    if !parameters.flag("patch")? {
        return Ok(false);
    }
    if parameters.flag("typed")?
        || parameters.flag("items")?
        || !parameters.flag_or("state", true)?
    {
        return Err(Failure::usage(
            "`patch` cannot be combined with `typed`, `items` or `state=false`",
        ));
    }
    let path = target.path()?;
    Ok(path.labels_only() && path.query().is_none())
}

/// The new content of a list-like bag or a document.
enum Content {
    Whole(Document),
    Patch(Patch),
}

fn write_entry(
    out: &mut Spool,
    path: &Path<'_>,
    content: Content,
    changes: &WatchedChanges,
) -> std::io::Result<()> {
    write!(out, r#"{{"path":{},"#, text_to_json(path.as_str()))?;
    match content {
        Content::Whole(document) if document.is_there => {
            out.write_all(br#""value":"#)?;
            out.append(document.json)?;
        }
        Content::Whole(_) => out.write_all(br#""removed":true"#)?,
        Content::Patch(patch) => {
            out.write_all(br#""patch":["#)?;
            out.append(patch.json)?;
            out.write_all(b"]")?;
        }
    }
    let first = changes.changes.first();
    let reason = serde_json::json!(first.and_then(|change| changes.reason(change)));
    write!(out, r#","reason":{reason}}}"#)
}

fn revision_after(id: &str) -> Option<RevisionFrom> {
    let last: RevisionFrom = id.parse().ok()?;
    Some(RevisionFrom {
        number: last.number.checked_add(1)?,
        ..last
    })
}
