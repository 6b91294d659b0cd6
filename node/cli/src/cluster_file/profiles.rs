//! Steps for profiles: a new profile gets the file's identities; an existing one is changed where it differs.

use std::collections::BTreeMap;

use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1;

use super::adapters::Adapter;
use super::calls::Call;
use super::context::{Context, Edits};
use super::entries::{Profile, Template, Vhba, Vnic};
use super::format::{fields, inline};
use super::step::{Change, Difference, Step, differences, only_in_cluster};
use super::{addresses, applications};

/// `present` is the existing profile as an API message.
pub fn step(context: &Context<'_>, present: Option<&v1::Profile>) -> Result<Step, Vec<String>> {
    let (mut edits, mut later) = (Edits::default(), Edits::default());
    let wanted = &addresses::resolve(context, &mut later);
    match context.before.zip(present) {
        Some(before) => update(context, wanted, before, &mut edits),
        None => create(context, wanted, &mut edits),
    }
    applications::plan(context, &mut later);
    let calls = [edits.calls, later.calls].concat();
    let (change, differences) = match context.before {
        None => (Change::Created, Vec::new()),
        Some(_) if calls.is_empty() => (Change::Unchanged, Vec::new()),
        Some(_) => (Change::Updated, [edits.differences, later.differences].concat()),
    };
    let step =
        Step { differences, drift: drift(context), ..Step::new(format!("profile {}", context.name), change, calls) };
    let problems = [edits.problems, later.problems].concat();
    if problems.is_empty() { Ok(step) } else { Err(problems) }
}

/// The adapters and mounts of an existing profile that neither its entry nor its template accounts for.
fn drift(context: &Context<'_>) -> Vec<String> {
    let Some(before) = context.before else { return Vec::new() };
    let template = context.template.filter(|_| !context.is_listed_only());
    let is_listed = |name: &Name| {
        context.wanted.mount.contains_key(name) || template.is_some_and(|template| template.mount.contains_key(name))
    };
    let mounts = before.mount.keys().filter(|name| !is_listed(name)).map(|name| format!("mount.{name}"));
    let vnics = unlisted::<Vnic>(before, context.wanted, template);
    let vhbas = unlisted::<Vhba>(before, context.wanted, template);
    vnics.into_iter().chain(vhbas).chain(mounts).map(|key| only_in_cluster(&key)).collect()
}

fn unlisted<A: Adapter>(before: &Profile, wanted: &Profile, template: Option<&Template>) -> Vec<String> {
    let lists = [A::of_profile(wanted).as_ref(), template.map(A::of_template)];
    let present = A::of_profile(before).iter().flat_map(BTreeMap::keys);
    let unlisted = present.filter(|name| !lists.iter().flatten().any(|list| list.contains_key(*name)));
    unlisted.map(|name| format!("{}.{name}", A::NOUN)).collect()
}

/// From a copied template the profile gets the adapters that the file lists, or all if there is no list. An updating
/// template gives its own adapters, with the file's identities.
fn create(context: &Context<'_>, profile: &Profile, edits: &mut Edits) {
    let (mut own, mut ruled) = (profile.clone(), Profile::default());
    if let Some(template) = context.updating() {
        part_ruled::<Vnic>(template, &mut own, &mut ruled, &mut edits.problems);
        part_ruled::<Vhba>(template, &mut own, &mut ruled, &mut edits.problems);
    }
    let macs = ruled.vnic.iter().flatten().filter_map(|(name, it)| Some((name.to_string(), it.mac?.to_string())));
    let wwns = ruled.vhba.iter().flatten().filter_map(|(name, it)| {
        let (wwpn, wwnn) = (it.wwpn?.to_string(), it.wwnn?.to_string());
        Some((name.to_string(), v1::FixedWwns { wwpn, wwnn }))
    });
    match own.message() {
        Ok(message) => edits.calls.push(Call::CreateProfile(Box::new(v1::CreateProfileRequest {
            profile_id: context.name.to_string(),
            profile: Some(message),
            listed_only: context.is_listed_only(),
            template_macs: macs.collect(),
            template_wwns: wwns.collect(),
            ..Default::default()
        }))),
        Err(problem) => edits.problems.push(problem),
    }
}

