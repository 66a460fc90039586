//! Consumes a topic of commands over one connection. Each command is a transaction that also records the
//! consumed position.

use dhlrs_bag::{Attributes, Edit, GuardedEdit, Name, Value};
use dhlrs_node_core::internal::stamp;
use dhlrs_node_core::{Error, NodeHandle, StoreHandle, WriteBuilder};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_store::{Authority, CONSUMED_PREFIX, EchoFilter, RESTORED_WITH_REACTIONS, Store};
use dhlrs_transport::{
    Keeps, Look, Position, ReadFrom, Reading, Record, Records, Topic, TransportError,
    TransportErrorKind,
};
use dhlrs_wire::{
    Extra, FORWARD_REPAIR, PartPhase, REASON_BYTES_MAX, RefusalKind, TOPIC_REPAIR, WritePurpose,
};
use futures_util::future::join_all;
use tokio::time::{Duration, Instant, timeout_at};
use tracing::warn;

use crate::command::{Command, check_entry};
use crate::event;
use crate::structured::check_subject;
use crate::task::losses::Loss;
use crate::task::{CHECK_EVERY, End, Ended, Progress, TopicTask};

/// The maximum number of commands in flight.
const BATCH_RECORDS_MAX: usize = 64;
/// The maximum total size of the bodies in flight. A single record may exceed this limit.
const BATCH_BYTES_MAX: usize = 256 << 10;
/// The interval for polling a store that is not open yet, in ms.
const WAIT_MS: u64 = 500;
/// The longest wait for the store's publications before the first command, in ms.
const COMPARISON_MS_MAX: u64 = 10_000;
/// The interval at which the publications are checked during that wait, in ms.
const COMPARISON_POLL_MS: u64 = 20;
/// How often commands that were executed are trimmed from a Redis stream, in ms.
const TRIM_MS: u64 = 60_000;
/// The timeout of a write, in ms. The store persists or refuses a write long before this timeout expires.
pub(crate) const WRITE_MS_MAX: u64 = 3_600_000;
/// The maximum number of refused commands that are logged.
const LOGGED_REFUSALS_MAX: u64 = 32;
/// The maximum size of the reason in a dead letter.
const REFUSED_BYTES_MAX: usize = 1_024;
/// The maximum size of the key in a dead letter. In a NATS subject one byte can be escaped as four, and a line over
/// 4,096 bytes closes the connection.
const REFUSED_KEY_BYTES_MAX: usize = 900;

/// Executes commands until something fails.
pub(crate) async fn run(task: &TopicTask, progress: &mut Progress) -> Ended {
    let mut session = Session::begin(task, progress).await?;
    loop {
        progress.losses.forget_old(task).await;
        let (batch, is_last) = session.next(progress).await?;
        session.check_if_due().await?;
        let count = batch.len() as u64;
        session.execute(batch, progress).await?;
        progress.records += count;
        progress.position = session.noted.clone().unwrap_or_default();
        session.trim().await?;
        task.report_running(progress, is_last).await?;
    }
}

struct Session<'a> {
    task: &'a TopicTask,
    handle: StoreHandle,
    topic: Box<dyn Topic>,
    records: Box<dyn Records>,
    echoes: EchoFilter,
    trimmed_at: Instant,
    refused: Option<Box<dyn Topic>>,
    /// The attribute of the store's root that holds the position.
    noted_as: Name,
    noted: Option<String>,
    /// The position of the last command that was executed. `None`: no earlier command is known.
    known: Option<Position>,
    check_at: Instant,
}

/// A record, its command, and the position after it.
struct Taken {
    position: Position,
    record: Record,
    command: Result<Command, String>,
    /// Whether the command merely copies a change of this store. Only its position is written then.
    is_echo: bool,
}

