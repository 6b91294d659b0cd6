//! What a command reports while a profile is not ready.

use super::arrival::devices;
use super::*;

fn device(state: v1::DeviceState, problem: &str) -> Option<v1::Device> {
    Some(v1::Device { state: state.into(), problem: problem.into(), ..Default::default() })
}

fn profile(binding: Option<(&str, v1::BindingState, &str)>, home: &str) -> v1::Profile {
    let vnic = v1::Vnic {
        name: "profiles/web-1/vnics/eth0".into(),
        home: Some(v1::Home { director: home.into(), ..Default::default() }),
        ..Default::default()
    };
    let binding = binding.map(|(server, state, target)| v1::Binding {
        server: server.into(),
        state: state.into(),
        target: target.into(),
        ..Default::default()
    });
    let (state, summary) =
        if home.is_empty() { (v1::ProfileState::Down, "eth0 no home") } else { (v1::ProfileState::Ready, "ready") };
    let status = Some(v1::ProfileStatus { state: state.into(), summary: summary.into(), cause: None });
    v1::Profile {
        name: "profiles/web-1".into(),
        vnics: [("eth0".into(), vnic)].into(),
        binding,
        status,
        ..Default::default()
    }
}

#[test]
fn a_profile_is_there_when_it_is_bound_and_carried() {
    use v1::BindingState::{Active, Releasing};
    let to_s2 = Goal::On("servers/s2".into());
    let at = |binding, home, goal: &Goal| progress(&profile(binding, home), goal);
    assert_eq!(at(Some(("servers/s2", Active, "")), "directors/d1", &to_s2), Progress::There);
    assert_eq!(at(None, "", &Goal::Nowhere), Progress::There);
    for (binding, goal, part) in [
        (Some(("servers/s2", Active, "")), &to_s2, "eth0 no home"),
        (Some(("servers/s1", Releasing, "servers/s2")), &to_s2, "s1 has not released the profile"),
        (Some(("servers/s1", Releasing, "")), &Goal::Nowhere, "s1 has not released the profile"),
    ] {
        let Progress::Missing(what) = at(binding, "", goal) else { panic!("{part}") };
        assert!(what.contains(part), "{what}");
    }
}

#[test]
fn a_profile_is_not_there_before_its_devices_are() {
    use v1::DeviceState::{Down, Failed, Pending, Up};
    let to_s2 = Goal::On("servers/s2".into());
    let mut profile = profile(Some(("servers/s2", v1::BindingState::Active, "")), "");
    for (state, problem, missing) in [
        (Down, "its link is down", "web-1/eth0 passes no traffic: its link is down"),
        (Pending, "", "server s2's agent has not created web-1/eth0"),
        (
            Pending,
            "the agent of s2 is not attached to d1",
            "web-1/eth0 is waiting: the agent of s2 is not attached to d1",
        ),
        (Failed, "the name is taken", "server s2's agent cannot create web-1/eth0: the name is taken"),
    ] {
        profile.vnics.get_mut("eth0").unwrap().device = device(state, problem);
        assert_eq!(progress(&profile, &to_s2), Progress::Missing(missing.to_owned()));
    }
    profile.vnics.get_mut("eth0").unwrap().device = device(Up, "");
    assert_eq!(Change::Adapter("eth0").progress(&profile, &to_s2), Progress::There, "whatever its other adapters do");
    profile.status = None;
    assert_eq!(progress(&profile, &to_s2), Progress::Unknown);
}

#[test]
fn all_that_is_missing_is_told_once() {
    use v1::DeviceState::{Failed, Pending};
    let mut profile = profile(Some(("servers/s2", v1::BindingState::Active, "")), "directors/d1");
    let eth0 = v1::Vnic { device: device(Pending, "not attached"), ..profile.vnics["eth0"].clone() };
    let eth1 = v1::Vnic { name: "profiles/web-1/vnics/eth1".to_owned(), ..eth0.clone() };
    let name = "profiles/web-1/vnics/eth2".to_owned();
    let eth2 = v1::Vnic { name, device: device(Failed, "no such luck"), ..eth0.clone() };
    profile.vnics = [("eth0".into(), eth0), ("eth1".into(), eth1), ("eth2".into(), eth2)].into();
    let missing = "server s2's agent cannot create web-1/eth2: no such luck\n  web-1/eth0, web-1/eth1 are \
        waiting: not attached";
    assert_eq!(devices(&profile, "s2").as_deref(), Some(missing));
}

#[test]
fn who_is_overtaken_is_told_and_does_not_wait() {
    use v1::BindingState::{Active, Releasing};
    let to_s2 = Goal::On("servers/s2".into());
    for (binding, goal) in [
        (None, &to_s2),
        (Some(("servers/s3", Active, "")), &to_s2),
        (Some(("servers/s1", Releasing, "servers/s3")), &to_s2),
        (Some(("servers/s1", Releasing, "")), &to_s2),
        (Some(("servers/s1", Active, "")), &Goal::Nowhere),
        (Some(("servers/s1", Releasing, "servers/s2")), &Goal::Nowhere),
    ] {
        assert!(matches!(progress(&profile(binding, ""), goal), Progress::Overtaken(_)), "{binding:?}");
    }
}
