//! Progress bars for long-running commands.

use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicU64, Ordering};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};

/// Creates a progress bar with a total of `bytes`, or a spinner if the total is unknown. Hidden unless standard error
/// is a terminal.
pub(crate) fn progress_bar(bytes: Option<u64>) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::with_draw_target(bytes, ProgressDrawTarget::stderr());
    let template = match bytes {
        Some(_) => "{bar:40} {bytes}/{total_bytes} {eta}",
        None => "{spinner} {bytes}",
    };
    match ProgressStyle::with_template(template) {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

/// Creates a progress bar with a message. The caller sets the total later. The bar is hidden unless standard error is a
/// terminal, and cleared on drop.
pub(crate) fn count_bar() -> ProgressBar {
    let bar = progress_bar(Some(0)).with_finish(ProgressFinish::AndClear);
    match ProgressStyle::with_template("{bar:40} {pos}/{len} {wide_msg}") {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

/// Shows in a terminal that the node is working. It prints a line for every fifth heartbeat, because a spinner would mix
/// with the command's output.
pub(crate) fn show_waiting() {
    static HEARTBEATS: AtomicU64 = AtomicU64::new(0);
    if HEARTBEATS.fetch_add(1, Ordering::Relaxed) % 5 == 1 && io::stderr().is_terminal() {
        crate::output::notes::note("the node is still working");
    }
}

/// Returns a callback that updates `bar`, for library calls that report progress.
pub(crate) fn follow_bytes(bar: &ProgressBar) -> impl FnMut(u64, Option<u64>) + use<> {
    let bar = bar.clone();
    move |bytes, total| {
        if let Some(total) = total {
            bar.set_length(total);
        }
        bar.set_position(bytes);
    }
}