fn part_ruled<A: Adapter>(template: &Template, own: &mut Profile, ruled: &mut Profile, problems: &mut Vec<String>) {
    let all = A::of_profile_mut(own).take().unwrap_or_default();
    let (of_template, beside): (BTreeMap<_, _>, _) =
        all.into_iter().partition(|(it, _)| A::of_template(template).contains_key(it));
    problems.extend(of_template.iter().filter_map(|(adapter, wanted)| says_too_much(adapter, wanted)));
    (*A::of_profile_mut(own), *A::of_profile_mut(ruled)) = (Some(beside), Some(of_template));
}

fn says_too_much<A: Adapter>(adapter: &Name, wanted: &A) -> Option<String> {
    let problem = "is managed by an updating template, so only its identity can be set here; change the template";
    (wanted.identity() != *wanted).then(|| format!("{}.{adapter} {problem}", A::NOUN))
}

/// `before` is the existing profile, in the file's representation and as an API message.
fn update(context: &Context<'_>, wanted: &Profile, before: (&Profile, &v1::Profile), edits: &mut Edits) {
    if wanted.template.is_some() && wanted.template != before.0.template {
        let made = before.0.template.as_ref().map_or("no template".to_owned(), |it| format!("template '{it}'"));
        edits
            .problems
            .push(format!("template: cannot be changed (the profile was created with {made}); create a new profile"));
    }
    let mut update = Update { name: context.name, wanted, before, template: context.updating(), edits };
    update.compare::<Vnic>();
    update.compare::<Vhba>();
}

struct Update<'a> {
    name: &'a Name,
    wanted: &'a Profile,
    before: (&'a Profile, &'a v1::Profile),
    /// The profile's updating template, if any.
    template: Option<&'a Template>,
    edits: &'a mut Edits,
}

impl Update<'_> {
    fn compare<A: Adapter>(&mut self) {
        for (adapter, wanted) in A::of_profile(self.wanted).iter().flatten() {
            let before = A::of_profile(self.before.0).as_ref().and_then(|it| it.get(adapter));
            let ruled = self.template.is_some_and(|it| A::of_template(it).contains_key(adapter));
            if ruled {
                self.edits
                    .problems
                    .extend(says_too_much(adapter, wanted).or_else(|| gets_another(adapter, wanted, before)));
            } else if let Err(problem) = self.change(adapter, wanted, before) {
                self.edits.problems.push(format!("{}.{adapter}: {problem}", A::NOUN));
            }
        }
    }

    fn change<A: Adapter>(&mut self, adapter: &Name, wanted: &A, before: Option<&A>) -> Result<(), String> {
        let field = format!("{}.{adapter}", A::NOUN);
        let Some(present) = before else {
            let value = fields(wanted).collect::<serde_json::Map<_, _>>().into();
            self.edits.differences.push(Difference { field, before: None, after: Some(inline(&value)) });
            self.edits.calls.push(wanted.create(self.name, adapter)?);
            return Ok(());
        };
        let seen = present.in_words_of(wanted);
        if seen != *wanted {
            let kept = wanted.keeps_identity_of(present).then_some(self.before.1);
            self.edits.differences.extend(differences(&field, &seen, wanted));
            self.edits.calls.push(wanted.update(self.name, adapter, kept)?);
        }
        Ok(())
    }
}

/// Rejects an identity change for an adapter managed by an updating template.
fn gets_another<A: Adapter>(adapter: &Name, wanted: &A, before: Option<&A>) -> Option<String> {
    let has = match before {
        Some(before) if before.in_words_of(wanted).identity() == *wanted => return None,
        Some(before) => format!("has {}", before.addresses().join(" and ")),
        None if *wanted == A::default() => return None,
        None => "is being added by this file".to_owned(),
    };
    let (field, addresses) = (format!("{}.{adapter}", A::NOUN), wanted.addresses().join(" and "));
    let way_out = match before {
        Some(_) => "",
        None => "; remove the address from the file (a recently deleted adapter regains its previous address)",
    };
    Some(format!("cannot assign {addresses} to {field}: it {has} and is managed by an updating template{way_out}"))
}
