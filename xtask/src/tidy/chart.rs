//! The chart of the page on speed, made from its first table.

use std::path::{Path, PathBuf};

use crate::{Workspace, XtaskError};

const PAGE: &str = "docs/reference/speed.md";
const WIDTH_PX: usize = 900;
const ROW_PX: usize = 22;
/// The right end of the names of the rows.
const NAMES_PX: f64 = 400.0;
/// The place of the ratio 1.
const EVEN_PX: f64 = 680.0;
const DOUBLING_PX: f64 = 44.0;

/// The file, and its text.
pub(super) fn wanted(workspace: &Workspace) -> Result<(PathBuf, String), XtaskError> {
    let page = workspace
        .read(Path::new(PAGE))?
        .replace('`', "")
        .replace('&', "&amp;")
        .replace('<', "&lt;");
    let table = page
        .lines()
        .skip_while(|line| !line.starts_with("|---"))
        .skip(1);
    let rows = Vec::from_iter(table.take_while(|line| line.starts_with('|')));
    let (top, bottom) = (2 * ROW_PX, (rows.len() + 2) * ROW_PX);
    let height = bottom + ROW_PX;
    let mut svg = vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH_PX} {height}" font-family="sans-serif" font-size="12">"#
        ),
        r#"<rect width="100%" height="100%" fill="white"/>"#.to_owned(),
        text(
            NAMES_PX,
            ROW_PX,
            "end",
            "Speed of dhlrs divided by the peer's, on a logarithmic scale",
        ),
        text(EVEN_PX - 10.0, ROW_PX, "end", "dhlrs is slower"),
        text(EVEN_PX + 10.0, ROW_PX, "start", "dhlrs is faster"),
    ];
    for (row, y) in rows.iter().zip((top..).step_by(ROW_PX)) {
        svg.extend(
            bar(row, y)
                .ok_or_else(|| XtaskError::new(format!("{PAGE}: this row has no ratio: {row}")))?,
        );
    }
    svg.push(format!(
        r#"<path d="M{EVEN_PX} {ROW_PX}V{bottom}" stroke="black"/>"#
    ));
    Ok((
        Path::new(PAGE).with_extension("svg"),
        svg.join("\n") + "\n</svg>\n",
    ))
}

fn bar(row: &str, y: usize) -> Option<[String; 3]> {
    let mut cells = row.split('|').skip(1).map(str::trim);
    let (job, peer, ratio) = (
        cells.next()?,
        cells.next()?,
        cells.next()?.split(' ').next()?,
    );
    let length = ratio.parse::<f64>().ok()?.log2() * DOUBLING_PX;
    let (colour, anchor) = if length < 0.0 {
        ("#d55e00", "end")
    } else {
        ("#0072b2", "start")
    };
    Some([
        text(
            NAMES_PX,
            y,
            "end",
            &format!(r#"{job} <tspan font-weight="bold">{peer}</tspan>"#),
        ),
        format!(r#"<path d="M{EVEN_PX} {y}h{length:.0}" stroke="{colour}" stroke-width="14"/>"#),
        text(EVEN_PX + length + 5.0 * length.signum(), y, anchor, ratio),
    ])
}

fn text(x: f64, y: usize, anchor: &str, content: &str) -> String {
    format!(r#"<text x="{x:.0}" y="{y}" dy="4" text-anchor="{anchor}">{content}</text>"#)
}
