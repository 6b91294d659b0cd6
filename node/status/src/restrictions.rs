//! The problems of vNICs whose traffic a director drops: by their restrictions, or because they claim another's address.

use twinrail_proto::domain::Severity;
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use super::findings::Findings;
use super::observed::{Claim, Observed, Verdict};

pub(super) fn check(state: &State, observed: &Observed, findings: &mut Findings) {
    let blocked = observed.restricted.iter().filter(|(_, verdict)| **verdict == Verdict::Blocked);
    for (profile, vnic) in blocked.filter_map(|(id, _)| state.adapter(*id)) {
        let name = format!("{}/{}", profile.name, vnic.name);
        let text = format!("the restrictions of {name} drop frames, and no traffic passes in both directions");
        let subject = adapter_name(&profile.name, vnic.kind, vnic.name);
        let finding = findings.add(Severity::Warning, &subject, Reason::TrafficBlocked, text);
        finding.affects_adapter(profile, &vnic).next_step =
            Some(format!("Run `twinrail vnic show {name}` for the causes of the drops and the rules that matched."));
    }
    for claim in &observed.claims {
        add_claim(state, claim, findings);
    }
}

fn add_claim(state: &State, Claim { claimant, address, owner }: &Claim, findings: &mut Findings) {
    let Some(((profile, vnic), (owning_profile, owner))) = state.adapter(*claimant).zip(state.adapter(*owner)) else {
        return;
    };
    let name = format!("{}/{}", profile.name, vnic.name);
    let text = format!(
        "{name} claims {address}, which belongs to {}/{}; the claim is dropped",
        owning_profile.name, owner.name
    );
    let subject = adapter_name(&profile.name, vnic.kind, vnic.name);
    let finding = findings.add(Severity::Warning, &subject, Reason::AddressClaimed, text);
    finding.affects_adapter(profile, &vnic).next_step = Some(format!(
        "Remove the address from {name}. If both share it, run `twinrail vnic update {name} --allow-source {address}`."
    ));
}
