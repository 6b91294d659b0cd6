use twinrail_proto::domain::{
    Binding, Home, IscsiPort, LunChoice, MacAddress, MacSource, Mtu, SanDigests, VlanId, VnicSettings, Wwn, WwnSource,
};

use super::*;

fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

fn lun(number: u32) -> LunNumber {
    LunNumber::new(number).unwrap()
}

fn trunk(vlans: &[u32]) -> VlanMode {
    VlanMode::Trunk(vlans.iter().map(|it| VlanId::try_from(*it).unwrap()).collect())
}

/// On s1, with vNIC 1 and vHBA 2.
fn running() -> Profile {
    let mac = MacAddress::from_u64(0x0200_0000_0001).unwrap();
    let settings = VnicSettings { vlan: trunk(&[10]), ..VnicSettings::on(name("prod")) };
    let (mac_source, home) = (MacSource::Fixed(mac), Home::default());
    let (addresses, device_name) = Default::default();
    let vnic = Vnic {
        name: name("eth0"),
        id: AdapterId(1),
        mac,
        mac_source,
        settings,
        home: home.clone(),
        addresses,
        device_name,
    };
    let [wwpn, wwnn] = [1, 2].map(|it| Wwn::new(0x5001_4380_0000_0000 + it).unwrap());
    let (wwn_source, luns) =
        (WwnSource::Fixed { wwpn, wwnn }, LunChoice { mask: [lun(1), lun(2)].into(), ..LunChoice::default() });
    let vhba =
        Vhba { name: name("hba0"), id: AdapterId(2), wwpn, wwnn, wwn_source, san: name("a"), qos: None, luns, home };
    let (phase, renamed) = (BindingPhase::Active, Default::default());
    Profile {
        name: name("db"),
        template: None,
        application: Default::default(),
        last_move: None,
        service_state: Default::default(),
        volumes: Vec::new(),
        lun_records: Vec::new(),
        local_name: None,
        vnics: [(name("eth0"), vnic)].into(),
        vhbas: [(name("hba0"), vhba)].into(),
        binding: Some(Binding { phase, renamed, ..Binding::active(name("s1"), None) }),
        description: Default::default(),
        storage: Default::default(),
    }
}

/// The reasons, and for each vHBA that loses disks the LUNs that it keeps.
fn summary(server: &OnServer) -> (Vec<Reason>, Vec<Vec<u32>>) {
    (server.stops.iter().map(|it| it.1).collect(), server.disks.iter().map(|it| it.kept_luns.clone()).collect())
}

fn after(edit: impl FnOnce(&mut Vnic, &mut Vhba)) -> (Vec<Reason>, Vec<Vec<u32>>) {
    let (mut changed, mut impact) = (running(), Impact::default());
    edit(changed.vnics.get_mut(&name("eth0")).unwrap(), changed.vhbas.get_mut(&name("hba0")).unwrap());
    impact.profile(&running(), &changed);
    summary(&impact.servers[&name("s1")])
}

#[test]
fn changes_that_only_add_disrupt_nothing() {
    let nothing = (vec![], vec![]);
    assert_eq!(after(|vnic, _| vnic.settings.vlan = trunk(&[10, 20])), nothing);
    assert_eq!(after(|vnic, _| vnic.settings.mtu = Mtu::try_from(9000_u32).unwrap()), nothing);
    assert_eq!(after(|vnic, vhba| (vnic.settings.qos, vhba.qos) = (Some(name("q")), Some(name("q")))), nothing);
    assert_eq!(after(|_, vhba| vhba.luns.mask.clear()), nothing);
    assert_eq!(after(|_, vhba| _ = vhba.luns.mask.insert(lun(3))), nothing);
}

#[test]
fn changes_that_take_something_away_are_listed() {
    let changed = (vec![Reason::VnicChanged], vec![]);
    assert_eq!(after(|vnic, _| vnic.settings.vlan = trunk(&[20])), changed);
    assert_eq!(after(|vnic, _| vnic.settings.lan = name("test")), changed);
    assert_eq!(after(|vnic, _| vnic.settings.mtu = Mtu::try_from(1400_u32).unwrap()), changed);
    assert_eq!(after(|_, vhba| vhba.luns.mask = [lun(2)].into()), (vec![Reason::LunsRemoved], vec![vec![2]]));
    let removed = (vec![Reason::AdapterRemoved], vec![vec![]]);
    assert_eq!(after(|_, vhba| vhba.san = name("b")), removed);
    assert_eq!(after(|_, vhba| vhba.wwpn = vhba.wwnn), removed);
}

#[test]
fn a_move_stops_nothing_but_takes_the_disks_and_needs_a_target() {
    let server = &Impact::of_release(&running(), Some(&name("s2"))).servers[&name("s1")];
    assert_eq!(summary(server), (vec![], vec![vec![]]));
    assert_eq!(server.moves, Some(Move::of(&running(), &name("s2"))));
    assert_eq!(Impact::of_release(&Profile { binding: None, ..running() }, None), Impact::default());
}

#[test]
fn a_change_of_a_san_takes_disks_away_only_if_it_leads_to_other_ones() {
    let vhba = &running().vhbas[&name("hba0")];
    let change = |before: &SanKind, after: &SanKind| {
        let mut server = OnServer::default();
        server.san_change(vhba, &name("d1"), before, after);
        summary(&server)
    };
    let array = |portals: &[u8], target: &str, header| {
        let portals = portals.iter().map(|it| ([192, 0, 2, *it], 3260).into()).collect();
        let login = IscsiLogin { digests: SanDigests { header, data: false }, ..Default::default() };
        SanKind::Iscsi { ports: [(name("d1"), IscsiPort { portals, target: target.into() })].into(), login }
    };
    let (before, new_login) = (array(&[1], "iqn.a", false), (vec![Reason::SanLoginChanged], vec![]));
    assert_eq!(change(&before, &array(&[1, 2], "iqn.a", false)), (vec![], vec![]));
    assert_eq!(change(&before, &array(&[2], "iqn.a", false)), new_login);
    assert_eq!(change(&before, &array(&[1], "iqn.a", true)), new_login);
    assert_eq!(change(&before, &array(&[1], "iqn.b", false)), (vec![Reason::LunsRemoved], vec![vec![]]));
    let files = |disks: &[&str]| {
        let luns = (1..).zip(disks).map(|(number, disk)| (lun(number), name(disk))).collect();
        let files = SanFiles { masks: [(vhba.wwpn, luns)].into(), ..Default::default() };
        SanKind::Files { director: name("d1"), folder: "/san".into(), files }
    };
    assert_eq!(change(&files(&["a"]), &files(&["a", "b"])), (vec![], vec![]));
    assert_eq!(change(&files(&["a", "b"]), &files(&["a", "c"])), (vec![Reason::LunsRemoved], vec![vec![1]]));
}
