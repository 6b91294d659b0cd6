//! The assignment of vHBAs to threads.

use std::collections::BTreeMap;

use twinrail_proto::domain::AdapterId;

/// A vHBA keeps its thread even while it has another home, so that two threads never serve it at the same time.
#[derive(Default)]
pub struct Spread(BTreeMap<AdapterId, usize>);

impl Spread {
    /// Returns the thread of each vHBA. A new vHBA gets the thread that has the fewest.
    pub fn assign(
        &mut self,
        vhbas: impl Iterator<Item = AdapterId> + Clone,
        threads: usize,
    ) -> BTreeMap<AdapterId, usize> {
        let mut loads = vec![0_usize; threads];
        vhbas.clone().filter_map(|it| self.0.get(&it)).for_each(|&it| loads[it] += 1);
        let mut least_loaded = || {
            let thread = (0..threads).min_by_key(|&it| loads[it]).expect("there is a thread");
            loads[thread] += 1;
            thread
        };
        vhbas.map(|it| (it, *self.0.entry(it).or_insert_with(&mut least_loaded))).collect()
    }

    pub fn forget_deleted(&mut self, exists: impl Fn(AdapterId) -> bool) {
        self.0.retain(|&it, _| exists(it));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vhbas_are_spread_evenly_and_return_to_their_threads() {
        let mut spread = Spread::default();
        let mut assign =
            |ids: &[u32]| Vec::from_iter(spread.assign(ids.iter().copied().map(AdapterId), 2).into_values());
        assert_eq!(assign(&[2, 4, 6]), [0, 1, 0]);
        assert_eq!(assign(&[1, 2]), [1, 0]);
        assert_eq!(assign(&[1, 4]), [1, 1]);
    }
}
