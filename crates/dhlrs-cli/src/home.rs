//! `~` and `$HOME` in the paths of `serve`. No shell expands them in a configuration file, or behind `=`.

use std::{env, path::PathBuf};

use crate::{Failure, FailureKind, command::ServeArgs, program::remark};

/// Puts the home directory in the place of a leading `~` or `$HOME`, in each option that names a file or a directory.
pub(crate) fn expand(args: &mut ServeArgs, json: bool) -> Result<(), Failure> {
    let options = [
        &mut args.data,
        &mut args.root_key,
        &mut args.access,
        &mut args.credentials,
        &mut args.tls_cert,
        &mut args.tls_key,
        &mut args.tls_ca,
        &mut args.web.http_tokens,
        &mut args.web.http_files,
    ];
    let rules = args
        .store
        .iter_mut()
        .filter_map(|store| store.rules.as_mut());
    (options.into_iter().flatten())
        .chain(rules.map(|rules| &mut rules.file))
        .try_for_each(|path| expand_one(path, json))
}

fn expand_one(path: &mut PathBuf, json: bool) -> Result<(), Failure> {
    let mut spellings = ["~", "$HOME", "${HOME}"].into_iter();
    let Some(rest) = spellings.find_map(|home| path.strip_prefix(home).ok()) else {
        return Ok(());
    };
    // Earlier versions made a directory with this name, and it has the data.
    if path.exists() {
        let shown = path.display();
        let message = format!(
            "{shown} is taken as ./{shown}, which exists, and not as a path in the home directory"
        );
        let hint = format!("move it to the home directory, or write ./{shown}");
        remark("tilde", &message, &hint, json);
        *path = PathBuf::from(".").join(&path);
        return Ok(());
    }
    let home = env::home_dir()
        .filter(|home| !home.as_os_str().is_empty())
        .ok_or_else(|| {
            Failure::new(FailureKind::File, "the home directory is not known")
                .at(path.display())
                .hint("set $HOME, or write the path out")
        })?;
    *path = home.join(rest);
    Ok(())
}
