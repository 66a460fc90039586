//! The reference of commands is the output of `--help`.

use std::{env, fs, path::Path};

use crate::world::World;

pub(super) const PAGE: &str = "docs/reference/commands.md";
const OPENING: &str = "\
<!-- `DHLRS_WRITE_PAGES=1 cargo test -p dhlrs-cli --test it manual::commands` generates this page. -->

# Commands

This is the output of `--help` for each command. [The command line](cli.md) covers addresses, output formats and edge cases.
";

fn help(world: &World, line: &str) -> String {
    let words = Vec::from_iter(line.split(' ').skip(1).chain(["--help"]));
    let output = world
        .command(&words)
        .env("COLUMNS", "100")
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        // So the last part ends like the others.
        .chain([""])
        .flat_map(|line| [line.trim_end(), "\n"])
        .collect()
}

fn section(title: &str, text: &str) -> String {
    format!("\n## {title}\n\n```text\n{}\n```\n", text.trim_end())
}

/// The lines of one heading or option, with the indented ones below them.
fn part(help: &str, first: &str, indent: &str) -> String {
    let (_, rest) = help.split_once(first).unwrap();
    let below = rest
        .split_inclusive('\n')
        .take_while(|line| *line == "\n" || line.starts_with(indent));
    [first].into_iter().chain(below).collect()
}

#[test]
fn the_page_is_the_help_of_the_program() {
    let world = World::new();
    let get = help(&world, "dhlrs get");
    let connection = part(&get, "Connection:\n", "  ");
    let everywhere =
        ["      --json\n", "  -h, --help\n"].map(|option| part(&get, option, "          "));
    let mut page = [
        OPENING,
        &section("dhlrs", &help(&world, "dhlrs")),
        &section("Connection", &connection),
    ]
    .concat();

    let program = dhlrs_cli::command::grouped();
    let mut commands = Vec::from_iter(
        program
            .get_subcommands()
            .map(|command| (format!("dhlrs {command}"), command)),
    );
    for (line, command) in commands.clone() {
        commands.extend(
            command
                .get_subcommands()
                .map(|inner| (format!("{line} {inner}"), inner)),
        );
    }
    commands.sort_by(|a, b| a.0.cmp(&b.0));
    for (line, _) in commands
        .iter()
        .filter(|(_, command)| !command.is_hide_set())
    {
        let text = help(&world, line).replace(
            &connection,
            "Also accepts the options listed under Connection.\n\n",
        );
        let text = text.replace(&format!("Options:\n{}", everywhere.concat()), "");
        page += &section(
            line,
            &everywhere
                .iter()
                .fold(text, |text, option| text.replace(option, "")),
        );
    }

    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(PAGE);
    if env::var_os("DHLRS_WRITE_PAGES").is_some() {
        fs::write(&file, &page).unwrap();
    }
    assert!(
        fs::read_to_string(file).unwrap() == page,
        "{PAGE} is outdated: run the command in its first line"
    );
}
