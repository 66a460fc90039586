//! Notes about arguments that are valid but probably a mistake.

use std::path::Path;

use crate::command::{Command, ServeArgs};
use crate::output::notes::remark;

/// The extensions that identify an argument as a file name.
const FILE_ENDINGS: [&str; 12] = [
    "cfg", "conf", "csv", "db", "ini", "json", "rules", "toml", "txt", "xml", "yaml", "yml",
];

pub(crate) const CLUSTER_FILE_HINT: &str = "write --cluster NAME --peer HOST:PORT,…, or `cluster = \"NAME\"` and `peer = [\"HOST:PORT\"]` in the file of --config";
pub(crate) const RULES_FILE_HINT: &str = "rules run with `serve --store NAME=rules:FILE`";

pub(crate) fn note(command: &Command, json: bool) {
    match command {
        Command::Serve(args) => of_node(args, json),
        Command::Store(args) => store_name(args.store.name.as_str(), json),
        Command::Backup(args) => unexpanded(args.target(), "folder", json),
        Command::Meshlog(args) => unexpanded(&args.data, "folder", json),
        _ => {}
    }
}

fn of_node(args: &ServeArgs, json: bool) {
    for address in args
        .forward
        .iter()
        .map(|forward| forward.address.to_string())
    {
        if let Some((_, option @ ("exact" | "keep"))) = address.rsplit_once([',', '?']) {
            let message = format!("in {address}, `{option}` is interpreted as part of the path");
            let hint =
                format!("to use it as an option, write --forward '{option},STORE/PATTERN=ADDRESS'");
            remark("option_in_path", &message, &hint, json);
        }
    }
    if let Some(cluster) = &args.member.cluster {
        name(cluster, "cluster", CLUSTER_FILE_HINT, json);
    }
    for peer in &args.member.peer {
        name(peer, "host", CLUSTER_FILE_HINT, json);
    }
    if let Some(node) = &args.name {
        name(
            node.as_str(),
            "node",
            "--config FILE reads options from a file",
            json,
        );
    }
    if let Some(data) = args
        .data
        .as_deref()
        .filter(|data| is_named_like_file(data) && !data.exists())
    {
        let message = format!("--data creates {} as a directory", data.display());
        remark(
            "file_as_name",
            &message,
            "--config FILE reads options from a file",
            json,
        );
    }
    for store in args.stores() {
        store_name(store.name.as_str(), json);
    }
}

fn store_name(word: &str, json: bool) {
    let hint = match word.ends_with(".rules") {
        true => RULES_FILE_HINT,
        false => {
            "`dhlrs import` reads a file into a store, and `serve --data DIR` keeps stores on disk"
        }
    };
    name(word, "store", hint, json);
}

fn name(word: &str, named: &str, hint: &str, json: bool) {
    if is_named_like_file(Path::new(word)) {
        let message =
            format!("`{word}` is interpreted as the name of a {named}, and no file is read");
        remark("file_as_name", &message, hint, json);
    }
    unexpanded(Path::new(word), named, json);
}

fn is_named_like_file(path: &Path) -> bool {
    path.extension().is_some_and(|ending| {
        FILE_ENDINGS
            .iter()
            .any(|own| ending.eq_ignore_ascii_case(own))
    })
}

fn unexpanded(path: &Path, named: &str, json: bool) {
    if let Some(step) = dhlrs_storage::unexpanded_step(path) {
        let message = format!(
            "`{step}` is interpreted as the name of a {named}, because no shell has expanded it"
        );
        remark(
            "unexpanded",
            &message,
            "write the actual name instead",
            json,
        );
    }
}
