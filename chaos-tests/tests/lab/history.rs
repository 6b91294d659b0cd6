//! The history accounts for a disk's traffic, and outlasts the director that measured it.

use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use serde_json::Value;
use tonic::{Code, Status};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::VHBA;
use twinrail_lab::{Lab, Layout};
use twinrail_proto::grpc::v1::traffic_service_client::TrafficServiceClient;
use twinrail_proto::grpc::v1::{GetHistoryRequest, History, HistorySpan};

use crate::harness::{with_disk, with_traffic};

const TIMEOUT: Duration = Duration::from_secs(40);
const ADAPTER: &str = "profiles/db-1/vhbas/hba0";
/// Counting begins at an adapter's first reading, and counters are read each second.
const FIRST_READING: Duration = Duration::from_secs(2);

#[test]
fn the_history_outlasts_the_home_and_marks_the_failover() -> Result<()> {
    with_disk(Layout::with_servers(1).short_timeouts(), |storage| {
        let cli = storage.cli()?;
        let lab = &mut storage.lab;
        std::thread::sleep(FIRST_READING);
        qemu_io(lab.namespace("s1")?, &nbd(&lab.export(&cli, 1)?), &["write 0 8M", "flush"])?;
        let minute = (SystemTime::now() + FIRST_READING).duration_since(SystemTime::UNIX_EPOCH)?.as_secs() / 60;
        let home = cli.vhba(VHBA)?.home().to_owned();
        let survivor = lab.layout.another_director(&home)?;
        let hour =
            |lab: &Lab, resource: &str, director: &str| get(lab, &survivor, resource, director, HistorySpan::Hour);
        wait_until(TIMEOUT, "the write in the history", || Ok(mebibytes(&hour(lab, ADAPTER, "")?) == 8))?;
        // That answer may have come from the home, before the other directors had fetched the step.
        std::thread::sleep(Duration::from_secs(1));

        // Moving the only busy adapter would gain nothing.
        let remarks = cli.run("cluster rebalance --by traffic")?;
        ensure!(remarks.contains("already balanced"), "{remarks}");

        lab.power_cut(&home)?;
        wait_until(TIMEOUT, "the failover's mark", || Ok(!hour(lab, ADAPTER, "")?.marks.is_empty()))?;
        let uplink = &*format!("directors/{home}");
        for (resource, director) in [(ADAPTER, ""), ("servers/s1", ""), ("sans/disks", ""), ("sans/disks", uplink)] {
            let history = hour(lab, resource, director)?;
            ensure!(mebibytes(&history) == 8, "{resource} {director}: {history:?}");
            ensure!(history.points.iter().any(|point| point.latency_us() > 0), "{history:?}");
            ensure!(history.marks.iter().any(|mark| mark.text.contains(&home)), "{history:?}");
            ensure!(history.missing_directors.iter().any(|missing| missing.director == uplink), "{history:?}");
        }
        let idle = hour(lab, "sans/disks", &format!("directors/{survivor}"))?;
        ensure!(!idle.points.is_empty() && mebibytes(&idle) == 0, "{idle:?}");
        let day = get(lab, &survivor, ADAPTER, "", HistorySpan::Day)?;
        ensure!(day.points.iter().any(|point| point.sent_bits_per_second > 0), "{day:?}");
        let counts = |line: &str| line.starts_with("twinrail_failovers_total") && !line.ends_with(" 0");
        ensure!(lab.metrics(&survivor)?.lines().any(counts), "the failover is not counted");

        for (resource, director, code) in [
            ("", "", Code::InvalidArgument),
            ("servers/s1", uplink, Code::InvalidArgument),
            ("lans/disks", "", Code::NotFound),
            ("sans/disks", "directors/d9", Code::NotFound),
            ("profiles/db-1/vnics/hba0", "", Code::NotFound),
        ] {
            let status: Status = hour(lab, resource, director).unwrap_err().downcast()?;
            ensure!(status.code() == code, "{resource} {director}: {status}");
        }
        a_profiles_history_outlasts_all_directors(lab, &survivor, &home, minute)
    })
}

fn a_profiles_history_outlasts_all_directors(lab: &mut Lab, survivor: &str, lost: &str, minute: u64) -> Result<()> {
    let file = lab.run_dir().join(format!("{survivor}/history/1m/{minute}"));
    wait_until(TIMEOUT, "the file of the minute with the write", || Ok(file.exists()))?;
    for director in lab.layout.director_names().into_iter().filter(|director| director != lost) {
        lab.power_cut(&director)?;
    }
    lab.layout.director_names().iter().try_for_each(|director| lab.power_on(director))?;
    let cli = lab.wait_for_directors()?;
    cli.wait_until("problem list --all", TIMEOUT, |list| list.to_string().contains("were stopped or lost power"))?;
    let history = lab.cli(lost)?.json("profile history db-1 --since 2d")?;
    let is_busy = |point: &Value| point["writtenBytesPerSecond"].as_str().is_some_and(|rate| rate != "0");
    ensure!(history["points"].as_array().is_some_and(|points| points.iter().any(is_busy)), "{history}");
    let text = cli.run("profile history db-1")?;
    ensure!(["failover f-", "NO_QUORUM", "LATENCY"].iter().all(|words| text.contains(words)), "{text}");
    Ok(())
}

#[test]
fn rebalancing_by_traffic_separates_two_busy_vnics() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let cli = scenario.cli()?;
        let home = scenario.first_home()?;
        cli.run(&format!("vnic move {} --to {home}", scenario.watched[1].card.short_name()))?;
        wait_until(TIMEOUT, "two homes", || {
            cli.run("cluster rebalance --by traffic")?;
            Ok(cli.vnics()?.iter().any(|vnic| vnic.home() != home))
        })?;
        let remarks = cli.run("cluster rebalance --by traffic")?;
        ensure!(remarks.contains("already balanced"), "{remarks}");
        scenario.check_traffic()
    })
}

fn get(lab: &Lab, asked: &str, resource: &str, director: &str, span: HistorySpan) -> Result<History> {
    let request = GetHistoryRequest { resource: resource.into(), director: director.into(), span: span.into() };
    lab.api(asked)?.run(async |channel| Ok(TrafficServiceClient::new(channel).get_history(request).await?.into_inner()))
}

/// The amount that was written, rounded.
fn mebibytes(history: &History) -> u64 {
    let rates: u64 = history.points.iter().map(|point| point.sent_bits_per_second).sum();
    let bytes = rates * history.step.unwrap_or_default().seconds as u64 / 8;
    (bytes + (1 << 19)) >> 20
}
