//! Addresses, mounts, services and moves.

use twinrail_proto::domain::{BindingPhase, MoveState, Profile, Revision};
use twinrail_raft_store::state::{Command, Vocabulary};

use super::state_support::{CLUSTER, Cluster};

const SITE: &str = "
    pool ips ip=10.0.0.1/24-10.0.0.3/24
    profile a vnic:eth0=prod,macs,ip-pool=ips vhba:hba0=fast,wwns mount=data:hba0:1 service=web spare
    bind a s1 *=d1
";

fn site() -> Cluster {
    Cluster::new(&format!("{CLUSTER}{SITE}"))
}

fn profile<'a>(cluster: &'a Cluster, name: &str) -> &'a Profile {
    &cluster.state.profiles()[&name.parse::<twinrail_proto::domain::Name>().unwrap()].value
}

fn addresses(cluster: &Cluster, name: &str) -> Vec<String> {
    profile(cluster, name).vnics.values().flat_map(|it| &it.addresses).map(ToString::to_string).collect()
}

#[track_caller]
fn refused(cluster: &mut Cluster, line: &str, words: &str) {
    let rejection = cluster.tell(line).expect_err(line).to_string();
    assert!(rejection.contains(words), "{line}: {rejection}");
}

/// The server, the state of the last move, and its steps.
fn outcome(cluster: &Cluster) -> (&str, MoveState, String) {
    let Profile { binding: Some(binding), last_move: Some(record), .. } = profile(cluster, "a") else { panic!() };
    let steps: Vec<&str> = record.steps.iter().map(|it| it.phase.as_str()).collect();
    (binding.server.as_str(), record.state, steps.join(" "))
}

#[test]
fn a_pool_gives_the_lowest_free_address_and_a_vnic_keeps_it() {
    let mut cluster = site();
    cluster.run("profile b vnic:eth0=dev,macs,address=10.0.0.2/24\nprofile c vnic:eth0=prod,macs,ip-pool=ips");
    assert_eq!([addresses(&cluster, "a"), addresses(&cluster, "c")].concat(), ["10.0.0.1/24", "10.0.0.3/24"]);
    refused(&mut cluster, "profile d vnic:eth0=prod,macs,ip-pool=ips", "ips");
    cluster.run("delete-profile b\nupdate-vnic c/eth0 prod,macs,ip-pool=ips,mtu=9000\nrename pools/ips web");
    assert_eq!(addresses(&cluster, "c"), ["10.0.0.3/24"]);
    refused(&mut cluster, "update-pool web ip=10.0.0.1/24-10.0.0.2/24", "10.0.0.3");
    refused(&mut cluster, "delete pools/web", "profiles/a");
}

#[test]
fn an_address_is_unique_within_its_lan_and_vlan() {
    let mut cluster = site();
    refused(&mut cluster, "profile b vnic:eth0=prod,macs,address=10.0.0.1/16", "profiles/a/vnics/eth0");
    cluster.run("profile b vnic:eth0=prod,macs,vlan=10,address=10.0.0.1/24 vnic:eth1=dev,macs,address=10.0.0.1/24");
    refused(&mut cluster, "update-vnic b/eth0 prod,macs,address=10.0.0.1/24", "profiles/a/vnics/eth0");
}

#[test]
fn a_gateway_is_not_allocated_and_is_accepted_only_for_a_router() {
    let mut cluster = site();
    cluster.run("pool more ip=10.0.1.1/24-10.0.1.9/24");
    cluster.run("template t vnic:eth0=prod,macs,ip-pool=more,route=default@10.0.1.3");
    cluster.run("profile b vnic:eth0=prod,macs,ip-pool=more,route=default@10.0.1.1");
    cluster.run("profile c vnic:eth0=prod,macs,ip-pool=more");
    assert_eq!([addresses(&cluster, "b"), addresses(&cluster, "c")].concat(), ["10.0.1.2/24", "10.0.1.4/24"]);
    let router = "profile router vnic:eth0=prod,macs,address=10.0.1.1/24";
    let of_release_0_4 = Command { rules: Vocabulary::RELEASE_0_4.rules(), ..cluster.command(router) };
    let rejection = cluster.state.clone().apply(Revision(1_000), &of_release_0_4).unwrap_err();
    assert!(rejection.to_string().contains("gateway of profiles/b/vnics/eth0"), "{rejection}");
    cluster.run(router);
    refused(
        &mut cluster,
        "update-vnic c/eth0 prod,macs,ip-pool=more,route=default@10.0.1.4",
        "10.0.1.4 is the gateway",
    );
    cluster.run("profile d vnic:eth0=dev,macs,address=10.0.1.1/24");
}

