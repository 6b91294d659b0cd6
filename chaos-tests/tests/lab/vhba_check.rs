//! A vHBA's disk stays consistent through takeovers of every kind, beside a slow array. As a control, the same check
//! finds stale reads when directors do not fence.

use anyhow::{Result, bail, ensure};
use twinrail_lab::array::{Make, Slowness};
use twinrail_lab::consistency::check::{CheckOptions, run};
use twinrail_lab::consistency::verdict::Verdict;
use twinrail_lab::remnants;
use twinrail_lab::setting::setting;
use twinrail_lab::storage::Interface;

/// Each kind once; in the guest more of them, since nothing else tries RDMA so hard.
const TAKEOVERS: usize = 6;
const TAKEOVERS_IN_THE_GUEST: usize = 20;
/// The control may take so many for each of its seeds.
const CONTROL_TAKEOVERS: usize = 12;
const CONTROL_SEEDS: std::ops::RangeInclusive<u64> = 1..=3;

#[test]
fn nothing_acknowledged_is_lost_or_overwritten_through_takeovers_of_every_kind() -> Result<()> {
    stays_consistent(Make::Tgt, Slowness::harsh(1), if setting().emulated { TAKEOVERS_IN_THE_GUEST } else { TAKEOVERS })
}

/// `make test-all` has the same control without a cluster (`takeover::properties` in `failover`, `no-fence` in the simulator).
#[test]
#[ignore = "takes two minutes: `make test-long` runs it"]
fn without_a_fence_the_same_check_finds_late_writes() -> Result<()> {
    needs_the_fence(Make::Tgt, Slowness::harsh)?;
    ensure!(through_daemon_kills(false)?.is_clean(), "a kill of the device daemon has damaged the disk");
    let control = through_daemon_kills(true)?;
    ensure!(control.stale + control.lost > 0, "the kills of the device daemon prove nothing: {control}");
    Ok(())
}

fn through_daemon_kills(skip_fence: bool) -> Result<Verdict> {
    let _place = remnants::place()?;
    let options = CheckOptions {
        seed: 1,
        interface: Interface::LoopDevice,
        takeovers: 0,
        daemon_kills: 40,
        array: Make::Tgt,
        slowness: Slowness::harsh(1),
        skip_fence,
        no_quorum: false,
        until_violation: true,
    };
    run(&options).inspect(|verdict| println!("through kills of the device daemon: {verdict}"))
}

#[test]
fn nothing_is_lost_or_overwritten_through_takeovers_without_a_quorum() -> Result<()> {
    stays_consistent_without_a_quorum(Make::Tgt, Slowness::harsh(1))
}

pub fn stays_consistent_without_a_quorum(array: Make, slowness: Slowness) -> Result<()> {
    let _place = remnants::place()?;
    let options = CheckOptions {
        seed: 2,
        interface: Interface::LoopDevice,
        takeovers: 3,
        daemon_kills: 0,
        array,
        slowness,
        skip_fence: false,
        no_quorum: true,
        until_violation: false,
    };
    let verdict = run(&options)?;
    println!("{verdict}");
    ensure!(verdict.is_clean() && verdict.gaps.len() == options.takeovers, "{verdict}");
    Ok(())
}

#[test]
#[ignore = "takes half a minute: `make test-long` runs it"]
fn without_a_fence_and_a_quorum_the_check_finds_late_writes() -> Result<()> {
    control(Make::Tgt, Slowness::harsh, true)
}

/// It has one write at a time under way, so fewer of them are slow here.
#[test]
#[ignore = "takes half a minute: `make test-long` runs it"]
fn the_same_with_istgt() -> Result<()> {
    stays_consistent(Make::Istgt, Slowness::usual(1), TAKEOVERS)
}

pub fn stays_consistent(array: Make, slowness: Slowness, takeovers: usize) -> Result<()> {
    let _place = remnants::place()?;
    let options = CheckOptions {
        seed: 1,
        interface: Interface::NbdSocket,
        takeovers,
        daemon_kills: 0,
        array,
        slowness,
        skip_fence: false,
        no_quorum: false,
        until_violation: false,
    };
    let verdict = run(&options)?;
    println!("{verdict}");
    ensure!(verdict.is_clean(), "{verdict}");
    // At LIO writes wait for seconds.
    let least = if array == Make::Lio { 300 } else { 1_000 };
    ensure!(verdict.gaps.len() == takeovers && verdict.writes > least, "the check did too little: {verdict}");
    Ok(())
}

pub fn needs_the_fence(array: Make, slowness: fn(u64) -> Slowness) -> Result<()> {
    control(array, slowness, false)
}

fn control(array: Make, slowness: fn(u64) -> Slowness, no_quorum: bool) -> Result<()> {
    let _place = remnants::place()?;
    for seed in CONTROL_SEEDS {
        let (slowness, takeovers) = (slowness(seed), CONTROL_TAKEOVERS);
        let options = CheckOptions {
            seed,
            interface: Interface::NbdSocket,
            takeovers,
            daemon_kills: 0,
            array,
            slowness,
            skip_fence: true,
            no_quorum,
            until_violation: true,
        };
        let verdict = run(&options)?;
        println!("without a fence: {verdict}");
        ensure!(verdict.torn == 0, "no fence is missing that keeps blocks whole: {verdict}");
        // A late write of the former home shows as either, by whether the block was written again meanwhile.
        if verdict.stale + verdict.lost > 0 {
            return Ok(());
        }
    }
    bail!(
        "no stale read and no lost write in {CONTROL_TAKEOVERS} takeovers without a fence, on any seed: the check proves nothing"
    )
}
