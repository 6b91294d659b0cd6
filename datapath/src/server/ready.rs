//! The schedule of a server's reports that it is ready for an adapter's epoch. The home holds frames until it has one.
//!
//! After the epoch or the home changes, or the home is reachable again, the server reports every 10 ms for a while: the
//! home may learn the epoch later than the server. Otherwise it reports now and then, because the home may have
//! restarted. The hello interval has no effect on this.

use twinrail_proto::domain::AdapterId;

use super::forwarding::Forwarding;
use crate::fast_map::FastMap;
use crate::rail::Nanos;

/// For so long the server insists: longer than a home announces the adapter, which it does only while it hears this.
const INSISTENCE: Nanos = 3_000_000_000;
/// Between two words while it insists.
const SOON: Nanos = 10_000_000;
/// Between two words at other times.
const SELDOM: Nanos = 1_000_000_000;

/// What was known of the adapters, and when to say it.
#[derive(Default)]
pub(super) struct Ready {
    adapters: FastMap<u32, Known>,
    /// When to speak next. None: there is nobody to insist on.
    next: Option<Nanos>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Known {
    epoch: u64,
    home: Option<u32>,
    reachable: bool,
    insist_until: Nanos,
    said: Nanos,
}

impl Ready {
    /// The adapters to speak for now.
    pub fn tick(&mut self, table: &Forwarding, now: Nanos, mut say: impl FnMut(AdapterId)) {
        let mut adapters = FastMap::default();
        self.next = None;
        for adapter in table.adapters() {
            let reachable = adapter.home.is_some_and(|it| table.peers.entry(it).is_reachable());
            let anew = Known {
                epoch: adapter.epoch.0,
                home: adapter.home,
                reachable,
                insist_until: now + INSISTENCE,
                said: 0,
            };
            let before = self.adapters.get(&adapter.id.0).copied();
            let mut known = before.filter(|it| it.is_still(&anew)).unwrap_or(anew);
            if reachable && adapter.device.is_some() {
                let insists = now < known.insist_until;
                if insists {
                    self.next = Some(now + SOON);
                }
                if insists || now >= known.said + SELDOM {
                    known.said = now;
                    say(adapter.id);
                }
            }
            adapters.insert(adapter.id.0, known);
        }
        self.adapters = adapters;
    }

    pub fn deadline(&self) -> Option<Nanos> {
        self.next
    }
}

impl Known {
    fn is_still(&self, now: &Self) -> bool {
        (self.epoch, self.home, self.reachable) == (now.epoch, now.home, now.reachable)
    }
}