impl<'a> Session<'a> {
    async fn begin(task: &'a TopicTask, progress: &mut Progress) -> Result<Self, End> {
        let noted_as = Name::new(&format!("{CONSUMED_PREFIX}{}", task.url.topic()?));
        let noted_as = noted_as.map_err(|error| {
            End::Stopped(format!(
                "the topic's name cannot be part of an attribute's name: {error}"
            ))
        })?;
        let address = StoreAddress::new(task.node().clone(), task.store.clone());
        let handle = NodeHandle::new(task.shared.clone()).handle(&address);
        let topic = task.open(Keeps::Commands).await?;
        while (task.with_store(|store| Some(store.is_open())).await?) != Some(true) {
            tokio::time::sleep(Duration::from_millis(WAIT_MS)).await;
        }
        // A replica that was restored from a backup learns from its neighbours which commands it has executed since the
        // backup.
        let is_replicated = |store: &mut Store| Some(store.authority() == Authority::Replicated);
        if !progress.has_topic && task.with_store(is_replicated).await? == Some(true) {
            task.meet_neighbours().await;
            while task.with_store(|store| Some(store.lacks_events())).await? == Some(true) {
                tokio::time::sleep(Duration::from_millis(WAIT_MS)).await;
            }
        }
        if !progress.has_topic {
            await_comparisons(task).await?;
        }
        progress.has_topic = true;
        let noted = noted(task, &noted_as).await?;
        let from = match noted.as_deref().map(str::parse::<Position>) {
            None => ReadFrom::Start,
            Some(Ok(at)) => match topic.look(&at).await? {
                Look::Stands(_) => ReadFrom::After(at),
                // Later records were not executed, whatever their numbers are.
                _ => {
                    task.warn_once(&format!(
                        "the topic was emptied, recreated or rolled back: the node consumes only commands that are newer than \
                         the last one that it has executed, {at}"
                    ));
                    ReadFrom::Later(at)
                }
            },
            Some(Err(error)) => {
                return Err(End::Stopped(format!(
                    "the store's attribute ?{noted_as} is not a position in the topic: {error}. Remove the attribute \
                     to consume all commands in the topic"
                )));
            }
        };
        let known = match &from {
            ReadFrom::After(at) => Some(at.clone()),
            _ => None,
        };
        let records = topic.read(from).await?;
        progress.position = noted.clone().unwrap_or_default();
        task.report(progress, PartPhase::Running, "running").await?;
        let echoes = task.with_store(|store| Some(store.echo_filter()));
        let echoes = echoes.await?.unwrap_or_default();
        Ok(Self {
            task,
            handle,
            topic,
            records,
            echoes,
            trimmed_at: Instant::now(),
            refused: None,
            noted_as,
            noted,
            known,
            check_at: Instant::now() + CHECK_EVERY,
        })
    }

    /// Ends the session if the topic has been replaced since its commands were executed.
    async fn check_if_due(&mut self) -> Result<(), End> {
        if Instant::now() < self.check_at {
            return Ok(());
        }
        if let Some(known) = &self.known
            && !matches!(self.topic.look(known).await?, Look::Stands(_))
        {
            return Err(End::Again);
        }
        self.check_at = Instant::now() + CHECK_EVERY;
        Ok(())
    }

    fn is_redis(&self) -> bool {
        self.task.url.scheme().starts_with("redis")
    }

    /// Redis keeps a stream for ever, so executed records are trimmed periodically.
    async fn trim(&mut self) -> Result<(), End> {
        let is_due = self.trimmed_at.elapsed() >= Duration::from_millis(TRIM_MS);
        if let Some(known) = self.known.as_ref().filter(|_| is_due && self.is_redis()) {
            self.topic.trim(known).await?;
            self.trimmed_at = Instant::now();
        }
        Ok(())
    }

    /// Waits for commands, and takes as many as are available and may be in flight. Also returns whether the topic
    /// has no more commands. Stops waiting when a check is due.
    async fn next(&mut self, progress: &mut Progress) -> Result<(Vec<Taken>, bool), End> {
        let mut batch: Vec<Taken> = Vec::new();
        let mut bytes = 0;
        while batch.len() < BATCH_RECORDS_MAX && bytes < BATCH_BYTES_MAX {
            let Ok(reading) = timeout_at(self.check_at, self.records.next()).await else {
                return Ok((batch, true));
            };
            match reading? {
                Reading::Record { position, record } => {
                    bytes += record.body.as_ref().map_or(0, |body| body.len());
                    let mut command = Command::read(&record, &self.task.pattern);
                    if self.task.url.scheme().starts_with("nats") {
                        command = check_subject(&record).and(command);
                    }
                    if self.is_redis() {
                        command =
                            command.and_then(|command| check_entry(&record).map(|()| command));
                    }
                    let is_echo = command.as_mut().is_ok_and(|Command { edit, cause, .. }| {
                        let reason = record.header("reason");
                        self.echoes.mark_answered(cause, reason);
                        self.echoes.is_echo(&edit.edit, cause, reason)
                    });
                    batch.push(Taken {
                        position,
                        record,
                        command,
                        is_echo,
                    });
                }
                Reading::End if !batch.is_empty() => return Ok((batch, true)),
                Reading::Gap => {
                    let why =
                        "the topic has dropped commands before they were read: send them again";
                    progress.losses.report(self.task, Loss::Gap, "", why).await;
                }
                _ => {}
            }
        }
        Ok((batch, false))
    }

