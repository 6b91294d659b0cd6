//! The fields of each resource and adapter, formatted for display.
//!
//! The audit trail stores the names of changed fields, so renaming a field needs a new rules level.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    AccessList, AdminState, Application, Binding, BindingPhase, Description, Director, DirectorRole, Epoch,
    FailoverReceipt, Home, JobKind, Labels, Lan, LanLimits, LunChoice, LunNumber, MacSource, Name, OnServerLoss, Pool,
    PoolRanges, Profile, QosPolicy, RailAddresses, Restrictions, San, SanDisk, SanFence, SanSpec, Server, Storage,
    Template, TemplateMode, User, Vhba, VhbaTemplate, Vnic, VnicTemplate, WwnSource,
};

use super::{Described, Effect, Field, compare_each, field, list, optional};

impl Described for Director {
    fn fields(&self) -> Vec<Field> {
        let Director {
            name: _,
            id,
            role,
            admin_state,
            rails,
            api_address,
            store_id,
            rail_mbps,
            description,
            server,
            labels,
        } = self;
        let role = match role {
            DirectorRole::Active => "active",
            DirectorRole::Spare => "spare",
            DirectorRole::Witness => "witness",
        };
        let admin_state = match admin_state {
            AdminState::Enabled => "enabled",
            AdminState::Drained => "drained",
        };
        let mut fields = vec![field("id", id), field("role", role), field("admin_state", admin_state)];
        fields.extend(rail_fields(rails));
        fields.push(field("api_address", api_address));
        fields.extend(optional("store_id", store_id));
        fields.extend(optional("server", server));
        fields.extend(label_fields("labels", labels));
        fields.extend(optional("rail_mbps", rail_mbps));
        fields.extend(note(description));
        fields
    }
}

fn note(description: &Description) -> Option<Field> {
    (!description.is_empty()).then(|| field("description", description))
}

fn rail_fields(rails: &RailAddresses) -> [Field; 2] {
    [field("rails.a", rails.a), field("rails.b", rails.b)]
}

impl Described for Server {
    fn fields(&self) -> Vec<Field> {
        let Server {
            name: _,
            machine_id,
            rails,
            spare,
            max_adapters,
            forgotten_machines,
            renamed_from,
            key,
            labels,
            rail_mbps,
            description,
            shared_spare,
            evacuated,
            maintenance,
        } = self;
        let mut fields = Vec::from_iter(optional("machine_id", machine_id));
        fields.extend(rails.iter().flat_map(rail_fields));
        fields.extend([field("spare", spare), field("max_adapters", max_adapters)]);
        fields.extend(shared_spare.then(|| field("shared_spare", true)));
        fields.extend((*shared_spare && *evacuated).then(|| field("evacuated", true)));
        fields.extend(maintenance.then(|| field("maintenance", true)));
        fields.extend(forgotten_machines.iter().map(|it| field(format!("forgotten_machines[{it}]"), "yes")));
        fields.extend(optional("renamed_from", renamed_from));
        fields.extend(optional("key", key));
        fields.extend(label_fields("labels", labels));
        fields.extend(optional("rail_mbps", rail_mbps));
        fields.extend(note(description));
        fields
    }
}

fn label_fields<'a>(name: &'a str, labels: &'a Labels) -> impl Iterator<Item = Field> + 'a {
    labels.iter().map(move |(key, value)| field(format!("{name}[{key}]"), value))
}

impl Described for Application {
    fn fields(&self) -> Vec<Field> {
        let Application { mounts, service, on_server_loss, spare_labels, vm, settings } = self;
        let mut fields: Vec<Field> = mounts.iter().map(|(name, it)| field(format!("mounts[{name}]"), it)).collect();
        fields.extend(optional("service", service));
        fields.extend((*on_server_loss == OnServerLoss::Spare).then(|| field("on_server_loss", "spare")));
        fields.extend(label_fields("spare_labels", spare_labels));
        fields.extend(vm.then(|| field("vm", true)));
        fields.extend(settings.fields().into_iter().map(|(name, value)| (name.into(), value)));
        fields
    }
}

impl Described for User {
    fn fields(&self) -> Vec<Field> {
        let User { name: _, roles, key, tokens } = self;
        let tokens = tokens.keys().map(|name| field(format!("tokens[{name}]"), "yes"));
        roles.iter().map(|it| field(format!("roles[{it}]"), "yes")).chain(optional("key", key)).chain(tokens).collect()
    }
}

