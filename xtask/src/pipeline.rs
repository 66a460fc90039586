//! `cargo xtask test`: the steps of the tests, in lanes that work at the same time.

pub(crate) mod build;
mod clients;
mod configurations;
pub(crate) mod genro;
mod group;
mod installed;
mod kinds;
mod platforms;
mod projects;
pub mod proofs;
mod released;
pub(crate) mod run;
mod runner;
pub(crate) mod scripts;
mod setup;
mod step;
mod steps;
mod tally;
mod tests;

use std::{
    sync::OnceLock,
    thread,
    time::{Duration, Instant},
};

pub use self::steps::radio;
use self::{
    run::Run,
    setup::KAFKA_TOOLS,
    step::{Lane, Step, Suite},
    steps::{BROKERS, STEPS},
    tally::Tally,
};
use crate::{Workspace, XtaskError, brokers, report, report::failures, web::Module};

/// The options of `cargo xtask test`.
#[derive(Debug, Default, clap::Args)]
pub struct Options {
    /// Shows the whole output of every step, not only of failing ones
    #[arg(long, short)]
    verbose: bool,
    /// Runs only the step of this name, and the steps that prepare it (repeatable). Beyond the basic steps, it installs missing
    /// programs
    #[arg(long, value_name = "STEP")]
    only: Vec<String>,
    /// Begins no step after one has failed
    #[arg(long)]
    fail_fast: bool,
    /// Installs missing programs, and adds the other process tests, brokers, radio, clients, browsers and lints
    #[arg(long)]
    all: bool,
    /// Like --all, but leaves out the basic steps, also beside --all or --full
    #[arg(long)]
    rest: bool,
    /// Like --all, and adds Kafka, the examples, all tests of pages, and the long forms of the checks
    #[arg(long)]
    full: bool,
    /// Fails if a test or a step is skipped
    #[arg(long)]
    no_skips: bool,
    /// Kills a test after so many seconds; by default 1200, and six hours for a long form
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    time_limit: Option<u64>,
    /// Lists the steps and runs nothing
    #[arg(long)]
    list: bool,
}

impl Options {
    fn chooses(&self, step: &Step) -> bool {
        if !self.only.is_empty() {
            return self.only.iter().any(|name| name == step.name);
        }
        match step.suite {
            Suite::Basic => !self.rest,
            Suite::Rest => self.all || self.rest || self.full,
            Suite::Long => self.full,
        }
    }
}

/// A step of this run.
struct Planned {
    step: &'static Step,
    /// Set when the step has ended, with its duration.
    ended: OnceLock<(Tally, Duration)>,
}

/// Runs the steps and says how each went. `true` when none failed.
///
/// # Errors
///
/// When a step is unknown, the set-up fails, or a broker cannot be ended.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let plan = plan(options)?;
    if options.list {
        for Planned { step, .. } in plan {
            report(&format!("{:<10} {}", step.name, step.about));
        }
        name_omitted_steps(options);
        return Ok(true);
    }
    let start = Instant::now();
    // With Kafka, the build of the second stage replaces the program that the basic suite runs.
    let (basic, others): (Vec<_>, Vec<_>) = plan
        .iter()
        .partition(|planned| planned.step.suite == Suite::Basic);
    if !others.is_empty() {
        setup::machine()?;
    }
    for Planned { step, .. } in &others {
        setup::provide(step.installs)?;
    }
    if others
        .iter()
        .any(|planned| planned.step.suite == Suite::Long)
    {
        setup::provide(&[KAFKA_TOOLS])?;
    }
    let setup_took = start.elapsed();
    for stage in [basic, others] {
        let mut run = Run::new(workspace).verbose(options.verbose);
        if stage
            .iter()
            .any(|planned| planned.step.suite == Suite::Long)
        {
            run.module = Module::Shipped;
        }
        run.has_kafka =
            stage.iter().any(|planned| planned.step.uses_kafka) && (KAFKA_TOOLS.is_there)();
        run.time_limit = options.time_limit.map(Duration::from_secs);
        let run_lane = &|lane| {
            for planned in stage.iter().filter(|planned| planned.step.lane == lane) {
                planned
                    .ended
                    .get_or_init(|| execute(planned.step, &run, &plan, options));
            }
        };
        thread::scope(|scope| {
            for lane in Lane::ALL {
                scope.spawn(move || run_lane(lane));
            }
        });
        run.durations.save(workspace)?;
    }
    let has_brokers = plan.iter().any(|planned| planned.step.name == BROKERS);
    let brokers_ended = has_brokers.then(|| brokers::after_tests(workspace));
    let tally = summarise(&plan, setup_took, start.elapsed());
    name_omitted_steps(options);
    let has_forbidden_skips = options.no_skips && !tally.skipped.is_empty();
    if has_forbidden_skips {
        report("error: --no-skips allows no skip");
    }
    report(&tally.to_string());
    brokers_ended.transpose()?;
    Ok(tally.failed == 0 && !has_forbidden_skips)
}

