//! Injection of faults into the world, and their healing.

use twinrail_harness::Argument;
use twinrail_proto::domain::{AdminState, Rail, ResourceKey, ResourceKind};
use twinrail_raft_store::state::Operation;

use super::{Remains, World};
use crate::sim::client::set_grace;
use crate::sim::context::Event;
use crate::sim::faults::{Fault, Kind};
use crate::sim::message::Intent;
use crate::sim::network::{Node, Weather};
use crate::sim::queue::{MILLI, Nanos};

/// The arguments of a fault, by their sorts. The grammar has checked that they are what its kind takes.
#[derive(Default)]
struct Arguments {
    nodes: Vec<Node>,
    rails: Vec<Rail>,
    numbers: Vec<i64>,
}

impl Arguments {
    fn of(fault: &Fault) -> Self {
        let mut sorted = Self::default();
        for argument in &fault.arguments {
            match *argument {
                Argument::Director(it) => sorted.nodes.push(Node::Director(it - 1)),
                Argument::Server(it) => sorted.nodes.push(Node::Server(it - 1)),
                Argument::Rail(it) => sorted.rails.push(it),
                Argument::Number(it) => sorted.numbers.push(it),
            }
        }
        sorted
    }
}

impl World {
    /// Faults end; from now on none begins. `dead`: stays away.
    pub fn calm_down(&mut self, dead: Option<Node>) {
        self.calm = true;
        for client in &mut self.clients {
            client.meddles = false;
        }
        for number in 0..self.schedule.len() {
            self.fault_ends(number);
        }
        for node in self.machines() {
            if Some(node) == dead {
                // With a grace, an operator confirms that it is off.
                self.stop(node, !self.ctx.params.grace.is_none());
            } else {
                self.start(node);
            }
        }
    }

    /// A call that drains one may still be under way when the world is calm: all are enabled for as long as one is drained.
    pub fn enable_directors(&mut self) {
        let directors = self.newest().state.directors().values();
        let drained =
            directors.filter(|it| it.value.admin_state == AdminState::Drained).map(|it| it.value.name.clone());
        let orders = drained.map(|director| Intent::SetDrained { director, drained: false }).collect();
        self.clients[0].orders = orders;
    }

    /// Adds the orders that restore the initial grace, and that confirm that the dead director is off.
    pub fn restore_grace(&mut self, dead: Option<Node>) {
        let (state, grace) = (&self.newest().state, self.ctx.params.grace);
        let mut operations = Vec::from_iter((state.quorum_grace() != grace).then(|| set_grace(grace)));
        if let Some(Node::Director(dead)) = dead.filter(|_| !grace.is_none()) {
            let director = &state.directors()[&self.ctx.names.directors[usize::from(dead)]].value;
            let machine = ResourceKey { kind: ResourceKind::Director, name: director.name.clone() };
            operations
                .extend(state.director_off_since(director).is_none().then_some(Operation::ConfirmOff { machine }));
        }
        self.clients[0].orders.extend(operations.into_iter().map(Intent::Apply));
    }

    pub fn machines(&self) -> Vec<Node> {
        let directors = (0..self.ctx.params.directors).map(Node::Director);
        directors.chain((0..self.ctx.params.servers).map(Node::Server)).collect()
    }

