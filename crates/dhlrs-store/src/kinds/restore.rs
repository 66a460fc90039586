//! Creates the kind of a store, and restores it from a checkpoint and the log.

use dhlrs_bag::Changes;
use dhlrs_policy::Policies;
use dhlrs_store_core::config::{Authority, Config, Replication};
use dhlrs_store_core::durable::image::{KindImage, Part};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::rules::RuleOptions;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::kinds::image::{self, KindReader};
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::commit::Replay;
use dhlrs_store_outlets::Mirror;
use dhlrs_trigger::Lost;

use crate::kinds::native::Native;
use crate::kinds::{Kind, KindName, Setup};
#[cfg(feature = "replicated")]
use dhlrs_store_replica::{Replica, ReplicaReader, Replicated};
#[cfg(feature = "rules")]
use dhlrs_store_rules::RuleStore;

pub(crate) type ImageReader = image::ImageReader<KindParts>;
pub(crate) type Restored = image::Restored<Kind>;

/// The parts of a checkpoint that determine the kind.
#[derive(Debug, Default)]
pub(crate) struct KindParts {
    #[cfg(feature = "replicated")]
    replica: ReplicaReader,
    /// The kind of a store that is not replicated.
    other: Kind,
}

impl KindReader for KindParts {
    type Kind = Kind;

    fn push(&mut self, part: Part) -> Result<(), StoreError> {
        match part {
            #[cfg(feature = "replicated")]
            Part::Replica(_) => self.replica.push(part)?,
            #[cfg(not(feature = "replicated"))]
            Part::Replica(_) => return Err(KindName::Replicated.lacks_feature()),
            Part::Rules(options) => self.other = Kind::of_rules(options)?,
            #[cfg(feature = "rules")]
            Part::RulesRead(progress) if let Kind::RuleStore(own) = &mut self.other => {
                own.set_progress(progress)
            }
            Part::Mirror(options, mirrored) => {
                self.other = Kind::Mirror(Native::new(|| Mirror::new(options, mirrored))?)
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(self, replication: Option<&Replication>) -> Result<Kind, StoreError> {
        #[cfg(feature = "replicated")]
        if let Some(replica) = self.replica.finish(replication)? {
            return Ok(Kind::Replicated(Replicated::new(replica)));
        }
        Ok(self.other)
    }
}

impl Kind {
    fn of_rules(options: RuleOptions) -> Result<Self, StoreError> {
        #[cfg(feature = "rules")]
        return Ok(Self::RuleStore(Box::new(RuleStore::new(options))));
        #[cfg(not(feature = "rules"))]
        Err(KindName::RuleStore.lacks_feature())
    }

    /// Initialises a new log with the configured kind.
    pub(crate) fn create(&mut self, state: &mut State, setup: &Setup) {
        if state.config.authority == Some(Authority::Replicated) {
            let root = (state.config.replication.as_ref()).and_then(|replication| replication.root);
            let id = state.config.store_id();
            self.log_and_replay(state, Record::Replica { id, root });
            self.use_policies(&state.policies, &mut state.head);
        }
        #[cfg(feature = "rules")]
        if let Some(options) = setup.rules.rule_options(&state.config.node) {
            self.log_and_replay(state, Record::Rules(options));
        }
        if let Some(mirroring) = &setup.mirroring {
            self.log_and_replay(state, Record::Mirror(mirroring.options()));
        }
    }

    /// Passes the process's merge functions to a newly created or restored replica, and writes their results to head.
    pub(crate) fn use_policies(&mut self, policies: &Policies, head: &mut Head) {
        #[cfg(feature = "replicated")]
        if let Self::Replicated(own) = self {
            own.replica.use_policies(policies, head);
        }
    }

    fn log_and_replay(&mut self, state: &mut State, record: Record) {
        state.log(&record);
        if let Err(error) = self.replay(&mut state.head, &state.config, record) {
            state.defect = Some(error.to_string());
        }
    }

    /// Checks that a non-empty log matches the configured kind, name and root key.
    pub(crate) fn check(&self, state: &State, setup: &Setup) -> Result<(), StoreError> {
        if state.head.incarnation.is_none() {
            return Ok(());
        }
        let (found, asked) = (self.name(), KindName::asked(&state.config, setup));
        if let Some(asked) = asked.filter(|asked| *asked != found) {
            let what = format!(
                "the store is {found} and cannot be opened as {asked}: copy its tree into a new store with `dhlrs \
                 export` and `dhlrs import`"
            );
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        // Without a configured kind, the store is opened as the kind recorded in the log.
        #[cfg(feature = "replicated")]
        if let Self::Replicated(own) = self
            && asked.is_some()
        {
            own.replica.check_id(&state.config)?;
        }
        Ok(())
    }

    /// Adopts the state that was read from the log. Keeps the information about neighbours that the process has gathered
    /// since it started.
    pub(crate) fn take_up(&mut self, read: Self) {
        match (&mut *self, read) {
            #[cfg(feature = "replicated")]
            (Self::Replicated(own), Self::Replicated(read)) => own.replica = read.replica,
            #[cfg(feature = "rules")]
            (Self::RuleStore(own), Self::RuleStore(mut read)) => own.take_up_log(&mut read),
            (_, read) => *self = read,
        }
    }

    /// Returns the part of a checkpoint that only this kind has.
    pub(crate) fn image(&self) -> KindImage {
        match self {
            Self::Owned | Self::Strong(_) => KindImage::Owned,
            #[cfg(feature = "replicated")]
            Self::Replicated(own) => KindImage::Replicated(Box::new(own.replica.image())),
            #[cfg(feature = "rules")]
            Self::RuleStore(own) => {
                KindImage::RuleStore(own.options().clone(), own.progress().cloned())
            }
            Self::Mirror(own) => {
                let (options, mirrored) = own.image();
                KindImage::Mirror(options, mirrored)
            }
        }
    }
}

impl Replay for Kind {
    fn replay(
        &mut self,
        head: &mut Head,
        config: &Config,
        record: Record,
    ) -> Result<Option<(Changes, Lost)>, StoreError> {
        head.note_time_of(&record);
        match record {
            #[cfg(not(feature = "replicated"))]
            Record::Replica { .. } => Err(KindName::Replicated.lacks_feature()),
            #[cfg(feature = "replicated")]
            Record::Replica { id, root } => {
                let replica = Replica::new(
                    id,
                    root,
                    Replication::required(config.replication.as_ref())?.clone(),
                );
                *self = Self::Replicated(Replicated::new(replica));
                Ok(None)
            }
            #[cfg(feature = "replicated")]
            record if let Self::Replicated(own) = self => own.replica.replay(head, record),
            Record::Rules(options) => {
                *self = Self::of_rules(options)?;
                Ok(None)
            }
            #[cfg(feature = "rules")]
            Record::RulesRead(progress) if let Self::RuleStore(own) = self => {
                own.set_progress(progress);
                Ok(None)
            }
            Record::Mirror(options) => {
                *self = Self::Mirror(Native::new(|| match self {
                    Self::Mirror(own) => own.with_options(options),
                    _ => Mirror::new(options, None),
                })?);
                Ok(None)
            }
            Record::Mirrored(mirrored) if let Self::Mirror(own) = self => {
                own.set_mirrored(mirrored);
                Ok(None)
            }
            record => head.replay(record),
        }
    }
}