fn plan(options: &Options) -> Result<Vec<Planned>, XtaskError> {
    let is_unknown = |only: &&String| !STEPS.iter().any(|step| step.name == **only);
    if let Some(unknown) = options.only.iter().find(is_unknown) {
        let names: Vec<&str> = STEPS.iter().map(|step| step.name).collect();
        let names = names.join(", ");
        return Err(XtaskError::new(format!(
            "no step `{unknown}`; there are {names}"
        )));
    }
    let mut plan: Vec<Planned> = Vec::new();
    for step in STEPS.iter().rev() {
        if options.chooses(step)
            || plan
                .iter()
                .any(|later| later.step.after.contains(&step.name))
        {
            let ended = OnceLock::new();
            plan.insert(0, Planned { step, ended });
        }
    }
    Ok(plan)
}

fn execute(step: &Step, run: &Run<'_>, plan: &[Planned], options: &Options) -> (Tally, Duration) {
    if let Some(skipped) = obstacle(step, plan, options) {
        return (skipped, Duration::ZERO);
    }
    report(&format!("{}: {}", step.name, step.about));
    let start = Instant::now();
    // Other lanes wait for this step, so it has to end even if it panics.
    let result = thread::scope(|scope| scope.spawn(|| (step.action)(run)).join());
    let result = result.unwrap_or_else(|_| Err(XtaskError::new("the step has panicked")));
    let tally = result.unwrap_or_else(|error| {
        report(&format!("error: {}: {error}", step.name));
        Tally::of(false)
    });
    let took = start.elapsed();
    report(&format!(
        "{} {} {}",
        step.name,
        tally.verdict(),
        seconds(took)
    ));
    (tally, took)
}

/// Waits for the steps that prepare this one. Returns the reason if it cannot run.
fn obstacle(step: &Step, plan: &[Planned], options: &Options) -> Option<Tally> {
    for earlier in plan
        .iter()
        .filter(|one| step.after.contains(&one.step.name))
    {
        if earlier.ended.wait().0.failed > 0 {
            let reason = format!("the step {} has failed", earlier.step.name);
            return Some(Tally::skip(step.name, &reason));
        }
    }
    let mut ended = plan.iter().filter_map(|one| one.ended.get());
    if options.fail_fast && ended.any(|(tally, _)| tally.failed > 0) {
        return Some(Tally::skip(step.name, "--fail-fast"));
    }
    step.needs.iter().find_map(|need| need.skip(step.name))
}

/// Prints the table of steps, the skipped checks and the first failures. Returns the sum of all steps.
fn summarise(plan: &[Planned], setup_took: Duration, took: Duration) -> Tally {
    let failures = failures();
    let row = |name: &str, took: Duration, rest: &str| {
        report(format!("{name:<10}{:>10}  {rest}", seconds(took)).trim_end());
    };
    report("");
    row("set-up", setup_took, "");
    let mut all = Tally::default();
    for planned in plan {
        let (tally, took) = planned.ended.wait();
        row(
            planned.step.name,
            *took,
            &format!("{:<8}{tally}", tally.verdict()),
        );
        all += tally.clone();
    }
    row("in all", took, "(steps overlap)");
    for skipped in &all.skipped {
        report(&format!("skipped: {skipped}"));
    }
    if all.failed > 0 {
        report(&failures.join("\n"));
    }
    all
}

fn name_omitted_steps(options: &Options) {
    for (suite, option) in [
        (Suite::Basic, ""),
        (Suite::Rest, " --all"),
        (Suite::Long, " --full"),
    ] {
        let omitted = STEPS
            .iter()
            .filter(|step| step.suite == suite && !options.chooses(step));
        let names: Vec<&str> = omitted.map(|step| step.name).collect();
        if options.only.is_empty() && !names.is_empty() {
            report(&format!(
                "steps left out, which `cargo xtask test{option}` runs: {}",
                names.join(", ")
            ));
        }
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}
