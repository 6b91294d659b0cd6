//! What to do next about the keys of one path. No clock and no kernel.

use twinrail_datapath_sys::xfrm::{AssociationId, Direction};

use crate::auth::esp::{Agreement, Stage};

/// Associations of one path. A peer that begins round after round and finishes none loses them all beyond this.
const MOST: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The association of this round.
    Add(Direction),
    Remove(AssociationId),
    Reach(Stage),
    BeginRound,
}

/// `has_rested`: nothing has changed for a moment, so no packet with a former key is under way.
pub(super) fn plan(agreement: &Agreement, installed: &[AssociationId], has_rested: bool) -> Vec<Step> {
    let (inbound, outbound) = (agreement.inbound().id, agreement.outbound().id);
    let remove = |unwanted: &dyn Fn(&AssociationId) -> bool| -> Vec<Step> {
        installed.iter().copied().filter(unwanted).map(Step::Remove).collect()
    };
    let lacks = |id| !installed.contains(&id);
    match (agreement.own, agreement.peer) {
        (Stage::Absent | Stage::Offers, Stage::Absent) => remove(&|_| true),
        (Stage::Absent | Stage::Offers, _) => {
            let add = vec![Step::Add(Direction::In), Step::Reach(Stage::Receives)];
            [remove(&|_| installed.len() >= MOST), add].concat()
        }
        // Somebody has removed a key. Added again, it would take what was recorded.
        (own, _) if lacks(inbound) || (own == Stage::Sends && lacks(outbound)) => vec![Step::BeginRound],
        (Stage::Receives, Stage::Absent | Stage::Offers) => Vec::new(),
        (Stage::Receives, _) if lacks(outbound) => vec![Step::Add(Direction::Out)],
        // One look later: a packet that has found its association must still have it when it is encrypted.
        (Stage::Receives, _) => {
            [remove(&|it| it.to == outbound.to && *it != outbound), vec![Step::Reach(Stage::Sends)]].concat()
        }
        (Stage::Sends, peer) => remove(&|it| has_rested && peer == Stage::Sends && ![inbound, outbound].contains(it)),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::IpAddr;

    use proptest::prelude::*;
    use twinrail_proto::domain::RailAddresses;

    use super::*;
    use crate::auth::{Demands, Keyring, Policy, RailKey, RailKeys};
    use crate::head::Head;

    fn rails(end: usize) -> RailAddresses {
        RailAddresses { a: [10, 1, 0, end as u8].into(), b: [10, 2, 0, end as u8].into() }
    }

    fn process(end: usize) -> Keyring {
        let keyring = Keyring::new(Policy { demands: Demands::Frames, ..Policy::default() });
        keyring.set(rails(end), [(rails(1 - end), RailKey([7; 32]))]);
        keyring.offer_esp();
        keyring
    }

    /// Two machines, each with its process and its kernel.
    struct World {
        processes: [Keyring; 2],
        kernels: [Vec<AssociationId>; 2],
        ever_added: [BTreeSet<AssociationId>; 2],
        /// To each end. They may come late, twice and in any order.
        greetings: [Vec<Head>; 2],
    }

    impl World {
        fn agreed() -> Self {
            let (kernels, ever_added, greetings) = Default::default();
            let mut world = Self { processes: [0, 1].map(process), kernels, ever_added, greetings };
            world.settle();
            world
        }

        fn peer(end: usize) -> IpAddr {
            rails(1 - end).a
        }

        fn greet(&mut self, end: usize) {
            self.greetings[1 - end].extend(self.processes[end].sign_greeting(Self::peer(end), Head::EMPTY));
        }

        fn hear(&self, end: usize, age: usize) {
            if let Some(greeting) = self.greetings[end].iter().rev().nth(age) {
                _ = self.processes[end].open_greeting(Self::peer(end), greeting.bytes(), 0);
            }
        }

        fn look(&mut self, end: usize) {
            let path = &self.processes[end].paths()[&Self::peer(end)];
            let Some(agreement) = path.agreement() else { return };
            for step in plan(&agreement, &self.kernels[end], true) {
                match step {
                    Step::Add(direction) => {
                        let id = if direction == Direction::In { agreement.inbound() } else { agreement.outbound() }.id;
                        assert!(self.ever_added[end].insert(id), "a key is used anew");
                        self.kernels[end].push(id);
                    }
                    Step::Remove(id) => self.kernels[end].retain(|it| *it != id),
                    Step::Reach(stage) => path.reach(agreement.round, stage),
                    Step::BeginRound => path.begin_round(),
                }
            }
        }

        /// Whichever key a kernel takes to send, the other one has it.
        fn carries(&self) -> bool {
            [0, 1].into_iter().all(|end| {
                let mut outbound = self.kernels[end].iter().filter(|it| it.to == Self::peer(end)).peekable();
                outbound.peek().is_some() && outbound.all(|it| self.kernels[1 - end].contains(it))
            })
        }

        fn settle(&mut self) {
            for end in [0, 1].repeat(10) {
                self.greet(end);
                self.hear(1 - end, 0);
                self.look(1 - end);
            }
            assert!(self.carries() && self.kernels.iter().all(|it| it.len() == 2), "{:?}", self.kernels);
        }

        fn act(&mut self, (what, end, age): (u8, usize, usize)) {
            match what {
                0 => self.processes[end] = process(end),
                1..12 => self.greet(end),
                12..26 => self.hear(end, age.saturating_sub(6)),
                _ => self.look(end),
            }
        }
    }

    fn acts() -> impl Strategy<Value = Vec<(u8, usize, usize)>> {
        prop::collection::vec((0..36_u8, 0..2_usize, 0..10_usize), 0..150)
    }

    proptest! {
        #[test]
        fn restarts_of_the_processes_lose_no_frame(acts in acts()) {
            let mut world = World::agreed();
            for act in acts {
                world.act(act);
                prop_assert!(world.carries());
            }
            world.settle();
        }

        #[test]
        fn a_change_of_the_rail_key_loses_no_frame(acts in prop::collection::vec(acts(), 6), first in 0..2_usize) {
            let [old, new] = [7, 8].map(|byte| RailKey([byte; 32]));
            let steps = [RailKeys { signing: old, other: Some(new) }, RailKeys { signing: new, other: Some(old) }, new.into()];
            let mut world = World::agreed();
            for (keys, acts) in steps.into_iter().zip(acts.chunks(2)) {
                for (end, acts) in [first, 1 - first].into_iter().zip(acts) {
                    world.processes[end].set(rails(end), [(rails(1 - end), keys)]);
                    for &act in acts.iter().filter(|(what, ..)| *what != 0) {
                        world.act(act);
                        prop_assert!(world.carries());
                    }
                }
                world.settle();
            }
        }

        #[test]
        fn a_kernel_that_has_lost_its_keys_gets_new_ones(before in acts(), after in acts(), end in 0..2_usize) {
            let mut world = World::agreed();
            before.into_iter().for_each(|it| world.act(it));
            world.kernels[end].clear();
            after.into_iter().for_each(|it| world.act(it));
            world.settle();
        }
    }

    #[test]
    fn a_peer_that_finishes_no_round_fills_no_kernel_and_one_without_esp_has_no_keys() {
        let mut world = World::agreed();
        for _ in 0..100 {
            world.processes[1].paths()[&World::peer(1)].begin_round();
            world.greet(1);
            world.hear(0, 0);
            world.look(0);
            assert!(world.kernels[0].len() <= MOST);
        }
        world.processes[1] = Keyring::default();
        world.processes[1].set(rails(1), [(rails(0), RailKey([7; 32]))]);
        for end in [0, 1] {
            world.greet(end);
            world.hear(1 - end, 0);
        }
        world.look(0);
        assert_eq!(world.kernels[0], []);
    }
}
