//! The demo's output and progress spinner.

use std::io::{self, IsTerminal};

use indicatif::{ProgressBar, ProgressDrawTarget};
use tokio::time::Duration;

use super::figures::Figures;
use crate::error::Failure;
use crate::output::Output;

const TICK_MS: u64 = 100;

/// Prints one line per step or, with `--json`, one object at the end.
#[derive(Debug)]
pub(super) struct Story<'a> {
    json: bool,
    out: &'a mut Output,
    spinner: ProgressBar,
}

impl<'a> Story<'a> {
    pub(super) fn new(json: bool, out: &'a mut Output) -> Self {
        let spinner = if io::stderr().is_terminal() {
            let spinner = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            spinner.enable_steady_tick(Duration::from_millis(TICK_MS));
            spinner
        } else {
            ProgressBar::hidden()
        };
        Self { json, out, spinner }
    }

    /// Shows the current step in the spinner.
    pub(super) fn begins(&self, what: &'static str) {
        self.spinner.set_message(what);
    }

    /// Prints the result of a step.
    pub(super) fn tells(&mut self, what: &str, facts: &str) -> Result<(), Failure> {
        if self.json {
            return Ok(());
        }
        self.say(&format!("{what:<10} {facts}"))
    }

    /// Prints the final line.
    pub(super) fn ends(mut self, figures: &Figures) -> Result<(), Failure> {
        self.spinner.finish_and_clear();
        if self.json {
            return self.say(&figures.to_json().to_string());
        }
        self.say("ok")
    }

    fn say(&mut self, line: &str) -> Result<(), Failure> {
        let Self { out, spinner, .. } = self;
        spinner.suspend(|| {
            out.line(line)?;
            out.flush()
        })
    }
}

impl Drop for Story<'_> {
    fn drop(&mut self) {
        self.spinner.finish_and_clear();
    }
}

/// Converts to milliseconds, rounded to two decimal places.
pub(super) fn ms(time: Duration) -> f64 {
    (time.as_secs_f64() * 1e5).round() / 1e2
}
