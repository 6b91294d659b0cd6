//! The checked models by name, and for each rule the model that shows why it is needed.

use twinrail_harness::{self as harness, Named};

use super::bounds::Bounds;
use super::check::{Outcome, check};
use super::failover::Failover;
use super::grace::{GraceBounds, GraceModel};
use super::lease::{LeaseBounds, LeaseModel};
use super::properties::{Event, Property, Seen};
use super::rules::Rule;
use super::stand_in::{StandInBounds, StandInModel};
use super::story::{Ending, Told, replay};

/// A model within its bounds.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    pub name: &'static str,
    pub what: &'static str,
    pub kind: Kind,
    /// What must be seen, so that what holds does not hold for nothing.
    pub events: &'static [Event],
    /// Small enough for every run of the tests.
    pub small: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Failover(Bounds),
    Lease(LeaseBounds),
    Grace(GraceBounds),
    StandIn(StandInBounds),
}

const FRAMES: Bounds = Bounds { vnic: true, ups: 1, downs: 1, lapses: u8::MAX, home_changes: 1, ..Bounds::NONE };
const DISK: Bounds = Bounds { vhba: true, writes: 2, home_changes: 1, ..Bounds::NONE };
const CONTROLLERS: Bounds = Bounds { own_controllers: true, lapses: 1, ..DISK };
const MOVE: Bounds = Bounds { vnic: true, servers: 2, moves: 1, ups: 1, downs: 0, lapses: 1, ..Bounds::NONE };
const AHEAD: Bounds = Bounds { ahead: true, late_words: true, lapses: 0, ..FRAMES };
const AHEAD_LAN: Bounds = Bounds { lan: true, downs: 0, ..AHEAD };
const AHEAD_MOVE: Bounds = Bounds { ahead: true, late_words: true, lapses: 0, ..MOVE };
const DISK_MOVE: Bounds = Bounds { vhba: true, servers: 2, moves: 1, writes: 1, ..Bounds::NONE };
const LIVE: Bounds = Bounds { moves: 0, lapses: 0, preparations: 2, only_home_lags: true, ..MOVE };
const GRACE: GraceBounds =
    GraceBounds { ticks: 4, quorum_leases: 0, server_leases: 1, director_restarts: 1, power_cuts: 1 };
const STAND_IN: StandInBounds = StandInBounds { switches: 2, commits: 0, logins: 3 };

use Event::{
    Admitted, AgentRestarted, Ahead, AheadConfirmed, AheadOverruled, Announced, Delivered, DirectorRestarted,
    GrantWaits, HomeAlive, LateGrant, LateWrite, LeaseEnded, LoginOverLogin, MovedByAgent, MovedByLease, MovedUnheard,
    NoLease, OldAssignment, OldCommand, OldLeader, OldLogin, Passed, PassedEarly, PassedFormer, PassedNext,
    PassedStandby, Refused, Replayed, ResetKills, Returned, SentWithoutAgent, ServerRefused, StaleSwitch, Switched,
    UnderWay, UnderWayMove, WriteInherited,
};

const FRAME_EVENTS: &[Event] =
    &[HomeAlive, Passed, PassedNext, UnderWay, Refused, NoLease, Delivered, ServerRefused, OldAssignment, GrantWaits];
const GRACE_EVENTS: &[Event] =
    &[Event::ServerLease, Event::ConsentIgnored, Event::MovedAfterGrace, Event::MovedByConfirmation];
const STAND_IN_EVENTS: &[Event] = &[Event::StandInWrite, LoginOverLogin, ResetKills, LateWrite];
const DISK_EVENTS: &[Event] =
    &[HomeAlive, LoginOverLogin, ResetKills, Admitted, Replayed, OldCommand, LateWrite, OldAssignment, GrantWaits];

