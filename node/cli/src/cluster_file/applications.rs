//! Plans a profile's description, mounts, service and other settings.
//!
//! * The profile of an updating template has the template's settings plus those of its entry.
//! * An entry that names a copied template and lists no adapters inherits, and later keeps, the settings that it omits.
//! * Every other entry is complete, except that mounts which it omits are kept.

use twinrail_proto::domain::{Application, Name, ResourceKind, StatedSettings};
use twinrail_proto::grpc::convert::{HasApplication, resource_name, write_application};
use twinrail_proto::grpc::v1;

use super::calls::Call;
use super::context::{Context, Edits};
use super::entries::{Profile, Template};
use super::step::differences;

pub fn plan(context: &Context<'_>, edits: &mut Edits) {
    let before = before(context);
    let after = after(context, before.clone());
    edits.problems.extend(context.updating().into_iter().flat_map(|it| conflicts(&it.application(), &after)));
    edits.problems.extend(missing_vhbas(context));
    let entry = |application: &Application, source: &Profile| {
        Profile { description: source.description.clone(), ..Default::default() }.with_application(application.clone())
    };
    let old = entry(&before, context.before.unwrap_or(context.wanted));
    let new = entry(&after, context.wanted);
    if old != new {
        edits.differences.extend(differences("", &old, &new));
        let name = resource_name(ResourceKind::Profile, context.name);
        let profile = v1::Profile { name, description: new.description, ..Default::default() };
        edits.calls.push(Call::UpdateProfile(Box::new(profile.with_application(write_application(&after)))));
    }
}

/// The settings once the template is updated and the profile is created.
fn before(context: &Context<'_>) -> Application {
    let Some(present) = context.before else {
        let inherited = context.template.filter(|_| !context.is_listed_only()).map(Template::application);
        return inherited.unwrap_or_default().with(&context.wanted.application());
    };
    match context.old_template.zip(context.updating()) {
        Some((old, new)) => present.application().without(&old.application()).with(&new.application()),
        None => present.application(),
    }
}

fn after(context: &Context<'_>, before: Application) -> Application {
    let base = match context.updating() {
        Some(template) => Application { mounts: before.mounts, ..template.application() },
        None if context.template.is_some() && !context.is_listed_only() => before,
        None => Application { mounts: before.mounts, ..Default::default() },
    };
    let wanted = context.wanted;
    let after = base.with(&wanted.application());
    // A default that the entry states, such as `maintenance = false`, overrides an inherited value.
    // A list, even an empty one, only adds to the inherited list.
    let settings = StatedSettings { after: None, ..wanted.stated() }.over(after.settings);
    Application { on_server_loss: wanted.on_server_loss.unwrap_or(after.on_server_loss), settings, ..after }
}

fn conflicts(template: &Application, profile: &Application) -> Vec<String> {
    let entry = |it| Profile::default().with_application(it);
    let keys = differences("", &entry(profile.clone()), &entry(profile.clone().with(template)));
    keys.iter().map(|it| format!("{} is set by an updating template; change the template", it.field)).collect()
}

fn missing_vhbas(context: &Context<'_>) -> Vec<String> {
    let inherited =
        context.updating().or(context.template.filter(|_| context.before.is_none() && !context.is_listed_only()));
    let own = [Some(context.wanted), context.before].into_iter().flatten().flat_map(|it| &it.vhba);
    let vhbas: Vec<&Name> = own.chain(inherited.map(|it| &it.vhba)).flat_map(|it| it.keys()).collect();
    let missing = context.wanted.mount.iter().filter(|(_, it)| !vhbas.contains(&&it.0.vhba));
    missing.map(|(name, it)| format!("mount.{name}.vhba: the profile has no vHBA '{}'", it.0.vhba)).collect()
}
