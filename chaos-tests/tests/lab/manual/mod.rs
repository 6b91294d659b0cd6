//! Runs the commands in the manual. A shell block that begins with `# On d1, d2` runs on those machines of the lab.

mod ansible;
mod container;
pub mod example;
mod own_network;
mod packages;
mod postgresql;
mod three_machines;

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::security::socket;
use twinrail_lab::storage::TARGET;
use twinrail_lab::{Lab, Layout, setting, shell};
use twinrail_proto::domain::DirectorRole;

use crate::harness::in_lab;

pub const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Ends a block that waits forever, such as a loop that polls for a director that did not start.
const BLOCK_TIMEOUT: &str = "180s";

/// The blocks of these guides that name a machine run in this order, on the cluster that Getting started has built.
const GUIDES: [&str; 6] = ["profiles", "monitoring", "changes", "production", "operations", "problems"];

/// `machine.sh` replaces apt-get, systemd and scp.
#[test]
fn getting_started_leads_to_a_secure_cluster_a_vnic_and_a_mounted_disk() -> Result<()> {
    let page = read_page("getting-started.md")?;
    let guides = GUIDES.iter().map(|name| read_page(&format!("how-to/{name}.md"))).collect::<Result<String>>()?;
    in_lab(Layout { san: true, ..Layout::with_servers(1).short_timeouts() }, |lab| {
        let array = array_for(lab, &page, 16)?;
        for example in example::all(&page)?.into_iter().chain(example::with_machines(&guides)) {
            for machine in example.machines()? {
                // `machine.sh` sets `N` for each director, as the reader does.
                example.run(|script| run(lab, Some(machine), &(include_str!("machine.sh").to_owned() + script)))?;
            }
        }
        for (machine, join) in [("d2", "director join --token-file d2"), ("s1", "server join --token-file s1")] {
            let repeat = format!("{}twinrail {join}.token --if-needed", include_str!("machine.sh"));
            ensure!(run(lab, Some(machine), &repeat)?.starts_with("unchanged"), "{machine} has joined again");
        }
        let metrics =
            run(lab, Some("d1"), "curl --silent --unix-socket d1/run/twinrail/api.sock http://localhost/metrics")?;
        let insecure: Vec<_> = metrics.lines().filter(|it| it.starts_with("twinrail_insecure")).collect();
        ensure!(!insecure.is_empty() && insecure.iter().all(|it| it.ends_with(" 0.0")), "not secure: {insecure:?}");
        let disk = std::fs::read(array.medium(TARGET, 1))?;
        ensure!(disk.chunks(512).any(|it| it.starts_with(b"Hello from s1")), "the file did not reach the array");
        Ok(())
    })
}

#[test]
fn the_grpcurl_and_python_examples_work() -> Result<()> {
    let lint = r#"mypy --config-file "$SRC/docs/examples/mypy.ini" create_profile.py"#;
    let expected = ["rpc CreateProfile", "\"directors/d1\"", "created profiles/web-1"];
    check_api_clients(|section| !section.starts_with("Go\n"), lint, &expected)
}

#[test]
#[ignore = "downloads and compiles gRPC for Go: `make test-long` runs it"]
fn the_go_example_works() -> Result<()> {
    let lint = "go vet .; gofmt list_directors.go | diff list_directors.go -";
    check_api_clients(|section| section.starts_with("Go\n"), lint, &["directors/d1\n"])
}

/// Runs the page's introduction and the selected sections against one director.
fn check_api_clients(is_selected: fn(&str) -> bool, lint: &str, expected: &[&str]) -> Result<()> {
    let page = read_page("how-to/api-clients.md")?;
    let text: String = page.split("\n## ").filter(|it| it.starts_with("# ") || is_selected(it)).collect();
    in_lab(Layout { secure: true, ..Layout::of(&[("d1", DirectorRole::Active)], 0).short_timeouts() }, |lab| {
        lab.start_directors()?;
        let text = text.replace("/run/twinrail/api.sock", &socket(lab.run_dir(), "d1").to_string_lossy());
        let mut output = String::new();
        for example in example::all(&text)? {
            let machine = example.machines().ok().map(|machines| machines[0]);
            let shell = |script: &str| run(lab, machine, &format!("twinrail() {{ \"$BINARY\" \"$@\"; }}\n{script}"));
            output += &example.run(shell)?;
        }
        ensure!(expected.iter().all(|it| output.contains(it)), "expected {expected:?} in:\n{output}");
        run(lab, None, &format!("exec >&2; {lint}")).map(drop)
    })
}

pub fn array_for(lab: &Lab, page: &str, mebibytes: u64) -> Result<Array> {
    let mut array = Array::start(lab, None)?;
    array.add_target(TARGET, &[(1, mebibytes << 20)])?;
    admit_initiators_of(page, &mut array)?;
    Ok(array)
}

/// Admits the initiators that the page names, or all if their names are random.
fn admit_initiators_of(page: &str, array: &mut Array) -> Result<()> {
    if page.contains("--wwn-range random") {
        return array.admit_only(TARGET, &["ALL".to_owned()]);
    }
    let initiators: Vec<&str> = page.split('`').filter(|word| word.starts_with("naa.")).collect();
    ensure!(!initiators.is_empty(), "the page names no initiator");
    initiators.into_iter().try_for_each(|initiator| array.admit_initiator(TARGET, initiator))
}

pub fn read_page(name: &str) -> Result<String> {
    std::fs::read_to_string(format!("{SOURCE}/docs/{name}")).with_context(|| format!("cannot read {name}"))
}

/// Runs a script in the lab's directory. Without a machine it runs on the host, where Go can download modules.
fn run(lab: &Lab, machine: Option<&str>, script: &str) -> Result<String> {
    let mut command = match machine {
        Some(name) => lab.namespace(name)?.command(Path::new("timeout"), &[BLOCK_TIMEOUT, "bash"]),
        None => Command::new("bash"),
    };
    // Only Debian's Python sees Debian's Python packages.
    let path = format!("{SOURCE}/target/tools:/usr/bin:{}:/usr/local/go/bin", std::env::var("PATH")?);
    command.args(["-euo", "pipefail", "-c", script]).current_dir(lab.run_dir()).env("PATH", path);
    command.env("MACHINE", machine.unwrap_or_default()).env("SRC", SOURCE).env("BINARY", lab.programs.twinrail()?);
    shell::run(command.env("TIMING", setting::Timeouts::Short.settings().to_string()))
        .inspect(|output| print!("{output}"))
}
