//! The messages for leases between directors, and the lease as the datapath has it.

use std::collections::BTreeMap;

use twinrail_control::{Event, Lease, LeaseGrant, Renewal};
use twinrail_datapath::{Grant, Pause};
use twinrail_failover::Moment;
use twinrail_failover::lease::LEASE;
use twinrail_proto::domain::{AdapterId, Epoch, Revision};

use super::Director;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::Message;
use crate::sim::network::Node;
use crate::sim::observation::Observation;

/// The most requests that wait for a quorum. Beyond that the oldest is forgotten.
const MAX_ASKS: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Leases {
    pub own: twinrail_datapath::Lease,
    /// The end of the server lease of each vNIC, and of each vHBA in one epoch.
    pub vnics: BTreeMap<AdapterId, Moment>,
    pub vhbas: BTreeMap<AdapterId, (Epoch, Moment)>,
    /// Requests that wait for their answers, by the numbers of their questions to a quorum.
    asks: BTreeMap<u64, Ask>,
}

#[derive(Debug)]
pub(super) struct Ask {
    pub director: u8,
    pub life: u32,
    pub renewal: Box<Renewal>,
}

impl Leases {
    pub fn lives(&self, now: Moment) -> bool {
        self.own.check(now.as_nanos()).is_ok()
    }

    pub fn has_quorum_lease(&self, now: Moment) -> bool {
        now.as_nanos() < self.own.quorum_until()
    }

    /// The process was stopped, and may have missed the news that it must not carry.
    pub fn waits(&self, now: Moment) -> bool {
        self.own.check(now.as_nanos()) == Err(Pause::Stalled) && now.as_nanos() < self.own.until()
    }
}

impl Director {
    pub fn has_quorum_lease(&self, ctx: &Context) -> bool {
        self.lease.has_quorum_lease(self.now(ctx))
    }

    /// Whether the vNIC's frames may go out now.
    pub(super) fn may_carry(&self, vnic: AdapterId, ctx: &Context) -> bool {
        let now = self.now(ctx);
        let has_own = ctx.has(Bug::ServerLeaseForAll) || self.lease.vnics.get(&vnic).is_some_and(|until| now < *until);
        ctx.has(Bug::NoLease) || self.lease.lives(now) && (self.lease.has_quorum_lease(now) || has_own)
    }

    pub(super) fn renew(&mut self, renewal: Box<Renewal>, ctx: &mut Context) {
        let lease_ns = self.clock.true_time(self.now(ctx) + LEASE) - ctx.now;
        ctx.observe(&Observation::LeaseAsked { director: self.me, sequence: renewal.sequence, lease_ns });
        match ctx.names.director(&renewal.leader).filter(|it| *it != self.me) {
            Some(leader) => {
                ctx.send(self.node(), Node::Director(leader), Message::AskLease { life: self.life, renewal })
            }
            None => self.on_ask(Ask { director: self.me, life: self.life, renewal }, ctx),
        }
    }

    /// The leader's side. A quorum confirms first that this director still leads.
    pub(super) fn on_ask(&mut self, ask: Ask, ctx: &mut Context) {
        if !self.raft.leads() {
            return;
        }
        let question = self.calls.next_question();
        self.lease.asks.insert(question, ask);
        if self.lease.asks.len() > MAX_ASKS {
            self.lease.asks.pop_first();
        }
        if ctx.has(Bug::GrantWithoutQuorum) {
            self.lease_confirmed(question, self.raft.unconfirmed_index().unwrap_or_default(), ctx);
            return;
        }
        self.raft.ask(question);
        self.run_consensus(ctx);
    }

    /// Returns whether the question was about a lease.
    pub(super) fn lease_confirmed(&mut self, ticket: u64, index: u64, ctx: &mut Context) -> bool {
        let Some(request) = self.lease.asks.get(&ticket).map(|it| it.renewal.request.clone()) else { return false };
        self.control(Event::LeaseRequested { ticket, request, commit: Revision(index) }, ctx);
        true
    }

    pub(super) fn answer_lease(&mut self, ticket: u64, grant: Option<LeaseGrant>, ctx: &mut Context) {
        let (Some(Ask { director, life, renewal }), Some(grant)) = (self.lease.asks.remove(&ticket), grant) else {
            return;
        };
        let (leader, term, sequence) = (self.me, self.raft.term(), renewal.sequence);
        ctx.observe(&Observation::LeaseGranted { leader, term, director, sequence });
        if director == self.me {
            self.control(Event::LeaseGranted(renewal, grant), ctx);
        } else {
            ctx.send(self.node(), Node::Director(director), Message::GrantLease { life, renewal, grant });
        }
    }

    pub(super) fn extend_lease(&mut self, Lease { asked_at, until }: Lease, ctx: &mut Context) {
        let until = if ctx.has(Bug::LeaseFromGrant) { self.now(ctx) + LEASE } else { until };
        self.lease.own.extend(Grant { asked_at: asked_at.as_nanos(), until: until.as_nanos() });
        let until = self.clock.true_time(Moment::from_nanos(self.lease.own.quorum_until()));
        ctx.observe(&Observation::LeaseHeld { director: self.me, until });
        self.update_beacons(ctx);
        self.vhbas_granted(asked_at, |_, is_stand_in| !is_stand_in, ctx);
    }
}
