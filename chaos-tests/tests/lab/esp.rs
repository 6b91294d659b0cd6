//! With `protect = "frames"` the kernel's tunnel travels in ESP. Needs a kernel that has it: `make test-guest`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::flow::Flow;
use twinrail_lab::layout::RailFamily;
use twinrail_lab::links::Direction;
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{Scenario, deploy_lines, wait_until};
use twinrail_lab::traffic::{iperf, ping};
use twinrail_lab::{Lab, Layout};
use twinrail_proto::domain::{DirectorRole, Rail};

use crate::harness::{with_cards, with_traffic};

const DONE_WITHIN: Duration = Duration::from_secs(20);
/// Of a server with one director: two rails, two directions.
const ASSOCIATIONS: usize = 4;
/// In packets.
const REPLAY_WINDOW: u64 = 4_096;

/// With one director: an emulated machine misses beacons all the time, and its servers would go from one to the next.
#[test]
#[ignore = "needs ESP: `make test-guest` runs it"]
fn the_tunnel_takes_only_its_peers_packets_and_outlives_agents_and_flushes() -> Result<()> {
    let layout =
        Layout { rail_mtu: 1500, ..Layout::of(&[("d1", DirectorRole::Active)], 2).with_authenticated_frames() };
    with_traffic(layout, &["s1"], |scenario| {
        scenario.lab.wait_for_kernel("web-1")?;
        wait_until(DONE_WITHIN, "s2 has its keys", || Ok(associations(&scenario.lab, "s2")?.len() == ASSOCIATIONS))?;
        scenario.lab.stop("s2")?;
        refuse_forgeries(&scenario.lab).context("forgeries")?;
        revoke(&scenario.lab).context("a revocation")?;
        restart_agent(scenario).context("restarts")?;
        carry_whole_segments(scenario).context("iperf3")?;
        flush(scenario).context("a flush")?;
        scenario.finish_unbroken()?;
        scenario.lab.stop("s1")?;
        scenario.lab.cli("s1")?.run("server leave")?;
        let left = scenario.lab.namespace("s1")?.script("ip xfrm state; ip xfrm policy")?;
        ensure!(left.trim().is_empty(), "`server leave` leaves {left}");
        Ok(())
    })
}

#[test]
#[ignore = "needs ESP: `make test-guest` runs it"]
fn on_ipv6_rails_it_carries_through_a_failover_and_user_space_does_for_a_server_without_it() -> Result<()> {
    let directors = [("d1", DirectorRole::Active), ("d2", DirectorRole::Active), ("d3", DirectorRole::Witness)];
    let layout = Layout { rail_family: RailFamily::V6, ..Layout::of(&directors, 1).with_authenticated_frames() };
    with_cards(layout, &[], |lab, _| {
        // In user space it sends no beacons. Those of three directors, encrypted, leave an emulated machine no time for Raft.
        lab.stop("d3")?;
        lab.start_with("d3", |it| _ = it.insert("carrier".into(), "user".into()))?;
        lab.cli("d1")?.run_all(deploy_lines("web-1", "s1"))?;
        let cards = lab.address_cards("web-1", "s1")?;
        let carries = |lab: &Lab, words: &str| {
            wait_until(DONE_WITHIN, words, || Ok(lab.any_cli()?.run("vnic show web-1/eth0")?.contains(words)))?;
            wait_until(DONE_WITHIN, "an answer", || Ok(ping(lab, &cards[0]).is_ok()))
        };
        carries(lab, "kernel")?;
        let home = lab.any_cli()?.vnic("web-1", "eth0")?.home().to_owned();
        lab.power_cut(&home)?;
        carries(lab, "kernel")?;
        lab.stop("s1")?;
        lab.start_with("s1", |it| _ = it["rails"].as_table_mut().map(|rails| rails.remove("protect")))?;
        carries(lab, "that both machines set it")?;
        ensure!(associations(lab, "s1")?.is_empty(), "the keys of the former agent are left");
        Ok(())
    })
}

