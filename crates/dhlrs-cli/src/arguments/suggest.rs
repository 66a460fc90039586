//! Suggests the `dhlrs` equivalents of other programs' commands and options.

use clap::error::{ContextKind, ContextValue, Error};

/// Names of commands in other programs, and the hint for them.
const COMMANDS: [(&[&str], &str); 15] = [
    (
        &[
            "put", "write", "update", "insert", "add", "create", "publish", "pub",
        ],
        "`dhlrs set` writes a value: dhlrs set '//main/orders.o1.status' paid",
    ),
    (
        &["delete", "del", "remove", "unset", "drop"],
        "`dhlrs rm` removes a bag node or an attribute: dhlrs rm '//main/orders.o1'",
    ),
    (
        &[
            "subscribe",
            "sub",
            "listen",
            "follow",
            "monitor",
            "tail",
            "events",
        ],
        "`dhlrs watch` prints changes as they happen: dhlrs watch '//main/orders'",
    ),
    (
        &["read", "cat", "show"],
        "`dhlrs get` prints a value or a bag: dhlrs get '//main/orders'",
    ),
    (
        &["list", "dir", "keys", "stores"],
        "`dhlrs ls` lists the stores, `dhlrs ls '//main'` the content of the store main",
    ),
    (
        &["find", "search", "grep", "select", "scan"],
        "`dhlrs query` lists the bag nodes that match a pattern: dhlrs query '//main/orders.*.status'",
    ),
    (
        &["move"],
        "`dhlrs mv` moves a bag node: dhlrs mv '//main/orders.o1' '//main/archive.o1'",
    ),
    (
        &["cp", "copy", "clone"],
        "to copy a bag, export it and import the result: dhlrs export '//main/orders' --typed | dhlrs import '//main/copy' - --typed",
    ),
    (
        &["start", "server", "daemon", "run", "up", "node"],
        "`dhlrs serve` runs a node: dhlrs serve --data ./data",
    ),
    (
        &["stop", "quit", "exit", "shutdown", "kill", "restart"],
        "Ctrl-C or SIGTERM stops `dhlrs serve`; the --data directory keeps all acknowledged writes",
    ),
    (
        &["history", "blame", "diff"],
        "`dhlrs log` prints the history of a replicated store: dhlrs log '//field/orders'",
    ),
    (
        &["mkdir", "touch"],
        "`dhlrs set` creates the missing bags above a value: dhlrs set '//main/orders.o1.status' paid",
    ),
    (
        &["load"],
        "`dhlrs import` reads a file into a bag: dhlrs import '//main/stock' stock.csv",
    ),
    (
        &["dump", "save"],
        "`dhlrs export` writes a bag to a file: dhlrs export '//main' --typed --output main.json",
    ),
    (
        &["info", "ping", "stats", "peers", "health"],
        "`dhlrs status` prints the name, version, stores and peers of a node",
    ),
];

/// Names that other programs give to the option for the URL of a node.
const PLACES: [&str; 10] = [
    "--port",
    "--host",
    "--address",
    "--addr",
    "--url",
    "--server",
    "--node",
    "--bind",
    "--endpoint",
    "-p",
];

const VIA_HINT: &str = "--via specifies the node to talk to: --via ws://127.0.0.1:7411";

/// Names of options in other programs, and the hint for them.
const OPTIONS: [(&[&str], &str); 4] = [
    (
        &["--sep", "--separator", "--delim"],
        "--delimiter sets the column separator of a table: dhlrs import '//main/stock' stock.csv --delimiter ';'",
    ),
    (
        &["--charset", "--codepage"],
        "--encoding specifies the encoding of a file: dhlrs import '//main/stock' stock.csv --encoding windows-1252",
    ),
    (
        &["--force", "-f"],
        "commands write without asking for confirmation; `dhlrs set --overwrite` also turns values above ADDRESS into bags",
    ),
    (
        &["--pretty", "--indent"],
        "`dhlrs tree` draws a bag as a tree; to indent JSON, use `dhlrs export ADDRESS | jq .`",
    ),
];

/// Returns the hint for an unknown command or option, if any. `serves` is true if the command is `serve`.
pub(crate) fn suggestion(error: &Error, serves: bool) -> Option<&'static str> {
    let word = |kind| match error.get(kind) {
        Some(ContextValue::String(word)) => Some(word.as_str()),
        _ => None,
    };
    if let Some(word) = word(ContextKind::InvalidSubcommand) {
        let known = COMMANDS.iter().find(|(words, _)| words.contains(&word));
        return known.map(|(_, hint)| *hint);
    }
    let flag = word(ContextKind::InvalidArg)?;
    let flag = flag.split_once('=').map_or(flag, |(flag, _)| flag);
    if let Some((_, hint)) = OPTIONS.iter().find(|(names, _)| names.contains(&flag)) {
        return Some(hint);
    }
    match (flag, serves) {
        ("--via", true) => {
            return Some(
                "a node accepts connections at --listen URL, and connects to another node with --connect URL",
            );
        }
        ("--connect" | "--listen", false) => return Some(VIA_HINT),
        _ => {}
    }
    PLACES.contains(&flag).then_some(match serves {
        true => "--listen sets the URL at which a node accepts connections: dhlrs serve --listen ws://127.0.0.1:7412",
        false => VIA_HINT,
    })
}
