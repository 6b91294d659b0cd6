//! Tests that reach every limit of the state: the rejection names the limit, or the oldest entry is dropped.

use super::state_support::{CLUSTER, Cluster};
use twinrail_proto::domain::{Name, Revision};
use twinrail_raft_store::state::limits::*;
use twinrail_raft_store::state::{Rejection, State};

fn crowd() -> Cluster {
    let mut cluster = Cluster::new(CLUSTER);
    cluster.run("pool many mac=06:00:00:00:00:00-06:00:00:ff:ff:ff quarantine=1000");
    cluster
}

/// Fills up with what `line` makes of a number; the first refusal must name this limit, at this count.
fn fill(crowd: &mut Cluster, present: usize, limit: usize, line: impl Fn(usize) -> String) {
    for number in present..limit {
        crowd.tell_unchecked(&line(number)).unwrap_or_else(|rejection| panic!("{number} of {limit}: {rejection}"));
    }
    let rejection = crowd.tell_unchecked(&line(limit)).unwrap_err();
    assert_eq!(rejection.reason(), "LIMIT_REACHED", "{rejection}");
    assert!(rejection.to_string().contains(&limit.to_string()), "{rejection}");
    crowd.state.validate().unwrap();
}

#[test]
fn tables_have_a_last_row() {
    let mut crowd = crowd();
    fill(&mut crowd, 4, 9, |n| format!("director x{n} id={}", n + 10));
    fill(&mut crowd, 3, MAX_SERVERS, |n| format!("server x{n}"));
    fill(&mut crowd, 2, MAX_LANS, |n| format!("lan x{n}"));
    fill(&mut crowd, 1, MAX_SANS, |n| format!("san x{n}"));
    fill(&mut crowd, 1, MAX_QOS_POLICIES, |n| format!("qos x{n}"));
    fill(&mut crowd, 1, MAX_TEMPLATES, |n| format!("template x{n}"));
    fill(&mut crowd, 3, MAX_POOLS, |n| {
        format!("pool x{n} mac=0a:00:00:00:{:02x}:{:02x}-0a:00:00:00:{0:02x}:{1:02x}", n / 256, n % 256)
    });
    fill(&mut crowd, 0, MAX_PROFILES, |n| format!("profile x{n} vnic:eth0=prod,many"));
}

#[test]
fn an_attaching_agent_cannot_pass_the_limit_of_servers() {
    let mut crowd = crowd();
    fill(&mut crowd, 3, MAX_SERVERS, |n| format!("attach x{n} m{n} 10.8.{}.{} 10.9.{0}.{1}", n / 250, n % 250 + 1));
}

#[test]
fn profiles_and_pools_have_a_last_part() {
    let mut crowd = crowd();
    crowd.tell_unchecked("profile p vhba:h=fast,wwns").unwrap();
    fill(&mut crowd, 1, 64, |n| format!("vnic p/e{n} prod,many"));
    let list = |count: usize| (0..count).map(|n| format!(" vnic:e{n}=prod,many")).collect::<String>();
    assert_eq!(crowd.tell_unchecked(&format!("profile q{}", list(65))).unwrap_err().reason(), "LIMIT_REACHED");
    assert_eq!(crowd.tell_unchecked(&format!("template t{}", list(65))).unwrap_err().reason(), "LIMIT_REACHED");
    crowd.tell_unchecked(&format!("template t updating{}", list(63))).unwrap();
    crowd.tell_unchecked("profile q template=t vhba:h=fast,wwns").unwrap();
    assert_eq!(
        crowd.tell_unchecked(&format!("update-template t updating{}", list(64))).unwrap_err().reason(),
        "LIMIT_REACHED"
    );
    let ranges = |count: usize| {
        let ranges = (0..count).map(|n| format!("0a:00:00:00:01:{n:02x}-0a:00:00:00:01:{n:02x}"));
        ranges.collect::<Vec<_>>().join(",")
    };
    let rejection = crowd.tell_unchecked(&format!("pool r mac={}", ranges(MAX_RANGES_PER_POOL + 1))).unwrap_err();
    assert_eq!((rejection.reason(), rejection.field()), ("LIMIT_REACHED", Some("pool.mac.ranges")));
    crowd.tell_unchecked(&format!("pool r mac={}", ranges(MAX_RANGES_PER_POOL))).unwrap();
    crowd.state.validate().unwrap();
}

