//! Hints for addresses that are valid but probably mistaken: `//main.orders`, `tags[0]`, `o1@status`.

use dhlrs_path::{Path, Step};
use dhlrs_wire::{RefusalKind, View};

use crate::client::Client;
use crate::command::Command;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::remark;
use crate::values::target::{PathTarget, StoreTarget};

/// The hints for a possibly mistyped address. They are computed before the command runs, because a write would create
/// the mistyped path and so hide the mistake.
pub(crate) struct Misread {
    /// The hint to show if the store does not exist.
    of_store: Option<String>,
    /// The suspicious label, and the hint to show if the path does not exist.
    of_path: Option<(String, String)>,
    writes: bool,
}

impl Misread {
    pub(crate) async fn of(client: &Client, command: &Command) -> Self {
        let target = command.path();
        Self {
            of_store: command
                .store()
                .and_then(|store| dot_for_slash(store, target)),
            of_path: match target {
                Some(target) => of_path(client, target).await,
                None => None,
            },
            writes: matches!(
                command,
                Command::Set(_)
                    | Command::Add(_)
                    | Command::Append(_)
                    | Command::Rm(_)
                    | Command::Attach(_)
            ),
        }
    }

    /// Attaches the hint to a related failure, or prints it as a note after a successful write.
    pub(crate) fn explain(
        self,
        result: Result<Exit, Failure>,
        json: bool,
    ) -> Result<Exit, Failure> {
        match (result, self.of_store, self.of_path) {
            (Err(failure), Some(hint), _)
                if failure.kind() == FailureKind::Refused(RefusalKind::NoStore) =>
            {
                Err(failure.hint(hint))
            }
            (Err(failure), _, Some((_, hint))) if is_missing(&failure) => Err(failure.hint(hint)),
            (Ok(exit), _, Some((label, hint))) if self.writes => {
                remark(
                    "label",
                    &format!("`{label}` is interpreted as one label"),
                    &hint,
                    json,
                );
                Ok(exit)
            }
            (result, ..) => result,
        }
    }
}

fn is_missing(failure: &Failure) -> bool {
    matches!(
        failure.kind(),
        FailureKind::Missing | FailureKind::Refused(RefusalKind::Missing)
    )
}

fn dot_for_slash(store: &StoreTarget, target: Option<&PathTarget>) -> Option<String> {
    let (name, path) = store.store.as_str().split_once('.')?;
    let rest = target.map_or("", |target| target.path.as_str());
    let dot = if rest.is_empty() || rest.starts_with('?') {
        ""
    } else {
        "."
    };
    Some(format!(
        "a slash separates the store from the path: '{}/{name}/{path}{dot}{rest}'",
        node(store)
    ))
}

fn node(store: &StoreTarget) -> &str {
    store.node.as_ref().map_or("/", |node| node.as_str())
}

/// Finds a label that looks like another tool's index or attribute syntax, such as `tags[0]`. Returns a hint only if that label
/// does not exist but its stem (`tags`) does.
async fn of_path(client: &Client, target: &PathTarget) -> Option<(String, String)> {
    let path = &target.path;
    let (at, label, stem, meant) = path.steps().enumerate().find_map(|(at, step)| {
        let Step::Label(label) = step else {
            return None;
        };
        let (stem, meant) = split(&label, at + 1 == path.depth())?;
        Some((at, label.to_string(), stem.to_owned(), meant))
    })?;
    let store = client.store(&target.store);
    let get = |path: Path<'_>| {
        store
            .get(path.into_owned())
            .view(View::Stored)
            .timeout(client.timeout())
    };
    let above = path.head(at);
    let stem = match stem.as_str() {
        "" => above.into_owned(),
        stem => above.child(stem).ok()?,
    };
    if get(path.head(at + 1)).await.ok()?.is_some() {
        return None;
    }
    let found = get(stem.clone()).await.ok()??;
    let address = format!("{}/{}/{stem}", node(&target.store), target.store.store);
    let rest: String = path
        .step_texts()
        .skip(at + 1)
        .map(|step| format!(".{step}"))
        .collect();
    let hint = match meant {
        Meant::Index(_) if found.value().is_some() => {
            format!(
                "'{address}' is one value, and a path cannot select an item of a list: get or set the whole list"
            )
        }
        Meant::Index(index) => {
            let dot = if stem.is_root() { "" } else { "." };
            format!(
                "select a child by its label, or by # and its index: '{address}{dot}#{index}{rest}'"
            )
        }
        Meant::Attribute(name) => {
            format!("select an attribute with a question mark: '{address}?{name}'")
        }
    };
    Some((label, hint))
}

enum Meant {
    Index(i64),
    Attribute(String),
}

/// Splits a label such as `tags[0]` into its stem and index. In a path's last step, also splits `o1@status` into its
/// stem and attribute name.
fn split(label: &str, is_last: bool) -> Option<(&str, Meant)> {
    if let Some((stem, index)) = label
        .strip_suffix(']')
        .and_then(|open| open.rsplit_once('['))
    {
        return Some((stem, Meant::Index(index.parse().ok()?)));
    }
    // A dot after the @ suggests an email address.
    let (stem, name) = label
        .split_once('@')
        .filter(|(_, name)| is_last && !name.is_empty() && !name.contains('.'))?;
    Some((stem, Meant::Attribute(name.to_owned())))
}
