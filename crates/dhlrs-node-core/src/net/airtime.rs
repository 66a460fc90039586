//! Reports a node's radio airtime in its status.

use std::time::Duration;

use dhlrs_transport::{Airtime, TransportUrl};
use dhlrs_wire::{AirtimeReport, ProblemKind};
use tokio::time::sleep;
use tracing::warn;

use crate::net::linker::Linker;
use crate::net::transports::radio;

const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Runs until the node stops. `url` is any URL of the radio.
pub(crate) async fn report_airtime(linker: Linker, url: TransportUrl) {
    let Some(radio) = radio(&linker.registry, &url) else {
        return;
    };
    let (mut shown, mut has_warned) = (None, false);
    loop {
        let airtime = radio.airtime();
        if shown.replace(airtime) != Some(airtime) {
            let Airtime {
                used_bytes,
                budget_bytes,
                needed_bytes,
            } = airtime;
            let problem = budget_bytes.filter(|bytes| *bytes < needed_bytes).map(|bytes| {
                format!("a budget of {bytes} B/h is too small to carry changes: announcements, keepalives, a \
                    handshake and one packet need {needed_bytes} B/h")
            });
            if let Some(problem) = problem.as_ref().filter(|_| !has_warned) {
                warn!("{problem}");
            }
            has_warned = problem.is_some();
            let report = linker.with(move |engine| {
                engine.report_airtime(AirtimeReport {
                    used_bytes,
                    budget_bytes,
                });
                engine.report_problem(ProblemKind::BudgetTooLow, String::new(), problem);
            });
            report.await;
        }
        sleep(LOOK_EVERY).await;
    }
}