pub const ALL: &[Scope] = &[
    Scope {
        name: "lease",
        what: "lease holder, leader and next leader with maximum clock drift; 6 ticks, 2 requests",
        kind: Kind::Lease(LeaseBounds { ticks: 6, requests: 2 }),
        events: &[LateGrant, OldLeader, LeaseEnded],
        small: true,
    },
    Scope {
        name: "frames",
        what: "a vNIC, 2 home changes, leases that expire at any time, 1 frame in flight each way",
        kind: Kind::Failover(Bounds { home_changes: 2, ..FRAMES }),
        events: FRAME_EVENTS,
        small: true,
    },
    Scope {
        name: "ahead",
        what: "a vNIC, 1 home change, a server that switches ahead of the commit, 1 frame in flight each way",
        kind: Kind::Failover(AHEAD),
        events: &[Ahead, Returned, AheadConfirmed, AheadOverruled, PassedStandby, PassedEarly, PassedFormer, Delivered],
        small: true,
    },
    Scope {
        name: "move",
        what: "a vNIC moves to a second server, 1 lease expiry, 1 frame in flight",
        kind: Kind::Failover(MOVE),
        events: &[MovedByAgent, MovedByLease, MovedUnheard, Passed, PassedNext, UnderWayMove, Refused, NoLease],
        small: true,
    },
    Scope {
        name: "disk",
        what: "a vHBA, 1 home change, 2 writes",
        kind: Kind::Failover(DISK),
        events: DISK_EVENTS,
        small: true,
    },
    Scope {
        name: "both",
        what: "a vNIC and a vHBA that change home together, 1 frame, 1 write",
        kind: Kind::Failover(Bounds { vnic: true, ups: 1, writes: 1, ..DISK }),
        events: &[PassedNext, Admitted, Replayed, LateWrite, ResetKills],
        small: true,
    },
    Scope {
        name: "live",
        what: "a vNIC moves live, 2 preparations, 1 frame in flight; only the home lags",
        kind: Kind::Failover(LIVE),
        events: &[Switched, StaleSwitch, MovedByAgent, MovedUnheard, PassedNext, Refused],
        small: true,
    },
    Scope {
        name: "grace",
        what: "a release while a director has a grace; 4 ticks, 1 server lease, 1 director restart, 1 server reboot",
        kind: Kind::Grace(GRACE),
        events: GRACE_EVENTS,
        small: true,
    },
    Scope {
        name: "stand-in",
        what: "a vHBA goes to a stand-in and back without a commit; 2 writes, 3 logins",
        kind: Kind::StandIn(STAND_IN),
        events: STAND_IN_EVENTS,
        small: true,
    },
    Scope {
        name: "grace-renewals",
        what: "like 'grace', with a quorum lease instead of the director restart",
        kind: Kind::Grace(GraceBounds { quorum_leases: 1, director_restarts: 0, ..GRACE }),
        events: GRACE_EVENTS,
        small: false,
    },
    Scope {
        name: "stand-in-commit",
        what: "like 'stand-in', with 1 switch and 1 home change",
        kind: Kind::StandIn(StandInBounds { switches: 1, commits: 1, ..STAND_IN }),
        events: STAND_IN_EVENTS,
        small: false,
    },
    Scope {
        name: "live-lapses",
        what: "like 'live', plus a lease expiry",
        kind: Kind::Failover(Bounds { lapses: 1, ..LIVE }),
        events: &[Switched, StaleSwitch, MovedByAgent, MovedByLease, PassedNext],
        small: false,
    },
    Scope {
        name: "live-back",
        what: "like 'live', plus an agent restart and a live move back",
        kind: Kind::Failover(Bounds { returns: true, agent_restarts: 1, ..LIVE }),
        events: &[Switched, StaleSwitch, MovedByAgent, MovedUnheard, PassedNext, AgentRestarted],
        small: false,
    },
    Scope {
        name: "live-disk",
        what: "a vHBA moves live, 1 preparation, 2 writes; only the home lags",
        kind: Kind::Failover(Bounds { vnic: false, vhba: true, writes: 2, preparations: 1, ..LIVE }),
        events: &[Switched, MovedByAgent, MovedUnheard, Admitted, OldCommand],
        small: false,
    },
    Scope {
        name: "ahead-lan",
        what: "like 'ahead', with announcements and the LAN switch instead of LAN frames",
        kind: Kind::Failover(AHEAD_LAN),
        events: &[Ahead, Returned, AheadConfirmed, AheadOverruled, PassedStandby, Announced],
        small: false,
    },
    Scope {
        name: "ahead-list",
        what: "like 'ahead' without LAN frames, plus a successor change within an epoch",
        kind: Kind::Failover(Bounds { list_changes: 1, downs: 0, ..AHEAD }),
        events: &[Ahead, Returned, AheadConfirmed, AheadOverruled, PassedStandby, Refused],
        small: false,
    },
    Scope {
        name: "ahead-lapses",
        what: "like 'ahead' without LAN frames, plus a lease expiry",
        kind: Kind::Failover(Bounds { lapses: 1, downs: 0, ..AHEAD }),
        events: &[Ahead, Returned, PassedStandby, NoLease, GrantWaits],
        small: false,
    },
    Scope {
        name: "ahead-twice",
        what: "like 'ahead' without LAN frames, with 2 home changes",
        kind: Kind::Failover(Bounds { home_changes: 2, downs: 0, ..AHEAD }),
        events: &[AheadConfirmed, AheadOverruled, PassedEarly, PassedFormer, Refused],
        small: false,
    },
    Scope {
        name: "ahead-move-down",
        what: "like 'ahead-move', with the frame coming from the LAN and an agent restart instead of a lease expiry",
        kind: Kind::Failover(Bounds { ups: 0, downs: 1, agent_restarts: 1, ..AHEAD_MOVE }),
        events: &[Ahead, MovedByAgent, AgentRestarted, Delivered, ServerRefused],
        small: false,
    },
    Scope {
        name: "ahead-move",
        what: "like 'move', with servers that switch ahead of the commit",
        kind: Kind::Failover(Bounds { lapses: 1, ..AHEAD_MOVE }),
        events: &[Ahead, MovedByAgent, MovedByLease, MovedUnheard, PassedStandby, PassedNext, UnderWayMove, NoLease],
        small: false,
    },
    Scope {
        name: "ahead-deaths",
        what: "like 'ahead' without LAN frames, plus a director crash and an agent restart",
        kind: Kind::Failover(Bounds { kills: 1, agent_restarts: 1, downs: 0, ..AHEAD }),
        events: &[
            Ahead,
            AheadConfirmed,
            AheadOverruled,
            AgentRestarted,
            DirectorRestarted,
            PassedNext,
            SentWithoutAgent,
        ],
        small: false,
    },
    Scope {
        name: "move-down",
        what: "like 'move', plus 1 frame in flight from the LAN",
        kind: Kind::Failover(Bounds { downs: 1, ..MOVE }),
        events: &[MovedByAgent, MovedByLease, PassedNext, UnderWayMove, Delivered, ServerRefused],
        small: false,
    },
    Scope {
        name: "move-home",
        what: "like 'move', plus 1 home change",
        kind: Kind::Failover(Bounds { home_changes: 1, ..MOVE }),
        events: &[MovedByAgent, MovedByLease, PassedNext, UnderWayMove],
        small: false,
    },
    Scope {
        name: "disk-breaks",
        what: "like 'disk', plus a broken session",
        kind: Kind::Failover(Bounds { breaks: 1, ..DISK }),
        events: &[Admitted, Replayed, LateWrite, ResetKills, OldLogin],
        small: false,
    },
    Scope {
        name: "disk-lapses",
        what: "like 'disk', plus a lease expiry",
        kind: Kind::Failover(Bounds { lapses: 1, ..DISK }),
        events: &[Admitted, Replayed, LateWrite, ResetKills, OldLogin],
        small: false,
    },
    Scope {
        name: "disk-controllers",
        what: "like 'disk-lapses', but each director reaches only its own controller",
        kind: Kind::Failover(CONTROLLERS),
        events: &[Admitted, Replayed, LateWrite, ResetKills],
        small: false,
    },
    Scope {
        name: "disk-deaths",
        what: "like 'disk', plus a director crash and restart",
        kind: Kind::Failover(Bounds { kills: 1, ..DISK }),
        events: &[Admitted, Replayed, LateWrite, ResetKills, OldLogin, DirectorRestarted],
        small: false,
    },
    Scope {
        name: "disk-move",
        what: "a vHBA moves to a second server, 1 write",
        kind: Kind::Failover(DISK_MOVE),
        events: &[MovedByAgent, MovedUnheard, Admitted],
        small: false,
    },
    Scope {
        name: "disk-daemon",
        what: "like 'disk', plus a replacement of the device daemon",
        kind: Kind::Failover(Bounds { daemon_restarts: 1, ..DISK }),
        events: &[WriteInherited, Admitted, Replayed, LateWrite, ResetKills],
        small: false,
    },
    Scope {
        name: "disk-daemon-move",
        what: "like 'disk-move', plus a replacement of the device daemon",
        kind: Kind::Failover(Bounds { daemon_restarts: 1, ..DISK_MOVE }),
        events: &[WriteInherited, MovedByAgent, MovedUnheard, Replayed],
        small: false,
    },
];

