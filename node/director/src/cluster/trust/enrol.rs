//! Diskless machines: their admission by key, and the settings of their boot image.

use std::collections::BTreeMap;
use std::net::IpAddr;

use tonic::Status;
use twinrail_common::clock;
use twinrail_common::config::{CipherSetting, Protect, RailChoice};
use twinrail_proto::domain::KeyId;
use twinrail_proto::grpc::internal::v1::enrol_response::Admission;
use twinrail_proto::grpc::internal::v1::{DirectorPeer, EnrolRequest, EnrolResponse};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::State;
use twinrail_security::{Kind, PublicKey};

use crate::cluster::calls::cluster::Cluster;
use crate::machine::access::security::Keys;
use crate::raft::calls::CallError;

impl Cluster {
    /// The caller need not prove that it has the private key, because the certificate is useless without it. The local
    /// state is enough: a director that lags only delays the machine.
    pub(crate) fn enrol(&self, keys: &Keys, from: IpAddr, request: &EnrolRequest) -> Result<EnrolResponse, Status> {
        let key = PublicKey::from_der(&request.public_key)
            .map_err(|error| Status::invalid_argument(format!("public_key: {error}")))?;
        let id = key.id();
        let (server, directors) = {
            let state = self.local_state();
            if state.is_revoked(id) {
                return Ok(EnrolResponse { revoked: true, admission: None });
            }
            let server = state.servers().iter().find(|(_, server)| server.value.key == Some(id));
            (server.map(|(name, _)| name.clone()), director_peers(&state))
        };
        let Some(server) = server else {
            keys.waiting.note(id, from, request, clock::now(), clock::unix_millis());
            return Ok(EnrolResponse::default());
        };
        let authorities = keys.authorities();
        let certificate = keys
            .issue(&authorities, Kind::Server, &server, &key)
            .map_err(|error| Status::internal(error.to_string()))?;
        let config = &self.core().config;
        let admission = Admission {
            cluster: config.cluster.clone(),
            server: server.to_string(),
            authority: authorities.server_pem(),
            certificate: certificate.pem(),
            directors,
            protects_frames: config.rails.protect == Protect::Frames,
            aes_gcm: config.rails.cipher == CipherSetting::AesGcm,
        };
        Ok(EnrolResponse { admission: Some(admission), revoked: false })
    }

    pub(crate) fn waiting_machines(&self) -> BTreeMap<KeyId, v1::WaitingMachine> {
        let mut waiting = self.security().keys.as_ref().map(|keys| keys.waiting.list(clock::now())).unwrap_or_default();
        for key in self.local_state().servers().values().filter_map(|server| server.value.key) {
            waiting.remove(&key);
        }
        waiting
    }

    pub(crate) fn boot_settings(&self) -> Result<v1::BootSettings, CallError> {
        let config = &self.core().config;
        let state = self.local_state();
        let lacking = match &self.security().keys {
            None => "a secure cluster; see docs/how-to/security.md",
            _ if config.rail != RailChoice::default() => "`rail = \"udp\"` on both rails",
            _ if config.rails.a.is_ipv6() || config.rails.b.is_ipv6() => "IPv4 on both rails",
            Some(keys) => {
                let directors = director_peers(&state).into_iter();
                return Ok(v1::BootSettings {
                    ca_fingerprint: keys.authorities().presenting().fingerprint().to_string(),
                    directors: directors.map(|peer| v1::RailAddresses { a: peer.rail_a, b: peer.rail_b }).collect(),
                });
            }
        };
        Err(CallError::InvalidTarget(format!("diskless servers need {lacking}")))
    }
}

pub fn director_peers(state: &State) -> Vec<DirectorPeer> {
    let directors = state.directors().values().map(|it| DirectorPeer {
        name: it.value.name.to_string(),
        rail_a: it.value.rails.a.to_string(),
        rail_b: it.value.rails.b.to_string(),
        id: it.value.id.0,
    });
    directors.collect()
}