    /// Executes commands in order. They are sent together, so that they share a sync.
    async fn execute(&mut self, batch: Vec<Taken>, progress: &mut Progress) -> Result<(), End> {
        let mut rest = batch.as_slice();
        while let Some(first) = rest.first() {
            let written = match &first.command {
                Ok(_) => self.write(rest).await,
                Err(why) => Err(Refused::ForGood(why.clone())),
            };
            let count = match written {
                Ok(count) => count,
                Err(Refused::Now(end)) => return Err(end),
                Err(Refused::ForGood(why)) => {
                    self.refuse(first, &why, progress.refused).await?;
                    progress.refused += 1;
                    1
                }
            };
            rest = &rest[count..];
        }
        Ok(())
    }

    /// Writes the commands up to the first one that is unreadable or refused, and returns their number.
    async fn write(&mut self, batch: &[Taken]) -> Result<usize, Refused> {
        let writes = batch.iter().map_while(|taken| {
            let command = taken.command.as_ref().ok()?;
            // The record of a repair is no new reading.
            let repair = taken
                .record
                .header("reason")
                .filter(|reason| [TOPIC_REPAIR, FORWARD_REPAIR].contains(reason));
            let mut edits = Vec::new();
            if !taken.is_echo {
                edits.push(command.edit.clone());
                edits.extend(command.unmarking.clone());
                if let Edit::Set { path, .. } = &command.edit.edit
                    && repair.is_none()
                {
                    edits.push(stamp(path));
                }
            }
            let write = self
                .transaction(edits, &taken.position)
                .cause(command.cause.clone())
                .incarnation(command.incarnation);
            let write = match repair.or(command.id.as_deref()) {
                None | Some("") => write,
                // The sender of a command must not be able to suppress the reactions of rules.
                id if WritePurpose::of(id) == WritePurpose::QuietRestore => {
                    write.reason(RESTORED_WITH_REACTIONS)
                }
                Some(id) => write.reason(short(id, REASON_BYTES_MAX)),
            };
            Some((write, &taken.position))
        });
        let writes = writes.collect();
        self.send(writes).await
    }

    /// Writes a record that can never succeed to the dead-letter topic, and continues with the next record.
    async fn refuse(&mut self, taken: &Taken, why: &str, refused_before: u64) -> Result<(), End> {
        let mut record = taken.record.clone();
        record.headers.retain(|(name, _)| name != "refused");
        let why = short(why, REFUSED_BYTES_MAX);
        record.headers.push(("refused".into(), why.clone().into()));
        if let Some(key) = record
            .key
            .as_mut()
            .filter(|key| key.len() > REFUSED_KEY_BYTES_MAX)
        {
            *key = short(key, REFUSED_KEY_BYTES_MAX);
            record.mark_unreadable("its key was truncated when it was refused");
        }
        let refused = match self.refused.take() {
            Some(topic) => topic,
            None => {
                let url =
                    (self.task.url).with_topic(&format!("{}-refused", self.task.url.topic()?))?;
                self.task.registry.topic(&url, Keeps::Commands).await?
            }
        };
        let body = record.body.take();
        record.body = body.map(|body| event::body_within(body, refused.body_bytes_max()));
        let appended = refused.append(vec![record], None).await;
        self.refused = Some(refused);
        match appended {
            Ok(_) => {}
            // The broker refuses the dead letter too, so only the warning remains.
            Err(error) if is_of_record(&error) => {
                warn!(topic = %self.task.url, %error, "a refused command cannot be stored");
            }
            Err(error) => return Err(error.into()),
        }
        let (store, topic, at) = (&self.task.store, &self.task.url, &taken.position);
        // Limit the logging: refusals also go to the dead-letter topic, and are counted in the
        // status.
        if refused_before < LOGGED_REFUSALS_MAX {
            warn!(%store, %topic, %at, "a command was refused: {why}");
        }
        let write = self.transaction(Vec::new(), &taken.position);
        match self.send(vec![(write, &taken.position)]).await {
            Ok(_) => Ok(()),
            Err(Refused::Now(end)) => Err(end),
            Err(Refused::ForGood(why)) => Err(End::Store(why)),
        }
    }

