//! The speed of this machine's rails, as their devices report it.

use twinrail_datapath::{device_of_address, link_speed};
use twinrail_proto::domain::{Rail, RailAddresses};

/// In Mb/s, by rail.
#[derive(Clone, Copy, Debug, Default)]
pub struct RailSpeeds([Option<u32>; 2]);

impl RailSpeeds {
    /// Blocks while another program reconfigures the network.
    pub fn read(own: RailAddresses) -> Self {
        Self(Rail::ALL.map(|rail| link_speed(&device_of_address(own.on(rail)).ok()??)))
    }

    /// A rail that is down keeps its last speed.
    pub fn update(&mut self, newer: Self) {
        self.0 = [0, 1].map(|rail| newer.0[rail].or(self.0[rail]));
    }

    pub fn slower(self) -> Option<u32> {
        self.0.into_iter().flatten().min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slower_rail_counts_even_while_it_is_down() {
        let mut speeds = RailSpeeds::default();
        let slower = [[None, None], [Some(10), Some(25)], [None, Some(25)], [Some(40), None]].map(|it| {
            speeds.update(RailSpeeds(it));
            speeds.slower()
        });
        assert_eq!(slower, [None, Some(10), Some(10), Some(25)]);
    }
}
