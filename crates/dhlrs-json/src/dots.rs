//! Finds IP and e-mail addresses whose dots a path takes for separators.

use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind};

/// The number of parts of an IP address.
const NUMBERS_MIN: usize = 4;

/// The note on a path that a caller writes to.
#[must_use]
pub fn dots_note(path: &Path<'_>) -> Option<Note> {
    let (parts, meant) = one_label_meant(path)?;
    let message = format!("each part of `{parts}` becomes a separate bag node");
    let remedy = format!("if you meant one label, write every dot in it as \\. , as in '{meant}'");
    Some(Note::new(NoteKind::Dots, path, message).with_remedy(remedy))
}

/// Finds steps that were probably meant as one label: numbers that begin like an IP address, or a step with an @ and the
/// step after it. Returns those steps, and the path with their dots escaped.
fn one_label_meant(path: &Path<'_>) -> Option<(String, String)> {
    let is_number = |step: &str| step.bytes().all(|byte| byte.is_ascii_digit());
    // Every write comes here, so most paths must pass without an allocation.
    let mut numbers = path
        .as_str()
        .split(['.', '?'])
        .filter(|step| is_number(step));
    if !path.as_str().contains('@')
        && (path.depth() < NUMBERS_MIN || numbers.nth(NUMBERS_MIN - 1).is_none())
    {
        return None;
    }
    let steps: Vec<String> = path.step_texts().map(|text| text.to_string()).collect();
    let mut runs = steps.windows(NUMBERS_MIN).enumerate();
    let run = runs.find(|(_, run)| run.iter().all(|step| is_number(step)));
    let range = match run.filter(|(_, run)| run.iter().all(|step| step.parse::<u8>().is_ok())) {
        Some((begin, _)) => {
            let more = steps.iter().skip(begin).take_while(|step| is_number(step));
            begin..begin + more.count()
        }
        None => {
            // A caller who has escaped a dot knows the syntax.
            let begin = steps.iter().position(|step| {
                step.contains('@') && !step.contains('\\') && !step.starts_with('@')
            })?;
            begin..begin + 2
        }
    };
    let parts = steps.get(range.clone())?;
    let mut meant = steps.clone();
    meant.splice(range, [parts.join("\\.")]);
    Some((parts.join("."), meant.join(".")))
}
