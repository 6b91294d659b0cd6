//! Sessions without a cluster: commands, reservations, and the problems of a login.

use std::process::Command as Program;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use twinrail_datapath::monotonic_ns;
use twinrail_lab::array::{Disk, FcArray};
use twinrail_lab::fibre_channel::Fabric;
use twinrail_lab::programs::Programs;
use twinrail_lab::scenario::{eventually, wait_until};
use twinrail_lab::{Lab, shell};
use twinrail_proto::domain::{SanPort, Wwn};
use twinrail_storage::san::fc::{FcSan, NpivPorts};
use twinrail_storage::san::{Identity, Report, San, Session, SessionId, Tag};
use twinrail_storage::scsi::{
    Cdb, Command, Lun, Response, SenseCode, SenseKey, Status, TaskAnswer, TaskFunction, TaskManagement,
};

use super::{layout, wait_for_ports};

pub const WWPNS: [&str; 2] = ["50:01:43:80:00:00:00:01", "50:01:43:80:00:00:00:02"];
const WITHIN: Duration = Duration::from_secs(5);

#[test]
#[ignore = "runs in the guest"]
fn commands_pass_and_failed_logins_report_why() -> Result<()> {
    let mut array = FcArray::start()?;
    Lab::with(layout(1, "")?, |lab| {
        array.add(
            lab,
            &Disk { target: "fc", lun: 1, bytes: 4 << 20, wwpns: WWPNS.map(String::from).into(), slowness: None },
        )?;
        let (mut first, mut second) = (Port::log_in(1, "", 0)?, Port::log_in(2, ",first-login-wins", 1)?);
        ensure!([first.next()?, second.next()?] == [Report::LoggedIn, Report::LoggedIn]);
        check_commands(&mut first, &mut second)?;
        check_udev_rule()?;
        drop(second);

        Port::log_in(9, "", 0)?.reports("has no Fibre Channel HBA")?;
        Port::log_in(3, "", 0)?.reports("still logged in")?;
        array.fabric.disconnect(1)?;
        ensure!(matches!(first.next()?, Report::Ended(_)));
        wait_for_ports(0)?;
        array.fabric.switch().strict_zoning = true;
        Port::log_in(3, "", 0)?.reports("the name server hides")?;
        wait_for_ports(0)?;
        ensure!(Port::log_in(3, ",first-login-wins", 0)?.next()? == Report::LoggedIn);
        wait_for_ports(0)?;
        array.fabric.switch().without_npiv = true;
        array.fabric.connect(1)?;
        Port::log_in(1, "", 1)?.reports("the fabric does not support NPIV")?;
        wait_for_ports(0)?;
        ensure!(array.fabric.switch().npiv_logins() == 0);
        Ok(())
    })
}

fn check_commands(first: &mut Port, second: &mut Port) -> Result<()> {
    let (lun, data) = (Lun::new(1)?, Vec::from_iter((0..1 << 20).map(|it| (it % 251) as u8)));
    let write = Command::sending(lun, Cdb::write_16(0, 2048, false), data.clone());
    ensure!(first.execute(&write)?.is_good());
    ensure!(second.execute(&Command::reading(lun, Cdb::read_16(0, 2048), 1 << 20))?.data_in == data);
    let absent = first.execute(&Command::without_data(Lun::new(7)?, Cdb::test_unit_ready()))?;
    ensure!(absent.sense_code() == Some(SenseCode::LUN_NOT_SUPPORTED), "{absent:?}");
    // The driver's limit is 65,535, which a LUN with two levels exceeds.
    let beyond = Command::without_data(Lun::from_bytes([0, 1, 0, 1, 0, 0, 0, 0]), Cdb::test_unit_ready());
    ensure!(first.execute(&beyond)?.sense_code() == Some(SenseCode::LUN_NOT_SUPPORTED));
    first.reset(lun)?;
    // REGISTER, then RESERVE as write exclusive.
    for (action, keys) in [(0, [0, 7, 0]), (1, [7, 0, 0])] {
        let (cdb, parameters) = (Cdb::persistent_reserve_out(action, 1, 24), keys.map(u64::to_be_bytes).concat());
        ensure!(first.execute(&Command::sending(lun, cdb, parameters))?.is_good());
    }
    ensure!(second.execute(&write)?.status == Status::ReservationConflict);
    Ok(())
}

