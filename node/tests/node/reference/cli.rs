//! The command reference, from the output of `--help`.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::page;

const INTRODUCTION: &str = "# Command reference\n\n\
    This page has the text of `--help` for every command. The client options are listed once, under `twinrail`.\n\n";
/// clap indents the continuation of a description at least this far, and the name of an argument less.
const CONTINUATION: &str = "        ";

/// The name of an argument or subcommand, and its description.
type Entry = [String; 2];

#[test]
fn the_page_is_current() -> Result<()> {
    let help = help("twinrail")?;
    let options = sections(&help).into_iter().filter(|(heading, _)| lists_arguments(heading));
    let common: Vec<Entry> = options.flat_map(|(_, body)| entries(&body)).collect();
    page::check("cli.md", &(INTRODUCTION.to_owned() + &describe("twinrail", &common)?))
}

/// Describes a command and its subcommands. Only the top level lists the `common` options.
fn describe(command: &str, common: &[Entry]) -> Result<String> {
    let (help, depth) = (help(command)?, command.split(' ').count());
    let (about, rest) = help.split_at(help.find("Usage:").context("the help has no usage line")?);
    let (mut verbatim, mut arguments, mut subcommands) = (String::new(), Vec::new(), Vec::new());
    for (heading, body) in sections(rest) {
        match heading {
            "Commands:" => subcommands.extend(entries(&body).into_iter().map(|[it, _]| it).filter(|it| it != "help")),
            _ if lists_arguments(heading) => arguments.extend(entries(&body)),
            _ => verbatim += &format!("{heading}\n{body}"),
        }
    }
    arguments.retain(|it| depth == 1 || !(common.contains(it) || it[0] == "-h, --help"));
    let mut text = format!("{} {command}\n\n{about}```text\n{}\n```\n\n", "#".repeat(depth.max(2)), verbatim.trim());
    if !subcommands.is_empty() {
        let links = subcommands.iter().map(|it| format!("[{it}](#{}-{it})", command.replace(' ', "-")));
        text += &format!("Commands: {}\n\n", links.collect::<Vec<_>>().join(", "));
    }
    text +=
        &page::table(["argument", "description"], arguments.into_iter().map(|[it, help]| [format!("`{it}`"), help]));
    subcommands.iter().try_fold(text, |text, it| Ok(text + &describe(&format!("{command} {it}"), common)?))
}

fn help(command: &str) -> Result<String> {
    let mut program = Command::new(env!("CARGO_BIN_EXE_twinrail"));
    let output = program.args(command.split(' ').skip(1)).arg("--help").env_clear().env("COLUMNS", "1000").output()?;
    ensure!(output.status.success(), "`{command} --help` failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

fn lists_arguments(heading: &str) -> bool {
    heading == "Arguments:" || heading.to_lowercase().ends_with("options:")
}

/// Each unindented line, with the indented lines below it.
fn sections(help: &str) -> Vec<(&str, String)> {
    let mut sections: Vec<(&str, String)> = Vec::new();
    for line in help.lines().map(str::trim_end) {
        match sections.last_mut() {
            Some((_, body)) if line.is_empty() || line.starts_with(' ') => body.extend([line, "\n"]),
            _ => sections.push((line, String::new())),
        }
    }
    sections
}

fn entries(body: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for line in body.lines().filter(|it| !it.is_empty()) {
        let (name, description) = line.trim().split_once("  ").unwrap_or((line.trim(), ""));
        match entries.last_mut() {
            Some([_, text]) if line.starts_with(CONTINUATION) => {
                *text = format!("{text} {}", line.trim()).trim().into()
            }
            _ => entries.push([name.into(), description.trim().into()]),
        }
    }
    entries
}
