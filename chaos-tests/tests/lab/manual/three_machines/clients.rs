//! The clients of a database on the LAN host: pgbench with lasting connections, and a writer of numbered rows.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::postgresql::{PROGRAMS, runs_code};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Process};

use super::super::container::Container;

const SCAN_EVERY: Duration = Duration::from_millis(100);
/// Prints the number of each row whose commit was acknowledged.
const WRITER: &str = r#"for ((row = 1; ; row++)); do
    timeout 1 "$0/psql" "$1" -qc "INSERT INTO numbers VALUES ($row)" &> /dev/null && echo $row
    sleep 0.1
done"#;

pub struct Client {
    pub number: u8,
    pgbench: Process,
    writer: Process,
}

impl Client {
    pub fn start(lab: &Lab, machine: &Container, number: u8) -> Result<Self> {
        machine.run(&format!(
            "cd /; runuser -u postgres -- psql -p 544{number} -c \"CREATE USER bench PASSWORD 'bench'\" \
             -c 'CREATE DATABASE bench OWNER bench'"
        ))?;
        let (host, database) = (lab.namespace(LAN_HOST_NAME)?, database(number));
        host.output(&format!("{PROGRAMS}/pgbench"), &["--initialize", &database])?;
        host.output(&format!("{PROGRAMS}/psql"), &[&database, "-c", "CREATE TABLE numbers (number int)"])?;
        let writer = lab.spawn(
            LAN_HOST_NAME,
            &format!("rows-{number}"),
            Path::new("bash"),
            &["-c", WRITER, PROGRAMS, &database],
        )?;
        Ok(Self { number, pgbench: pgbench(lab, number)?, writer })
    }

    /// Waits for two, because the first may have been under way.
    pub fn wait_for_commits(&self, patience: Duration) -> Result<()> {
        let before = self.acknowledged()?.len();
        wait_until(patience, &format!("db{} to commit", self.number), || Ok(self.acknowledged()?.len() > before + 1))
    }

    /// Its only connection has not been lost: pgbench would have ended.
    pub fn check_pgbench(&mut self) -> Result<()> {
        ensure!(
            self.pgbench.is_running()?,
            "pgbench of db{} ended: {}",
            self.number,
            fs::read_to_string(self.pgbench.log())?
        );
        Ok(())
    }

    pub fn restart_pgbench(&mut self, lab: &Lab) -> Result<()> {
        self.pgbench = pgbench(lab, self.number)?;
        Ok(())
    }

    pub fn finish(self, lab: &Lab) -> Result<()> {
        let acknowledged = self.acknowledged()?;
        let query = [&database(self.number), "-Atc", "TABLE numbers"];
        let stored = numbers(&lab.namespace(LAN_HOST_NAME)?.output(&format!("{PROGRAMS}/psql"), &query)?);
        let lost: Vec<_> = acknowledged.difference(&stored).collect();
        ensure!(lost.is_empty(), "db{} lost the rows {lost:?}", self.number);
        println!("db{} has all {} acknowledged rows", self.number, acknowledged.len());
        Ok(())
    }

    fn acknowledged(&self) -> Result<BTreeSet<u64>> {
        Ok(numbers(&fs::read_to_string(self.writer.log())?))
    }
}

/// Runs the work, and fails if one of the databases runs on two machines meanwhile.
pub fn watch_instances(work: impl FnOnce() -> Result<()>) -> Result<()> {
    let (stop, stopped) = std::sync::mpsc::channel::<()>();
    let watcher = std::thread::spawn(move || {
        let mut most = 0;
        while stopped.recv_timeout(SCAN_EVERY) == Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
            most = most.max(machines_of("db1").len()).max(machines_of("db2").len());
        }
        most
    });
    let result = work();
    drop(stop);
    let most = watcher.join().expect("the watcher does not panic");
    result?;
    ensure!(most == 1, "a database ran on {most} machines at once");
    Ok(())
}

/// The PID namespaces that have the main process of a database.
fn machines_of(profile: &str) -> BTreeSet<PathBuf> {
    let command = format!("{PROGRAMS}/postgres\0-D\0/mnt/twinrail/{profile}/");
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    let is_main =
        |process: &PathBuf| fs::read(process.join("cmdline")).is_ok_and(|line| line.starts_with(command.as_bytes()));
    let is_alive =
        |process: &PathBuf| fs::read_to_string(process.join("status")).is_ok_and(|status| runs_code(&status));
    processes
        .filter(is_main)
        .filter(is_alive)
        .filter_map(|process| fs::read_link(process.join("ns/pid")).ok())
        .collect()
}

fn pgbench(lab: &Lab, number: u8) -> Result<Process> {
    let arguments = ["--no-vacuum", "--rate=20", "--time=3600", &database(number)];
    lab.spawn(LAN_HOST_NAME, &format!("pgbench-{number}"), &Path::new(PROGRAMS).join("pgbench"), &arguments)
}

fn database(number: u8) -> String {
    format!("postgresql://bench:bench@10.70.0.1{number}:544{number}/bench?sslmode=disable")
}

fn numbers(text: &str) -> BTreeSet<u64> {
    text.lines().filter_map(|line| line.parse().ok()).collect()
}