#[test]
fn director_ids_run_out_at_last() {
    let mut crowd = crowd();
    for n in 0..MAX_DIRECTOR_IDS {
        crowd.tell_unchecked(&format!("director x id={} a=10.9.0.1 b=10.9.0.2", n + 10)).unwrap();
        crowd.tell_unchecked("delete-director x").unwrap();
    }
    crowd.tell_unchecked("director x id=9 a=10.9.0.1 b=10.9.0.2").unwrap();
    assert_eq!(crowd.tell_unchecked("delete-director x").unwrap_err().reason(), "LIMIT_REACHED");
    crowd.state.validate().unwrap();
}

#[test]
fn adapter_ids_are_never_given_twice_even_at_their_end() {
    let mut crowd = crowd();
    let mut json = serde_json::to_value(&crowd.state).unwrap();
    json["last_adapter"] = (u32::MAX - 1).into();
    crowd.state = serde_json::from_value(json).unwrap();
    crowd.tell_unchecked("profile p vnic:a=prod,many").unwrap();
    assert_eq!(crowd.tell_unchecked("vnic p/b prod,many").unwrap_err().reason(), "LIMIT_REACHED");
    assert_eq!(crowd.state.profiles()[&Name::new("p").unwrap()].value.vnics.len(), 1);
}

#[test]
fn a_full_quarantine_refuses_releases_until_some_return() {
    let mut crowd = crowd();
    let vnics: String = (0..64).map(|n| format!(" vnic:e{n}=prod,many")).collect();
    let create = crowd.command(&format!("profile p{vnics} at=1000"));
    let delete = crowd.command("delete-profile p at=1000");
    for _ in 0..MAX_QUARANTINED / 64 {
        crowd.apply(&create).unwrap();
        crowd.apply(&delete).unwrap();
    }
    crowd.apply(&create).unwrap();
    let Err(Rejection::QuarantineFull { limit, first_returns_in }) = crowd.apply(&delete) else {
        panic!("the quarantine is not full");
    };
    assert_eq!((limit, first_returns_in), (MAX_QUARANTINED, 1000));
    crowd.state.validate().unwrap();
    crowd.tell_unchecked("delete-profile p at=1001000").unwrap();
    assert_eq!(crowd.state.quarantined_macs().len(), 64);
    crowd.state.validate().unwrap();
}

#[test]
fn rings_forget_their_oldest() {
    let mut crowd = crowd();
    let first = crowd.state.revision().0 + 1;
    for n in 0..=MAX_ANSWERS {
        crowd.tell_unchecked(&format!("homes receipt=d1 request=r{n} at={n}")).unwrap();
    }
    let state = &crowd.state;
    state.validate().unwrap();
    assert_eq!(state.failovers().len(), MAX_FAILOVERS);
    assert_eq!(state.audit().len(), MAX_AUDIT_ENTRIES);
    let oldest = state.failovers().values().map(|receipt| receipt.created.0).min();
    assert_eq!(oldest, Some(first + (MAX_ANSWERS + 1 - MAX_FAILOVERS) as u64));
    let answered = |n: usize| state.answered(&twinrail_raft_store::state::RequestId(format!("r{n}")));
    assert_eq!(answered(0), None);
    assert_eq!(answered(1).map(|applied| (applied.revision.0, applied.replayed)), Some((first + 1, true)));
    assert_eq!(crowd.tell_unchecked("recall request=r0").unwrap_err().reason(), "REQUEST_NOT_REMEMBERED");
}

/// What of a request is kept and shown is bounded too.
#[test]
fn texts_of_the_audit_trail_are_cut() {
    let mut crowd = crowd();
    let (actor, note) = ("a".repeat(1_000), "é".repeat(1_000));
    crowd.tell_unchecked(&format!("homes receipt=d1 actor={actor} note={note}")).unwrap();
    let entry = crowd.state.audit().next_back().unwrap();
    assert_eq!(entry.actor.len(), MAX_AUDIT_TEXT);
    assert_eq!(entry.summary.chars().filter(|c| *c == 'é').count(), MAX_AUDIT_TEXT);
}

#[test]
fn a_snapshot_from_before_a_field_was_added_is_read() {
    let state: State = serde_json::from_str(r#"{"revision":7}"#).unwrap();
    assert_eq!(state.revision(), Revision(7));
    state.validate().unwrap();
}
