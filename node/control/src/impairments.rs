//! The directors that pass some traffic much worse than others do. Every director judges all measurements, so a new
//! leader already knows the result, and it is available without a quorum.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_failover::Moment;
use twinrail_failover::quality::{Culprits, Loss, lossy_ends, worse_than_best};
use twinrail_proto::domain::{AdapterId, AdapterKind, FailoverCause, Grade, Name, Profile};

/// The recent measurements of all directors and servers.
#[derive(Clone, Debug, Default)]
pub struct Measurements {
    /// By LAN, and then by sending and receiving director.
    pub lan_losses: BTreeMap<Name, BTreeMap<(Name, Name), Loss>>,
    /// By SAN and director.
    pub san_losses: BTreeMap<Name, BTreeMap<Name, Loss>>,
    /// By SAN and director: whether discovery lists the target.
    pub listings: BTreeMap<Name, BTreeMap<Name, bool>>,
    /// Each server and director between which the port for disks is blocked on all paths that are up.
    pub blocked_disk_ports: BTreeSet<(Name, Name)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impairment {
    LanLoss { lan: Name },
    SanLoss { san: Name },
    Refused { san: Name },
    DiskPort { server: Name },
}

/// By director.
pub type Impairments = BTreeMap<(Name, Impairment), Grade>;

#[derive(Debug, Default)]
pub(crate) struct Judge {
    directors: Culprits<(Name, Impairment)>,
    networks: Culprits<Impairment>,
    pub impairments: Impairments,
    /// The losses for which no director is to blame.
    pub unexplained: Vec<Impairment>,
}

impl Judge {
    /// Returns whether the impairments have changed.
    pub fn observe(&mut self, measurements: &Measurements, now: Moment) -> bool {
        let suspects = measurements.suspects();
        let impairments = self.directors.update(suspects.clone(), now);
        let faults = suspects.iter().chain(&impairments).filter(|(_, grade)| grade.is_fault());
        let explained: BTreeSet<&Impairment> = faults.map(|((_, impairment), _)| impairment).collect();
        let lossy = measurements.lossy_networks().filter(|loss| !explained.contains(loss));
        let mut networks = self.networks.update(lossy.map(|loss| (loss, Grade::Marginal)), now);
        networks.retain(|loss, grade| grade.is_fault() && !explained.contains(loss));
        self.unexplained = networks.into_keys().collect();
        std::mem::replace(&mut self.impairments, impairments) != self.impairments
    }
}

impl Measurements {
    fn suspects(&self) -> Impairments {
        let mut suspects = Impairments::new();
        let mut add = |director: &Name, impairment, grade| suspects.insert((director.clone(), impairment), grade);
        for (lan, links) in &self.lan_losses {
            for director in lossy_ends(&links.iter().map(|((from, to), loss)| ((from, to), *loss)).collect()) {
                add(director, Impairment::LanLoss { lan: lan.clone() }, Grade::Marginal);
            }
        }
        for (san, losses) in &self.san_losses {
            for director in worse_than_best(losses) {
                add(director, Impairment::SanLoss { san: san.clone() }, Grade::Marginal);
            }
        }
        for (san, listings) in self.listings.iter().filter(|(_, listings)| listings.values().any(|listed| *listed)) {
            for (director, _) in listings.iter().filter(|(_, listed)| !**listed) {
                add(director, Impairment::Refused { san: san.clone() }, Grade::Blocked);
            }
        }
        for (server, director) in &self.blocked_disk_ports {
            add(director, Impairment::DiskPort { server: server.clone() }, Grade::Blocked);
        }
        suspects
    }

    fn lossy_networks(&self) -> impl Iterator<Item = Impairment> {
        let lans = self.lan_losses.iter().filter(|(_, losses)| losses.values().any(|loss| loss.persists));
        let sans = self.san_losses.iter().filter(|(_, losses)| losses.values().any(|loss| loss.persists));
        let lans = lans.map(|(lan, _)| Impairment::LanLoss { lan: lan.clone() });
        lans.chain(sans.map(|(san, _)| Impairment::SanLoss { san: san.clone() }))
    }
}

impl Impairment {
    /// The impairments that affect an adapter on this network and server.
    pub fn affecting(kind: AdapterKind, network: &Name, server: Option<&Name>) -> Vec<Self> {
        match kind {
            AdapterKind::Vnic => vec![Self::LanLoss { lan: network.clone() }],
            AdapterKind::Vhba => {
                let mut all = vec![Self::SanLoss { san: network.clone() }, Self::Refused { san: network.clone() }];
                all.extend(server.map(|server| Self::DiskPort { server: server.clone() }));
                all
            }
        }
    }

    pub(crate) fn cause(self, director: Name) -> FailoverCause {
        match self {
            Self::LanLoss { lan } => FailoverCause::UplinkLost { director, lan },
            Self::SanLoss { san } | Self::Refused { san } => FailoverCause::SanLost { director, san },
            Self::DiskPort { server } => FailoverCause::PathsLost { server, director },
        }
    }
}

/// The director's grade for each adapter of the profile for which that is not good.
pub(crate) fn grades(impairments: &Impairments, director: &Name, profile: &Profile) -> Vec<(AdapterId, Grade)> {
    let server = profile.binding.as_ref().map(|binding| &binding.server);
    let mut grades = Vec::new();
    for adapter in profile.adapters().filter(|_| !impairments.is_empty()) {
        let possible = Impairment::affecting(adapter.kind, adapter.network, server).into_iter();
        let worst = possible.filter_map(|impairment| impairments.get(&(director.clone(), impairment))).max();
        grades.extend(worst.map(|grade| (adapter.id, *grade)));
    }
    grades
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;

    /// Each step lasts a second, and has each director's loss in permille and its listing.
    fn judge(steps: &[[(u16, bool); 2]]) -> (Vec<(Name, Impairment)>, Vec<Impairment>) {
        let mut judge = Judge::default();
        for (second, step) in (0..).zip(steps) {
            let mut measurements = Measurements::default();
            for (director, &(permille, listed)) in ["d1", "d2"].map(name).into_iter().zip(step) {
                let loss = Loss { permille, persists: permille > 0 };
                measurements.san_losses.entry(name("array")).or_default().insert(director.clone(), loss);
                measurements.listings.entry(name("array")).or_default().insert(director, listed);
            }
            judge.observe(&measurements, Moment::from_millis(1000 * second));
        }
        (judge.impairments.into_keys().collect(), judge.unexplained)
    }

    #[test]
    fn only_a_lasting_difference_blames_a_director() {
        let fine = (0, true);
        let loss = Impairment::SanLoss { san: name("array") };
        let refused = Impairment::Refused { san: name("array") };
        for (bad, impairment, unexplained) in [((100, true), loss.clone(), vec![loss]), ((0, false), refused, vec![])] {
            assert_eq!(judge(&[[bad, fine]; 5]), (vec![(name("d1"), impairment)], vec![]));
            let noticed_in_turn = [[[bad, fine]; 3], [[bad, bad]; 3], [[bad, bad]; 3], [[fine, bad]; 3]].concat();
            assert_eq!(judge(&noticed_in_turn[..9]), (vec![], unexplained));
            assert_eq!(judge(&noticed_in_turn).0, []);
        }
    }
}
