//! A last probe of the other directors before a started director stands for election, now that they can reach it too.
//! Without it, two clusters of one name that start together (say, an old majority and a recovered store) could both
//! acknowledge changes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_datapath::DORMANT_HELLO_INTERVAL;
use twinrail_proto::domain::Director;
use twinrail_raft_store::state::Branch;

use super::decision::{Choice, choose};
use super::probe::{self, Answer};
use super::rejoin::{conflict, others, prevails};
use crate::cluster::core::Core;
use crate::machine::restart;

const LOOK_AGAIN: Duration = Duration::from_millis(300);
/// Probe rounds to wait for peers that may elect a leader or join this director.
const PATIENT: u32 = 20;
/// Probe rounds to wait for peers that will defer to this director once they have seen it.
const BRIEF: u32 = 2;
/// Probe rounds to wait for peers that send hellos but do not answer: enough for a loaded machine, yet short, because
/// the port may be blocked.
const SILENT: u32 = 6;

/// Returns when this director may vote and lead.
pub(crate) async fn look_around(core: &Core) {
    let (mut unsure, mut told) = (0, false);
    if core.consensus.founded() && core.consensus.votes_alone() {
        // A director that this one no longer knows may send hellos, which have backed off if this machine was off.
        tokio::time::sleep(DORMANT_HELLO_INTERVAL + LOOK_AGAIN).await;
    }
    for turn in 0.. {
        if !core.consensus.founded() {
            return;
        }
        let (others, answers) = ask_others(core).await;
        note_logs(core, &others, &answers);
        let votes_alone = core.consensus.votes_alone();
        let stays = core.consensus.peers.history.stays.load(Ordering::Relaxed);
        let choice =
            match choose(&core.state.read(), core.own_id, votes_alone.then(|| core.consensus.newest_entry()), &answers)
            {
                Choice::Join(at) if stays && (answers[at].leads || answers[at].voters > 1) => Choice::Conflict(at),
                Choice::Join(_) if stays => Choice::Start,
                choice => choice,
            };
        match choice {
            Choice::Start if turn < patience(core.state.read().branches(), votes_alone, &answers) => unsure = BRIEF,
            Choice::Start if turn < SILENT && is_waited_for(core, &others, &answers) => unsure = unsure.max(BRIEF),
            // An answer may be missing for a moment.
            Choice::Start if unsure > 0 => unsure -= 1,
            Choice::Start => return,
            Choice::Conflict(at) if !votes_alone => {
                let several = answers[at].voters > 1;
                if !std::mem::replace(&mut told, true) {
                    conflict(&others[at].name, several);
                }
                // A sole voter yields once a majority of this director's cluster is up.
                if !several && turn >= PATIENT {
                    return;
                }
                unsure = if several { PATIENT } else { 0 };
            }
            // Restart the process, so that `rejoin` acts on the choice.
            Choice::Join(_) | Choice::Wait | Choice::Conflict(_) | Choice::Removed(_) => {
                core.consensus.peers.other_branch.notify_one();
            }
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

/// Whether a peer sends hellos but has not answered. Its answer matters unless the local branch has a leader.
fn is_waited_for(core: &Core, others: &[Director], answers: &[Answer]) -> bool {
    let is_led = answers.iter().any(|it| it.leads && it.branches == core.state.read().branches());
    !is_led && others.iter().zip(answers).any(|(it, answer)| !answer.came() && core.control.is_alive(&it.name))
}

/// While there is no leader, records the voters' log positions, so that this director refuses candidates that are
/// behind them.
fn note_logs(core: &Core, others: &[Director], answers: &[Answer]) {
    if answers.iter().any(|it| it.leads || it.leader != 0) {
        return;
    }
    let (voters, branches) = (core.consensus.voter_ids(), core.state.read().branches().to_vec());
    for (_, answer) in others
        .iter()
        .zip(answers)
        .filter(|(it, answer)| voters.contains(&it.id.0) && answer.branches == branches && answer.voters > 1)
    {
        core.consensus.peers.high_water.hear(answer.last, clock::now());
    }
}

/// Whether this director is a sole voter that should join a running cluster.
pub(crate) async fn is_left_alone(core: &Core) -> bool {
    if !(core.consensus.founded() && core.consensus.votes_alone()) || restart::met().is_empty() {
        return false;
    }
    let (others, answers) = ask_others(core).await;
    // Machines without state are servers, or directors that are waiting to be added.
    others
        .iter()
        .zip(&answers)
        .filter(|(_, answer)| answer.applied == 0)
        .for_each(|(it, _)| restart::forget(it.rails.a));
    matches!(choose(&core.state.read(), core.own_id, Some(core.consensus.newest_entry()), &answers), Choice::Join(_))
}

/// Whether the leader reports that this director was removed.
pub(crate) async fn was_removed(core: &Core) -> bool {
    let (_, answers) = ask_others(core).await;
    matches!(choose(&core.state.read(), core.own_id, None, &answers), Choice::Removed(_))
}

async fn ask_others(core: &Core) -> (Vec<Director>, Vec<Answer>) {
    let others = others(&core.config, &core.state.read(), core.own_id, core.consensus.votes_alone());
    let answers = probe::ask_once(&core.config.cluster, &others, core.links.dial()).await;
    (others, answers)
}

/// The number of probe rounds to wait for another branch to elect a leader.
fn patience(ours: &[Branch], votes_alone: bool, answers: &[Answer]) -> u32 {
    let begins = |it: &&Answer| it.applied > 0 && it.branches != ours;
    if !votes_alone {
        return if answers.iter().filter(begins).any(|it| it.voters == 1) { BRIEF } else { 0 };
    }
    let together = |it: &Answer| answers.iter().filter(begins).filter(|other| other.branches == it.branches).count();
    let each = answers.iter().filter(begins).map(|it| match it.voters {
        1 if prevails(ours, &it.branches) => BRIEF,
        1 => PATIENT,
        voters if 2 * together(it).max(it.hears as usize) > voters as usize => PATIENT,
        _ => 0,
    });
    each.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Revision;

    use super::*;

    #[test]
    fn who_would_lead_alone_waits_for_those_who_may_lead_without_it() {
        let branches = |ids: &[u64]| ids.iter().map(|&id| Branch { id, from: Revision(1) }).collect::<Vec<_>>();
        let there = |ids: &[u64], voters| Answer { applied: 9, branches: branches(ids), voters, ..Answer::default() };
        for (what, votes_alone, answers, expected) in [
            ("nobody is there", true, vec![Answer::default(), Answer::default()], 0),
            ("one old store is no majority", true, vec![there(&[], 3), Answer::default()], 0),
            ("two of three are", true, vec![there(&[], 3), there(&[], 3)], PATIENT),
            ("one that hears another", true, vec![Answer { hears: 2, ..there(&[], 3) }, Answer::default()], PATIENT),
            ("they have come over", true, vec![there(&[5], 1), there(&[5], 1)], 0),
            ("another recovered one, that gives way", true, vec![there(&[7], 1)], BRIEF),
            ("one that does not", true, vec![there(&[3], 1), there(&[7], 1)], PATIENT),
            ("one that is about to lead alone", false, vec![there(&[7], 1)], BRIEF),
            ("others without a majority", false, vec![there(&[7], 3)], 0),
        ] {
            assert_eq!(patience(&branches(&[5]), votes_alone, &answers), expected, "{what}");
        }
    }
}
