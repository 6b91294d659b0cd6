//! Conversion of clients' profiles and adapters into the state machine's input.

use tonic::Status;
use twinrail_proto::domain::{Name, ResourceKind, Revision};
use twinrail_proto::grpc::convert::{
    self, Path, Problems, parse_etag, parse_name, parse_optional_reference, parse_reference, read_application,
    read_description, read_each, read_luns, read_map, read_wwn_source,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{ProfileSpec, VhbaSpec, VnicSpec};

use super::resource::checked;

pub struct Creation {
    pub name: Name,
    pub server: Option<Name>,
    pub spec: ProfileSpec,
    pub omits_on_failure: bool,
}

pub fn read_creation(request: v1::CreateProfileRequest) -> Result<Creation, Status> {
    let v1::CreateProfileRequest {
        profile_id,
        profile,
        listed_only,
        template_macs,
        template_wwns,
        template_addresses,
        server,
        request_id: _,
        validate_only: _,
    } = request;
    let profile = profile.unwrap_or_default();
    let omits_on_failure = profile.on_failure() == v1::OnFailure::Unspecified;
    checked(|problems| {
        let server = parse_optional_reference(ResourceKind::Server, &server, &Path::Root("server"), problems);
        let name = parse_name(&profile_id, &Path::Root("profile_id"), problems);
        let spec = read_profile(profile, &Path::Root("profile"), problems);
        let (macs, wwns) = (Path::Root("template_macs"), Path::Root("template_wwns"));
        let template_macs = read_map(template_macs, &macs, problems, |mac, at, it| it.check(at, mac.parse()));
        let template_wwns = read_map(template_wwns, &wwns, problems, |wwns, at, problems| {
            let wwpn = problems.check(&at.field("wwpn"), wwns.wwpn.parse());
            wwpn.zip(problems.check(&at.field("wwnn"), wwns.wwnn.parse()))
        });
        let template_addresses =
            read_map(template_addresses, &Path::Root("template_addresses"), problems, |list, at, problems| {
                read_each(&list.addresses, &at.field("addresses"), problems)
            })?;
        let (template_macs, template_wwns) = (template_macs?, template_wwns?);
        let spec = ProfileSpec { listed_only, template_macs, template_wwns, template_addresses, ..spec? };
        Some(Creation { name: name?, server: server?, spec, omits_on_failure })
    })
}

/// The profile, the server and the etag of a deployment or move.
pub fn read_target(name: &str, server: &str, etag: &str) -> Result<(Name, Name, Option<Revision>), Status> {
    checked(|problems| {
        let profile = parse_reference(ResourceKind::Profile, name, &Path::Root("name"), problems);
        let server = parse_reference(ResourceKind::Server, server, &Path::Root("server"), problems);
        let if_match = parse_etag(etag, &Path::Root("etag"), problems);
        Some((profile?, server?, if_match?))
    })
}

fn read_profile(message: v1::Profile, at: &Path<'_>, problems: &mut Problems) -> Option<ProfileSpec> {
    let description = read_description(&message.description, at, problems);
    let application = read_application(&message, at, problems);
    let template = parse_optional_reference(ResourceKind::Template, &message.template, &at.field("template"), problems);
    let vnics = read_map(message.vnics, &at.field("vnics"), problems, read_vnic);
    let vhbas = read_map(message.vhbas, &at.field("vhbas"), problems, read_vhba);
    Some(ProfileSpec {
        template: template?,
        vnics: vnics?,
        vhbas: vhbas?,
        application: application?,
        description: description?,
        ..ProfileSpec::default()
    })
}

pub fn read_vnic(message: v1::Vnic, at: &Path<'_>, problems: &mut Problems) -> Option<VnicSpec> {
    let addresses = read_each(&message.addresses, &at.field("addresses"), problems);
    let device_name = Some(message.device_name.clone()).filter(|it| !it.is_empty());
    let (settings, mac) = convert::read_vnic(message, at, problems)?;
    Some(VnicSpec { settings, mac, addresses: addresses?, device_name })
}

pub fn read_vhba(message: v1::Vhba, at: &Path<'_>, problems: &mut Problems) -> Option<VhbaSpec> {
    let v1::Vhba {
        initiator_name: _,
        name: _,
        adapter_id: _,
        wwpn: _,
        wwnn: _,
        wwn_source,
        san,
        qos_policy,
        home: _,
        etag: _,
        device: _,
        lun_mask,
        boot_lun,
        shared_luns,
        session: _,
        luns: _,
        path: _,
    } = message;
    let luns = read_luns(&lun_mask, boot_lun, &shared_luns, at, problems);
    let wwn = read_wwn_source(wwn_source, at, problems);
    let san = parse_reference(ResourceKind::San, &san, &at.field("san"), problems);
    let qos = parse_optional_reference(ResourceKind::QosPolicy, &qos_policy, &at.field("qos_policy"), problems);
    Some(VhbaSpec { san: san?, qos: qos?, wwn: wwn?, luns: luns? })
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{
        AdapterId, Binding, BindingPhase, Epoch, Home, LunChoice, MacSource, Mtu, Name, Profile, Vhba, VlanId,
        VlanMode, Vnic, VnicSettings, WwnSource,
    };
    use twinrail_proto::grpc::convert::{Stamp, write_profile};

    use super::*;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn profile() -> Profile {
        let home =
            Home { director: Some(name("d1")), epoch: Epoch(3), successors: vec![name("d2")], fallbacks: vec![] };
        let vnic = Vnic {
            name: name("eth0"),
            id: AdapterId(1),
            addresses: Vec::new(),
            device_name: None,
            mac: "02:00:00:00:00:01".parse().unwrap(),
            mac_source: MacSource::Pool(name("macs")),
            settings: VnicSettings {
                vlan: VlanMode::Access(VlanId::new(10).unwrap()),
                mtu: Mtu::new(9000).unwrap(),
                qos: Some(name("gold")),
                ..VnicSettings::on(name("prod"))
            },
            home: home.clone(),
        };
        let (wwpn, wwnn) = ("5001438000000001".parse().unwrap(), "5001438000000002".parse().unwrap());
        let wwn_source = WwnSource::Fixed { wwpn, wwnn };
        let vhba = Vhba {
            name: name("hba0"),
            id: AdapterId(2),
            wwpn,
            wwnn,
            wwn_source,
            san: name("array"),
            qos: None,
            luns: LunChoice::default(),
            home,
        };
        Profile {
            name: name("web-1"),
            template: Some(name("web")),
            application: Default::default(),
            last_move: None,
            service_state: Default::default(),
            volumes: Vec::new(),
            lun_records: Vec::new(),
            local_name: None,
            vnics: [(name("eth0"), vnic)].into(),
            vhbas: [(name("hba0"), vhba)].into(),
            binding: Some(Binding {
                claims: Default::default(),
                former_machine: None,
                displaced_from: Vec::new(),
                server: name("s1"),
                phase: BindingPhase::Active,
                renamed: Default::default(),
                since: None,
                pending: None,
                prepared: None,
            }),
            description: Default::default(),
            storage: Default::default(),
        }
    }

    /// What a client read of a profile and sends back asks for the same profile: identities, homes and binding are output.
    #[test]
    fn what_was_read_can_be_sent_back() {
        let profile = profile();
        let (vnic, vhba) = (&profile.vnics[&name("eth0")], &profile.vhbas[&name("hba0")]);
        let vnic_spec = VnicSpec::new(vnic.settings.clone(), vnic.mac_source.clone());
        let vhba_spec =
            VhbaSpec { san: vhba.san.clone(), qos: None, wwn: vhba.wwn_source.clone(), luns: LunChoice::default() };
        let expected = ProfileSpec {
            template: Some(name("web")),
            vnics: [(name("eth0"), vnic_spec)].into(),
            vhbas: [(name("hba0"), vhba_spec)].into(),
            ..ProfileSpec::default()
        };
        let mut problems = Problems::default();
        let spec = read_profile(write_profile(&profile, Stamp::default()), &Path::Root("profile"), &mut problems);
        assert_eq!(problems.finish(spec), Ok(expected));
    }

    #[test]
    fn wrong_fields_are_named_from_the_request_down() {
        let vnic = v1::Vnic {
            mtu: Some(100),
            mac_source: Some(v1::vnic::MacSource::FixedMac("01:00:00:00:00:00".into())),
            ..Default::default()
        };
        let message = v1::Profile {
            template: "web".into(),
            vnics: [("eth0".into(), vnic)].into(),
            vhbas: [("hba0".into(), v1::Vhba::default())].into(),
            ..Default::default()
        };
        let mut problems = Problems::default();
        let spec = read_profile(message, &Path::Root("profile"), &mut problems);
        let errors = problems.finish(spec).unwrap_err();
        let fields: Vec<&str> = errors.iter().map(|error| error.field.as_str()).collect();
        assert_eq!(
            fields,
            [
                "profile.template",
                "profile.vnics[eth0].fixed_mac",
                "profile.vnics[eth0].lan",
                "profile.vnics[eth0].mtu",
                "profile.vhbas[hba0].wwn_pool",
                "profile.vhbas[hba0].san"
            ]
        );
    }
}
