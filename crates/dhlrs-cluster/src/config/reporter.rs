//! The destination of the reports and warnings of a member.

use std::sync::Arc;

use tracing::subscriber::NoSubscriber;

/// The destination for reports of state changes and problems.
#[derive(Clone, Default)]
pub(crate) enum Reporter {
    /// `tracing` if there is a subscriber, and stderr otherwise.
    #[default]
    Usual,
    /// Prints only warnings, to the test output.
    Test,
    To(Arc<dyn Fn(&str) + Send + Sync>),
}

impl Reporter {
    #[expect(
        clippy::print_stderr,
        reason = "the test harness captures only this macro"
    )]
    pub(crate) fn warn(&self, line: &str) {
        match self {
            Self::Test => eprintln!("{line}"),
            _ => self.report(line, true),
        }
    }

    pub(crate) fn report(&self, line: &str, is_problem: bool) {
        match self {
            Self::Test => {}
            Self::To(report) => report(line),
            Self::Usual
                if tracing::dispatcher::get_default(|current| current.is::<NoSubscriber>()) =>
            {
                // Unlike `eprintln`, this does not panic when stderr is closed.
                let _ = std::io::Write::write_all(
                    &mut std::io::stderr(),
                    format!("{}\n", line.replace(char::is_control, " ")).as_bytes(),
                );
            }
            Self::Usual if is_problem => tracing::warn!("{line}"),
            Self::Usual => tracing::info!("{line}"),
        }
    }
}
