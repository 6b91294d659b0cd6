//! Waits for a drain to finish, because the API responds as soon as the request is committed.
//!
//! The client follows the drain's task. Without one, it polls until the director has no adapters and is not the leader.
//! It then reports the moves, or on timeout the remaining adapters and whether another director could serve them.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use twinrail_common::drain::{Homes, would_move};
use twinrail_proto::grpc::v1;

use super::task;
use crate::failure::Failure;
use crate::session::{Session, list_all};
use crate::text::short;

/// Polling interval. A drain takes tens of milliseconds, and frequent polling slows it down.
const LOOK_AGAIN: Duration = Duration::from_millis(200);
const ALL_PROFILES: &str = "profiles/-";

/// The state before the drain.
#[derive(Clone)]
pub struct Before {
    pub homes: Homes,
    led: bool,
}

pub(crate) async fn before(session: &Session, director: &str) -> Result<Before, Failure> {
    let (_, leader) = look(session, director).await?;
    Ok(Before { homes: homes(session).await?, led: leader == director })
}

async fn vnics(session: &Session) -> Result<Vec<v1::Vnic>, Failure> {
    Ok(list_all!(session, vnics.list_vnics(ListVnicsRequest { parent: ALL_PROFILES.into() }), vnics))
}

pub(crate) async fn homes(session: &Session) -> Result<Homes, Failure> {
    let vnics = vnics(session).await?;
    let vhbas = list_all!(session, vhbas.list_vhbas(ListVhbasRequest { parent: ALL_PROFILES.into() }), vhbas);
    let vnics = vnics.into_iter().map(|it| (it.name, it.home));
    let homes = vnics
        .chain(vhbas.into_iter().map(|it| (it.name, it.home)))
        .filter_map(|(name, home)| Some((name, home?.director)));
    Ok(homes.filter(|(_, home)| !home.is_empty()).collect())
}

/// Waits until the director is empty or the timeout expires, and reports progress.
pub(crate) async fn until_empty(
    session: &Session,
    director: &str,
    before: Before,
    task: Option<&str>,
) -> Result<(), Failure> {
    let timeout = session.lease_timeout().await;
    let end = Instant::now() + timeout;
    if let Some(name) = task
        && let Err(Failure::Stopped(cause)) =
            task::check_result(&task::follow(session, name, Some(timeout), timeout).await?)
    {
        return Err(Failure::NotInForce(cause));
    }
    let Before { homes: mut had, mut led } = before;
    had.retain(|_, home| home == director);
    loop {
        let (count, leader) = look(session, director).await?;
        // While there is no leader, this director may be elected again.
        let leads = leader.is_empty() || leader == director;
        if led && !leads {
            note!("{} is now the leader", short(&leader));
            led = false;
        }
        let over = Instant::now() >= end;
        if over || (count == 0 && !leads) {
            let now = homes(session).await?;
            moved(&had, &now).iter().for_each(|line| note!("{line}"));
            let left: BTreeSet<String> = now.into_iter().filter(|(_, home)| home == director).map(|it| it.0).collect();
            if left.is_empty() && !leads {
                without_agent(director, &vnics(session).await?).iter().for_each(|it| note!("{it}"));
                return Ok(());
            }
            let could_go = could_go(session, director, &left).await?;
            return Err(Failure::NotInForce(not_empty(timeout, director, &left, &could_go, leads)));
        }
        sleep(LOOK_AGAIN).await;
    }
}

/// Returns the director's adapter count and the current leader.
async fn look(session: &Session, director: &str) -> Result<(u32, String), Failure> {
    let request = session.ask(v1::GetClusterRequest { with_state_hash: false });
    let cluster = session.cluster().get_cluster(request).await?.into_inner();
    let count = cluster.directors.iter().find(|it| it.director == director).map_or(0, |it| it.adapters);
    Ok((count, cluster.leader))
}

/// `web-1/eth0: d1 > d3`
pub fn moved(before: &Homes, now: &Homes) -> Vec<String> {
    let both = before.iter().filter_map(|(name, had)| Some((name, had, now.get(name)?)));
    let moved = both.filter(|(_, had, home)| had != home);
    moved.map(|(name, had, home)| format!("{}: {} > {}", short(name), short(had), short(home))).collect()
}

