use super::*;
use crate::testing::at;

const ROLES: [DirectorRole; 5] =
    [DirectorRole::Witness, DirectorRole::Active, DirectorRole::Active, DirectorRole::Spare, DirectorRole::Active];

fn names() -> [Name; 5] {
    ["w1", "d2", "d3", "d4", "d5"].map(|it| it.parse().unwrap())
}

/// The five voters w1 and d2 to d5. `lost` is a bit mask of those that have failed.
fn voters(names: &[Name; 5], lost: u8) -> Vec<Voter<'_>> {
    let health = |at: usize| if lost & (1 << at) != 0 { Health::Failed } else { Health::Alive };
    let voter = |at: usize| Voter { name: &names[at], id: DirectorId(at as u64), role: ROLES[at], health: health(at) };
    (0..names.len()).map(voter).collect()
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Leader {
    Heard,
    Lost,
    OtherLost,
    Me,
    Unknown,
    NoMajority,
}

/// Steps d3's election with the leader in the given condition. The leader is d2, except for `OtherLost` (d5), `Me` and
/// `Unknown`.
fn step(election: &mut Election, leader: Leader, now: Moment) -> Option<StandForElection> {
    let names = names();
    let lost = match leader {
        Leader::Lost => 0b00010,
        Leader::OtherLost => 0b10010,
        Leader::NoMajority => 0b11010,
        Leader::Heard | Leader::Me | Leader::Unknown => 0,
    };
    let who = match leader {
        Leader::Unknown => None,
        Leader::Me => Some(&names[2]),
        Leader::OtherLost => Some(&names[4]),
        Leader::Heard | Leader::Lost | Leader::NoMajority => Some(&names[1]),
    };
    let voters = voters(&names, lost);
    election.step(&ElectionView { me: &names[2], my_id: DirectorId(2), voters: &voters, leader: who }, now)
}

fn letter(election: &Election) -> char {
    match &election.armed {
        None => 'I',
        Some(Armed { candidacies: 0, .. }) => 'W',
        Some(_) => 'S',
    }
}

/// The election of d3 in the given state, which it entered at 1000 ms after the loss of d2.
fn in_state(state: char) -> Election {
    let armed = |candidacies, deadline| Armed { leader: names()[1].clone(), since: at(1000), candidacies, deadline };
    let armed = match state {
        'W' => Some(armed(0, at(1000))),
        'S' => Some(armed(1, at(1540))),
        _ => None,
    };
    Election { armed, led: false }
}

#[test]
fn every_state_meets_every_event() {
    let events = [Leader::Heard, Leader::Me, Leader::Unknown, Leader::NoMajority, Leader::Lost, Leader::OtherLost];
    let mut table = Vec::new();
    for state in ['I', 'W', 'S'] {
        let mut row = format!("{state}:");
        for event in events {
            let mut election = in_state(state);
            let stands = step(&mut election, event, at(1100)).is_some();
            row.push(letter(&election));
            row.push_str(if stands { "! " } else { " " });
        }
        table.push(row);
    }
    // d3 has the first rank, so it stands as soon as it learns that a leader is lost, once for each leader.
    assert_eq!(table, ["I:I I I I S! S! ", "W:I I I I S! S! ", "S:I I I I S S! "]);
}

#[test]
fn survivors_stand_one_after_the_other_the_witness_last() {
    let names = names();
    let voters = voters(&names, 0b00010);
    let mut turns = Vec::new();
    for me in [0, 2, 3, 4] {
        let view =
            ElectionView { me: &names[me], my_id: DirectorId(me as u64), voters: &voters, leader: Some(&names[1]) };
        let mut election = Election::default();
        let first = election.step(&view, at(1000));
        let deadline = election.next_deadline().unwrap();
        let stood_at = if first.is_some() { at(1000) } else { deadline };
        assert!(first.is_some() || election.step(&view, Moment::from_nanos(deadline.as_nanos() - 1)).is_none());
        assert!(first.is_some() || election.step(&view, deadline).is_some());
        turns.push((stood_at, names[me].as_str()));
    }
    turns.sort();
    assert_eq!(turns, [(at(1000), "d3"), (at(1060), "d5"), (at(1120), "d4"), (at(1180), "w1")]);
}

#[test]
fn who_stood_in_vain_stands_again_after_the_others_and_a_pause() {
    let mut election = Election::default();
    assert!(step(&mut election, Leader::Lost, at(1000)).is_some());
    assert_eq!(election.next_deadline(), Some(at(1540)));
    assert!(step(&mut election, Leader::Lost, at(1539)).is_none());
    assert!(step(&mut election, Leader::Lost, at(5000)).is_some());
    assert_eq!(election.next_deadline(), Some(at(6080)), "missed rounds are not made up for");
}

