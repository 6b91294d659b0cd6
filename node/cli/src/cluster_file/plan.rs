//! The planner: a pure function from the file and the present cluster to steps. The directors put them in order.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use twinrail_proto::domain::Name;

use super::ClusterFile;
use super::calls::Call;
use super::context::{Context, Templates};
use super::entries::{AccessList, Lan, Pool, Qos, San, Secrets, Template};
use super::present::Present;
use super::profiles;
use super::step::{Change, Step, differences, only_in_cluster};

/// Returns all steps or all problems. `secrets` has the secrets of new CHAP users, by SAN.
pub fn plan(
    file: &ClusterFile,
    present: &Present,
    described: &ClusterFile,
    secrets: &BTreeMap<Name, Secrets>,
) -> Result<Vec<Step>, Vec<String>> {
    let file = &super::omitted::complete(file, described);
    let mut pools = file.pool.clone();
    keep(&mut pools, &described.pool);
    let mut planner = Planner { present, described, pools, steps: Vec::new(), problems: Vec::new() };
    planner.resources(file, secrets);
    planner.profiles(file, &merged_templates(file, described));
    if planner.problems.is_empty() { Ok(planner.steps) } else { Err(planner.problems) }
}

/// The templates as they will be after the file is applied.
fn merged_templates(file: &ClusterFile, described: &ClusterFile) -> Templates {
    let mut templates = file.template.clone();
    for (name, before) in &described.template {
        templates.entry(name.clone()).and_modify(|template| template.keep(before)).or_insert_with(|| before.clone());
    }
    templates
}

/// Keeps the named entries that the file does not mention.
fn keep<K: Clone + Ord, T: Clone>(wanted: &mut BTreeMap<K, T>, before: &BTreeMap<K, T>) {
    for (name, value) in before {
        wanted.entry(name.clone()).or_insert_with(|| value.clone());
    }
}

/// What `Section::keep` has added to the entry. A SAN without masks is one from a file without identities.
fn kept_entries(entry: &impl Serialize, completed: &impl Serialize) -> Vec<String> {
    let added = differences("", entry, completed).into_iter().filter(|it| it.field != "mask" || it.before.is_some());
    let keys: BTreeSet<String> = added.map(|it| Vec::from_iter(it.field.split('.').take(2)).join(".")).collect();
    keys.iter().map(|key| only_in_cluster(key)).collect()
}

trait Section: Clone + PartialEq + Serialize {
    const NOUN: &'static str;
    fn keep(&mut self, _before: &Self) {}
}

impl Section for Lan {
    const NOUN: &'static str = "lan";

    fn keep(&mut self, before: &Self) {
        keep(&mut self.uplink, &before.uplink);
    }
}

impl Section for San {
    const NOUN: &'static str = "san";

    fn keep(&mut self, before: &Self) {
        keep(&mut self.uplink, &before.uplink);
        keep(&mut self.disk, &before.disk);
        keep(&mut self.vhba_chap, &before.vhba_chap);
        let shown: Vec<_> = self.mask.iter().map(|it| (it.wwpn, it.lun)).collect();
        self.mask.extend(before.mask.iter().filter(|it| !shown.contains(&(it.wwpn, it.lun))).cloned());
    }
}

impl Section for Pool {
    const NOUN: &'static str = "pool";
}

impl Section for Qos {
    const NOUN: &'static str = "qos";
}

impl Section for AccessList {
    const NOUN: &'static str = "access_list";
}

impl Section for Template {
    const NOUN: &'static str = "template";

    fn keep(&mut self, before: &Self) {
        keep(&mut self.vnic, &before.vnic);
        keep(&mut self.vhba, &before.vhba);
        keep(&mut self.mount, &before.mount);
    }
}

struct Planner<'a> {
    present: &'a Present,
    described: &'a ClusterFile,
    /// The pools as they will be after the file is applied.
    pools: BTreeMap<Name, Pool>,
    steps: Vec<Step>,
    problems: Vec<String>,
}

/// Builds a create or update call, depending on whether the resource exists.
macro_rules! put {
    ($present:expr, $name:expr, $message:expr, $Create:ident, $Update:ident) => {{
        let mut message = $message;
        match $present.get($name) {
            None => Call::$Create($name.to_string(), message),
            Some(present) => {
                message.name.clone_from(&present.name);
                Call::$Update(message)
            }
        }
    }};
}

impl Planner<'_> {
    /// All but the profiles.
    fn resources(&mut self, file: &ClusterFile, secrets: &BTreeMap<Name, Secrets>) {
        let Self { present, described, .. } = *self;
        for (name, lan) in &file.lan {
            let call = |lan: &Lan| Ok(put!(present.lans, name, lan.message(), CreateLan, UpdateLan));
            self.put(name, lan, described.lan.get(name), call);
        }
        for (name, san) in &file.san {
            let secrets = secrets.get(name).cloned().unwrap_or_default();
            let call = |san: &San| Ok(put!(present.sans, name, san.message(secrets), CreateSan, UpdateSan));
            self.put(name, san, described.san.get(name), call);
        }
        for (name, pool) in &file.pool {
            let call = |pool: &Pool| Ok(put!(present.pools, name, pool.message()?, CreatePool, UpdatePool));
            self.put(name, pool, described.pool.get(name), call);
        }
        for (name, qos) in &file.qos {
            let call = |it: &Qos| Ok(put!(present.qos_policies, name, it.message(), CreateQosPolicy, UpdateQosPolicy));
            self.put(name, qos, described.qos.get(name), call);
        }
        for (name, list) in &file.access_list {
            let call = |it: &AccessList| {
                Ok(put!(present.access_lists, name, it.message(), CreateAccessList, UpdateAccessList))
            };
            self.put(name, list, described.access_list.get(name), call);
        }
        for (name, template) in &file.template {
            let call = |it: &Template| Ok(put!(present.templates, name, it.message()?, CreateTemplate, UpdateTemplate));
            self.put(name, template, described.template.get(name), call);
        }
    }

    /// Plans the step for one resource.
    fn put<E: Section>(
        &mut self,
        name: &Name,
        entry: &E,
        before: Option<&E>,
        call: impl FnOnce(&E) -> Result<Call, String>,
    ) {
        let (resource, mut wanted) = (format!("{} {name}", E::NOUN), entry.clone());
        before.into_iter().for_each(|before| wanted.keep(before));
        let drift = kept_entries(entry, &wanted);
        if before == Some(&wanted) {
            return self.steps.push(Step { drift, ..Step::new(resource, Change::Unchanged, Vec::new()) });
        }
        let change = if before.is_some() { Change::Updated } else { Change::Created };
        let differences = before.map(|before| differences("", before, &wanted)).unwrap_or_default();
        match call(&wanted) {
            Ok(call) => self.steps.push(Step { differences, drift, ..Step::new(resource, change, vec![call]) }),
            Err(problem) => self.problems.push(format!("{resource}: {problem}")),
        }
    }

    fn profiles(&mut self, file: &ClusterFile, templates: &Templates) {
        for (name, profile) in &file.profile {
            let before = self.described.profile.get(name);
            let template = before.unwrap_or(profile).template.as_ref();
            let context = Context {
                name,
                wanted: profile,
                before,
                template: template.and_then(|it| templates.get(it)),
                old_template: template.and_then(|it| self.described.template.get(it)),
                pools: &self.pools,
            };
            let step = profiles::step(&context, self.present.profiles.get(name));
            match step {
                Ok(step) => self.steps.push(step),
                Err(problems) => self.problems.extend(problems.iter().map(|it| format!("profile {name}: {it}"))),
            }
        }
    }
}