impl Described for Lan {
    fn fields(&self) -> Vec<Field> {
        let Lan { name: _, uplinks: ports, port_mbps, limits, description } = self;
        let mut fields = uplinks(ports);
        fields.extend(optional("port_mbps", port_mbps));
        fields.extend(limits.fields());
        fields.extend(note(description));
        fields
    }
}

impl Described for LanLimits {
    fn fields(&self) -> Vec<Field> {
        let LanLimits { allowed_vlans, allowed_mac_pools, allowed_prefixes, enforce_addresses, peers, access_list } =
            self;
        let fields = [
            (!allowed_vlans.is_empty()).then(|| field("allowed_vlans", allowed_vlans)),
            list("allowed_mac_pools", allowed_mac_pools),
            list("allowed_prefixes", allowed_prefixes),
            enforce_addresses.then(|| field("enforce_addresses", true)),
            list("peers", peers),
            optional("access_list", access_list),
        ];
        fields.into_iter().flatten().collect()
    }
}

impl Described for Restrictions {
    fn fields(&self) -> Vec<Field> {
        let Restrictions { enforce_addresses, allowed_sources, peers, access_list } = self;
        let fields = [
            enforce_addresses.then(|| field("enforce_addresses", true)),
            list("allowed_sources", allowed_sources),
            list("peers", peers),
            optional("access_list", access_list),
        ];
        fields.into_iter().flatten().collect()
    }
}

impl Described for AccessList {
    fn fields(&self) -> Vec<Field> {
        let AccessList { name: _, rules, description } = self;
        let rules = rules.iter().enumerate().map(|(index, rule)| field(format!("rules[{index}]"), rule));
        rules.chain(note(description)).collect()
    }
}

fn uplinks(uplinks: &BTreeMap<Name, impl ToString>) -> Vec<Field> {
    uplinks.iter().map(|(director, port)| field(format!("uplinks[{director}]"), port.to_string())).collect()
}

impl Described for San {
    fn fields(&self) -> Vec<Field> {
        let SanSpec {
            name: _,
            uplinks: ports,
            fence,
            initiator_prefix,
            chap,
            target_chap,
            vhba_chap,
            digests,
            disks,
            masks,
            allowed_wwn_pools,
            driver,
            description,
        } = &self.clone().into();
        let mut fields = uplinks(ports);
        fields.extend(note(description));
        fields.extend(list("allowed_wwn_pools", allowed_wwn_pools));
        fields.extend(optional("driver", driver));
        if *fence == SanFence::Login {
            fields.push(field("fence", "login"));
        }
        fields.extend(optional("initiator_prefix", initiator_prefix));
        fields.extend(chap.as_ref().map(|it| field("chap.user", &it.user)));
        fields.extend(target_chap.as_ref().map(|it| field("target_chap.user", &it.user)));
        fields.extend(vhba_chap.iter().map(|(wwpn, it)| field(format!("vhba_chap[{wwpn}].user"), &it.user)));
        let digests = [("header_digest", digests.header), ("data_digest", digests.data)];
        fields.extend(digests.into_iter().filter(|it| it.1).map(|(name, _)| field(name, "crc32c")));
        fields.extend(disks.iter().map(|(name, SanDisk { octets, block_length })| {
            field(format!("disks[{name}]"), format!("{octets} bytes in blocks of {block_length}"))
        }));
        let shown = masks.iter().flat_map(|(wwpn, luns)| luns.iter().map(move |(lun, disk)| (wwpn, lun, disk)));
        fields.extend(shown.map(|(wwpn, lun, disk)| field(format!("masks[{wwpn}].{lun}"), disk)));
        fields
    }
}

impl Described for Pool {
    fn fields(&self) -> Vec<Field> {
        let Pool { name: _, ranges, quarantine_seconds, description } = self;
        let ranges = match ranges {
            PoolRanges::Mac(ranges) => field("mac_ranges", range_text(ranges)),
            PoolRanges::Wwn(ranges) => field("wwn_ranges", range_text(ranges)),
            PoolRanges::Ip(ranges) => field("ip_ranges", range_text(ranges)),
        };
        [ranges, field("quarantine_seconds", quarantine_seconds)].into_iter().chain(note(description)).collect()
    }
}