/// The small packets overtake those that wait in the limited vNIC's queue.
#[test]
#[ignore = "needs ESP: `make test-guest` runs it"]
fn a_backlogged_vnic_stays_within_the_replay_window() -> Result<()> {
    const SMALL: u16 = 200;
    with_cards(Layout::of(&[("d1", DirectorRole::Active)], 1).with_authenticated_frames(), &["s1"], |lab, cards| {
        lab.wait_for_kernel("web-1")?;
        // With one rail, both vNICs share one path.
        lab.cut_rail(Rail::B)?;
        lab.cli("d1")?.run_all(["qos create slow --max 1Mbps", "vnic update web-1/eth0 --qos slow --wait"])?;
        lab.wait_for_htb(true)?;
        // An emulated machine may be too slow to overrun the window, so check the mechanism as well.
        for (vnic, datapath) in [("eth0", "cannot combine a QoS policy"), ("eth1", "CARRIER_KIND_KERNEL")] {
            let show = format!("vnic show web-1/{vnic} --output json");
            wait_until(DONE_WITHIN, datapath, || Ok(lab.cli("d1")?.run(&show)?.contains(datapath)))?;
        }
        for direction in Direction::ALL {
            let limited = Flow::tcp(lab, &cards[0], direction, 4)?;
            let busy = Flow::udp(lab, &cards[1], direction, SMALL)?;
            limited.offer(2);
            busy.offer(1);
            for (name, flow, bytes) in [("eth0", &limited, 500_000), ("eth1", &busy, REPLAY_WINDOW * u64::from(SMALL))]
            {
                wait_until(DONE_WITHIN, &format!("traffic on {name} ({direction:?})"), || {
                    Ok(flow.meter().bytes()? >= bytes)
                })?;
            }
        }
        // Now the queue of the ESP frames overflows, and beacons overtake it.
        lab.cli("d1")?.run("server update s1 --rail-speed 1Mbps")?;
        let flood = Flow::udp(lab, &cards[1], Direction::Send, SMALL)?;
        flood.offer(2);
        wait_until(DONE_WITHIN, "drops from the queue of the ESP frames", || {
            let qdiscs: Vec<serde_json::Value> = serde_json::from_str(&lab.script("s1", "tc -s -j qdisc")?)?;
            Ok(qdiscs
                .iter()
                .any(|it| it["kind"] == "pfifo_head_drop" && it["drops"].as_u64() > Some(2 * REPLAY_WINDOW)))
        })?;
        drop(flood);
        no_replay_drops(lab)
    })
}

/// Agents export no metrics, so only their ESP counter is checked.
fn no_replay_drops(lab: &Lab) -> Result<()> {
    for machine in ["s1", "d1"] {
        let by_esp = counter(lab, machine, "XfrmInStateSeqError")?;
        ensure!(by_esp == 0, "ESP on {machine} dropped {by_esp} packets as replays");
    }
    let metrics = lab.metrics("d1")?;
    let dropped = metrics.lines().find(|it| it.contains(r#"cause="replayed""#) && !it.ends_with(" 0"));
    ensure!(dropped.is_none(), "d1 dropped frames as replays: {dropped:?}");
    Ok(())
}

/// A line for each, with its key.
fn associations(lab: &Lab, machine: &str) -> Result<Vec<String>> {
    Ok(lab.namespace(machine)?.script("ip -o xfrm state")?.lines().map(str::to_owned).collect())
}

/// One of the kernel's own, as `nstat` names it.
fn counter(lab: &Lab, machine: &str, name: &str) -> Result<u64> {
    let all = lab.namespace(machine)?.script("cat /proc/net/xfrm_stat; nstat --ignore --noupdate --zeros")?;
    word_after(&all, name)?.parse().with_context(|| name.to_owned())
}

fn word_after<'a>(text: &'a str, word: &str) -> Result<&'a str> {
    text.split_whitespace().skip_while(|it| *it != word).nth(1).with_context(|| format!("no {word} in {text}"))
}

fn carry_whole_segments(scenario: &Scenario) -> Result<()> {
    iperf(&scenario.lab, &scenario.watched[0].card, &[])?;
    let fragmented = counter(&scenario.lab, "s1", "IpFragOKs")?;
    ensure!(fragmented == 0, "{fragmented} segments were too long for ESP");
    iperf(&scenario.lab, &scenario.watched[0].card, &["--reverse"])
}

