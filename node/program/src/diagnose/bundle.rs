//! `support-bundle`. It reads neither the store nor key directories, and the API never returns CHAP secrets.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use clap::Subcommand;
use flate2::Compression;
use flate2::write::GzEncoder;
use twinrail_cli::{Client, Options};
use twinrail_common::config::{self, DirectorConfig};
use twinrail_common::process::version;

use super::doctor;
use super::machine::{Configs, kernel_setting, run, run_line};
use crate::namespace::Visit;

/// Not `ip xfrm state`, which prints keys, and no process list, which may have tokens.
const SYSTEM: [(&str, &str); 12] = [
    ("system", "cat /proc/version /etc/os-release /proc/uptime /proc/loadavg /proc/meminfo"),
    ("packages", "dpkg-query --show twinrail*"),
    ("units", "systemctl show --property=Id,ActiveState,SubState,Result,NRestarts,StatusText,FragmentPath twinrail-*"),
    ("journal", "journalctl --no-pager --utc --output=short-iso-precise --lines=50000 --unit=twinrail-*"),
    ("kernel-log", "journalctl --no-pager --utc --output=short-iso-precise --lines=2000 --dmesg --priority=warning"),
    ("addresses", "ip -details -statistics address"),
    ("routes", "ip route show table all"),
    ("qdiscs", "tc -statistics qdisc"),
    ("firewall", "nft list ruleset"),
    ("rdma", "rdma link"),
    ("block-devices", "lsblk"),
    ("disk-usage", "df --local"),
];
const METRICS_TIMEOUT: Duration = Duration::from_secs(5);

/// A file name, with the file's content or the reason why it is missing.
type Entry = (String, Result<String, String>);

