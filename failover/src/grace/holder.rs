use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_proto::domain::Name;

use crate::Moment;

/// Identifies one boot of a server. A restart of its agent does not change it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Boot(pub u64);

/// A director's side of the grace. It must not outlive the director's process: a restarted director may have forgotten
/// a release that it had applied.
#[derive(Clone, Debug, Default, Hash)]
pub struct GraceHolder {
    /// The end of the last quorum lease.
    lease_end: Option<Moment>,
    boots: BTreeMap<Name, SeenBoot>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct SeenBoot {
    boot: Boot,
    /// When it was first seen. `None` once a quorum lease that was requested later has taken effect: the director has
    /// then applied everything that was committed while the server was off.
    unconfirmed_since: Option<Moment>,
}

impl GraceHolder {
    /// Records a quorum lease that has taken effect.
    pub fn on_quorum_lease(&mut self, asked_at: Moment, until: Moment) {
        self.lease_end = self.lease_end.max(Some(until));
        for seen in self.boots.values_mut() {
            seen.unconfirmed_since.take_if(|since| *since < asked_at);
        }
    }

    /// Records the boot that a server's agent reports when it attaches. `None`: the agent gives no server leases.
    pub fn on_boot(&mut self, server: &Name, boot: Option<Boot>, now: Moment) {
        match boot {
            None => _ = self.boots.remove(server),
            Some(boot) if self.boots.get(server).is_some_and(|seen| seen.boot == boot) => {}
            Some(boot) => _ = self.boots.insert(server.clone(), SeenBoot { boot, unconfirmed_since: Some(now) }),
        }
    }

    /// Forgets the servers that were deleted or renamed.
    pub fn retain_servers(&mut self, exists: impl Fn(&Name) -> bool) {
        self.boots.retain(|server, _| exists(server));
    }

    /// When a grace of this length ends for a profile on this server. `None` if the profile gets no grace here.
    pub fn ends_at(&self, server: &Name, grace: Duration) -> Option<Moment> {
        let is_confirmed = self.boots.get(server)?.unconfirmed_since.is_none();
        (is_confirmed && !grace.is_zero()).then_some(self.lease_end? + grace)
    }

    /// The end of the server lease that a consent gives, if that is in the future.
    pub fn server_lease(
        &self,
        server: &Name,
        grace: Duration,
        asked_at: Moment,
        lease: Duration,
        now: Moment,
    ) -> Option<Moment> {
        let until = self.ends_at(server, grace)?.min(asked_at + lease);
        // The server is not trusted to repeat the time of the request.
        (asked_at <= now && now < until).then_some(until)
    }
}
