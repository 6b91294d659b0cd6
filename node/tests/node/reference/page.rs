//! Generated pages in `docs/reference`. The lab tests include this file too.

use anyhow::{Context, Result, ensure};

/// Fails if the page differs from `text`. With `UPDATE_DOCS=1`, rewrites the page instead.
pub fn check(name: &str, text: &str) -> Result<()> {
    let path = format!("{}/../docs/reference/{name}", env!("CARGO_MANIFEST_DIR"));
    let test = if name == "metrics.md" { "lab monitoring::" } else { "node reference::" };
    let update = format!("UPDATE_DOCS=1 make test TEST='{test}'");
    let text = format!("<!-- Generated from the code by `{update}`. Do not edit. -->\n\n{}\n", text.trim_end());
    if std::env::var("UPDATE_DOCS").is_ok_and(|it| it == "1") {
        return std::fs::write(&path, text).with_context(|| format!("cannot write {path}"));
    }
    ensure!(std::fs::read_to_string(&path).is_ok_and(|it| it == text), "{path} is out of date: run `{update}`");
    Ok(())
}

/// A Markdown table, or nothing if there are no rows.
pub fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let cell = |text: String| text.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|");
    let rows: String = rows.into_iter().map(|row| format!("| {} |\n", row.map(cell).join(" | "))).collect();
    if rows.is_empty() { rows } else { format!("| {} |\n{}|\n{rows}\n", header.join(" | "), "|---".repeat(N)) }
}
