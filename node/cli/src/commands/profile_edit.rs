//! `profile create` and `profile update`.

use clap::Args;
use tonic::Code;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::convert::{HasApplication, Path, Problems, read_application, vhba_like, vnic_like};
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use super::adapter::ATTEMPTS;
use super::application::ApplicationOptions;
use super::description::DescriptionOption;
use super::settle::{Change, follow, get};
use super::task::await_volumes;
use super::verbs::present;
use super::vhba::VhbaWords;
use super::vnic::VnicWords;
use crate::Precondition;
use crate::failure::Failure;
use crate::session::{Session, submit};
use crate::spec::{by_name, each};
use crate::text::{full, full_or_nothing, short};

#[derive(Args, Debug)]
pub struct NewProfile {
    /// Name of the new profile.
    name: String,
    /// Template to create the profile from.
    #[arg(long)]
    template: Option<String>,
    /// Add a vNIC, as NAME,lan=LAN,mac-pool=POOL (repeatable). The only LAN or pool is the default.
    ///
    /// The vNIC is in addition to those of the template. For a fixed address, replace mac-pool with mac=MAC. Optional
    /// keys: vlan=ID or trunk=ID+ID, mtu=BYTES, qos=POLICY, allow-macs=MAC+MAC or allow-macs=any,
    /// address=IP/LENGTH+IP/LENGTH, ip-pool=POOL+POOL, route=default@GATEWAY+SUBNET@GATEWAY, device-name=NAME.
    #[arg(long)]
    vnic: Vec<VnicWords>,
    /// Add a vHBA, as NAME,san=SAN,wwn-pool=POOL (repeatable). The only SAN or pool is the default.
    ///
    /// The vHBA is in addition to those of the template. For fixed WWNs, replace wwn-pool with wwpn=WWN,wwnn=WWN.
    /// Optional keys: luns=LUN+LUN, boot-lun=LUN, shared-luns=LUN+LUN, qos=POLICY.
    #[arg(long)]
    vhba: Vec<VhbaWords>,
    #[command(flatten)]
    application: ApplicationOptions,
    #[command(flatten)]
    description: DescriptionOption,
}

#[derive(Args, Debug)]
pub struct ProfileChange {
    /// Name of the profile.
    name: String,
    #[command(flatten)]
    application: ApplicationOptions,
    #[command(flatten)]
    precondition: Precondition,
    /// Wait until the change has taken effect on the profile's server.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    description: DescriptionOption,
}

impl NewProfile {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let (vnics, vhbas) = (each(&self.vnic, VnicWords::vnic)?, each(&self.vhba, VhbaWords::vhba)?);
        let (vnics, vhbas) = (by_name("--vnic", vnics)?, by_name("--vhba", vhbas)?);
        let template = full_or_nothing(ResourceKind::Template, self.template.as_deref());
        let mut profile = v1::Profile { template, vnics, vhbas, ..Default::default() };
        self.description.write_into(&mut profile.description);
        let (profile, listed_only) = match self.template.filter(|_| self.application.removes_settings()) {
            Some(template) => without_inherited(profile, present(session, &template).await?, &self.application)?,
            None => (self.application.apply_to(profile)?, false),
        };
        let request = v1::CreateProfileRequest {
            profile_id: self.name,
            profile: Some(profile),
            listed_only,
            request_id: session.request_id().to_owned(),
            validate_only: session.dry_run(),
            ..Default::default()
        };
        let response = submit!(session, profiles.create_profile(request))?;
        await_volumes(session, response.outcome.as_ref()).await?;
        session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), "created");
        Ok(())
    }
}

