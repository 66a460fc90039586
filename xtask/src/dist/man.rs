//! Man pages, converted from the `--help` of the packaged program: `dhlrs.1`, `dhlrs-serve.1`, and so on.

use std::{path::Path, process::Command};

use super::VERSION;
use crate::{Workspace, XtaskError, program::PROGRAM, workspace::output};

/// Clap's indentation of a description that is below its option.
const DESCRIPTION_INDENT: &str = "          ";
/// A longer line that ends with a colon is a sentence.
const HEADING_BYTES_MAX: usize = 40;

/// Writes one page for the program, and one for each command and subcommand.
pub(super) fn write(
    workspace: &Workspace,
    program: &Path,
    directory: &Path,
) -> Result<(), XtaskError> {
    let mut pending = vec![PROGRAM.to_owned()];
    while let Some(command) = pending.pop() {
        let mut help = Command::new(program);
        help.args(command.split(' ').skip(1)).arg("--help");
        // At this width, clap leaves the wrapping to `man`.
        let help = output(help.env("COLUMNS", "10000"))?;
        pending.extend(subcommands(&help).map(|name| format!("{command} {name}")));
        let name = command.replace(' ', "-");
        workspace.write(&directory.join(format!("{name}.1")), &page(&name, &help))?;
    }
    Ok(())
}

/// The help lists subcommands after the usage, and before the arguments and options.
fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    help.lines()
        .skip_while(|line| !line.starts_with("Usage: "))
        .take_while(|line| !matches!(*line, "Arguments:" | "Options:"))
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
        .filter(|name| !matches!(*name, "" | "help"))
}

fn page(name: &str, help: &str) -> String {
    let (about, rest) = help.split_once("\n\nUsage: ").unwrap_or((help, ""));
    let (usage, sections) = rest.split_once("\n\n").unwrap_or((rest, ""));
    let summary = about.lines().next().unwrap_or_default();
    let related = subcommands(help).map(|command| format!("{name}-{command}(1)"));
    let related = related.chain((name != PROGRAM).then(|| format!("{PROGRAM}(1)")));
    [
        format!(
            ".TH {} 1 \"\" \"{PROGRAM} {VERSION}\"\n.nh\n.ad l\n",
            name.to_uppercase()
        ),
        format!(".SH NAME\n{name} \\- {}\n", escape(summary)),
        format!(
            ".SH SYNOPSIS\n{}\n",
            Vec::from_iter(usage.lines().map(escape)).join("\n.br\n")
        ),
        format!(".SH DESCRIPTION\n{}", body(about)),
        body(sections),
        format!(
            ".SH SEE ALSO\n{}\n",
            escape(&Vec::from_iter(related).join(", "))
        ),
    ]
    .concat()
}

fn body(help: &str) -> String {
    let mut roff = String::new();
    let mut is_new_paragraph = true;
    let mut is_continuation = false;
    for line in help.lines() {
        let text = escape(line);
        if text.is_empty() {
            is_new_paragraph = true;
            continue;
        }
        let columns = line
            .trim()
            .split_once("  ")
            .filter(|(term, _)| !term.contains(PROGRAM));
        roff += &if is_continuation {
            format!(".nf\n  {text}\n.fi\n")
        } else if line.starts_with(DESCRIPTION_INDENT) {
            match (is_new_paragraph, text.starts_with("\\- ")) {
                (true, _) => format!(".IP\n{text}\n"),
                (false, true) => format!(".br\n{text}\n"),
                (false, false) => format!("{text}\n"),
            }
        } else if line.starts_with(' ') {
            match columns {
                Some((term, meaning)) => {
                    format!(".TP\n\\fB{}\\fR\n{}\n", escape(term), escape(meaning))
                }
                None if line.trim().starts_with(['-', '<', '[']) => {
                    format!(".TP\n\\fB{text}\\fR\n")
                }
                None => format!(".PP\n.nf\n{text}\n.fi\n"),
            }
        } else if !is_new_paragraph {
            format!("{text}\n")
        } else if let Some(heading) = text
            .strip_suffix(':')
            .filter(|text| text.len() <= HEADING_BYTES_MAX)
        {
            format!(".SH {}\n", heading.to_uppercase())
        } else {
            format!(".PP\n{text}\n")
        };
        is_new_paragraph = false;
        is_continuation = line.ends_with('\\');
    }
    roff
}

/// Escapes a line, so that an example can be pasted from the page into a shell.
fn escape(line: &str) -> String {
    let mut roff = String::new();
    for character in line.trim().chars() {
        match character {
            '.' if roff.is_empty() => roff += "\\&.",
            '\\' => roff += "\\e",
            '-' => roff += "\\-",
            '\'' => roff += "\\(aq",
            '`' => roff += "\\(ga",
            '~' => roff += "\\(ti",
            '^' => roff += "\\(ha",
            _ if character.is_ascii() => roff.push(character),
            _ => roff += &format!("\\[u{:04X}]", u32::from(character)),
        }
    }
    roff
}

#[cfg(test)]
mod tests {
    use super::{body, escape};

    #[test]
    fn an_example_keeps_its_line_breaks() {
        assert_eq!(
            body("Examples:\n  a \\\n    -b\n"),
            ".SH EXAMPLES\n.PP\n.nf\na \\e\n.fi\n.nf\n  \\-b\n.fi\n"
        );
    }

    #[test]
    fn help_text_is_never_read_as_a_roff_request() {
        assert_eq!(
            escape(r"  .dhlrs --to 'a\.b' …"),
            r"\&.dhlrs \-\-to \(aqa\e.b\(aq \[u2026]"
        );
    }
}
