//! The program `dhlrs-bag-lines`: reads one request per line and prints one reply per line, until its input ends.

#![expect(
    clippy::disallowed_methods,
    reason = "the program does the IO that the library leaves to its caller"
)]

use std::io::{self, BufRead, Read, Write};

use dhlrs_bag_lines::{LINE_BYTES_MAX, Session};

fn main() -> io::Result<()> {
    let mut input = io::stdin().lock();
    let mut output = io::stdout().lock();
    let mut session = Session::new();
    let mut line = Vec::new();
    while read_line(&mut input, &mut line)? {
        if let Some(reply) = session.answer(&line) {
            writeln!(output, "{reply}")?;
            output.flush()?;
        }
    }
    Ok(())
}

/// Reads one line. `false`: the input has ended.
///
/// Of an overlong line, it keeps one byte more than the limit, so that the session still rejects it, and discards the rest.
fn read_line(input: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    let limit = LINE_BYTES_MAX as u64 + 1;
    if input.by_ref().take(limit).read_until(b'\n', line)? == 0 {
        return Ok(false);
    }
    let is_cut = !line.ends_with(b"\n") && line.len() as u64 == limit;
    if is_cut {
        input.skip_until(b'\n')?;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_is_too_long_is_cut_and_the_next_one_is_whole() {
        let mut text = vec![b'x'; 2 * LINE_BYTES_MAX];
        text.extend_from_slice(b"\nnext\nlast");
        let mut input = text.as_slice();
        let mut line = Vec::new();
        let mut lines = Vec::new();
        while read_line(&mut input, &mut line).unwrap() {
            lines.push((line.len(), line.ends_with(b"\n")));
        }
        assert_eq!(lines, [(LINE_BYTES_MAX + 1, false), (5, true), (4, false)]);
    }
}