    /// Builds the write of edits and of the position after them.
    fn transaction(&self, mut edits: Vec<GuardedEdit>, position: &Position) -> WriteBuilder {
        let mut attributes = Attributes::new();
        attributes.insert(self.noted_as.clone(), Value::from(position.to_string()));
        edits.push(
            Edit::SetAttributes {
                path: Path::ROOT,
                attributes,
            }
            .into(),
        );
        // The next leader reads the position once, so this leader must not write after its term.
        self.handle
            .transaction(edits)
            .with_extra(self.task.lead.map(Extra::Lead))
            .with_extra(Some(Extra::FromTopic))
            .timeout(Duration::from_millis(WRITE_MS_MAX))
    }

    /// Sends writes that each succeed only after the one before. Returns the number that succeeded, or the first one's refusal.
    async fn send(&mut self, writes: Vec<(WriteBuilder, &Position)>) -> Result<usize, Refused> {
        let found = noted(self.task, &self.noted_as).await;
        if found.map_err(Refused::Now)? != self.noted {
            let why = format!(
                "the store's attribute ?{} was changed by another program: only one node can consume the commands \
                 of a topic",
                self.noted_as
            );
            return Err(Refused::Now(End::Stopped(why)));
        }
        let topic = &self.noted_as.as_str()[CONSUMED_PREFIX.len()..];
        let (writes, positions): (Vec<_>, Vec<_>) = writes.into_iter().unzip();
        let mut sent = Vec::new();
        let mut guard = None;
        for (write, position) in writes.into_iter().zip(&positions) {
            let next = Extra::Consumed {
                topic: topic.to_owned(),
                position: position.to_string(),
            };
            sent.push(write.with_extra(guard.replace(next)).into_future());
        }
        let mut count = 0;
        for (result, position) in join_all(sent).await.into_iter().zip(positions) {
            match result {
                Ok(_) => {
                    self.noted = Some(position.to_string());
                    self.known = Some(position.clone());
                    count += 1;
                }
                Err(error) if !is_final(&error) => {
                    return Err(Refused::Now(End::Store(error.to_string())));
                }
                // The next round sends this write first, without the guard that may have failed.
                Err(_) if count > 0 => break,
                Err(error) => {
                    self.task.check_lead().await.map_err(Refused::Now)?;
                    return Err(Refused::ForGood(error.message().to_owned()));
                }
            }
        }
        Ok(count)
    }
}

/// Why a transaction was not written.
enum Refused {
    /// The refusal is permanent.
    ForGood(String),
    /// The failure ends the session.
    Now(End),
}

/// Waits while publications compare their topics with the tree. A comparison does not know what caused a value, so it
/// would publish consumed copies as changes of this store, and the sender of the copies would not recognise them.
async fn await_comparisons(task: &TopicTask) -> Result<(), End> {
    let until = Instant::now() + Duration::from_millis(COMPARISON_MS_MAX);
    let differs = |store: &mut Store| {
        let mut cursors = (0..).map_while(|at| store.topic_cursor(at));
        Some(cursors.any(|cursor| cursor.differs))
    };
    while Instant::now() < until && task.with_store(differs).await? == Some(true) {
        tokio::time::sleep(Duration::from_millis(COMPARISON_POLL_MS)).await;
    }
    Ok(())
}

/// Returns the consumed position as recorded in the store. Readers may see an older position while a write is not
/// durable yet.
async fn noted(task: &TopicTask, noted_as: &Name) -> Result<Option<String>, End> {
    let name = noted_as.clone();
    let value = task.with_store(move |store| store.newest_root_attribute(name.as_str()));
    Ok(value.await?.map(|value| value.to_string()))
}

/// Whether the same write would be refused again.
pub(crate) fn is_final(error: &Error) -> bool {
    use RefusalKind as Kind;
    let is_final = |kind: RefusalKind| {
        matches!(
            kind,
            Kind::TooLarge
                | Kind::PreconditionFailed
                | Kind::Missing
                | Kind::Exists
                | Kind::Cycle
                | Kind::ThroughScalar
                | Kind::BadPosition
                | Kind::Invalid
                | Kind::ResolverGuard
                | Kind::UnderOverlay
                | Kind::NoBlob
        )
    };
    !error.outcome_unknown() && error.refusal().is_some_and(is_final)
}

fn is_of_record(error: &TransportError) -> bool {
    matches!(
        error.kind(),
        TransportErrorKind::RecordTooLarge | TransportErrorKind::BadRecord
    )
}

/// Truncates a string to `bytes_max` bytes.
pub(crate) fn short(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].to_owned()
}
