//! One case: three rounds of writes, before, during and after its event.

use dhlrs::StoreHandle;
use dhlrs_process_testkit::{PATIENCE, Random};

use crate::Result;
use crate::case::Case;
use crate::client::{Client, Outcome, read};
use crate::content::{Step, first_record};
use crate::model::{RECORD, Tree, Write, file, in_store, is_file};
use crate::store::Site;
use crate::waiting::{ensure, until};
use crate::way_in::{WayIn, call};
use crate::way_out::Observer;

pub(crate) struct Run {
    pub(crate) case: Case,
    pub(crate) random: Random,
    /// The record as the node that takes the writes must show it.
    pub(crate) model: Tree,
    /// The paths in the record that must have a deadline.
    expiring: Vec<String>,
    observer: Observer,
    pub(crate) client: Client,
    pub(crate) site: Site,
}

/// Runs all nodes of the case on this thread, so that an injected fault affects only this case.
pub(crate) fn run(case: Case) -> Result {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(Box::pin(async {
        let during = |phase| move |error| format!("{phase}: {error}");
        let mut run = Box::pin(Run::start(case))
            .await
            .map_err(during("at the start"))?;
        run.round(0, &[])
            .await
            .map_err(during("before the event"))?;
        let beside = Box::pin(case.event.begin(&mut run)).await;
        let beside = beside.map_err(during("as the event begins"))?;
        run.round(1, &beside)
            .await
            .map_err(during("during the event"))?;
        let ended = Box::pin(case.event.end(&mut run)).await;
        ended.map_err(during("as the event ends"))?;
        run.check_all_copies()
            .await
            .map_err(during("after the event"))?;
        run.round(2, &[]).await.map_err(during("after the event"))?;
        Ok(run.check_all_copies().await.map_err(during("at the end"))?)
    }))
}

impl Run {
    async fn start(case: Case) -> Result<Self> {
        let site = Site::start(case).await?;
        let client = site.client().await?;
        let observer = Observer::start(case, &client).await?;
        let (home, model) = (site.home().store.clone(), Tree(first_record()));
        case.content.prepare(&home).await?;
        case.way_in.prepare(&client, &model).await?;
        home.set_from(RECORD, &model.0).timeout(PATIENCE).await?;
        let random = Random::new(case.seed);
        let mut run = Self {
            case,
            random,
            model,
            expiring: Vec::new(),
            observer,
            client,
            site,
        };
        run.check_all_copies().await?;
        Ok(run)
    }

    /// Another writer makes the writes of `beside` at the same time as the first step.
    async fn round(&mut self, round: u64, mut beside: &[Write]) -> Result {
        for (number, step) in (1..).zip(self.case.content.steps(round, &mut self.random)) {
            tracing::info!("round {round}, step {number}");
            let done = Box::pin(self.step(&step, std::mem::take(&mut beside))).await;
            done.map_err(|error| format!("step {number}: {error}"))?;
        }
        Ok(())
    }

    async fn step(&mut self, step: &Step, beside: &[Write]) -> Result {
        let write = match step {
            Step::Save(change) => Write::set("", self.model.after(change).without_attributes().0),
            Step::Update(change) => Write::Update(self.model.after(change).without_attributes().0),
            Step::Lapse(path) => Write::Expire((*path).to_owned(), 1),
            Step::Apply(write) | Step::Try(write) | Step::Refuse(write) => write.clone(),
        };
        let doors = self.site.doors();
        let own = self
            .case
            .way_in
            .write(&self.client, &doors, &self.model, &write);
        let (outcome, others) = tokio::join!(own, self.write_at_peer(beside));
        others?;
        beside.iter().for_each(|write| self.model.apply(write));
        match (outcome?, step) {
            (Outcome::Applied, Step::Refuse(_)) => return Err("the write was not refused".into()),
            (Outcome::Applied, _) => self.model = self.case.content.effect(&self.model, &write),
            (outcome, Step::Try(_) | Step::Refuse(_)) => outcome.must_name_a_limit()?,
            (Outcome::Refused(why), _) => return Err(format!("refused: {why:.300}").into()),
        }
        if let Step::Lapse(path) = step {
            self.model.remove(path);
            until(async || {
                ensure(
                    doors.store.get(in_store(path)).await?.is_none(),
                    "the bag node does not expire",
                )
            })
            .await?;
        } else if let Write::Expire(path, _) = write {
            self.expiring.push(path);
        }
        self.check().await
    }

    pub(crate) async fn write_at_peer(&self, writes: &[Write]) -> Result {
        for write in writes {
            let outcome = call(&self.site.peer().store, write).await?;
            ensure(outcome == Outcome::Applied, "the other writer is refused")?;
        }
        Ok(())
    }

    /// An acknowledged write must be visible in the store immediately, and through the read interface eventually.
    pub(crate) async fn check(&mut self) -> Result {
        let stored = until(async || read(&self.site.home().store, RECORD).await).await?;
        stored.must_equal(&self.model, "the store")?;
        let labels = stored.labels();
        // A forward does not send the order of children.
        let is_in_order = labels == self.model.labels() || self.case.way_in == WayIn::Forward;
        ensure(is_in_order, &format!("the order is {labels:?}"))?;
        self.check_files().await?;
        self.check_deadlines().await?;
        self.observer
            .must_show(&self.client, &self.site, &self.model)
            .await
    }

    /// The store that has the files and deadlines. A forward copies neither.
    fn origin(&self) -> &StoreHandle {
        match self.case.way_in {
            WayIn::Forward => &self.client.source,
            _ => &self.site.home().store,
        }
    }

    async fn check_files(&self) -> Result {
        let children = self.model.0.as_object().unwrap();
        for (label, wanted) in children.iter().filter(|(_, child)| is_file(child)) {
            let mut content = Vec::new();
            self.origin()
                .fetch(in_store(label), &mut content)
                .timeout(PATIENCE)
                .await?;
            ensure(
                file(&content) == *wanted,
                &format!("`{label}` has another file"),
            )?;
        }
        Ok(())
    }

    async fn check_deadlines(&self) -> Result {
        let store = self.origin();
        for path in &self.expiring {
            let left = until(async || Ok(store.time_to_live(in_store(path)).await?)).await?;
            ensure(left.is_some(), &format!("`{path}` has lost its deadline"))?;
        }
        Ok(())
    }

    async fn check_all_copies(&mut self) -> Result {
        self.site.sync().await?;
        self.check().await?;
        for copy in self.site.members() {
            let stored = until(async || read(&copy.store, RECORD).await).await?;
            stored.must_equal(&self.model, "another copy")?;
        }
        Ok(())
    }
}
