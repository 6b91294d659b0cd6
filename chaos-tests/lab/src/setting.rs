//! A lab's setting, read from the environment: the kernel's own network or RDMA, a real or an emulated machine.
//!
//! The same scenarios run in both settings, with the same checks. An emulated machine (the guest) is about ten
//! times slower, so there the cluster has longer timeouts and the load is lighter.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use twinrail_proto::domain::Rail;

use super::rootless;

/// The RDMA rails, by their letters: `A`, `B`, `AB`. If unset, no rail uses RDMA.
pub const VERBS_VARIABLE: &str = "TWINRAIL_LAB_VERBS";
/// Set to anything where the machine is emulated.
pub const EMULATED_VARIABLE: &str = "TWINRAIL_LAB_EMULATED";
/// Set to anything for labs with `insecure = true`.
pub const OPEN_VARIABLE: &str = "TWINRAIL_LAB_OPEN";
/// A number of servers, for labs whose directors pace their hellos as in a cluster of that size.
pub const SERVERS_VARIABLE: &str = "TWINRAIL_LAB_ASSUMED_SERVERS";

/// A wait times out after this multiple of the longest time that an idle machine needs.
const PATIENCE: u32 = 6;
/// The factor by which an emulated machine polls less often.
const SLOWER: u32 = 6;
/// The same for a lab that runs beside others.
const SLOWER_BESIDE_OTHERS: u32 = 10;
/// Timeouts that outlast the stalls of a busy or emulated machine.
const CALM: [(&str, i64); 4] =
    [("hello_interval_ms", 100), ("missed_hellos", 8), ("director_lost_after_ms", 800), ("lease_ms", 8_000)];
/// The same timeouts with half as many hellos, which are much of an idle cluster's work.
const CALM_AND_CHEAP: [(&str, i64); 4] =
    [("hello_interval_ms", 200), ("missed_hellos", 4), ("director_lost_after_ms", 800), ("lease_ms", 8_000)];
/// The shortest timeouts that a cluster keeps beside other labs.
const SHORT: [(&str, i64); 3] = [("hello_interval_ms", 80), ("director_lost_after_ms", 240), ("lease_ms", 2_400)];
/// Without root, no thread has priority, and the default timeouts would mistake a busy CPU for a lost director.
const ROOTLESS: [(&str, i64); 3] = [("hello_interval_ms", 40), ("director_lost_after_ms", 240), ("lease_ms", 2_400)];
/// The product's defaults.
const LEASE_MS: i64 = 1_500;
const DIRECTOR_LOST_AFTER_MS: i64 = 80;

/// The test traffic of a lab that runs alone, beside other labs, and on an emulated machine.
const PRECISE: Measures = Measures { probe_every: Duration::from_millis(1), transfer_mbit: 8 };
const SHARING: Measures = Measures { probe_every: Duration::from_millis(5), transfer_mbit: 2 };
const GENTLE: Measures = Measures { probe_every: Duration::from_millis(20), transfer_mbit: 1 };

const EMULATED_LOAD_RESTS: Duration = Duration::from_millis(200);

/// Whether the labs of this process run beside others.
static SHARED: AtomicBool = AtomicBool::new(false);

/// The rate of the test traffic on each watched vNIC.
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

/// Lengthens a polling interval or a time limit on a shared or emulated machine.
pub fn pace(usual: Duration) -> Duration {
    let shared = SHARED.load(Ordering::Relaxed) && !setting().emulated;
    if shared { usual * SLOWER_BESIDE_OTHERS } else { setting().pace(usual) }
}

/// Makes all later labs of this process use less CPU time, because they run beside others.
pub fn share() {
    SHARED.store(true, Ordering::Relaxed);
}

pub fn measures() -> Measures {
    match (setting().emulated, SHARED.load(Ordering::Relaxed)) {
        (true, _) => GENTLE,
        (false, true) => SHARING,
        // The user-space datapath needs more CPU time, and without root the hellos have no priority over the traffic.
        (false, false) if rootless::is_active() => SHARING,
        (false, false) => PRECISE,
    }
}

/// The failure-detection and lease timeouts of a lab's machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timeouts {
    /// As long as `Calm` for tests, which share the machine. `Product` for the demo and the benchmarks, which run alone.
    /// Without root, the demo has longer timeouts.
    Default,
    /// Long enough that a stall of the machine causes no failover.
    Calm,
    /// As short as the machine allows, for tests that wait until a fault is detected or a lease has expired.
    Short,
    /// The product's defaults, even beside other labs.
    Product,
}

impl Timeouts {
    /// The `[timing]` section of each machine's configuration.
    pub fn settings(self) -> toml::Table {
        let settings = self.select(setting().emulated, SHARED.load(Ordering::Relaxed));
        settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).into())).collect()
    }

    fn select(self, is_emulated: bool, is_shared: bool) -> &'static [(&'static str, i64)] {
        match self {
            Self::Calm => &CALM,
            Self::Default | Self::Short if is_emulated => &CALM,
            Self::Default if is_shared => &CALM_AND_CHEAP,
            Self::Short if is_shared => &SHORT,
            Self::Default if rootless::is_active() => &ROOTLESS,
            Self::Default | Self::Short | Self::Product => &[],
        }
    }
}

/// The lease of a lab with [`Timeouts::Short`].
pub fn lease() -> Duration {
    of_timing("lease_ms", LEASE_MS)
}

/// The longest stall that a director with [`Timeouts::Short`] tolerates.
pub fn longest_pause() -> Duration {
    of_timing("director_lost_after_ms", DIRECTOR_LOST_AFTER_MS) * 3 / 4
}

fn of_timing(key: &str, usual: i64) -> Duration {
    let value = Timeouts::Short.settings().get(key).and_then(toml::Value::as_integer).unwrap_or(usual);
    Duration::from_millis(value.unsigned_abs())
}

/// The pause between the rounds of a disk load. Without it, the load would starve the cluster on an emulated machine.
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
    fn tests_are_calm_by_default_and_benchmarks_use_the_products_timeouts() {
        assert_eq!(Timeouts::Default.select(false, true), CALM_AND_CHEAP);
        assert_eq!(Timeouts::Default.select(false, false), []);
        assert_eq!(Timeouts::Short.select(false, true), SHORT);
        assert_eq!(Timeouts::Short.select(true, false), CALM);
        assert_eq!(Timeouts::Product.select(false, true), []);
    }

    #[test]
    fn only_an_emulated_machine_has_another_pace() {
        let (real, emulated) = (Setting::new("", false), Setting::new("", true));
        let second = Duration::from_secs(1);
        assert_eq!((real.pace(second), emulated.pace(second)), (second, 6 * second));
    }
}