#[test]
fn a_turn_comes_again_at_once_when_the_refusing_candidate_cannot_win() {
    let mut election = Election::default();
    election.repeat(at(900));
    assert_eq!(election.next_deadline(), None, "nobody is lost");
    assert!(step(&mut election, Leader::Lost, at(1000)).is_some());
    election.repeat(at(1010));
    assert!(step(&mut election, Leader::Lost, at(1010)).is_some());
    assert_eq!(election.next_deadline(), Some(at(1550)));
    let mut courtesy = Courtesy::default();
    let hopeless = Candidacy { term: 5, candidate: DirectorId(3) };
    courtesy.ignore(hopeless);
    assert!(!courtesy.leaves_out(Some(hopeless)));
}

/// On a machine where a vote takes seconds, the next candidacy must not abort it.
#[test]
fn rounds_grow_until_a_slow_election_can_end() {
    let mut election = Election::default();
    let mut now = at(1000);
    let rounds = [540, 1080, 2160, 4320, 4320].map(|round| {
        assert!(step(&mut election, Leader::Lost, now).is_some());
        now = election.next_deadline().unwrap();
        (round, now)
    });
    let mut due = at(1000);
    for (round, next) in rounds {
        due = due + Duration::from_millis(round);
        assert_eq!(next, due);
    }
    step(&mut election, Leader::Heard, now);
    step(&mut election, Leader::Lost, now);
    assert_eq!(election.next_deadline(), Some(now + Duration::from_millis(540)), "another loss begins anew");
}

#[test]
fn a_rank_moves_up_when_one_before_it_is_lost_too() {
    let names = names();
    let mut election = Election::default();
    let before = voters(&names, 0b00010);
    let view = ElectionView { me: &names[4], my_id: DirectorId(4), voters: &before, leader: Some(&names[1]) };
    assert_eq!(election.step(&view, at(1000)), None);
    let after = voters(&names, 0b00110);
    let view = ElectionView { voters: &after, ..view };
    assert_eq!(election.step(&view, at(1010)), Some(StandForElection));
}

#[test]
fn who_is_no_voter_never_stands() {
    let names = names();
    let voters = &voters(&names, 0b00010)[..4];
    let view = ElectionView { me: &names[4], my_id: DirectorId(4), voters, leader: Some(&names[1]) };
    assert_eq!(Election::default().step(&view, at(0)), None);
}

/// A replacement director replays the log from the beginning, where its name still belongs to the former voter.
#[test]
fn who_has_the_name_of_a_former_voter_never_stands() {
    let names = names();
    let voters = voters(&names, 0b00010);
    let view = ElectionView { me: &names[2], my_id: DirectorId(10), voters: &voters, leader: Some(&names[1]) };
    assert_eq!(Election::default().step(&view, at(0)), None);
}

/// This voter was offline while another director was replaced, and the replacement is now the leader.
#[test]
fn a_leader_that_is_no_voter_here_yet_is_not_lost() {
    let names = names();
    let voters: Vec<Voter> = voters(&names, 0).into_iter().filter(|it| it.name != &names[1]).collect();
    let view = ElectionView { me: &names[2], my_id: DirectorId(2), voters: &voters, leader: Some(&names[1]) };
    assert_eq!(Election::default().step(&view, at(0)), None);
}

/// A candidate whose log is too short deposes the winner of an election but cannot win itself, so the winner must stand
/// again.
#[test]
fn a_leader_that_is_deposed_stands_again_after_a_round() {
    let names = names();
    let (me, dead) = (&names[2], &names[1]);
    let voters = voters(&names, 0b00010);
    let (mut election, mut last) = (Election::default(), LastLeader::default());
    let mut step = |leader, now| {
        let leader = last.of(me, leader);
        election.step(&ElectionView { me, my_id: DirectorId(2), voters: &voters, leader }, now).is_some()
    };
    assert!(step(Some(dead), at(1000)), "the leader is lost");
    assert!(!step(Some(me), at(1090)), "it leads");
    assert!(!step(None, at(1100)), "deposed: whoever did it has a round");
    assert!(!step(None, at(1639)));
    assert!(step(None, at(1640)), "nobody has won");
    assert!(!step(Some(&names[4]), at(1700)), "another one leads");
}

#[test]
fn a_turn_is_left_out_once_for_each_vote_that_is_given() {
    let given = |term, id| Some(Candidacy { term, candidate: DirectorId(id) });
    let mut courtesy = Courtesy::default();
    assert!(!courtesy.leaves_out(None), "nobody has the vote");
    assert!(courtesy.leaves_out(given(5, 2)));
    assert!(!courtesy.leaves_out(given(5, 2)), "it had its round, and has not won");
    assert!(courtesy.leaves_out(given(6, 2)), "it stands again");
    assert!(!courtesy.leaves_out(None));
}
