//! A shell block of the manual, and the output that the manual shows for it.
//!
//! A `text` block that directly follows a shell block is its output. Each of its lines must be a line of the real
//! output, except for `...`, which stands for omitted lines. Words with a digit are not compared: they are times, counts,
//! addresses and the names of machines. Neither are `yes` and `no`, because any director may be the leader.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use twinrail_lab::setting;

/// The time that the cluster may need to reach the state that a status command shows in the manual.
const SETTLES_WITHIN: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(500);
const READING_VERBS: [&str; 5] = ["show", "list", "status", "wait", "doctor"];
/// A terminal shows both streams. Standard error is also kept, for the message of a failure.
const AS_IN_A_TERMINAL: &str = "set +x; exec 2> >(tee /dev/stderr)\n";

pub struct Example<'a> {
    pub script: &'a str,
    output: Option<&'a str>,
}

/// All examples of a page. Any other block is an error, so that no block goes untested.
pub fn all(page: &str) -> Result<Vec<Example<'_>>> {
    let (examples, others) = read(page);
    ensure!(others.is_empty(), "neither a shell block nor its output:\n{}", others.join("\n"));
    Ok(examples)
}

/// The examples that name their machines, from a page that has other blocks too.
pub fn with_machines(page: &str) -> Vec<Example<'_>> {
    read(page).0.into_iter().filter(|example| example.machines().is_ok()).collect()
}

/// Returns the examples, and the other blocks.
fn read(page: &str) -> (Vec<Example<'_>>, Vec<&str>) {
    let mut examples: Vec<Example> = Vec::new();
    let mut others = Vec::new();
    let mut follows_script = false;
    let parts: Vec<&str> = page.split("```").collect();
    for &[prose, block] in parts.as_chunks().0 {
        let output = block.strip_prefix("text\n").filter(|_| follows_script && prose.trim().is_empty());
        match (block.strip_prefix("sh\n"), examples.last_mut()) {
            (Some(script), _) => examples.push(Example { script, output: None }),
            (None, Some(example)) if output.is_some() => example.output = output,
            (None, _) => others.push(block),
        }
        follows_script = block.starts_with("sh\n");
    }
    (examples, others)
}

impl<'a> Example<'a> {
    /// The machines in the first line, `# On d1, d2`.
    pub fn machines(&self) -> Result<Vec<&'a str>> {
        let names = self.script.lines().next().and_then(|line| line.strip_prefix("# On "));
        Ok(names.with_context(|| format!("this block names no machine:\n{}", self.script))?.split(", ").collect())
    }

    /// Runs the script with `shell`, and compares its output with the manual's.
    pub fn run(&self, shell: impl Fn(&str) -> Result<String>) -> Result<String> {
        let Some(shown) = self.output else { return shell(self.script) };
        let deadline = Instant::now() + setting::patience(SETTLES_WITHIN);
        loop {
            let compared =
                shell(&format!("{AS_IN_A_TERMINAL}{}", self.script)).and_then(|printed| {
                    match missing_line(shown, &printed) {
                        Some(line) => {
                            bail!("the manual shows the line\n{line}\nfor\n{}but the output is\n{printed}", self.script)
                        }
                        None => Ok(printed),
                    }
                });
            if compared.is_ok() || !self.only_reads() || Instant::now() > deadline {
                return compared;
            }
            std::thread::sleep(POLL);
        }
    }

    fn only_reads(&self) -> bool {
        let reads = |line: &str| line.split(' ').any(|word| READING_VERBS.contains(&word));
        self.script.lines().all(|line| line.starts_with('#') || reads(line))
    }
}

fn missing_line<'a>(shown: &'a str, printed: &str) -> Option<&'a str> {
    let mut unmatched: Vec<Vec<&str>> = printed.lines().map(words).collect();
    shown.lines().filter(|line| !["", "..."].contains(line)).find(|line| {
        let position = unmatched.iter().position(|printed| *printed == words(line));
        position.map(|position| unmatched.swap_remove(position)).is_none()
    })
}

fn words(line: &str) -> Vec<&str> {
    let varies = |word: &str| word.contains(char::is_numeric) || ["yes", "no"].contains(&word);
    line.split_whitespace().map(|word| if varies(word) { "#" } else { word }).collect()
}

#[test]
fn an_output_may_differ_in_numbers_but_not_in_words() -> Result<()> {
    let page = "```sh\ntwinrail cluster update\n```\n\n```text\nleader  d1\n...\nlease 1.5s\n```\n";
    let examples = all(page)?;
    examples[0].run(|_| Ok("lease 8s\nterm 4\nleader d3\n".to_owned()))?;
    ensure!(examples[0].run(|_| Ok("lease 8s\nleader none\n".to_owned())).is_err());
    ensure!(all(&page.replace("\n\n", "\nProse.\n")).is_err());
    Ok(())
}
