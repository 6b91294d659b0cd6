//! ESP around the tunnel, where frames are protected: the kernel then sends and takes no datagram of it without a key.
//!
//! A thread gives the kernel the keys that [the greetings agree on](crate::auth::esp). Keys and policies stay when the
//! process ends, as the programs do. A path without keys carries no beacons, so its frames go through user space.

mod plan;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use twinrail_datapath_sys::xfrm::{Association, AssociationId, Direction, Policy};
use twinrail_datapath_sys::{device_of_address, interface_index};
use twinrail_proto::domain::{Rail, RailAddresses};
use twinrail_proto::rail::TUNNEL_PORT;

use crate::auth::esp::{Agreement, Stage};
use crate::auth::{Keyring, PathAuth};
use plan::{Step, plan};

/// Marks Twinrail's among the machine's associations.
const OWNER: u32 = TUNNEL_PORT as u32;

/// A round takes three looks at each end.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Each so many looks the kernel is asked what it has: a key daemon may have flushed it.
const AUDIT_EVERY: u32 = 50;

/// By then a process knows all its peers. Keys for other addresses are those of an earlier one's.
const KNOWS_PEERS_AFTER: Duration = Duration::from_secs(60);

/// Dropping it ends the thread.
pub(super) struct Esp(Option<(SyncSender<()>, JoinHandle<()>)>);

struct KeyInstaller {
    own: RailAddresses,
    keyring: Keyring,
    started: Instant,
    /// By the peer's address.
    installed: BTreeMap<IpAddr, Vec<AssociationId>>,
    /// The session of each peer's path, and where it stood at the last look.
    seen: BTreeMap<IpAddr, (u64, Option<Agreement>)>,
}

impl Esp {
    /// Fails where the kernel has no ESP.
    pub fn try_kernel(own: RailAddresses) -> io::Result<()> {
        Rail::ALL.into_iter().map(|rail| own.on(rail)).try_for_each(|it| {
            let id = AssociationId { from: it, to: it, spi: rand::random_range(256..=u32::MAX) };
            Association { id, key: rand::random() }.add(0, None).and_then(|()| id.remove())
        })
    }

    /// The policies are in force when it returns.
    pub fn start(own: RailAddresses, keyring: &Keyring) -> io::Result<Self> {
        let mut installer = KeyInstaller {
            own,
            keyring: keyring.clone(),
            started: Instant::now(),
            installed: BTreeMap::new(),
            seen: BTreeMap::new(),
        };
        installer.audit()?;
        let (stop, stopped) = mpsc::sync_channel(0);
        let run = move || {
            let mut looks = 0;
            while stopped.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                looks = (looks + 1) % AUDIT_EVERY;
                installer.look(looks == 0);
            }
        };
        let thread = std::thread::Builder::new().name("esp".into()).spawn(run)?;
        keyring.offer_esp();
        Ok(Self(Some((stop, thread))))
    }

    /// Removes all keys and policies. Most machines have none, and some kernels cannot even be asked.
    pub fn remove_remnants() {
        AssociationId::list(OWNER).unwrap_or_default().into_iter().for_each(|it| _ = it.remove());
        [false, true].into_iter().flat_map(policies).for_each(|it| _ = it.remove());
    }
}

impl Drop for Esp {
    fn drop(&mut self) {
        let Some((stop, thread)) = self.0.take() else { return };
        drop(stop);
        if thread.join().is_err() {
            tracing::error!("the ESP thread panicked");
        }
    }
}

impl KeyInstaller {
    /// Puts the policies back, and reads which associations there are.
    fn audit(&mut self) -> io::Result<()> {
        for policy in Rail::ALL.into_iter().flat_map(|rail| policies(self.own.on(rail).is_ipv6())) {
            policy.install(OWNER).or_else(|it| if it.kind() == ErrorKind::AlreadyExists { Ok(()) } else { Err(it) })?;
        }
        let all = AssociationId::list(OWNER)?;
        self.installed.clear();
        for id in all {
            let is_inbound = Rail::ALL.iter().any(|&rail| self.own.on(rail) == id.to);
            self.installed.entry(if is_inbound { id.from } else { id.to }).or_default().push(id);
        }
        Ok(())
    }

    fn look(&mut self, audit: bool) {
        if audit && let Err(error) = self.audit() {
            tracing::warn!(%error, "cannot check the kernel's ESP keys and policies");
        }
        let paths = self.keyring.paths();
        // A machine whose key is revoked loses those that were derived from it, also if another one has its address now.
        let is_revoked = |peer: &IpAddr, seen: &mut (u64, _)| paths.get(peer).is_none_or(|it| it.session() != seen.0);
        for (peer, _) in self.seen.extract_if(.., is_revoked) {
            self.installed.remove(&peer).into_iter().flatten().for_each(|it| _ = it.remove());
        }
        if audit && self.started.elapsed() > KNOWS_PEERS_AFTER {
            let of_strangers = self.installed.extract_if(.., |peer, _| !paths.contains_key(peer));
            of_strangers.flat_map(|it| it.1).for_each(|it| _ = it.remove());
        }
        for (&peer, path) in paths.iter() {
            let agreement = path.agreement();
            let is_new = self.seen.insert(peer, (path.session(), agreement)).is_none_or(|it| it.1 != agreement);
            let is_under_way = |it: &Agreement| it.own == Stage::Receives && it.peer >= Stage::Receives;
            let Some(agreement) = agreement.filter(|it| audit || is_new || is_under_way(it)) else { continue };
            let installed = self.installed.entry(peer).or_default();
            let mut steps = plan(&agreement, installed, audit && !is_new).into_iter();
            if let Err(error) = steps.try_for_each(|step| take(step, path, &agreement, installed)) {
                tracing::warn!(%peer, %error, "the kernel rejected an ESP key");
            }
        }
    }
}

fn take(step: Step, path: &PathAuth, agreement: &Agreement, installed: &mut Vec<AssociationId>) -> io::Result<()> {
    match step {
        Step::Add(direction) => {
            let association = if direction == Direction::In { agreement.inbound() } else { agreement.outbound() };
            let card = device_of_address(path.own()).ok().flatten().and_then(|it| interface_index(&it).ok());
            // In the card where it can, otherwise in the kernel.
            match association.add(OWNER, card.map(|it| (it, direction))).or_else(|_| association.add(OWNER, None)) {
                Ok(()) => installed.push(association.id),
                // Two peers have drawn the same SPI.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => path.begin_round(),
                Err(error) => return Err(error),
            }
        }
        Step::Remove(id) => {
            installed.retain(|it| *it != id);
            // What stays is found by the next audit.
            _ = id.remove();
        }
        Step::Reach(stage) => path.reach(agreement.round, stage),
        Step::BeginRound => path.begin_round(),
    }
    Ok(())
}

fn policies(is_ipv6: bool) -> [Policy; 2] {
    [Direction::In, Direction::Out].map(|direction| Policy { is_ipv6, port: TUNNEL_PORT, direction })
}
