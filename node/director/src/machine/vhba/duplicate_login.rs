//! A login with the identity of a vHBA that another director serves, for `twinrail san qualify`. It sends no commands.

use twinrail_proto::domain::{AdapterId, SanKind};
use twinrail_raft_store::state::State;
use twinrail_storage::san::fc::FcSan;
use twinrail_storage::san::{DuplicateLogin, Identity, SessionEnd, SessionId};

use super::Vhbas;
use super::sans::for_test;

/// It blocks until the login has been undone.
type Test = Box<dyn FnOnce() -> Result<DuplicateLogin, SessionEnd> + Send>;

impl Vhbas {
    pub(crate) fn duplicate_login_test(&self, adapter: AdapterId, state: &State) -> Result<Test, String> {
        let own = &self.own;
        let vhba = state.adapter(adapter).and_then(|(profile, found)| profile.vhbas.get(found.name));
        let vhba = vhba.ok_or_else(|| format!("director {own} does not know the vHBA yet"))?;
        let home = vhba.home.director.as_ref().ok_or("the vHBA has no home; deploy its profile")?;
        if home == own || self.shared.facts_of(adapter).is_some() {
            return Err(format!("director {own} serves the vHBA; name another director"));
        }
        let san = state.sans().get(&vhba.san).map(|san| &san.value).filter(|san| san.is_reached_by(own));
        let san = san.ok_or_else(|| format!("director {own} has no uplink to SAN {}", vhba.san))?;
        let (wwpn, wwnn) = (vhba.wwpn, vhba.wwnn);
        match (&san.kind, self.sans.npiv.clone()) {
            (SanKind::Iscsi { .. }, _) => {
                let array = for_test(san, own).expect("the director has an uplink");
                Ok(Box::new(move || array.test_duplicate_login(Identity { wwpn, session: SessionId::of(adapter) })))
            }
            (SanKind::Fc { ports }, Some(npiv)) => {
                let fabric = FcSan { port: ports[own].clone(), ports: npiv };
                Ok(Box::new(move || fabric.test_duplicate_login(wwpn, wwnn)))
            }
            _ => Err(format!("SAN {} is neither iSCSI nor Fibre Channel", vhba.san)),
        }
    }
}
