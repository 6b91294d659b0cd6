//! A lab's setting, read from the environment: the kernel's own network or RDMA, a real or an emulated machine.
//!
//! The same scenarios run in both settings, with the same checks. An emulated machine (the guest) is about ten
//! times slower, so there the cluster has longer timeouts and the load is lighter.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use twinrail_proto::domain::Rail;

/// The RDMA rails, by their letters: `A`, `B`, `AB`. If unset, no rail uses RDMA.
pub const VERBS_VARIABLE: &str = "TWINRAIL_LAB_VERBS";
/// Set to anything where the machine is emulated.
pub const EMULATED_VARIABLE: &str = "TWINRAIL_LAB_EMULATED";
/// Set to anything for labs without `[security]`: releases before it need that.
pub const OPEN_VARIABLE: &str = "TWINRAIL_LAB_OPEN";

/// Waits end after so many times what a quiet machine needs at most: what has not come by then hangs.
const PATIENCE: u32 = 6;
/// What an emulated machine does again and again, it does so much less often.
const SLOWER: u32 = 6;
/// And beside other labs: each question is a program that starts.
const SLOWER_BESIDE_OTHERS: u32 = 10;
/// What an emulated cluster forgives: its threads do not run for a tenth of a second now and then. And what it does less often, since
/// three idle directors at their usual beat keep such a machine busy.
pub(super) const FORGIVING: [(&str, i64); 4] =
    [("hello_interval_ms", 100), ("missed_hellos", 8), ("director_lost_after_ms", 800), ("lease_ms", 8_000)];

/// The same for clusters beside others, in a smaller measure: most of what an idle cluster does are hellos and heartbeats.
const UNHURRIED: [(&str, i64); 3] = [("hello_interval_ms", 60), ("director_lost_after_ms", 240), ("lease_ms", 2_400)];
/// The product's own.
const LEASE_MS: i64 = 1_500;
const DIRECTOR_LOST_AFTER_MS: i64 = 80;

/// What measures, alone on a real machine, beside other labs, and on an emulated machine.
const PRECISE: Measures = Measures { probe_every: Duration::from_millis(1), transfer_mbit: 8 };
const SHARING: Measures = Measures { probe_every: Duration::from_millis(5), transfer_mbit: 2 };
const GENTLE: Measures = Measures { probe_every: Duration::from_millis(20), transfer_mbit: 1 };

const EMULATED_LOAD_RESTS: Duration = Duration::from_millis(200);

/// Whether the labs of this process stand beside others.
static SHARED: AtomicBool = AtomicBool::new(false);

/// How hard traffic is looked at: this is most of what a lab asks of its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Measures {
    pub probe_every: Duration,
    pub transfer_mbit: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Rails that are RDMA.
    pub verbs: Vec<Rail>,
    pub emulated: bool,
}

/// This process's setting.
pub fn setting() -> &'static Setting {
    static SETTING: OnceLock<Setting> = OnceLock::new();
    SETTING.get_or_init(|| {
        let verbs = std::env::var(VERBS_VARIABLE).unwrap_or_default();
        Setting::new(&verbs, std::env::var_os(EMULATED_VARIABLE).is_some())
    })
}

/// The timeout for something that takes at most `usual` on an idle machine. Tests check that it happens; benchmarks
/// measure how fast.
pub fn patience(usual: Duration) -> Duration {
    usual * PATIENCE
}

/// The rest between two questions, or a limit of real time.
pub fn pace(usual: Duration) -> Duration {
    let shared = SHARED.load(Ordering::Relaxed) && !setting().emulated;
    if shared { usual * SLOWER_BESIDE_OTHERS } else { setting().pace(usual) }
}

/// From now on the labs of this process leave the machine room for others.
pub fn share() {
    SHARED.store(true, Ordering::Relaxed);
}

pub fn measures() -> Measures {
    match (setting().emulated, SHARED.load(Ordering::Relaxed)) {
        (true, _) => GENTLE,
        (false, true) => SHARING,
        (false, false) => PRECISE,
    }
}

/// What every machine's configuration says of time; empty where the defaults are good.
pub fn timing() -> toml::Table {
    match (setting().emulated, SHARED.load(Ordering::Relaxed)) {
        (true, _) => timing_table(&FORGIVING),
        (false, true) => timing_table(&UNHURRIED),
        (false, false) => toml::Table::new(),
    }
}

pub(super) fn timing_table(keys: &[(&str, i64)]) -> toml::Table {
    keys.iter().map(|(key, value)| ((*key).to_owned(), (*value).into())).collect()
}

/// The lease that [`timing`] gives.
pub fn lease() -> Duration {
    of_timing("lease_ms", LEASE_MS)
}

/// For how long a director's thread may not run, with that timing, and go on as if nothing had been.
pub fn longest_pause() -> Duration {
    of_timing("director_lost_after_ms", DIRECTOR_LOST_AFTER_MS) * 3 / 4
}

fn of_timing(key: &str, usual: i64) -> Duration {
    let value = timing().get(key).and_then(toml::Value::as_integer).unwrap_or(usual);
    Duration::from_millis(value.unsigned_abs())
}

/// What a load rests between its turns: on an emulated machine the load alone would leave nothing for those that it is to disturb.
pub fn load_rest() -> Duration {
    if setting().emulated { EMULATED_LOAD_RESTS } else { Duration::ZERO }
}

impl Setting {
    fn new(verbs: &str, emulated: bool) -> Self {
        let verbs = Rail::ALL.into_iter().filter(|rail| verbs.contains(&rail.to_string())).collect();
        Self { verbs, emulated }
    }

    fn pace(&self, usual: Duration) -> Duration {
        if self.emulated { usual * SLOWER } else { usual }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rails_are_named_by_their_letters() {
        let verbs = |text| Setting::new(text, false).verbs;
        assert_eq!((verbs(""), verbs("B"), verbs("AB")), (vec![], vec![Rail::B], vec![Rail::A, Rail::B]));
    }

    #[test]
    fn only_an_emulated_machine_has_another_pace() {
        let (real, emulated) = (Setting::new("", false), Setting::new("", true));
        let second = Duration::from_secs(1);
        assert_eq!((real.pace(second), emulated.pace(second)), (second, 6 * second));
    }
}
