//! The initial cluster of a world: founded, with servers and profiles, but without homes yet.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    AdminState, Application, Director, DirectorId, DirectorRole, Lan, LunChoice, MacAddress, Name, OnFailure,
    OnServerLoss, Pool, PoolRanges, RailAddresses, RestartLimit, Revision, SanPort, SanSpec, Server, Settings, Timing,
    Wwn, WwnSource,
};
use twinrail_raft_store::state::{Command, Operation, ProfileSpec, State, VhbaSpec, Vocabulary};

use crate::sim::client::{REGISTERS, register, set_grace, vnic_name, vnic_spec};
use crate::sim::consensus::{Durable, Log, Snapshot};
use crate::sim::context::Names;
use crate::sim::director::encode;
use crate::sim::params::{LAN, Params, SAN, SERVER_LOST_AFTER, SERVICE};
use crate::sim::queue::MILLI;

/// So many MACs beyond those that the profiles need: few, so that they are soon used again.
const SPARE_MACS: u64 = 2;

/// What every director's disk holds.
pub fn durable(params: &Params, names: &Names) -> Durable {
    let mut state = State::default();
    let mut index = 0;
    for operation in operations(params, names) {
        index += 1;
        let command = Command {
            request_id: None,
            at: 1,
            actor: "setup".to_owned(),
            intent: 0,
            rules: Command::NEWEST_RULES,
            premise: None,
            operation,
        };
        state.apply(Revision(index), &command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }
    let mut log = Log::default();
    log.compact(Snapshot { index, term: 0, state: encode(&state) });
    Durable { log, ..Durable::default() }
}

fn name(text: &str) -> Name {
    text.parse().expect("a name")
}

fn operations(params: &Params, names: &Names) -> Vec<Operation> {
    let mut operations = vec![Operation::Found { cluster: "sim".to_owned() }];
    operations.extend(
        (0u8..).zip(&names.directors).map(|(it, name)| Operation::CreateDirector(director(it, name, params, names))),
    );
    operations.extend((0u8..).zip(&names.servers).map(|(it, name)| Operation::CreateServer(server(it, name, params))));
    let uplinks: BTreeMap<Name, String> = names.directors.iter().map(|it| (it.clone(), "lan0".to_owned())).collect();
    operations.push(Operation::CreateLan(Lan {
        name: name(LAN),
        uplinks,
        port_mbps: None,
        limits: Default::default(),
        description: Default::default(),
    }));
    let port: SanPort = "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array".parse().expect("a port");
    let uplinks: BTreeMap<Name, SanPort> = names.directors.iter().map(|it| (it.clone(), port.clone())).collect();
    operations.push(Operation::CreateSan(SanSpec::plain(name(SAN), uplinks)));
    let macs = u64::from(params.profiles) + SPARE_MACS;
    operations.push(pool(params, "macs", PoolRanges::Mac(vec![(mac(1), mac(macs))])));
    let wwns = 2 * u64::from(params.profiles);
    operations.push(pool(params, "wwns", PoolRanges::Wwn(vec![(wwn(1), wwn(wwns))])));
    operations.extend((0..REGISTERS).map(|it| Operation::CreateQosPolicy(register(it, 1))));
    for number in 0..params.profiles {
        let profile = name(&format!("p{number}"));
        let server = names.servers[usize::from(number % params.ordinary_servers())].clone();
        operations.push(Operation::CreateProfile { name: profile.clone(), spec: profile_spec(number, params) });
        operations.push(Operation::BindProfile { profile, server, homes: Vec::new(), if_match: None });
    }
    if params.has_spares() {
        let (timing, server_lost_after_ms) = (Timing::default(), Some(SERVER_LOST_AFTER / MILLI));
        operations.push(Operation::SetTiming {
            timing,
            if_unset: false,
            before: None,
            server_lost_after_ms,
            quorum_grace: None,
        });
    }
    let has_grace = !params.grace.is_none();
    operations.extend((params.services || params.compact || has_grace).then_some(Operation::Finalize {
        level: Vocabulary::NEWEST.0,
        luns: Vec::new(),
        quorum_grace: None,
    }));
    operations.extend(has_grace.then(|| set_grace(params.grace)));
    operations
}

fn director(number: u8, name: &Name, params: &Params, names: &Names) -> Director {
    let actives = params.directors - params.spares - params.witnesses;
    let role = match number {
        it if it < actives => DirectorRole::Active,
        it if it < actives + params.spares => DirectorRole::Spare,
        _ => DirectorRole::Witness,
    };
    Director {
        name: name.clone(),
        id: DirectorId(u64::from(number) + 1),
        role,
        admin_state: AdminState::Enabled,
        rails: rails(number + 1),
        api_address: format!("{name}:7400"),
        store_id: None,
        server: names.servers.get(usize::from(number)).filter(|_| params.compact).cloned(),
        labels: Default::default(),
        rail_mbps: None,
        description: Default::default(),
    }
}

fn server(number: u8, name: &Name, params: &Params) -> Server {
    let (machine_id, rails) = (Some(format!("machine-{name}")), Some(rails(number + 101)));
    let (forgotten_machines, renamed_from) = Default::default();
    Server {
        name: name.clone(),
        machine_id,
        rails,
        spare: number >= params.ordinary_servers(),
        shared_spare: params.compact,
        evacuated: false,
        maintenance: false,
        max_adapters: 64,
        forgotten_machines,
        renamed_from,
        key: None,
        labels: Default::default(),
        rail_mbps: None,
        description: Default::default(),
    }
}

fn rails(host: u8) -> RailAddresses {
    RailAddresses { a: [10, 1, 0, host].into(), b: [10, 2, 0, host].into() }
}

fn mac(number: u64) -> MacAddress {
    MacAddress::from_u64(0x0200_0000_0000 + number).expect("a unicast address")
}

fn wwn(number: u64) -> Wwn {
    Wwn::new(0x5001_4380_0000_0000 + number).expect("a usable name")
}

fn pool(params: &Params, of: &str, ranges: PoolRanges) -> Operation {
    Operation::CreatePool(Pool {
        name: name(of),
        ranges,
        quarantine_seconds: params.quarantine_seconds,
        description: Default::default(),
    })
}

/// The first two have a disk, too. All but the third ask for a spare, if the world has any.
fn profile_spec(number: u8, params: &Params) -> ProfileSpec {
    let vhba = VhbaSpec { san: name(SAN), qos: None, wwn: WwnSource::Pool(name("wwns")), luns: LunChoice::default() };
    let vhbas = if number < 2 { BTreeMap::from([(name(&format!("h{number}")), vhba)]) } else { BTreeMap::new() };
    let on_server_loss = if params.has_spares() && number != 2 { OnServerLoss::Spare } else { OnServerLoss::Stay };
    let service = (params.services && number != 1).then(|| name(SERVICE));
    let settings = match number {
        0 | 2 if params.services => {
            Settings { on_failure: OnFailure::Move, max_restarts: RestartLimit(Some(1)), ..Settings::default() }
        }
        _ => Settings::default(),
    };
    // A profile that asks for a spare has no grace unless it sets one.
    let settings =
        Settings { quorum_grace: (number == 0 && !params.grace.is_none()).then_some(params.grace), ..settings };
    let application =
        Application { on_server_loss, service, settings, vm: number < params.vms, ..Application::default() };
    ProfileSpec {
        vnics: BTreeMap::from([(vnic_name(number.into()), vnic_spec())]),
        vhbas,
        application,
        ..ProfileSpec::default()
    }
}
