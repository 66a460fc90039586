//! Escapes control characters, so that untrusted text cannot inject terminal commands.

use std::{
    env,
    io::{self, IsTerminal, Write},
    str,
};

/// A writer that escapes the characters a terminal would interpret.
///
/// All output goes through this type, except for progress bars, which contain no untrusted text.
#[derive(Debug)]
pub(crate) struct Shown<W> {
    out: W,
    escapes: Escapes,
    /// The incomplete UTF-8 sequence left over from the previous write: at most 3 bytes.
    begun: Vec<u8>,
}

/// The set of characters to escape.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escapes {
    /// No escaping: files and pipes receive the raw bytes.
    Nothing,
    /// C0 controls (except tab and newline), DEL, and C1 controls.
    Controls,
    /// Control characters, plus bidirectional embeddings, overrides and isolates.
    ControlsAndDirections,
}

impl Escapes {
    fn includes(self, c: char) -> bool {
        let is_control = c.is_control() && !matches!(c, '\n' | '\t');
        let turns = matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match self {
            Self::Nothing => false,
            Self::Controls => is_control,
            Self::ControlsAndDirections => is_control || turns,
        }
    }
}

impl<W: Write> Shown<W> {
    /// Creates a writer that escapes the characters in `escapes` and writes the result to `out`.
    pub(crate) const fn new(out: W, escapes: Escapes) -> Self {
        Self {
            out,
            escapes,
            begun: Vec::new(),
        }
    }

    fn text(&mut self, text: &str) -> io::Result<()> {
        let mut plain = 0;
        for (at, c) in text
            .char_indices()
            .filter(|(_, c)| self.escapes.includes(*c))
        {
            self.out
                .write_all(text.get(plain..at).unwrap_or_default().as_bytes())?;
            // Use JSON's escape syntax, so that JSON output stays valid.
            write!(self.out, "\\u{:04x}", u32::from(c))?;
            plain = at + c.len_utf8();
        }
        self.out
            .write_all(text.get(plain..).unwrap_or_default().as_bytes())
    }
}

impl<W: Write> Write for Shown<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.escapes == Escapes::Nothing {
            return self.out.write(bytes);
        }
        // An upstream buffer may have split a UTF-8 sequence.
        let mut whole = std::mem::take(&mut self.begun);
        whole.extend_from_slice(bytes);
        for chunk in whole.utf8_chunks() {
            self.text(chunk.valid())?;
            let rest = chunk.invalid();
            let is_begun = str::from_utf8(rest).is_err_and(|cause| cause.error_len().is_none());
            match is_begun {
                true => self.begun = rest.to_vec(),
                false if rest.is_empty() => {}
                false => self.text("\u{fffd}")?,
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Returns a writer for standard output that escapes control characters on a terminal.
pub(crate) fn stdout() -> Shown<io::Stdout> {
    let out = io::stdout();
    let escapes = match out.is_terminal() {
        true => Escapes::ControlsAndDirections,
        false => Escapes::Nothing,
    };
    Shown::new(out, escapes)
}

/// Escapes lines for standard error. Control characters are escaped even if the stream is redirected, because error
/// messages are meant for people.
pub(crate) fn for_stderr(lines: &str) -> Vec<u8> {
    let escapes = if io::stderr().is_terminal() {
        Escapes::ControlsAndDirections
    } else {
        Escapes::Controls
    };
    let mut shown = Shown::new(Vec::new(), escapes);
    // Writing to memory cannot fail.
    let _ = shown.text(lines);
    shown.out
}

/// Escapes a text for the log, where it must neither begin a new line nor steer a terminal.
pub(crate) fn one_line(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for c in text.chars() {
        let is_separator = matches!(c, '\u{2028}' | '\u{2029}');
        if c == '\n' {
            line.push_str("\\n");
        } else if is_separator || Escapes::ControlsAndDirections.includes(c) {
            line.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            line.push(c);
        }
    }
    line
}

/// Whether to colour log lines: true on a terminal, unless `$NO_COLOR` is set and not empty.
pub(crate) fn has_colours() -> bool {
    let is_off = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    io::stderr().is_terminal() && !is_off
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn shows(escapes: Escapes, text: &str, wanted: &str) {
        // The result must not depend on the chunk size.
        for size in 1..=text.len() {
            let mut shown = Shown::new(Vec::new(), escapes);
            for piece in text.as_bytes().chunks(size) {
                shown.write_all(piece).unwrap();
            }
            assert_eq!(String::from_utf8(shown.out).unwrap(), wanted, "by {size}");
        }
    }

    #[test]
    fn terminal_control_characters_are_escaped() {
        let text = "a\tä\r\u{1b}[31m\u{7f}\u{9b}2J 鍵\u{202e}txt\u{2066}\u{2069}\u{200f}ש\n";
        let controls = "a\tä\\u000d\\u001b[31m\\u007f\\u009b2J 鍵";
        shows(Escapes::Nothing, text, text);
        shows(
            Escapes::Controls,
            text,
            &format!("{controls}\u{202e}txt\u{2066}\u{2069}\u{200f}ש\n"),
        );
        let directions = "\\u202etxt\\u2066\\u2069\u{200f}ש\n";
        shows(
            Escapes::ControlsAndDirections,
            text,
            &format!("{controls}{directions}"),
        );
    }

    #[test]
    fn bytes_that_are_no_text_are_marked() {
        let mut shown = Shown::new(Vec::new(), Escapes::Controls);
        shown.write_all(b"a\xffb\xc3").unwrap();
        shown.write_all(b"\xa4").unwrap();
        assert_eq!(String::from_utf8(shown.out).unwrap(), "a\u{fffd}bä");
    }
}