/// Warns about servers whose agent is down: their kernel datapath keeps using the last home that the agent knew.
fn without_agent(director: &str, vnics: &[v1::Vnic]) -> Option<String> {
    let is_unheard = |it: &v1::Device| it.state() == v1::DeviceState::Pending && it.carrier.is_none();
    let unheard = vnics.iter().filter(|it| it.device.as_ref().is_some_and(is_unheard));
    let names: Vec<String> = unheard.map(|it| short(&it.name)).collect();
    let (names, director) = ((!names.is_empty()).then(|| names.join(", "))?, short(director));
    Some(format!(
        "warning: no agent is connected for {names}. A server cannot follow a drain without its agent; start \
         the agent before you stop {director}"
    ))
}

/// Finds the adapters in `left` that another director could serve now, using a dry run.
async fn could_go(session: &Session, director: &str, left: &BTreeSet<String>) -> Result<BTreeSet<String>, Failure> {
    if left.is_empty() {
        return Ok(BTreeSet::new());
    }
    let request = v1::DrainDirectorRequest { name: director.to_owned(), validate_only: true, ..Default::default() };
    let response = session.directors().drain_director(session.ask(request)).await?.into_inner();
    let effects = response.outcome.unwrap_or_default().effects;
    Ok(would_move(&effects).filter(|name| left.contains(*name)).map(ToOwned::to_owned).collect())
}

fn not_empty(
    time: Duration,
    director: &str,
    left: &BTreeSet<String>,
    could_go: &BTreeSet<String>,
    leads: bool,
) -> String {
    let names = |of: &mut dyn Iterator<Item = &String>| of.map(|it| short(it)).collect::<Vec<_>>().join(", ");
    let stuck = names(&mut left.difference(could_go));
    let late = names(&mut left.intersection(could_go));
    let mut lines = vec![format!(
        "the change is committed, but after {} director {} is not fully drained",
        humantime::format_duration(time),
        short(director)
    )];
    if !stuck.is_empty() {
        lines.push(format!("  no other director can serve {stuck}"));
    }
    if !late.is_empty() {
        lines.push(format!("  not moved yet: {late}"));
    }
    if leads {
        lines.push("  it is still the leader: no other director has taken over".to_owned());
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use twinrail_common::drain::would_stay;

    use super::*;

    const D1: &str = "directors/d1";

    fn vnic(name: &str) -> String {
        format!("profiles/web-1/vnics/{name}")
    }

    fn homes(of: &[(&str, &str)]) -> Homes {
        of.iter().map(|(name, home)| (vnic(name), format!("directors/{home}"))).collect()
    }

    #[test]
    fn a_drain_tells_what_went_where() {
        let before = homes(&[("eth0", "d1"), ("eth1", "d2"), ("eth2", "d1"), ("eth3", "d1")]);
        let now = homes(&[("eth0", "d3"), ("eth1", "d3"), ("eth2", "d1"), ("eth4", "d1")]);
        let told = ["web-1/eth0: d1 > d3", "web-1/eth1: d2 > d3"];
        assert_eq!(moved(&before, &now), told, "eth2 stays, eth3 was deleted, eth4 is new");
    }

    #[test]
    fn a_dry_run_tells_what_would_stay() {
        let homes = homes(&[("eth0", "d1"), ("eth1", "d1"), ("eth2", "d2")]);
        let effect =
            |name: &str, field: &str| v1::Effect { resource: vnic(name), field: field.into(), ..Default::default() };
        let effects = [effect("eth0", "home"), effect("eth1", "successors")];
        let said = would_stay(D1, &homes, &effects).unwrap();
        assert_eq!(said, "would stay on d1: web-1/eth1: no other director is available");
        assert_eq!(would_stay(D1, &homes, &[effect("eth0", "home"), effect("eth1", "home")]), None);
    }

    #[test]
    fn what_is_left_is_named_with_why() {
        let set = |names: &[&str]| names.iter().map(|name| vnic(name)).collect::<BTreeSet<String>>();
        let said = not_empty(Duration::from_secs(10), D1, &set(&["eth0", "eth1"]), &set(&["eth1"]), true);
        insta::assert_snapshot!(said);
    }
}
