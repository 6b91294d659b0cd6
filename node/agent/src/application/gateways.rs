//! Verifies through each vNIC that the gateways of its routes answer. A local check cannot notice a wrong VLAN, or a
//! fault beyond the directors' ports. Silence is only reported, because another server would have it too.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;
use twinrail_common::status::reason::problem;
use twinrail_datapath::{ask_neighbour, interface_addresses};
use twinrail_proto::domain::{IpRoute, Name};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_proto::rail::MacBytes;

use super::plan::Nic;

const ASK_EVERY: Duration = Duration::from_secs(10);
/// Each question takes half a second, so silence is reported after five.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(500);
const SILENT_AFTER: u32 = 5;
/// These questions are broadcasts, and all profiles may have lost the same router.
const WHILE_SILENT: Duration = Duration::from_secs(4);

/// Each device with a gateway that does not answer.
type Silent = Arc<Mutex<BTreeSet<(Name, IpAddr)>>>;

#[derive(Default)]
pub struct Gateways {
    nics: Vec<Nic>,
    silent: Silent,
    _tasks: JoinSet<()>,
}

impl Gateways {
    /// Watches these vNICs from now on. A change forgets what was found.
    pub fn watch(&mut self, nics: Vec<Nic>) {
        if nics == self.nics {
            return;
        }
        let (silent, mut tasks) = (Silent::default(), JoinSet::new());
        for nic in &nics {
            for (gateway, source) in gateways_of(nic) {
                tasks.spawn(keep_asking(nic.clone(), source, gateway, silent.clone()));
            }
        }
        *self = Self { nics, silent, _tasks: tasks };
    }

    /// One problem names all, because the list of problems has one entry for each reason and profile.
    pub fn problem(&self) -> Option<Problem> {
        let silent = self.silent.lock();
        let texts = silent.iter().map(|(device, gateway)| format!("gateway {gateway} does not answer on {device}"));
        (!silent.is_empty()).then(|| problem(Reason::GatewaySilent, texts.collect::<Vec<_>>().join(", ")))
    }
}

/// Each gateway, with the address from which to ask: one in its subnet, or else one of its IP version.
fn gateways_of(nic: &Nic) -> BTreeMap<IpAddr, IpAddr> {
    let with_source = |gateway: IpAddr| {
        let addresses = nic.addresses.iter().filter(|address| address.ip().is_ipv4() == gateway.is_ipv4());
        Some((gateway, addresses.max_by_key(|address| address.subnet().contains(&gateway))?.ip()))
    };
    nic.routes.iter().filter_map(|route: &IpRoute| route.gateway()).filter_map(with_source).collect()
}

async fn keep_asking(nic: Nic, source: IpAddr, gateway: IpAddr, silent: Silent) {
    let (mut known, mut misses) = (None, 0);
    loop {
        let asked = nic.clone();
        let answer = spawn_blocking(move || ask(&asked, source, gateway, known)).await.expect("it does not panic");
        misses = if answer == Some(None) { misses + 1 } else { 0 };
        known = answer.flatten();
        if misses >= SILENT_AFTER {
            silent.lock().insert((nic.device.clone(), gateway));
        } else {
            silent.lock().remove(&(nic.device.clone(), gateway));
        }
        sleep(match misses {
            0 => ASK_EVERY,
            1..SILENT_AFTER => ASK_AGAIN_AFTER,
            _ => WHILE_SILENT,
        })
        .await;
    }
}

/// `None`: there is no way to ask. The device is in a container, or the gateway is this machine itself.
fn ask(nic: &Nic, source: IpAddr, gateway: IpAddr, known: Option<MacBytes>) -> Option<Option<MacBytes>> {
    let asked = nic.network.enter(|| {
        let answer = ask_neighbour(nic.device.as_str(), source, gateway, known)?;
        let is_local = answer.is_none() && interface_addresses()?.iter().any(|own| own.address == gateway);
        Ok((!is_local).then_some(answer))
    });
    asked.ok()?
}
