//! The service never runs twice. The permit cannot cover a frozen server, whose agent acts only after it has resumed.

use twinrail_lab::measure::clock::{Nanos, SECOND, milliseconds};

use crate::nemesis::database::Instance;
use crate::nemesis::evidence::Evidence;
use crate::nemesis::faults::database::SERVER_HANG;
use crate::nemesis::invariants::{Finding, Invariant, Violation};

const KILLED_WITHIN: Nanos = 3 * SECOND;

pub const INVARIANT: Invariant = Invariant {
    name: "one-instance",
    means: "two instances of PostgreSQL never exist together, except that an instance that froze with its whole server \
        may remain until 3 s after the server resumes",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let instances = &seen.database.instances;
    let mut violations = Vec::new();
    let mut longest = 0;
    for (index, old) in instances.iter().enumerate() {
        for new in instances[index + 1..].iter().filter(|new| new.from < old.to) {
            match time_after_resuming(seen, old, new) {
                Some(time) if time <= KILLED_WITHIN => longest = longest.max(time),
                _ => {
                    let overlap = milliseconds(old.to.min(new.to) - new.from);
                    let what = format!("instances on {} and {} overlapped for {overlap} ms", old.server, new.server);
                    violations.push(Violation::at(new.from, what));
                }
            }
        }
    }
    let longest = milliseconds(longest);
    let looked_at = format!("{} instances; tolerated for up to {longest} ms on a resumed server", instances.len());
    Finding::new(looked_at, !instances.is_empty(), violations)
}

/// How long the old instance outlived the hang of its server. `None`: the new one did not replace a frozen instance.
fn time_after_resuming(seen: &Evidence, old: &Instance, new: &Instance) -> Option<Nanos> {
    let round = seen.round_at(new.from)?;
    let server_froze = round.step.fault == SERVER_HANG && round.struck.server.as_deref() == Some(old.server);
    let is_replacement = old.from < round.healing && new.from > round.inflicted && new.server != old.server;
    (server_froze && is_replacement).then(|| old.to.saturating_sub(round.healed))
}
