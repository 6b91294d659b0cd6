use std::collections::BTreeMap;

use twinrail_proto::domain::{Name, Rail};

use super::{FOLLOW_GRACE, Route};
use crate::Moment;

/// The routing state of one of this server's adapters.
#[derive(Clone, Debug, Hash)]
pub(super) struct Followed {
    route: Route,
    pending: Option<Pending>,
    successors: Vec<Name>,
    /// Set from the preparation of a live move until the first route after it.
    prepared: bool,
}

#[derive(Clone, Debug, Hash)]
struct Pending {
    route: Route,
    successors: Vec<Name>,
    /// Counted from the arrival of the *first* newer route, because the current route has been outdated since then.
    deadline: Moment,
}

/// The outcome of receiving a route from a director.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Told {
    Known,
    Switch(Route),
    Conflict,
}

impl Followed {
    pub fn new(route: Route, successors: Vec<Name>) -> Self {
        Self { route, pending: None, successors, prepared: false }
    }

    pub fn prepare(&mut self) {
        self.prepared = true;
    }

    pub fn waits(&self) -> bool {
        self.prepared || self.pending.is_some()
    }

    /// Handles a route from a director. The caller has already refused epochs below the newest known one.
    pub fn on_told(&mut self, route: &Route, successors: &[Name], paths: &Paths, now: Moment) -> Told {
        let newest = self.newest();
        if route.epoch <= newest.epoch {
            if route != newest {
                return Told::Conflict;
            }
            let known = self.pending.as_mut().map_or(&mut self.successors, |pending| &mut pending.successors);
            *known = successors.to_vec();
            return Told::Known;
        }
        let deadline = self.pending.as_ref().map_or(now + FOLLOW_GRACE, |it| it.deadline);
        self.pending = Some(Pending { route: route.clone(), successors: successors.to_vec(), deadline });
        self.on_time(paths, now).map_or(Told::Known, Told::Switch)
    }

    /// Handles a home's report that it serves the adapter on `route`. Switches if that is the pending route.
    pub fn on_serving(&mut self, route: &Route) -> Option<Route> {
        let pending = self.pending.as_ref()?;
        (pending.route == *route).then(|| self.switch())?
    }

    /// Switches to the pending route if that route has no home, the deadline has passed, or the old home is unreachable
    /// or absent. A prepared adapter never has an old home, so the last condition does not apply to it.
    pub fn on_time(&mut self, paths: &Paths, now: Moment) -> Option<Route> {
        let pending = self.pending.as_ref()?;
        let reached = self.route.home.as_ref().is_some_and(|it| paths.reaches(it));
        let due = !(reached || self.prepared) || pending.route.home.is_none() || now >= pending.deadline;
        due.then(|| self.switch())?
    }

    pub fn deadline(&self) -> Option<Moment> {
        self.pending.as_ref().map(|it| it.deadline)
    }

    pub fn route(&self) -> &Route {
        &self.route
    }

    /// The pending route if there is one, otherwise the current route.
    pub fn newest(&self) -> &Route {
        self.pending.as_ref().map_or(&self.route, |it| &it.route)
    }

    pub fn successors(&self) -> &[Name] {
        &self.successors
    }

    fn switch(&mut self) -> Option<Route> {
        let pending = self.pending.take()?;
        self.route = pending.route;
        self.successors = pending.successors;
        self.prepared = false;
        Some(self.route.clone())
    }
}

/// This server's paths that are up, by director and rail. A director without an entry is unreachable.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Paths(BTreeMap<Name, [bool; 2]>);

impl Paths {
    pub fn set(&mut self, director: &Name, rail: Rail, up: bool) {
        let paths = self.0.entry(director.clone()).or_default();
        paths[rail.index()] = up;
        if *paths == [false; 2] {
            self.0.remove(director);
        }
    }

    pub fn reaches(&self, director: &Name) -> bool {
        self.0.contains_key(director)
    }
}