/// What a run of a scope came to.
#[derive(Clone, Debug)]
pub struct Run {
    pub outcome: Outcome,
    pub seen: Seen,
}

impl Scope {
    pub fn by_name(name: &str) -> anyhow::Result<&'static Self> {
        harness::find("model", name, &Vec::from_iter(ALL), |it| it.name)
    }

    pub fn check(&self, threads: usize) -> Run {
        run(self.kind, None, None, threads)
    }

    /// The names of the properties that are checked.
    pub fn properties(&self) -> Vec<Property> {
        match self.kind {
            Kind::Lease(_) => vec![Property::LeaseOver],
            Kind::Grace(_) => vec![Property::OneServer, Property::ReleaseCompletes],
            Kind::StandIn(_) => vec![Property::Blocks, Property::Serves],
            Kind::Failover(_) => Property::ALL.iter().copied().take_while(|it| *it != Property::LeaseOver).collect(),
        }
    }
}

/// The model in which a rule that is switched off breaks this property.
#[derive(Clone, Copy, Debug)]
pub struct Proof {
    pub rule: Rule,
    pub kind: Kind,
    pub property: Property,
}

impl Proof {
    pub fn of(rule: Rule) -> Self {
        let failover = |bounds, property| Self { rule, kind: Kind::Failover(bounds), property };
        let lease =
            Self { rule, kind: Kind::Lease(LeaseBounds { ticks: 6, requests: 2 }), property: Property::LeaseOver };
        let stand_in = |bounds| Self { rule, kind: Kind::StandIn(bounds), property: Property::Blocks };
        // No story needs a late word.
        let (frames, ahead) = (FRAMES, Bounds { late_words: false, downs: 0, ..AHEAD });
        let ahead_move = Bounds { late_words: false, ..AHEAD_MOVE };
        match rule {
            Rule::Epoch => failover(frames, Property::OneHome),
            Rule::ServerEpoch => failover(frames, Property::ServerOrder),
            Rule::AgentOrder => failover(frames, Property::LanOrder),
            Rule::DirectorEpoch => {
                failover(Bounds { home_changes: 2, downs: 0, lapses: 0, ..frames }, Property::LanOrder)
            }
            Rule::Successors => failover(ahead, Property::Following),
            Rule::NoWayBack => failover(ahead, Property::LanOrder),
            Rule::AheadRemembered => failover(Bounds { agent_restarts: 1, ups: 0, ..ahead }, Property::Epochs),
            Rule::CommitFirst | Rule::ReleaseAll => failover(ahead_move, Property::LanOrder),
            Rule::FollowingEnds => failover(Bounds { ups: 0, downs: 1, ..ahead_move }, Property::OneHome),
            Rule::ChoiceNumber => failover(Bounds { lan: true, home_changes: 0, ..ahead }, Property::Serves),
            Rule::StandbyLease => failover(Bounds { lapses: 1, ..ahead_move }, Property::LanOrder),
            Rule::StartEndsLease => failover(Bounds { kills: 1, ..ahead_move }, Property::LanOrder),
            Rule::Lease | Rule::CatchUp | Rule::ReleaseWait => failover(MOVE, Property::LanOrder),
            Rule::SwitchReleases => failover(LIVE, Property::LanOrder),
            Rule::CurrentRequest => failover(LIVE, Property::RequestedSwitch),
            Rule::TargetUnserved => failover(LIVE, Property::PreparedIdle),
            Rule::ReleaseEnds => failover(Bounds { kills: 1, ups: 0, ..MOVE }, Property::Serves),
            Rule::Reinstatement | Rule::Fence | Rule::ResetAnswer => failover(DISK, Property::Blocks),
            Rule::LeaseGate => failover(CONTROLLERS, Property::Blocks),
            Rule::Confirmation | Rule::ConfirmationOrder => {
                failover(Bounds { breaks: 1, writes: 0, ..DISK }, Property::Admission)
            }
            Rule::CommandInstance => failover(Bounds { breaks: 1, home_changes: 0, ..DISK }, Property::Blocks),
            Rule::Incarnation => failover(Bounds { daemon_restarts: 1, home_changes: 0, ..DISK }, Property::Blocks),
            Rule::LeaseFromAsking | Rule::DriftMargin | Rule::ElectionWait | Rule::QuorumRound => lease,
            Rule::GraceWait | Rule::LeaseAfterStart | Rule::LeaseAfterBoot => {
                Self { rule, kind: Kind::Grace(GRACE), property: Property::OneServer }
            }
            Rule::LoginAfterAttach => stand_in(StandInBounds { switches: 0, commits: 1, ..STAND_IN }),
            Rule::StandInEndsSession | Rule::FenceEachStay => stand_in(STAND_IN),
        }
    }