/// Root on s2 sends to d1's tunnel with s1's address.
fn refuse_forgeries(lab: &Lab) -> Result<()> {
    let [victim, target] = ["s1", "d1"].map(|it| lab.rail_address(it, Rail::A));
    let (victim, target, forger) = (victim?, target?, lab.namespace("s2")?);
    let key_of = |server: &str| {
        let start = format!("src {} dst {target}", lab.rail_address(server, Rail::A)?);
        let line = associations(lab, server)?.into_iter().find(|it| it.starts_with(&start)).context("no key")?;
        anyhow::Ok((word_after(&line, "spi")?.to_owned(), word_after(&line, "rfc4106(gcm(aes))")?.to_owned()))
    };
    let (own, stolen) = (key_of("s2")?, key_of("s1")?);
    forger.script(&format!(
        "sysctl -q net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2; ip address add {victim} dev lo"
    ))?;
    let ends = format!("src {victim} dst {target}");
    let forgeries = [
        ("XfrmInTmplMismatch", None),
        ("XfrmInStateMismatch", Some((&own.0, &own.1, 1 << 20))),
        ("XfrmInStateProtoError", Some((&stolen.0, &own.1, 1 << 30))),
        // Replays of the second packet. The key is that of s2, whose replay window no other traffic moves.
        ("XfrmInStateSeqError", Some((&own.0, &own.1, 1 << 20))),
        ("XfrmInStateMismatch", Some((&own.0, &own.1, 1 << 21))),
        // A number before the window counts as one after a wrap-around, so authentication fails (RFC 4303, A2.2).
        ("XfrmInStateProtoError", Some((&own.0, &own.1, 1 << 20))),
    ];
    for (cause, association) in forgeries {
        let template = association.map_or("", |_| "tmpl proto esp reqid 1");
        forger.script(&format!(
            "ip xfrm policy flush; ip xfrm policy add {ends} proto udp dport 7405 dir out {template}"
        ))?;
        if let Some((spi, key, sequence)) = association {
            forger.script(&format!(
                "ip xfrm state flush; ip xfrm state add {ends} proto esp spi {spi} reqid 1 flag esn \
                 replay-window 64 replay-oseq {sequence} aead 'rfc4106(gcm(aes))' {key} 128"
            ))?;
        }
        let before = counter(lab, "d1", cause)?;
        forger.run(|| Ok(std::net::UdpSocket::bind((victim, 0))?.send_to(&[8; 100], (target, 7405))?))?;
        wait_until(DONE_WITHIN, cause, || Ok(counter(lab, "d1", cause)? > before))?;
    }
    forger.script(&format!("ip address delete {victim}/32 dev lo")).map(drop)
}

fn revoke(lab: &Lab) -> Result<()> {
    ensure!(associations(lab, "d1")?.len() == 2 * ASSOCIATIONS, "d1 lacks keys");
    lab.cli("d1")?.run("server delete s2")?;
    wait_until(DONE_WITHIN, "d1 forgets the keys of s2", || Ok(associations(lab, "d1")?.len() == ASSOCIATIONS))
}

/// Waits until s1 has one association for each path and direction, and none of these.
fn wait_for_new_keys(lab: &Lab, former: &[String]) -> Result<()> {
    let former = former.iter().map(|it| word_after(it, "spi")).collect::<Result<Vec<_>>>()?;
    wait_until(DONE_WITHIN, "new keys", || {
        let all = associations(lab, "s1")?;
        let new = all.iter().filter(|line| !former.iter().any(|spi| line.contains(spi)));
        Ok((all.len(), new.count()) == (ASSOCIATIONS, ASSOCIATIONS))
    })
}

fn restart_agent(scenario: &mut Scenario) -> Result<()> {
    let at = clock::now();
    for kill in [true, false] {
        let former = associations(&scenario.lab, "s1")?;
        scenario.lab.restart_agent("s1", "web-1", kill)?;
        wait_for_new_keys(&scenario.lab, &former)?;
    }
    let windows = scenario.windows(at)?;
    ensure!(windows.iter().all(|it| it.lost == 0), "probes were lost: {windows:?}");
    Ok(())
}

/// As a key daemon does when it starts.
fn flush(scenario: &mut Scenario) -> Result<()> {
    let former = associations(&scenario.lab, "s1")?;
    scenario.lab.namespace("d1")?.script("ip xfrm state flush; ip xfrm policy flush")?;
    wait_for_new_keys(&scenario.lab, &former)?;
    let policies = scenario.lab.namespace("d1")?.script("ip -o xfrm policy")?;
    ensure!(policies.lines().count() == 2, "{policies}");
    scenario.lab.wait_for_kernel("web-1")?;
    scenario.wait_for_answers()
}
