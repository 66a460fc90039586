//! How far a long command has come, for whoever looks at a terminal.

use std::io::{self, IsTerminal};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};

/// A bar of so many bytes, or a spinner where nobody knows how many; nothing beside a terminal.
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

/// A bar of a count that is not known yet, with a message; nothing beside a terminal. It is cleared when it is dropped.
pub(crate) fn count_bar() -> ProgressBar {
    let bar = progress_bar(Some(0)).with_finish(ProgressFinish::AndClear);
    match ProgressStyle::with_template("{bar:40} {pos}/{len} {wide_msg}") {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

/// The callback by which a call of the library moves a bar.
pub(crate) fn follow_bytes(bar: &ProgressBar) -> impl FnMut(u64, Option<u64>) + use<> {
    let bar = bar.clone();
    move |bytes, total| {
        if let Some(total) = total {
            bar.set_length(total);
        }
        bar.set_position(bytes);
    }
}
