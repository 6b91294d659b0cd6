//! istgt, the target that FreeNAS used. Its configuration is a file, written once.

use std::net::TcpStream;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::{Array, Disk, PORT, STARTS_WITHIN, compile_shim, initiator};
use crate::layout::{ARRAY, ARRAY_NAME};
use crate::requirements::on_path;
use crate::scenario::wait_until;
use crate::{Lab, Process};

/// Dropping it ends the program.
pub struct Istgt {
    _process: Process,
}

impl Istgt {
    pub fn start(lab: &Lab, disk: &Disk) -> Result<Self> {
        ensure!(on_path("istgt"), "istgt (Debian package istgt) is missing: run `make deps`");
        let (folder, medium) = disk.make_medium(lab)?;
        let file = folder.join("istgt.conf");
        std::fs::write(folder.join("auth.conf"), "")?;
        std::fs::write(&file, configuration(&folder, &medium, disk))?;
        let namespace = lab.namespace(ARRAY_NAME).context("this lab has no SAN")?;
        let mut command = namespace.command(Path::new("istgt"), &["-D", "-c", &file.display().to_string()]);
        if let Some(slowness) = disk.slowness {
            slowness.apply(&mut command, &compile_shim(&folder)?);
        }
        let process = Process::spawn("istgt", command, lab.run_dir())?;
        let listens = || namespace.run(|| Ok(TcpStream::connect((ARRAY, PORT)).is_ok()));
        wait_until(STARTS_WITHIN, "istgt to listen", listens)?;
        Ok(Self { _process: process })
    }
}

/// It does not start without a LUN 0.
fn configuration(folder: &Path, medium: &Path, disk: &Disk) -> String {
    let (folder, medium, Disk { lun, bytes, .. }) = (folder.display(), medium.display(), disk);
    let target = Array::target_name(disk.target);
    let initiators: Vec<String> = disk.wwpns.iter().map(|it| format!("InitiatorName \"{}\"", initiator(it))).collect();
    let initiators = initiators.join("\n");
    let first = if *lun == 0 { String::new() } else { format!("LUN0 Storage {folder}/first 1MB") };
    format!(
        r#"[Global]
NodeBase "iqn.2026-11.example.twinrail"
PidFile {folder}/istgt.pid
AuthFile {folder}/auth.conf
MediaDirectory {folder}
[UnitControl]
AuthMethod Auto
Portal UC1 127.0.0.1:3261
Netmask 127.0.0.1
[PortalGroup1]
Portal DA1 {ARRAY}:{PORT}
[InitiatorGroup1]
{initiators}
Netmask {ARRAY}/24
[LogicalUnit1]
TargetName {target}
Mapping PortalGroup1 InitiatorGroup1
AuthMethod None
UnitType Disk
QueueDepth 64
{first}
LUN{lun} Storage {medium} {bytes}
"#
    )
}