    pub(super) fn fault_begins(&mut self, number: usize) {
        if self.calm || std::mem::replace(&mut self.active[number], true) {
            return;
        }
        let fault = self.schedule[number].clone();
        let now = self.ctx.now;
        self.ctx.judge.note(now, &format!("fault begins: {fault}"));
        self.ctx.judge.fold([now, 4, number as u64]);
        let Arguments { nodes, numbers, .. } = Arguments::of(&fault);
        match fault.kind {
            Kind::Kill => self.stop(nodes[0], false),
            Kind::Power => self.stop(nodes[0], true),
            Kind::PowerAll => self.all_directors(|world, node| world.stop(node, true)),
            Kind::Pause => self.pause(nodes[0], now + fault.for_ms * MILLI),
            Kind::Freeze => self.freeze(nodes[0], now + fault.for_ms * MILLI),
            Kind::Storm => {
                let [lost, doubled, delay_ms] = [0, 1, 2].map(|it| numbers[it] as u64);
                self.ctx.network.weather = Weather { lost, doubled, delay: delay_ms * MILLI };
            }
            Kind::StallDisk => {
                self.with_director(nodes[0], |it| it.disk.stalled_until = now + fault.for_ms * MILLI);
            }
            Kind::FailFlush => self.with_director(nodes[0], |it| it.disk.fails = true),
            Kind::Jump => self.with_director(nodes[0], |it| it.clock.jump(numbers[0])),
            Kind::SlowArray => self.array.slow = numbers[0] as u64,
            Kind::NoArray => self.cut_array(nodes[0], true),
            Kind::NoLan => self.set_lan(nodes[0], false),
            _ => self.cut(&fault, true),
        }
    }

    pub(super) fn fault_ends(&mut self, number: usize) {
        if !std::mem::take(&mut self.active[number]) {
            return;
        }
        let fault = self.schedule[number].clone();
        let now = self.ctx.now;
        self.ctx.judge.note(now, &format!("fault ends: {fault}"));
        let Arguments { nodes, numbers, .. } = Arguments::of(&fault);
        match fault.kind {
            Kind::Kill | Kind::Power | Kind::FailFlush => {
                self.with_director(nodes[0], |it| it.disk.fails = false);
                self.start(nodes[0]);
            }
            Kind::PowerAll => self.all_directors(Self::start),
            Kind::Pause | Kind::Freeze => self.resume(nodes[0]),
            Kind::Storm => self.ctx.network.weather = Weather::default(),
            Kind::StallDisk => self.with_director(nodes[0], |it| it.disk.stalled_until = now),
            Kind::Jump => self.with_director(nodes[0], |it| it.clock.jump(-numbers[0])),
            Kind::SlowArray => self.array.slow = self.ctx.params.slow_writes,
            Kind::NoArray => self.cut_array(nodes[0], false),
            Kind::NoLan => self.set_lan(nodes[0], true),
            _ => self.cut(&fault, false),
        }
    }

    fn set_lan(&mut self, node: Node, is_up: bool) {
        if let Some(director) = self.directors.iter_mut().find(|director| director.node() == node) {
            director.set_lan(is_up, &self.ctx);
        }
    }

    fn cut_array(&mut self, node: Node, cut: bool) {
        self.with_director(node, |it| it.has_san = !cut);
        if let Node::Director(it) = node {
            self.array.set_cut(it, cut, &mut self.ctx);
        }
    }

    fn all_directors(&mut self, act: impl Fn(&mut Self, Node)) {
        for it in 0..self.ctx.params.directors {
            act(self, Node::Director(it));
        }
    }

    fn with_director(&mut self, node: Node, act: impl FnOnce(&mut super::Director)) {
        if let Node::Director(it) = node
            && let Some(director) = self.directors.get_mut(usize::from(it))
        {
            act(director);
        }
    }

    fn cut(&mut self, fault: &Fault, cut: bool) {
        let Arguments { nodes, rails, .. } = Arguments::of(fault);
        let machines = self.machines();
        let to_all = |node: Node| machines.iter().filter(move |it| **it != node).map(move |it| (node, *it));
        let between = |pairs: Vec<(Node, Node)>, rails: &[Rail]| -> Vec<(Node, Node, Rail)> {
            let both = pairs.into_iter().flat_map(|(one, other)| [(one, other), (other, one)]);
            both.flat_map(|(from, to)| rails.iter().map(move |rail| (from, to, *rail))).collect()
        };
        let directions = match fault.kind {
            Kind::Cut => between(vec![(nodes[0], nodes[1])], &rails),
            Kind::CutOneWay => vec![(nodes[0], nodes[1], rails[0])],
            Kind::Isolate => between(to_all(nodes[0]).collect(), &Rail::ALL),
            Kind::Part => {
                let directors = to_all(nodes[0]).filter(|(_, it)| matches!(it, Node::Director(_)));
                between(directors.collect(), &Rail::ALL)
            }
            Kind::Split => {
                let (one, other) = (nodes[0], nodes[1]);
                let apart = to_all(one).chain(to_all(other)).filter(|(_, it)| *it != one && *it != other);
                between(apart.collect(), &Rail::ALL)
            }
            Kind::RailOut => {
                let all = machines.iter().flat_map(|one| machines.iter().map(move |other| (*one, *other)));
                all.filter(|(one, other)| one != other).map(|(from, to)| (from, to, rails[0])).collect()
            }
            _ => Vec::new(),
        };
        for (from, to, rail) in directions {
            self.ctx.network.cut(from, to, rail, cut, self.ctx.now);
        }
    }

