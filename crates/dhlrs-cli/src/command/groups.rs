//! The groups of commands in `--help`.

use clap::{Command, CommandFactory};

use super::Cli;

const GROUPS: [(&str, &[&str]); 8] = [
    ("Get started", &["demo", "serve", "wait", "status", "key"]),
    (
        "Read",
        &[
            "ls", "get", "tree", "attrs", "query", "watch", "log", "export", "fetch",
        ],
    ),
    (
        "Write",
        &[
            "set",
            "add",
            "append",
            "rm",
            "mv",
            "rename",
            "transaction",
            "expire",
            "lock",
            "import",
            "attach",
        ],
    ),
    ("Resolved values", &["refresh", "invalidate", "materialise"]),
    (
        "Replicated stores",
        &[
            "sync",
            "feeds",
            "conflicts",
            "policy",
            "token",
            "drafts",
            "record",
            "emit",
            "grant",
            "revoke",
            "evict",
            "control",
            "radio",
            "meshlog",
        ],
    ),
    (
        "Change a running node",
        &["invite", "access", "store", "forward"],
    ),
    ("Rules and mirrors", &["rules", "mirror"]),
    // The last group also lists every command that is not assigned to a group.
    (
        "Data directories, scripts and shells",
        &[
            "backup",
            "restore",
            "checkpoint",
            "setup",
            "verify",
            "attachments",
            "cluster",
        ],
    ),
];

/// Builds the clap command, with subcommands grouped under headings in `--help`.
#[must_use]
pub fn grouped() -> Command {
    let command = Cli::command();
    let is_named = |name: &str| GROUPS.iter().any(|(_, names)| names.contains(&name));
    let line = |command: &Command| {
        let about = command.get_about().map(ToString::to_string);
        format!(
            "  {:<12} {}\n",
            command.get_name(),
            about.unwrap_or_default()
        )
    };
    let mut text = String::new();
    for (place, (heading, names)) in GROUPS.iter().enumerate() {
        text += &format!("{heading}:\n");
        let own = names
            .iter()
            .filter_map(|name| command.find_subcommand(name));
        text.extend(own.map(line));
        if place + 1 == GROUPS.len() {
            let others = command.get_subcommands();
            let others = others.filter(|other| !is_named(other.get_name()) && !other.is_hide_set());
            text.extend(others.map(line));
        }
        text.push('\n');
    }
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{text}Options:\n{{options}}{{after-help}}"
    );
    command.help_template(template)
}
