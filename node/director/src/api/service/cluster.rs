//! The cluster as a whole.

mod reboot;
mod stop;
mod upgrade;

use std::sync::OnceLock;

use tonic::{Request, Response};
use twinrail_common::upgrade::{REBOOT_STEP_TIMEOUT, STEP_TIMEOUT};
use twinrail_control::writers;
use twinrail_proto::domain::{QuorumGrace, ResourceKind, Revision, Roll, Timing};
use twinrail_proto::grpc::convert::{
    Path, Problems, duration, parse_reference, read_grace, read_millis, read_timing, resource_name, timestamp,
    write_grace, write_timing,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{AuditEntry, Effect, Operation, State, TaskChange, Vocabulary};

use crate::api::call::{Head, Reply};
use crate::api::overview::{write_cluster, write_path};
use crate::api::page::{Newest, Page, Pager};
use crate::api::resource::checked;
use crate::api::update::Update;
use crate::api::{Api, audit_text};
use crate::cluster::status::PathStatus;
use crate::raft::calls::Intent;
use crate::serving::servers::lun_rules::seen_luns;
use reboot::Selection;
use twinrail_status::tasks::task_name;

#[tonic::async_trait]
impl v1::cluster_service_server::ClusterService for Api {
    async fn get_cluster(&self, request: Request<v1::GetClusterRequest>) -> Reply<v1::Cluster> {
        let (head, v1::GetClusterRequest { with_state_hash }) = Head::split(request);
        let status = self.cluster.status();
        let adapters = self.cluster.count_adapters(&status);
        let state = self.read(&head, true).await?;
        Ok(Response::new(self.with_servers(&state, write_cluster(&status, adapters, &state, with_state_hash))))
    }

    async fn update_cluster(&self, request: Request<v1::UpdateClusterRequest>) -> Reply<v1::UpdateClusterResponse> {
        let (head, v1::UpdateClusterRequest { cluster, update_mask, request_id, validate_only }) = Head::split(request);
        let sent = cluster.unwrap_or_default();
        let update = checked(|problems| Update::read(sent, update_mask.as_ref(), None, problems))?.without_etag();
        let head = update.head(&head.change(request_id, validate_only));
        // Before the state has one directors go by their files. It is asked for here, since the state is borrowed below.
        let of_files = self.cluster.status().timing;
        let (head, mut changed) = loop {
            let before = OnceLock::new();
            let present = |state: &State| {
                let _first = before.set((state.timing(), state.server_lost_after(), state.quorum_grace()));
                Ok((what_is_set(state, of_files), Revision(0)))
            };
            let read = |cluster: v1::Cluster, _| {
                let at = Path::Root("cluster");
                let timing = cluster.timing.unwrap_or_default();
                let timing = checked(|problems| read_timing(timing, &at.field("timing"), problems))?;
                let (before, lost_after, grace) = before.get().copied().unwrap_or_default();
                let read = |it| checked(|problems| read_millis(Some(it), &at.field("server_lost_after"), problems));
                // An unchanged value is left out, so that it does not count as chosen.
                let server_lost_after_ms = cluster
                    .server_lost_after
                    .map(read)
                    .transpose()?
                    .filter(|it| u128::from(*it) != lost_after.as_millis());
                let read = |value| checked(|problems| read_grace(value, &at.field("quorum_grace"), problems));
                let quorum_grace = cluster.quorum_grace.map(read).transpose()?.filter(|new| *new != grace);
                Ok(Operation::SetTiming { timing, if_unset: false, before, server_lost_after_ms, quorum_grace })
            };
            let (head, operation) = self.merge(&head, &update, present, read).await?;
            match self.change(&head, Intent::Apply(operation)).await {
                Err(status) if update.try_again(&head, &status) => {}
                result => break (head, result?),
            }
        };
        add_timing_before(&mut changed.applied.effects, of_files);
        let status = self.cluster.status();
        let adapters = self.cluster.count_adapters(&status);
        let state = self.read(head.head(), false).await?;
        let cluster = self.with_servers(&state, write_cluster(&status, adapters, &state, false));
        Ok(Response::new(v1::UpdateClusterResponse { cluster: Some(cluster), outcome: Some(head.outcome(changed)) }))
    }

    async fn rebalance(&self, request: Request<v1::RebalanceRequest>) -> Reply<v1::RebalanceResponse> {
        let (head, v1::RebalanceRequest { by, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let intent = match checked(|problems| problems.check(&Path::Root("by"), v1::RebalanceBasis::try_from(by)))? {
            v1::RebalanceBasis::Unspecified | v1::RebalanceBasis::Adapters => Intent::Rebalance,
            v1::RebalanceBasis::Traffic => Intent::RebalanceTraffic,
        };
        let applied = self.change(&head, intent).await?;
        Ok(Response::new(v1::RebalanceResponse { outcome: Some(head.outcome(applied)) }))
    }

    async fn upgrade_cluster(&self, request: Request<v1::UpgradeClusterRequest>) -> Reply<v1::UpgradeClusterResponse> {
        let (head, v1::UpgradeClusterRequest { restart_all, step_timeout, request_id, validate_only, force }) =
            Head::split(request);
        let step_timeout_ms = upgrade::read_step_timeout(step_timeout, STEP_TIMEOUT)?;
        let options = Roll { restart_all, force, step_timeout_ms, ..Default::default() };
        let outcome = self.begin_upgrade(head.change(request_id, validate_only), options).await?;
        Ok(Response::new(v1::UpgradeClusterResponse { outcome: Some(outcome) }))
    }

    async fn reboot_cluster(&self, request: Request<v1::RebootClusterRequest>) -> Reply<v1::RebootClusterResponse> {
        let (head, request) = Head::split(request);
        let v1::RebootClusterRequest {
            servers,
            directors,
            labels,
            step_timeout,
            resume,
            request_id,
            validate_only,
            force,
        } = request;
        let selected = v1::WhatIfRequest { servers, directors, labels, stale_ok: false };
        let selection = match (resume, selected == v1::WhatIfRequest::default()) {
            (false, true) => Ok(Selection::All),
            (false, false) => Ok(Selection::Some(selected)),
            (true, true) => Ok(Selection::Rest),
            (true, false) => Err("cannot be combined with servers, directors or labels"),
        };
        let selection = checked(|problems| problems.check(&Path::Root("resume"), selection))?;
        let step_timeout_ms = upgrade::read_step_timeout(step_timeout, REBOOT_STEP_TIMEOUT)?;
        let options = Roll { force, step_timeout_ms, ..Default::default() };
        Box::pin(self.begin_reboot(head.change(request_id, validate_only), selection, options)).await.map(Response::new)
    }

    async fn stop_cluster(&self, request: Request<v1::StopClusterRequest>) -> Reply<v1::StopClusterResponse> {
        let (head, v1::StopClusterRequest { request_id, validate_only }) = Head::split(request);
        let outcome = self.set_stopped(&head.change(request_id, validate_only), true).await?;
        Ok(Response::new(v1::StopClusterResponse { outcome: Some(outcome) }))
    }

    async fn start_cluster(&self, request: Request<v1::StartClusterRequest>) -> Reply<v1::StartClusterResponse> {
        let (head, v1::StartClusterRequest { request_id, validate_only }) = Head::split(request);
        let outcome = self.set_stopped(&head.change(request_id, validate_only), false).await?;
        Ok(Response::new(v1::StartClusterResponse { outcome: Some(outcome) }))
    }

    async fn cancel_upgrade(&self, request: Request<v1::CancelUpgradeRequest>) -> Reply<v1::CancelUpgradeResponse> {
        let (head, v1::CancelUpgradeRequest { request_id, validate_only }) = Head::split(request);
        let running = self.read(&head, false).await?.running_roll().map(|(task, _)| task);
        let head = head.change(request_id, validate_only);
        let intent = Intent::Apply(Operation::ChangeTask(TaskChange::CancelRoll));
        let mut outcome = head.outcome(self.change(&head, intent).await?);
        if let Some(task) = running.filter(|_| !outcome.replayed) {
            outcome.effects = vec![upgrade::updated(task_name(task), "state", "running", "cancelled")];
        }
        Ok(Response::new(v1::CancelUpgradeResponse { outcome: Some(outcome) }))
    }

    async fn finalize_upgrade(
        &self,
        request: Request<v1::FinalizeUpgradeRequest>,
    ) -> Reply<v1::FinalizeUpgradeResponse> {
        let (head, v1::FinalizeUpgradeRequest { request_id, validate_only }) = Head::split(request);
        let level = Vocabulary::NEWEST.0;
        let (before, luns, quorum_grace) = {
            let state = self.read(&head, false).await?;
            let profiles = state.profiles().values().filter(|_| state.level() < Vocabulary::RELEASE_0_6);
            let seen = profiles.flat_map(|found| seen_luns(self.cluster.core(), &found.value)).collect();
            let gets_default = state.level() < Vocabulary::RELEASE_0_6 && !state.was_grace_chosen();
            (state.level().0, writers::at_upgrade(&state, &seen), gets_default.then_some(QuorumGrace::DEFAULT))
        };
        let head = head.change(request_id, validate_only);
        let operation = Operation::Finalize { level, luns, quorum_grace };
        let mut outcome = head.outcome(self.change(&head, Intent::Apply(operation)).await?);
        if before < level {
            let effect = upgrade::updated("cluster".to_owned(), "level", &before.to_string(), &level.to_string());
            outcome.effects.push(effect);
        }
        Ok(Response::new(v1::FinalizeUpgradeResponse { outcome: Some(outcome) }))
    }

    async fn rotate_ca(&self, request: Request<v1::RotateCaRequest>) -> Reply<v1::RotateCaResponse> {
        let (head, request) = Head::split(request);
        Ok(Response::new(v1::RotateCaResponse { outcome: Some(self.request_ca_rotation(head, request).await?) }))
    }

    async fn what_if(&self, request: Request<v1::WhatIfRequest>) -> Reply<v1::WhatIfResponse> {
        let (head, request) = Head::split(request);
        self.forecast(&*self.read(&head, request.stale_ok).await?, &request).map(Response::new)
    }

    async fn list_paths(&self, request: Request<v1::ListPathsRequest>) -> Reply<v1::ListPathsResponse> {
        let v1::ListPathsRequest { peer, page_size, page_token } = request.into_inner();
        let pager = checked(|problems| {
            check_peer(&peer, problems);
            Pager::<String>::read("paths", page_size, &page_token, problems)
        })?;
        let status = self.cluster.status();
        let own = resource_name(ResourceKind::Director, &status.answered_by);
        let place = |path: &&PathStatus| format!("{} {}", path.peer, path.rail);
        let mut wanted: Vec<&PathStatus> =
            status.paths.iter().filter(|path| peer.is_empty() || path.peer == peer).collect();
        wanted.sort_by_key(place);
        let Page { items, next_page_token, total_size } =
            pager.cut(wanted.into_iter(), place, |path| write_path(&own, path));
        Ok(Response::new(v1::ListPathsResponse { paths: items, next_page_token, total_size }))
    }

    async fn list_audit_entries(
        &self,
        request: Request<v1::ListAuditEntriesRequest>,
    ) -> Reply<v1::ListAuditEntriesResponse> {
        let (head, v1::ListAuditEntriesRequest { page_size, page_token, stale_ok, resource_prefix }) =
            Head::split(request);
        let pager = checked(|problems| Pager::<Newest>::read("auditEntries", page_size, &page_token, problems))?;
        let state = self.read(&head, stale_ok).await?;
        let entries: Vec<&AuditEntry> = state.audit().filter(|it| it.concerns(&resource_prefix)).collect();
        let page = pager.cut(entries.into_iter().rev(), |entry| Newest::new(entry.revision), write_entry);
        let Page { items, next_page_token, total_size } = page;
        let revision = state.revision().0;
        Ok(Response::new(v1::ListAuditEntriesResponse { entries: items, next_page_token, total_size, revision }))
    }
}

/// Of what [`ClusterService`](v1::cluster_service_server::ClusterService) changes. This director may not have put it into force yet.
fn what_is_set(state: &State, of_files: Timing) -> v1::Cluster {
    v1::Cluster {
        timing: Some(write_timing(&state.timing().unwrap_or(of_files))),
        server_lost_after: Some(duration(state.server_lost_after())),
        quorum_grace: Some(write_grace(state.quorum_grace())),
        ..Default::default()
    }
}

/// A new cluster stores its timing up to a second after bootstrap. Until then, the configuration file's values apply.
fn add_timing_before(effects: &mut [Effect], of_files: Timing) {
    for effect in effects.iter_mut().filter(|effect| effect.field.as_deref() == Some("timing")) {
        effect.before.get_or_insert_with(|| of_files.to_string());
    }
}

fn check_peer(peer: &str, problems: &mut Problems) {
    let kind = match peer.split_once('/') {
        _ if peer.is_empty() => return,
        Some(("directors", _)) => ResourceKind::Director,
        _ => ResourceKind::Server,
    };
    parse_reference(kind, peer, &Path::Root("peer"), problems);
}

fn write_entry(entry: &AuditEntry) -> v1::AuditEntry {
    let AuditEntry { revision: Revision(revision), at, actor, summary, resource, outcome, changed_fields } = entry;
    v1::AuditEntry {
        revision: *revision,
        time: Some(timestamp(*at)),
        actor: actor.clone(),
        summary: audit_text::reword(summary).to_owned(),
        resource: resource.clone(),
        outcome: outcome.clone(),
        changed_fields: changed_fields.clone(),
    }
}

#[cfg(test)]
mod tests {
    use twinrail_raft_store::state::Command;

    use super::*;

    fn apply(state: &mut State, operation: Operation) -> Vec<Effect> {
        let command = Command {
            request_id: None,
            at: 1,
            actor: "test".to_owned(),
            intent: 0,
            rules: 0,
            operation,
            premise: None,
        };
        state.apply(Revision(state.revision().0 + 1), &command).unwrap().effects
    }

    fn founded() -> State {
        let mut state = State::default();
        apply(&mut state, Operation::Found { cluster: "lab".to_owned() });
        state
    }

    fn set_timing(timing: Timing) -> Operation {
        Operation::SetTiming { timing, if_unset: false, before: None, server_lost_after_ms: None, quorum_grace: None }
    }

    #[test]
    fn a_change_is_made_of_what_the_state_has_and_not_of_what_is_in_force_here() {
        let of_files = Timing::default();
        let mut state = founded();
        let lease_of = |state: &State| what_is_set(state, of_files).timing.and_then(|it| Some(it.lease?.seconds));
        assert_eq!(lease_of(&state), Some(1));
        apply(&mut state, set_timing(Timing { lease_ms: 8_000, ..of_files }));
        assert_eq!(lease_of(&state), Some(8));
    }

    #[test]
    fn a_change_names_the_previous_timing_even_if_none_was_stored() {
        let [of_files, first, second] = [2_000, 4_000, 8_000].map(|lease_ms| Timing { lease_ms, ..Timing::default() });
        let mut state = founded();
        for (before, after) in [(of_files, first), (first, second)] {
            let mut effects = apply(&mut state, set_timing(after));
            add_timing_before(&mut effects, of_files);
            assert_eq!(effects[0].before, Some(before.to_string()));
        }
    }
}