#[test]
fn a_log_of_release_0_3_allocates_as_it_did() {
    let mut cluster = site();
    cluster.run("profile b vnic:eth0=prod,macs,ip-pool=ips,route=default@10.0.0.2 old-rules");
    assert_eq!(addresses(&cluster, "b"), ["10.0.0.2/24"]);
}

#[test]
fn a_disk_has_one_writer_until_that_profile_is_undeployed() {
    let mut cluster = site();
    cluster.run("profile b vhba:hba1=fast,wwns\nbind b s2 *=d1\nclaim a disk=naa.61\nclaim b disk=naa.62");
    for step in ["move a stop s3", "move a release", "complete a s1 *=d1", "rename profiles/a c", "release c"] {
        cluster.run(step);
        refused(&mut cluster, "claim b disk=naa.61", "naa.61");
    }
    cluster.run("complete c s3\nclaim b disk=naa.61");
    refused(&mut cluster, "claim c disk=naa.63", "not bound");
    refused(&mut cluster, "claim b etag=1", "was modified");
}

#[test]
fn settings_that_cannot_work_are_refused() {
    let mut cluster = site();
    for (line, words) in [
        ("profile b vnic:eth0=prod,macs,trunk=10,address=10.0.0.9/24", "a trunk"),
        ("profile b vnic:eth0=prod,macs,address=fd00::9/64,route=default@10.0.0.1", "same IP version"),
        ("profile b vnic:eth0=prod,macs,ip-pool=ips,route=default@10.9.9.9", "the gateway 10.9.9.9"),
        ("profile b vnic:eth0=prod,macs,ip-pool=macs", "IP addresses"),
        ("profile a-name-that-is-long vnic:eth0=prod,macs,device={profile}", "15"),
        ("pool more ip=10.0.0.3/24-10.0.0.9/24", "ips"),
        ("pool more ip=10.0.1.9/24-10.0.2.9/24", "one subnet"),
        ("update-profile a mount=data:hba1:1", "needs a vHBA named 'hba1'"),
        ("update-profile a mount=data:hba0:1 mount=logs:hba0:1", "the same disk"),
        ("delete-vhba a/hba0", "needs a vHBA named 'hba0'"),
        ("update-profile a label=rack:a/b", "not valid in a label"),
        ("timing 10 3 80 1500 server-lost-after=100", "2 seconds to 1 hour"),
    ] {
        refused(&mut cluster, line, words);
    }
    cluster.run("profile b vnic:eth0=prod,macs,address=10.5.0.9/32,route=10.9.9.9/32,route=default@10.9.9.9");
    cluster.run("profile c vnic:eth0=prod,macs,address=fd00::9/64,route=default@fe80::1");
}

#[test]
fn profiles_of_one_template_share_a_server_and_follow_the_template() {
    let mut cluster = site();
    cluster.run(
        "template site updating vnic:www=prod,macs,ip-pool=ips,device={profile}-0 service=web
         profile b template=site
         profile c template=site label=rack:a
         bind b s1
         bind c s1
         update-template site updating vnic:www=prod,macs,ip-pool=ips,device={profile}-0 service=shop",
    );
    let c = profile(&cluster, "c");
    assert_eq!(c.devices().map(String::from).collect::<Vec<_>>(), ["c-0"]);
    assert_eq!((c.application.service.as_ref().unwrap().as_str(), c.application.spare_labels.len()), ("shop", 1));
    assert_eq!(addresses(&cluster, "c"), ["10.0.0.3/24"]);
    refused(&mut cluster, "update-profile c service=web", "site");
}