    /// The process, or its machine, stops, if it runs.
    pub fn stop(&mut self, node: Node, power_lost: bool) {
        self.frozen.remove(&node);
        if power_lost {
            self.end_kernel(node);
        }
        let remains = match node {
            Node::Director(it) => {
                let Some(director) = self.directors.get_mut(usize::from(it)).filter(|it| it.runs) else { return };
                Remains::Director(director.stop(power_lost, &mut self.ctx))
            }
            Node::Server(it) => {
                let Some(server) = self.servers.get_mut(usize::from(it)).filter(|it| it.runs) else { return };
                Remains::Server(server.stop(power_lost, &mut self.ctx))
            }
            Node::Client(_) => return,
        };
        self.ctx.judge.note(self.ctx.now, &format!("{node} stops"));
        self.remains.push((node, remains));
    }

    fn end_kernel(&mut self, node: Node) {
        self.with_director(node, super::Director::end_kernel);
        if let Node::Server(it) = node
            && let Some(server) = self.servers.get_mut(usize::from(it))
        {
            server.end_kernel();
        }
    }

    /// It starts from what was left, if it does not run.
    pub fn start(&mut self, node: Node) {
        let Some(at) = self.remains.iter().position(|(it, _)| *it == node) else { return self.resume(node) };
        self.ctx.judge.note(self.ctx.now, &format!("{node} starts"));
        match (self.remains.swap_remove(at).1, node) {
            (Remains::Director(durable), Node::Director(it)) => {
                self.directors[usize::from(it)].start(durable, &mut self.ctx);
            }
            (Remains::Server(kept), Node::Server(it)) => self.servers[usize::from(it)].start(kept, &mut self.ctx),
            (remains, node) => unreachable!("{remains:?} of {node}"),
        }
    }

    fn pause(&mut self, node: Node, until: Nanos) {
        let now = self.ctx.now;
        let Node::Director(it) = node else { return };
        let Some(director) = self.directors.get_mut(usize::from(it)).filter(|it| it.runs) else { return };
        if director.paused_until.is_none() {
            self.paused_at[usize::from(it)] = now;
        }
        director.paused_until = Some(until.max(director.paused_until.unwrap_or_default()));
        director.update_beacons(&mut self.ctx);
        self.ctx.network.set_running(node, false, now);
        self.ctx.queue.push(until, Event::Resumes { node });
    }

    fn freeze(&mut self, node: Node, until: Nanos) {
        if matches!(node, Node::Server(it) if self.servers.get(usize::from(it)).is_some_and(|it| it.runs)) {
            self.frozen.entry(node).and_modify(|it| *it = until.max(*it)).or_insert(until);
            self.ctx.network.set_running(node, false, self.ctx.now);
        }
    }

    /// When its pause is over, or the world is calm.
    pub(super) fn resume(&mut self, node: Node) {
        let now = self.ctx.now;
        let calm = self.calm;
        if self.frozen.get(&node).is_some_and(|until| now >= *until || calm) {
            self.frozen.remove(&node);
            self.ctx.network.set_running(node, true, now);
        }
        let Node::Director(it) = node else { return };
        let Some(director) = self.directors.get_mut(usize::from(it)) else { return };
        if director.paused_until.is_some_and(|until| now >= until || calm) {
            director.resume(&mut self.ctx, now - self.paused_at[usize::from(it)]);
        }
    }
}
