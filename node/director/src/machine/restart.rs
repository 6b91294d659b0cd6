//! The restart of the process in place: its parent still sees the same process.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use parking_lot::Mutex;

const STARTS: &str = "TWINRAIL_STARTS_ANEW";
const MET: &str = "TWINRAIL_MET";
const MOST_MET: usize = 64;

/// Whether each says that it is a director. Those that the processes before this one met are among them.
static STRANGERS: LazyLock<Mutex<BTreeMap<IpAddr, bool>>> = LazyLock::new(|| {
    let before = std::env::var(MET).unwrap_or_default();
    Mutex::new(before.split(',').filter_map(|it| Some((it.parse().ok()?, false))).collect())
});

/// Returns only on failure. The new process keeps the process id and the addresses that this one has met.
pub fn again() -> io::Error {
    let program = std::env::current_exe().ok().filter(|it| it.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    let met: Vec<String> = met().iter().map(IpAddr::to_string).collect();
    // Where it does not help it is done ever more rarely.
    let starts = (times() + 1).to_string();
    command(program).env(STARTS, starts).env(MET, met.join(",")).exec()
}

/// Like [`again`], but uses the new program if the file was replaced.
pub fn into_installed() -> io::Error {
    command(installed()).exec()
}

/// The path under which this process was started. It may be a link that now leads to another version.
pub fn installed() -> PathBuf {
    std::env::args_os().next().unwrap_or_default().into()
}

fn command(program: PathBuf) -> Command {
    let mut command = Command::new(program);
    command.arg0(installed()).args(std::env::args_os().skip(1));
    command
}

/// How often this process has done that.
pub fn times() -> u32 {
    std::env::var(STARTS).ok().and_then(|it| it.parse().ok()).unwrap_or(0)
}

/// Notes the address of a machine of this cluster that this director does not know.
pub fn meet(address: IpAddr, director: bool) {
    note(&mut STRANGERS.lock(), address, director);
}

/// Where there is no room for a director, a machine goes that may be a server.
fn note(strangers: &mut BTreeMap<IpAddr, bool>, address: IpAddr, director: bool) {
    if director && strangers.len() >= MOST_MET && !strangers.contains_key(&address) {
        let other = strangers.iter().find(|(_, director)| !**director).map(|(address, _)| *address);
        other.and_then(|it| strangers.remove(&it));
    }
    if strangers.len() < MOST_MET || strangers.contains_key(&address) {
        *strangers.entry(address).or_default() |= director;
    }
}

/// The machine is not a director.
pub fn forget(address: IpAddr) {
    STRANGERS.lock().remove(&address);
}

/// Strangers of this process and of those before it.
pub fn met() -> BTreeSet<IpAddr> {
    STRANGERS.lock().keys().copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_director_is_met_among_many_servers() {
        let (mut met, at) = (BTreeMap::new(), |last: usize| IpAddr::from([10, 71, 0, last as u8]));
        (0..2 * MOST_MET).for_each(|server| note(&mut met, at(server), false));
        note(&mut met, at(200), true);
        note(&mut met, at(201), false);
        assert_eq!((met.len(), met.get(&at(200)), met.get(&at(201))), (MOST_MET, Some(&true), None));
    }
}