/// CreateProfile can only add to a template, so the client copies the template to omit some of its settings. Returns
/// the profile and the request's `listed_only`.
fn without_inherited(
    profile: v1::Profile,
    template: v1::Template,
    options: &ApplicationOptions,
) -> Result<(v1::Profile, bool), Failure> {
    let mut inherited = profile.with_application(template.application_fields());
    if template.mode() == v1::TemplateMode::Updating && template.on_failure() == v1::OnFailure::Nothing {
        inherited.set_on_failure(v1::OnFailure::Unspecified);
    }
    let mut profile = options.apply_to(inherited)?;
    if template.mode() == v1::TemplateMode::Updating {
        let is_complete = has_all_settings(&profile, &template);
        let name = short(&template.name);
        let problem = format!("cannot omit a setting of the updating template '{name}'; change the template instead");
        return if is_complete { Ok((profile, false)) } else { Err(Failure::Stopped(problem)) };
    }
    let vnic = |it: v1::VnicTemplate| vnic_like(it.clone(), Some(v1::vnic::MacSource::MacPool(it.mac_pool)));
    let vhba = |it: v1::VhbaTemplate| vhba_like(it.clone(), Some(v1::vhba::WwnSource::WwnPool(it.wwn_pool)));
    let vnics = template.vnics.into_iter().map(|(name, it)| (name, vnic(it)));
    let vhbas = template.vhbas.into_iter().map(|(name, it)| (name, vhba(it)));
    profile.vnics = by_name("--vnic with --template", vnics.chain(profile.vnics))?;
    profile.vhbas = by_name("--vhba with --template", vhbas.chain(profile.vhbas))?;
    Ok((profile, true))
}

/// Whether the profile has a value for each setting of the template. The director refuses an invalid profile anyway.
pub(super) fn has_all_settings(profile: &v1::Profile, template: &v1::Template) -> bool {
    let mut problems = Problems::default();
    let own = read_application(profile, &Path::Root("profile"), &mut problems);
    let inherited = read_application(template, &Path::Root("template"), &mut problems);
    inherited.zip(own).is_none_or(|(inherited, own)| inherited.without(&own).is_empty())
}

impl ProfileChange {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let (name, etag) = (full(ResourceKind::Profile, &self.name), self.precondition.etag());
        let mut attempts = 0..ATTEMPTS;
        let mut response = loop {
            match update(session, &name, &self.application, &self.description, &etag).await {
                Err(Failure::Refused(status))
                    if status.code() == Code::Aborted && etag.is_empty() && attempts.next().is_some() => {}
                result => break result?,
            }
        };
        await_volumes(session, response.outcome.as_ref()).await?;
        if follow(session, &name, Change::Settings, self.wait).await? {
            response.profile = get(session, &name, false).await.ok().or(response.profile);
        }
        session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), "updated");
        Ok(())
    }
}

/// If `etag` is empty, uses the etag of the profile as read.
async fn update(
    session: &Session,
    name: &str,
    options: &ApplicationOptions,
    description: &DescriptionOption,
    etag: &str,
) -> Result<v1::UpdateProfileResponse, Failure> {
    let present = get(session, name, false).await?;
    let mut profile = options.apply_to(present.clone())?;
    description.write_into(&mut profile.description);
    let update_mask = Some(changes(&present, &profile));
    if !etag.is_empty() {
        profile.etag = etag.to_owned();
    }
    let (request_id, validate_only, force) = (session.request_id().to_owned(), session.dry_run(), session.force());
    let request = v1::UpdateProfileRequest { profile: Some(profile), update_mask, request_id, validate_only, force };
    submit!(session, profiles.update_profile(request))
}

#[cfg(test)]
mod tests {
    use super::super::application::tests::options;
    use super::*;

    #[test]
    fn only_a_copied_template_lets_a_profile_omit_its_service() {
        let vnics = [("eth0".to_owned(), v1::VnicTemplate::default())].into();
        let template = options("--service web --on-server-loss stay --spare-label rack=r1")
            .apply_to(v1::Template { vnics, ..Default::default() })
            .unwrap();
        let create = |mode: v1::TemplateMode, line| {
            let template = v1::Template { mode: mode.into(), ..template.clone() };
            without_inherited(v1::Profile::default(), template, &options(line))
        };
        let (profile, listed_only) = create(v1::TemplateMode::Initial, "--no-service").unwrap();
        assert!(listed_only && profile.service.is_empty());
        assert_eq!((profile.vnics.len(), profile.spare_labels.len()), (1, 1));
        assert!(matches!(create(v1::TemplateMode::Updating, "--no-service"), Err(Failure::Stopped(_))));
        assert!(!create(v1::TemplateMode::Updating, "--on-server-loss stay").unwrap().1);
    }
}