#[test]
fn a_planned_move_keeps_the_binding_until_the_application_has_stopped() {
    let mut cluster = site();
    cluster.run("move a stop s2");
    refused(&mut cluster, "complete a s1", "active");
    cluster.run("move a release\ncomplete a s1 *=d2");
    assert_eq!(outcome(&cluster), ("s2", MoveState::InProgress, "stop release".to_owned()));
    cluster.run("move a finish");
    assert_eq!(outcome(&cluster), ("s2", MoveState::Done, "stop release start".to_owned()));
    assert_eq!(cluster.state.failovers().len(), 1);
}

#[test]
fn a_failed_stop_leaves_the_profile_and_a_failed_start_returns_it_once() {
    let mut cluster = site();
    cluster.run("move a stop s2\nmove a fail");
    assert_eq!(outcome(&cluster), ("s1", MoveState::Failed, String::new()));
    assert_eq!(profile(&cluster, "a").binding.as_ref().unwrap().pending, None);
    cluster.run("move a stop s2\nmove a release\ncomplete a s1\nmove a return\nmove a release\ncomplete a s2");
    refused(&mut cluster, "move a return", "not at this step");
    cluster.run("move a finish");
    assert_eq!(outcome(&cluster), ("s1", MoveState::Failed, "stop release mounts stop release start".to_owned()));
}

#[test]
fn a_spare_gets_the_profile_only_through_a_release() {
    let mut cluster = site();
    cluster.run("move a stay");
    assert_eq!(outcome(&cluster), ("s1", MoveState::Stayed, "detection".to_owned()));
    cluster.run("move a replace s3");
    assert_eq!(outcome(&cluster), ("s1", MoveState::InProgress, "detection".to_owned()));
    cluster.run("complete a s1 *=d1\nmove a finish");
    assert_eq!(outcome(&cluster), ("s3", MoveState::Done, "detection release start".to_owned()));
}

/// `a` is on s1 and prepared on s2. Also returns the revision of the preparation.
fn prepared_vm() -> (Cluster, u64) {
    let mut cluster = Cluster::new(CLUSTER);
    cluster.run("profile a vnic:eth0=prod,macs vhba:hba0=fast,wwns service=web vm\nbind a s1 *=d1\nmove a prepare s2");
    let since = cluster.state.revision().0;
    (cluster, since)
}

#[test]
fn only_the_current_preparation_switches_a_live_move() {
    let (mut cluster, cancelled) = prepared_vm();
    cluster.run("cancel a\nmove a prepare s2");
    let since = cluster.state.revision().0;
    cluster.run("move a prepare s2");
    refused(&mut cluster, &format!("move a switch s2 {cancelled}"), "not at this step");
    refused(&mut cluster, &format!("move a switch s1 {since}"), "not at this step");
    refused(&mut cluster, "release a", "cancel that move first");
    refused(&mut cluster, "delete servers/s2", "profiles/a");
    cluster.run(&format!("move a switch s2 {since}"));
    refused(&mut cluster, "cancel a", "has begun");
    cluster.run("complete a . *=d1");
    assert_eq!(outcome(&cluster), ("s2", MoveState::Done, "release".to_owned()));
    assert_eq!(profile(&cluster, "a").binding.as_ref().unwrap().since.unwrap().0, since, "s2 keeps its devices");
}

#[test]
fn a_lost_source_ends_the_preparation_and_a_restore_recognises_its_switch() {
    let (mut cluster, since) = prepared_vm();
    let since = twinrail_proto::domain::Revision(since);
    assert!(cluster.state.has_lost_binding(profile(&cluster, "a"), since));
    cluster.run("move a replace s2\ncomplete a . *=d1");
    assert!(profile(&cluster, "a").binding.as_ref().unwrap().since > Some(since), "a paused guest loses its devices");
}

