//! Refuses dotted text whose dots may belong to a label.

use std::ops::Range;

use dhlrs_bag::{Tree, marks};
use dhlrs_path::{LABEL_BYTES_MAX, Path, Step};

use crate::error::{PlanError, invalid};

/// The number of parts of an IPv4 address.
const IP_PARTS: usize = 4;

/// Refuses a path that its caller has spelled as text, if it has a second reading.
///
/// Only a missing step can have one: an existing label contains that step and a dot. If the request `creates` the missing
/// steps, they must not begin an e-mail or IP address either. A label outside the caller's `scopes` does not count.
pub fn check_dotted(
    tree: &Tree,
    path: &Path<'_>,
    scopes: &[Path<'static>],
    creates: bool,
) -> Result<(), PlanError> {
    if !path.is_dotted() {
        return Ok(());
    }
    let mut bags = Vec::with_capacity(path.depth() + 1);
    let mut bag = Some(tree.root());
    for step in path.steps() {
        bags.extend(bag);
        bag = bag.and_then(|bag| marks::child(bag, &step));
    }
    if bag.is_some() {
        return Ok(());
    }
    let missing = bags.len() - 1;
    let steps = Vec::from_iter(path.steps());
    let scopes = scopes.iter().filter(|scope| path.starts_with(scope));
    let hidden = scopes.map(Path::depth).max().unwrap_or(0);
    let mut label = String::new();
    for (start, bag) in bags.iter().enumerate().skip(hidden) {
        label.clear();
        for (last, part) in (start..).zip(steps[start..].iter().map_while(Step::label)) {
            label.extend([if last > start { "." } else { "" }, part]);
            if label.len() > LABEL_BYTES_MAX {
                break;
            }
            if last > start && last >= missing && bag.child(&label).is_some() {
                return Err(two_readings(path, start..last + 1, "the existing label"));
            }
        }
    }
    match address(&steps).filter(|parts| creates && parts.start >= missing) {
        Some(parts) => Err(two_readings(path, parts, "the label")),
        None => Ok(()),
    }
}

/// Returns the steps that spell an IP address, or the domain of an e-mail address.
fn address(steps: &[Step<'_>]) -> Option<Range<usize>> {
    let is_number = |step: &Step<'_>| step.label().is_some_and(marks::is_number);
    let is_byte = |step: &Step<'_>| step.label().is_some_and(|part| part.parse::<u8>().is_ok());
    let is_half = |step: &Step<'_>| {
        let parts = step.label().and_then(|label| label.rsplit_once('@'));
        parts.is_some_and(|(user, host)| !user.is_empty() && !host.contains('.'))
    };
    let mut pairs = steps.windows(2);
    if let Some(start) = pairs.position(|pair| is_half(&pair[0]) && pair[1].label().is_some()) {
        return Some(start..start + 2);
    }
    // Only the first run counts, because a time such as `2026.10.13.14.30` ends like an address.
    let mut runs = steps.windows(IP_PARTS).enumerate();
    let (start, run) = runs.find(|(_, run)| run.iter().all(is_number))?;
    run.iter().all(is_byte).then_some(start..start + IP_PARTS)
}

fn two_readings(path: &Path<'_>, parts: Range<usize>, what: &str) -> PlanError {
    let steps = Vec::from_iter(path.steps());
    let labels = steps.iter().zip(path.step_texts());
    let labels = Vec::from_iter(labels.map(|(step, text)| step.label().unwrap_or(text)));
    let label = labels[parts.clone()].join(".");
    let mut escaped = Vec::from_iter(path.step_texts().map(str::to_owned));
    escaped.splice(parts, [Step::Label(label.as_str().into()).to_string()]);
    invalid(format!(
        "`{path}` has two readings. For {what} `{label}`, escape each of its dots: `{}`. For separate labels, give a list: \
         `{labels:?}`, or one segment for each in a URL",
        escaped.join(".")
    ))
}
