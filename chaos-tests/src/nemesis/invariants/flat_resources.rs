//! No process leaks. Caches and the Raft log fill at first and then oscillate, so late peaks are compared with earlier ones.

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;
use crate::nemesis::resources::{KINDS, Sample};

pub const INVARIANT: Invariant = Invariant {
    name: "flat-resources",
    means: "memory, descriptors, threads and disk use peak at most 10 % higher in the last third of the run than before",
    judge,
};

/// A shorter run ends before the Raft log is first compacted.
const SHORTEST_SECONDS: f64 = 1800.0;

fn judge(seen: &Evidence) -> Finding {
    if seen.seconds(seen.to) < SHORTEST_SECONDS {
        return Finding::new("the run was shorter than 30 minutes", false, Vec::new());
    }
    let mut violations = Vec::new();
    for (machine, samples) in &seen.resources {
        let (early, late) = samples.split_at(samples.len() * 2 / 3);
        for (kind, (name, noise)) in KINDS.into_iter().enumerate() {
            let [before, after] = [early, late].map(|it: &[Sample]| it.iter().map(|it| it.1[kind]).fold(0.0, f64::max));
            if after > 1.1 * before + noise {
                violations.push(Violation::sometime(format!("{machine}: {name} grew from {before:.0} to {after:.0}")));
            }
        }
    }
    let samples: usize = seen.resources.values().map(Vec::len).sum();
    Finding::new(format!("{samples} samples"), samples > 0, violations)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leak_is_found_and_a_sawtooth_is_not() {
        let samples = (0..60_u32).map(|it| (it.into(), [100, 40 + it, 20, it % 25].map(f64::from))).collect();
        let seen =
            Evidence { to: 3_600_000_000_000, resources: [("d1".into(), samples)].into(), ..Evidence::default() };
        assert_eq!(judge(&seen).violations, [Violation::sometime("d1: descriptors grew from 79 to 99")]);
    }
}