pub fn write(path: Option<PathBuf>, configs: &Configs, options: &Options) -> io::Result<PathBuf> {
    let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string().replace([':', '-'], "");
    let name = format!("twinrail-support-{}-{time}", kernel_setting("hostname"));
    let path = path.unwrap_or_else(|| format!("{name}.tar.gz").into());
    if options.dry_run() {
        return Ok(path);
    }
    let file = File::options().write(true).create_new(true).mode(0o600).open(&path);
    let file = file.map_err(|error| io::Error::other(format!("cannot create {}: {error}", path.display())))?;
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for (file, content) in [machine(configs), cluster(options)?].concat() {
        let suffix = if content.is_ok() { "" } else { ".error" };
        let (Ok(text) | Err(text)) = content;
        let (text, mut header) = (redact(&text) + "\n", tar::Header::new_gnu());
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(twinrail_security::now());
        archive.append_data(&mut header, format!("{name}/{file}{suffix}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()?.sync_all()?;
    Ok(path)
}

fn machine(configs: &Configs) -> Vec<Entry> {
    let mut entries = SYSTEM.map(|(name, line)| (format!("{name}.txt"), run_line(line))).to_vec();
    entries.push(("version.txt".to_owned(), Ok(version().to_owned())));
    entries.push(("doctor.txt".to_owned(), Ok(doctor::examine(configs).render())));
    for path in configs.paths() {
        entries.push((path.file_name().unwrap_or("config".as_ref()).display().to_string(), settings(&path)));
        if let Ok(director) = config::load_director(&path) {
            let visit = Visit::to(&director);
            if visit.is_ok() && director.namespace.is_some() {
                let network = SYSTEM.iter().filter(|(name, _)| ["addresses", "routes", "qdiscs"].contains(name));
                entries.extend(network.map(|(name, line)| (format!("director-{name}.txt"), run_line(line))));
            }
            entries.push(("metrics.txt".to_owned(), metrics(&director).map_err(|it| it.to_string())));
        }
    }
    entries
}

fn cluster(options: &Options) -> io::Result<Vec<Entry>> {
    let program = std::env::current_exe()?.into_os_string();
    let ask = |line: &str| {
        let words = line.split(' ').chain(["--stale", "--output=json"]).map(Into::into);
        let name = line.split(' ').take(2).collect::<Vec<_>>().join("-") + ".json";
        (name, run([program.clone()].into_iter().chain(words).chain(options.connection_arguments())))
    };
    let mut entries = vec![ask("cluster show"), ask("server status")];
    if entries[0].1.is_ok() {
        entries.extend(
            ["cluster paths", "cluster audit --limit=1000", "top", "problem list --all", "server list-waiting"]
                .map(ask),
        );
        entries.extend(listed_nouns().iter().map(|noun| ask(&format!("{noun} list"))));
    } else {
        eprintln!("note: the cluster's status cannot be read here; also run this command on a director");
    }
    Ok(entries)
}

/// Every command with a `list`, so that no kind of resource is forgotten. Problems are listed with their history.
fn listed_nouns() -> Vec<String> {
    let client = Client::augment_subcommands(clap::Command::new("twinrail"));
    let nouns =
        client.get_subcommands().filter(|noun| noun.find_subcommand("list").is_some()).map(clap::Command::get_name);
    nouns.chain(["director", "server"]).filter(|noun| *noun != "problem").map(str::to_owned).collect()
}

/// Comments and unknown keys may hold anything, so only the values of a valid file are included.
fn settings(path: &Path) -> Result<String, String> {
    let text = config::read(path).map_err(|it| it.to_string())?;
    let table = text.parse::<toml::Table>().ok().filter(|_| config::review(&text).1.is_empty());
    let mut table = table.ok_or("the file is not valid: see doctor.txt")?;
    if let Some(url) = table.get_mut("webhook").and_then(|webhook| webhook.get_mut("url")) {
        *url = "REDACTED".into();
    }
    Ok(table.to_string())
}

/// A secure director has a socket, and an open one answers HTTP on its port.
fn metrics(director: &DirectorConfig) -> io::Result<String> {
    if let Some(socket) = director.socket() {
        let stream = UnixStream::connect(socket)?;
        stream.set_read_timeout(Some(METRICS_TIMEOUT))?;
        return scrape(stream);
    }
    let stream = TcpStream::connect_timeout(&director.listen.api, METRICS_TIMEOUT)?;
    stream.set_read_timeout(Some(METRICS_TIMEOUT))?;
    scrape(stream)
}

fn scrape(mut stream: impl Read + Write) -> io::Result<String> {
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    Ok(io::read_to_string(stream)?.split_once("\r\n\r\n").unwrap_or_default().1.to_owned())
}

/// Removes tokens, and URLs with a password or a query.
fn redact(text: &str) -> String {
    let ends_word = |it: char| it.is_whitespace() || it == '"' || it == '\\';
    let is_secret = |word: &str| {
        ["twr1.", "twrs1.", "twra1.", "#login="].iter().any(|it| word.contains(it))
            || word.contains("://") && word.contains(['@', '?'])
    };
    let words = text.split_inclusive(ends_word).map(|it| it.split_at(it.trim_end_matches(ends_word).len()));
    words.flat_map(|(word, end)| [if is_secret(word) { "REDACTED" } else { word }, end]).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_url_of_the_webhook_is_removed() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let sample = include_str!("../../../samples/director.toml");
        std::fs::write(&file, format!("{sample}[webhook]\nurl = 'https://chat.example/s3cret'")).unwrap();
        assert!(super::settings(file.path()).unwrap().contains("[webhook]\nurl = \"REDACTED\""));
    }

    #[test]
    fn tokens_and_passwords_in_urls_are_removed() {
        let text = "join twr1.a.b\nurl = \"https://u:p@host\" \"iscsi://host/iqn.a\" cli:anna@host";
        assert_eq!(super::redact(text), "join REDACTED\nurl = \"REDACTED\" \"iscsi://host/iqn.a\" cli:anna@host");
    }
}