fn range_text(ranges: &[(impl ToString, impl ToString)]) -> String {
    let texts: Vec<String> =
        ranges.iter().map(|(first, last)| format!("{}-{}", first.to_string(), last.to_string())).collect();
    texts.join(", ")
}

impl Described for QosPolicy {
    fn fields(&self) -> Vec<Field> {
        let QosPolicy { name: _, min_mbps, max_mbps, burst_kib, priority, enforced, description } = self;
        let mut fields = vec![
            field("min_mbps", min_mbps),
            field("max_mbps", max_mbps),
            field("burst_kib", burst_kib),
            field("priority", priority),
        ];
        fields.extend(enforced.then(|| field("enforced", true)));
        fields.extend(note(description));
        fields
    }
}

impl Described for Template {
    fn fields(&self) -> Vec<Field> {
        let mode = match self.mode {
            TemplateMode::Initial => field("mode", "initial"),
            TemplateMode::Updating => field("mode", "updating"),
        };
        std::iter::once(mode).chain(self.application.fields()).chain(note(&self.description)).collect()
    }

    fn compare_adapters(resource: &str, before: Option<&Self>, after: Option<&Self>) -> Vec<Effect> {
        let mut effects = compare_each(resource, "vhbas", before.map(|it| &it.vhbas), after.map(|it| &it.vhbas));
        effects.extend(compare_each(resource, "vnics", before.map(|it| &it.vnics), after.map(|it| &it.vnics)));
        effects
    }
}

impl Described for VnicTemplate {
    fn fields(&self) -> Vec<Field> {
        let VnicTemplate { settings, mac_pool, device_name } = self;
        let mut fields = settings.fields();
        fields.push(field("mac_pool", mac_pool));
        fields.extend(optional("device_name", device_name));
        fields
    }
}

impl Described for VhbaTemplate {
    fn fields(&self) -> Vec<Field> {
        let VhbaTemplate { san, qos, wwn_pool, luns: choice } = self;
        let mut fields = vec![field("san", san)];
        fields.extend(optional("qos", qos));
        fields.push(field("wwn_pool", wwn_pool));
        fields.extend(luns(choice));
        fields
    }
}

fn luns(LunChoice { mask, boot, shared }: &LunChoice) -> Vec<Field> {
    let list = |name, luns: &BTreeSet<LunNumber>| {
        let numbers: Vec<String> = luns.iter().map(LunNumber::to_string).collect();
        (!luns.is_empty()).then(|| field(name, numbers.join(",")))
    };
    list("lun_mask", mask).into_iter().chain(optional("boot_lun", boot)).chain(list("shared_luns", shared)).collect()
}

impl Described for Profile {
    fn fields(&self) -> Vec<Field> {
        let server = self.binding.as_ref().map(|binding| field("server", binding_text(binding)));
        let mut fields: Vec<Field> = optional("template", &self.template).into_iter().chain(server).collect();
        fields.extend(optional("local_name", &self.local_name));
        fields.extend(self.application.fields());
        fields.extend(self.service_state.stopped.then(|| field("stopped", true)));
        for (mount, source) in self.mount_sources() {
            let name =
                self.volumes.iter().find(|volume| volume.source == source).and_then(|volume| volume.name.clone());
            fields.extend(name.map(|name| (format!("volume[{mount}]").into(), name)));
        }
        for record in &self.lun_records {
            let Some((vhba, volume)) = self.vhba_with_id(record.adapter).zip(record.volume.as_ref()) else { continue };
            let shared = if record.is_shared { ", shared" } else { "" };
            fields.push((format!("volume[{} LUN {}]", vhba.name, record.lun).into(), format!("{volume}{shared}")));
        }
        let Storage { volumes, snapshots, job, original } = &self.storage;
        fields.extend(volumes.iter().map(|(mount, it)| field(format!("volumes[{mount}]"), &it.volume)));
        fields.extend(snapshots.keys().map(|name| field(format!("snapshots[{name}]"), "complete")));
        fields.extend(job.as_ref().map(|job| match job.kind {
            JobKind::Snapshot { .. } => field(format!("snapshots[{}]", job.snapshot), "pending"),
            JobKind::Restore { .. } => field("restoring", &job.snapshot),
        }));
        fields.extend(optional("clone_of", original));
        fields.extend(optional("start_requested_at_revision", &self.service_state.started_at));
        fields.extend(note(&self.description));
        fields
    }