#[test]
fn a_deployed_virtual_machine_keeps_the_names_of_its_devices() {
    let (mut cluster, _) = prepared_vm();
    cluster.run("profile b vnic:eth0=prod,macs vm\nbind b s1 *=d1\nprofile c vnic:eth0=prod,macs\nbind c s1 *=d1");
    for line in ["rename profiles/b d", "update-profile b", "update-profile c vm"] {
        refused(&mut cluster, line, "undeploy it");
    }
    refused(&mut cluster, "update-profile a mount=data:hba0:1 vm", "configure the guest");
    refused(&mut cluster, "update-vnic b/eth0 prod,macs,address=10.0.0.2/24", "configure the guest");
    refused(&mut cluster, "move c prepare s2", "virtual machine");
}

#[test]
fn recovery_settings_follow_an_updating_template() {
    let mut cluster = site();
    cluster.run("template site updating service=web restart\nprofile b template=site apart=shops");
    assert_eq!(profile(&cluster, "b").application.settings.restart_limit(), Some(3));
    refused(&mut cluster, "update-profile b service=web", "on_failure");
    cluster.run("update-template site updating service=web");
    let settings = profile(&cluster, "b").application.settings.clone();
    assert_eq!((settings.restart_limit(), settings.apart), (None, "shops".parse().ok()));
}

#[test]
fn a_mount_keeps_its_volume_until_another_is_accepted_or_the_mount_is_removed() {
    let mut cluster = site();
    for (line, expected) in [
        ("claim a volume=first", Some("first")),
        ("claim a volume=second", Some("first")),
        ("accept-volume a data", None),
        ("claim a volume=second", Some("second")),
        ("update-profile a mount=renamed:hba0:1", Some("second")),
        ("update-profile a mount=renamed:hba0:2", Some("second")),
        ("update-profile a mount=renamed:hba0:3 old-rules", None),
        ("claim a volume=third", Some("third")),
        ("update-profile a", None),
    ] {
        cluster.run(line);
        assert_eq!(profile(&cluster, "a").volumes.iter().find_map(|volume| volume.name.as_deref()), expected, "{line}");
    }
    refused(&mut cluster, "accept-volume a logs", "has no mount 'logs'");
}

#[test]
fn a_profile_is_released_only_if_another_machine_takes_the_servers_name() {
    for (machine, is_released) in [("old", false), ("new", true)] {
        let mut cluster = site();
        cluster.run("attach s1 old 10.9.0.1 10.9.0.2\nforget-machine s1\njoin s1 key=1 token=1");
        cluster.run(&format!("attach s1 {machine} 10.9.0.1 10.9.0.2"));
        let binding = profile(&cluster, "a").binding.as_ref().unwrap();
        assert_eq!([binding.phase != BindingPhase::Active, binding.former_machine.is_some()], [is_released; 2]);
        if is_released {
            cluster.run("confirm-off servers/s1\ncomplete a s1");
            assert!(cluster.state.servers_off().is_empty(), "the confirmation must not count for the new machine");
        }
    }
}

#[test]
fn dependencies_exist_follow_a_rename_and_form_no_cycle() {
    let mut cluster = site();
    cluster.run(
        "profile db\nprofile cache after=db\ntemplate site updating after=cache\nprofile web template=site after=a",
    );
    refused(&mut cluster, "profile other after=dv", "dv");
    refused(&mut cluster, "update-profile db after=db", "db after db");
    refused(&mut cluster, "update-profile db after=web", "db after web after cache after db");
    refused(&mut cluster, "update-template site updating after=web", "web after web");
    refused(&mut cluster, "delete profiles/db", "profiles/cache");
    cluster.run("rename profiles/cache store\nprofile later template=site");
    let after =
        |name| Vec::from_iter(profile(&cluster, name).application.settings.after.iter().map(ToString::to_string));
    assert_eq!([after("web").join(" "), after("later").join(" ")], ["a store", "store"]);
}