    /// With the rule switched off.
    pub fn check(&self) -> Run {
        run(self.kind, Some(self.rule), Some(self.property), 1)
    }

    /// Goes a story again, from every beginning that the model has: with the rule switched off, or with all of them in force.
    pub fn replay(&self, off: bool, story: &str) -> Vec<Ending> {
        let lines: Vec<&str> = story.lines().collect();
        let (rule, only) = if off { (Some(self.rule), Some(self.property)) } else { (None, None) };
        match self.kind {
            Kind::Failover(bounds) => replay_all(&Failover::new(bounds, rule, only), &lines),
            Kind::Lease(bounds) => replay_all(&LeaseModel::new(bounds, rule), &lines),
            Kind::Grace(bounds) => replay_all(&GraceModel::new(bounds, rule), &lines),
            Kind::StandIn(bounds) => replay_all(&StandInModel::new(bounds, rule), &lines),
        }
    }
}

fn replay_all<M: Told>(model: &M, lines: &[&str]) -> Vec<Ending> {
    model.init_states().into_iter().map(|beginning| replay(model, beginning, lines)).collect()
}

fn run(kind: Kind, off: Option<Rule>, only: Option<Property>, threads: usize) -> Run {
    match kind {
        Kind::Failover(bounds) => {
            let model = Failover::new(bounds, off, only);
            Run { outcome: check(&model, threads), seen: model.seen }
        }
        Kind::Lease(bounds) => {
            let model = LeaseModel::new(bounds, off);
            Run { outcome: check(&model, threads), seen: model.seen }
        }
        Kind::Grace(bounds) => {
            let model = GraceModel::new(bounds, off);
            Run { outcome: check(&model, threads), seen: model.seen }
        }
        Kind::StandIn(bounds) => {
            let model = StandInModel::new(bounds, off);
            Run { outcome: check(&model, threads), seen: model.seen }
        }
    }
}