/// The sessions have unbound their disks. The guest has no udev daemon, so this binds them again, evaluates the rule for
/// each, and runs its command.
fn check_udev_rule() -> Result<()> {
    let script = r#"mkdir -p /run/udev/rules.d; cp "$0" /run/udev/rules.d
        test -z "$(find /sys/block -name 'sd*')"
        for device in $(ls /sys/class/scsi_device); do echo $device > /sys/bus/scsi/drivers/sd/bind; done
        for disk in /sys/block/sd*; do
            udevadm test $disk > /run/udev/log 2>&1
            grep -x SYSTEMD_READY=0 /run/udev/log
            sed -n "s/^run: '\(.*unbind'\)'$/\1/p" /run/udev/log | sh -e
            test ! -e $disk
        done"#;
    let rule = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/samples/udev/10-twinrail-director.rules");
    shell::run(Program::new("sh").args(["-exc", script, rule])).map(drop)
}

pub struct Port {
    pub san: FcSan,
    wwpn: Wwn,
    pub session: Box<dyn Session>,
}

impl Port {
    pub fn log_in(link: usize, options: &str, vhba: usize) -> Result<Self> {
        Self::with_lease(link, options, vhba, None)
    }

    /// The caller must renew the lease, if there is one.
    pub fn with_lease(link: usize, options: &str, vhba: usize, lease: Option<Duration>) -> Result<Self> {
        let SanPort::Fc(port) = format!("fc:{}{options}", Fabric::wwpn(link)).parse()? else { bail!("not an HBA") };
        let (wwpn, twinrail) = (WWPNS[vhba].parse()?, Programs::find()?.twinrail()?.to_owned());
        let ports = NpivPorts::new(format!("/run/twinrail-fc/{}", rand::random::<u32>()).into(), move || {
            let mut guard = Program::new(&twinrail);
            guard.args(["director", "guard-ports"]);
            guard
        })?;
        ports.extend_lease(lease.map_or(u64::MAX, |it| monotonic_ns() + it.as_nanos() as u64));
        ports.set_stopped_after(lease.unwrap_or_default());
        ports.set_node_names([(wwpn, "50:01:43:80:00:00:00:ff".parse()?)].into());
        let san = FcSan { port, ports };
        Ok(Self { session: san.log_in(Identity { wwpn, session: SessionId([0; 6]) }, monotonic_ns(), 0)?, san, wwpn })
    }

    pub fn reset(&mut self, lun: Lun) -> Result<()> {
        self.session.manage(Tag(0), TaskManagement { lun, function: TaskFunction::LunReset }, 0)?;
        ensure!(self.next()? == Report::Managed { tag: Tag(0), answer: TaskAnswer::Complete });
        Ok(())
    }

    /// The next report, ignoring commands that [`Self::execute`] did not send.
    pub fn next(&mut self) -> Result<Report> {
        let mut reports = Vec::new();
        eventually(WITHIN, "a report", || {
            self.session.poll(0, &mut reports);
            reports.retain(|it| !matches!(it, Report::Completed { tag: Tag(1..), .. } | Report::LunsChanged));
            Ok(reports.pop().inspect(|it| println!("  {:.150}", format!("{it:?}"))))
        })
    }

    pub fn execute(&mut self, command: &Command) -> Result<Response> {
        loop {
            self.session.submit(Tag(0), command.clone(), 0).map_err(|it| it.why)?;
            let Report::Completed { response, .. } = self.next()? else { bail!("{} did not complete", command.cdb) };
            if response.sense.as_ref().is_none_or(|it| it.key != SenseKey::UnitAttention) {
                return Ok(response);
            }
        }
    }

    pub fn description(&self) -> String {
        self.san.status(self.wwpn).map(|status| status.description).unwrap_or_default()
    }

    /// Replaces a session that has ended.
    pub fn log_in_again(&mut self) -> Result<()> {
        self.session = self.san.log_in(Identity { wwpn: self.wwpn, session: SessionId([0; 6]) }, 0, 0)?;
        ensure!(self.next()? == Report::LoggedIn);
        Ok(())
    }

    fn reports(&self, text: &str) -> Result<()> {
        let problem = || self.san.status(self.wwpn)?.problem;
        wait_until(WITHIN, text, || Ok(problem().is_some_and(|it| it.contains(text))))
    }
}