    fn compare_adapters(resource: &str, before: Option<&Self>, after: Option<&Self>) -> Vec<Effect> {
        let mut effects = compare_each(resource, "vhbas", before.map(|it| &it.vhbas), after.map(|it| &it.vhbas));
        effects.extend(compare_each(resource, "vnics", before.map(|it| &it.vnics), after.map(|it| &it.vnics)));
        effects
    }
}

fn binding_text(
    Binding { server, phase, renamed: _, since: _, pending, prepared, claims: _, former_machine: _, displaced_from: _ }: &Binding,
) -> String {
    match phase {
        BindingPhase::Active => match pending.as_ref().map(|it| (&it.to, it.stopping_since)) {
            None => prepared
                .as_ref()
                .map_or(server.to_string(), |it| format!("{server} (live move to {} prepared)", it.server)),
            Some((Some(to), None)) => format!("{server} (move to {to} pending)"),
            Some((None, None)) => format!("{server} (undeployment pending)"),
            Some((Some(to), Some(_))) => format!("{server} (stopping, then {to})"),
            Some((None, Some(_))) => format!("{server} (stopping)"),
        },
        BindingPhase::Releasing { to: Some(to) } => format!("{server} (releasing, then {to})"),
        BindingPhase::Releasing { to: None } => format!("{server} (releasing)"),
    }
}

impl Described for Vnic {
    fn fields(&self) -> Vec<Field> {
        let Vnic { name: _, id, mac, mac_source, settings, home, addresses, device_name } = self;
        let source = match mac_source {
            MacSource::Pool(pool) => format!("pool {pool}"),
            MacSource::Fixed(_) => "fixed".to_owned(),
        };
        let mut fields = vec![field("adapter_id", id), field("mac", mac), field("mac_source", source)];
        fields.extend(settings.fields());
        fields.extend(list("addresses", addresses));
        fields.extend(optional("device_name", device_name));
        fields.extend(home_fields(home));
        fields
    }
}

impl Described for Vhba {
    fn fields(&self) -> Vec<Field> {
        let Vhba { name: _, id, wwpn, wwnn, wwn_source, san, qos, luns: choice, home } = self;
        let source = match wwn_source {
            WwnSource::Pool(pool) => format!("pool {pool}"),
            WwnSource::Fixed { .. } => "fixed".to_owned(),
        };
        let mut fields = vec![field("adapter_id", id), field("wwpn", wwpn), field("wwnn", wwnn)];
        fields.extend([field("wwn_source", source), field("san", san)]);
        fields.extend(optional("qos", qos));
        fields.extend(luns(choice));
        fields.extend(home_fields(home));
        fields
    }
}

fn home_fields(home @ Home { director, epoch, successors: _, fallbacks }: &Home) -> Vec<Field> {
    let mut fields = Vec::new();
    match director {
        Some(director) => fields.push(field("home", format!("{director} (epoch {epoch})"))),
        None if *epoch > Epoch::default() => fields.push(field("home", format!("none (epoch {epoch})"))),
        None => {}
    }
    let successors: Vec<&str> = home.fit_successors().map(Name::as_str).collect();
    for (label, names) in [("successors", successors), ("fallbacks", fallbacks.iter().map(Name::as_str).collect())] {
        if !names.is_empty() {
            fields.push(field(label, names.join(", ")));
        }
    }
    fields
}

impl Described for FailoverReceipt {
    fn fields(&self) -> Vec<Field> {
        let mut fields = Vec::from_iter(optional("decided_by", &self.decided_by));
        fields.push(field("moves", self.moves.len()));
        fields.extend(self.committed.map(|at| field("committed", at)));
        for step in &self.moves {
            let times = [("carrying", step.carrying), ("announced", step.announced)];
            let seen = times.into_iter().filter_map(|(name, time)| Some((name, time?)));
            fields.extend(seen.map(|(name, time)| field(format!("{}.{name}", step.resource), time)));
            let phases: Vec<String> = step.phases.iter().map(|it| format!("{} {} ms", it.phase, it.ms)).collect();
            if !phases.is_empty() {
                fields.push(field(format!("{}.phases", step.resource), phases.join(", ")));
            }
        }
        fields
    }
}
