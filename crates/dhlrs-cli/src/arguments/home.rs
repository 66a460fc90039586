//! Expands `~` and `$HOME` in paths where no shell has done so, as in a configuration file or after `=`.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
};

use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::migrate;
use crate::values::template::ServedStore;

/// Replaces a leading `~` or `$HOME` with the home directory in every path option.
pub(crate) fn expand(args: &mut ServeArgs, json: bool) -> Result<(), Failure> {
    for function in &mut args.function {
        let mut program = PathBuf::from(&function.target);
        expand_one(&mut program, json)?;
        function.target = program.to_string_lossy().into_owned();
    }

    let options = [
        &mut args.data,
        &mut args.root_key,
        &mut args.access,
        &mut args.credentials,
        &mut args.tls_cert,
        &mut args.tls_key,
        &mut args.tls_ca,
        &mut args.web.http_tokens,
        &mut args.web.http_jwt,
        &mut args.web.http_files,
    ];
    let rules = args.store.iter_mut().filter_map(|served| match served {
        ServedStore::One(store) => store.rules.as_mut(),
        ServedStore::Template(_) => None,
    });
    (options.into_iter().flatten())
        .chain(rules.map(|rules| &mut rules.file))
        .try_for_each(|path| expand_one(path, json))
}

/// If the failure mentions an argument with an unexpanded `~` or `$HOME`, replaces its hint with the expanded path.
pub(crate) fn explain(failure: Failure, words: &[OsString]) -> Failure {
    let message = failure.to_string();
    let values = words
        .iter()
        .filter_map(|word| word.to_str()?.rsplit('=').next());
    let meant = values
        .filter(|value| message.contains(value))
        .map(Path::new)
        .filter(|path| {
            path.iter()
                .next()
                .is_some_and(|first| !Path::new(first).exists())
        })
        .find_map(|path| Some(directory()?.join(below_home(path)?)));
    let may_concern_file = matches!(
        failure.kind(),
        FailureKind::File
            | FailureKind::BadInput
            | FailureKind::Missing
            | FailureKind::Identity
            | FailureKind::BadConfig
            | FailureKind::Node(_)
    );
    match meant.filter(|_| may_concern_file) {
        Some(path) => failure.hint(format!(
            "the shell did not expand this path: write {}",
            path.display()
        )),
        None => failure,
    }
}

/// Returns the home directory, or `None` if it is unknown.
fn directory() -> Option<PathBuf> {
    env::home_dir().filter(|home| !home.as_os_str().is_empty())
}

fn expand_one(path: &mut PathBuf, json: bool) -> Result<(), Failure> {
    let Some(rest) = below_home(path) else {
        return Ok(());
    };
    if let Some(literal) = migrate::unexpanded_home_path(path, json) {
        *path = literal;
        return Ok(());
    }
    let home = directory().ok_or_else(|| {
        Failure::new(FailureKind::File, "the home directory is not known")
            .at(path.display())
            .hint("set $HOME, or write the full path")
    })?;
    *path = home.join(rest);
    Ok(())
}

fn below_home(path: &Path) -> Option<&Path> {
    ["~", "$HOME", "${HOME}"]
        .into_iter()
        .find_map(|home| path.strip_prefix(home).ok())
}
