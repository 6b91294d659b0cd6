//! `vhba`: its own subcommands, its options, the `--vhba` syntax and its display.

use std::str::FromStr;
use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::convert::vhba_like;
use twinrail_proto::grpc::v1;

use super::adapter::{AdapterCommand, AdapterOptions, device, epoch, run_vhba, split};
use super::traffic::traffic_facts;
use super::verbs::Content;
use crate::Precondition;
use crate::failure::Failure;
use crate::output::{Readable, home, table};
use crate::session::{Session, send};
use crate::spec::{Words, wwn_source};
use crate::text::{NOTHING, format_bytes, full, full_or_nothing, numbers, or_nothing, rough, short, yes};

#[derive(Subcommand, Debug)]
pub enum VhbaCommand {
    #[command(flatten)]
    Adapter(AdapterCommand<VhbaContent>),
    /// Rescan the SAN for changes to a vHBA's LUNs.
    Rescan {
        /// Profile and adapter name.
        #[arg(value_name = "PROFILE/ADAPTER")]
        name: String,
    },
    /// Let a LUN be the volume that the array presents now, or stop waiting for a LUN that is gone.
    ///
    /// Writes that wait for the previous volume are discarded, and its block device and NBD export fail.
    AcceptVolume {
        /// Profile and adapter name.
        #[arg(value_name = "PROFILE/ADAPTER")]
        name: String,
        /// Number of the LUN.
        lun: u32,
        #[command(flatten)]
        precondition: Precondition,
    },
}

impl VhbaCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Adapter(command) => run_vhba(command, session).await,
            Self::Rescan { name } => {
                let (parent, own) = split(&name, "vhbas")?;
                let request = v1::RescanVhbaRequest { name: format!("{parent}/vhbas/{own}") };
                let response = session.vhbas().rescan_vhba(session.ask(request)).await?.into_inner();
                session.print_one(&response.vhba.unwrap_or_default());
                Ok(())
            }
            Self::AcceptVolume { name, lun, precondition } => {
                let (name, vhba) = split(&name, "vhbas")?;
                let vhba = vhba.to_string();
                let mount = String::new();
                let etag = precondition.etag();
                let response =
                    send!(session, profiles.accept_volume(AcceptVolumeRequest { name, mount, vhba, lun, etag }));
                session.print_changed(
                    &response,
                    response.profile.as_ref(),
                    response.outcome.as_ref(),
                    "volume accepted",
                );
                Ok(())
            }
        }
    }
}

#[derive(Args, Clone, Debug)]
pub struct VhbaContent {
    /// SAN to connect the vHBA to [default for a new vHBA: the only SAN]
    #[arg(long)]
    san: Option<String>,
    /// Allocate the WWPN and WWNN from this pool [default for a new vHBA: the only pool of WWNs]
    #[arg(long, conflicts_with_all = ["wwpn", "wwnn"])]
    wwn_pool: Option<String>,
    /// Use this fixed World Wide Port Name.
    #[arg(long, requires = "wwnn")]
    wwpn: Option<String>,
    /// Use this fixed World Wide Node Name. The vHBAs of a profile may share a WWNN.
    #[arg(long, requires = "wwpn")]
    wwnn: Option<String>,
    /// QoS policy, or an empty string to remove the policy.
    #[arg(long)]
    qos: Option<String>,
    /// Expose only these LUNs to the server, such as 0,1,7.
    #[arg(long, value_name = "LUN,…", value_delimiter = ',', conflicts_with = "all_luns")]
    luns: Option<Vec<u32>>,
    /// Expose all LUNs that the SAN presents (the default for a new vHBA).
    #[arg(long)]
    all_luns: bool,
    /// LUN that a virtual machine boots from: see `twinrail profile libvirt-xml`. Twinrail does not boot servers.
    #[arg(long, value_name = "LUN", conflicts_with = "no_boot_lun")]
    boot_lun: Option<u32>,
    /// Clear the boot LUN.
    #[arg(long)]
    no_boot_lun: bool,
    /// LUNs that other profiles may write at the same time, if they declare them shared too.
    #[arg(long, value_name = "LUN,…", value_delimiter = ',', conflicts_with = "no_shared_luns")]
    shared_luns: Option<Vec<u32>>,
    /// Declare no LUN as shared (the default for a new vHBA).
    #[arg(long)]
    no_shared_luns: bool,
}

impl AdapterOptions for VhbaContent {
    const NOUN: &str = "vHBA";
}

impl Content for VhbaContent {
    type Message = v1::Vhba;

    fn write_into(self, vhba: &mut v1::Vhba) -> Result<(), Failure> {
        let Self { san, wwn_pool, wwpn, wwnn, qos, luns, all_luns, boot_lun, no_boot_lun, shared_luns, no_shared_luns } =
            self;
        let source = wwn_source(wwpn.as_deref(), wwnn.as_deref(), wwn_pool.as_deref()).map_err(Failure::Usage)?;
        if source.is_some() {
            vhba.wwn_source = source;
        }
        if let Some(san) = san {
            vhba.san = full(ResourceKind::San, &san);
        }
        if let Some(qos) = qos {
            vhba.qos_policy = full_or_nothing(ResourceKind::QosPolicy, Some(qos.as_str()).filter(|it| !it.is_empty()));
        }
        if let Some(luns) = luns.or(all_luns.then(Vec::new)) {
            vhba.lun_mask = luns;
        }
        if boot_lun.is_some() || no_boot_lun {
            vhba.boot_lun = boot_lun;
        }
        if let Some(luns) = shared_luns.or(no_shared_luns.then(Vec::new)) {
            vhba.shared_luns = luns;
        }
        Ok(())
    }
}

/// The vHBA of a template or profile, as `--vhba` gives it.
#[derive(Clone, Debug)]
pub struct VhbaWords(Words);

impl FromStr for VhbaWords {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let words =
            Self(Words::parse(text, &["san", "wwn-pool", "wwpn", "wwnn", "qos", "luns", "boot-lun", "shared-luns"])?);
        words.settings()?;
        Ok(words)
    }
}

impl VhbaWords {
    fn settings(&self) -> Result<v1::VhbaTemplate, String> {
        let Self(words) = self;
        Ok(v1::VhbaTemplate {
            san: words.reference("san", ResourceKind::San),
            qos_policy: words.reference("qos", ResourceKind::QosPolicy),
            wwn_pool: words.reference("wwn-pool", ResourceKind::Pool),
            lun_mask: words.numbers("luns")?.unwrap_or_default(),
            boot_lun: words.number("boot-lun")?,
            shared_luns: words.numbers("shared-luns")?.unwrap_or_default(),
        })
    }

    pub fn template(&self) -> Result<(String, v1::VhbaTemplate), String> {
        let Self(words) = self;
        if words.get("wwpn").or(words.get("wwnn")).is_some() {
            return Err(format!("{}: a template cannot have fixed WWNs; use wwn-pool", words.name));
        }
        Ok((words.name.clone(), self.settings()?))
    }

    pub fn vhba(&self) -> Result<(String, v1::Vhba), String> {
        let Self(words) = self;
        let source = wwn_source(words.get("wwpn"), words.get("wwnn"), words.get("wwn-pool"))?;
        Ok((words.name.clone(), vhba_like(self.settings()?, source)))
    }
}

pub fn vhba_row(name: String, vhba: &v1::Vhba) -> Vec<String> {
    let (wwpn, wwnn, at) = (or_nothing(&vhba.wwpn), or_nothing(&vhba.wwnn), vhba.home.as_ref());
    let (san, qos) = (short(&vhba.san), short(&vhba.qos_policy));
    vec![name, wwpn, wwnn, san, qos, home(at), epoch(at), device(vhba.device.as_ref())]
}

fn mask(vhba: &v1::Vhba) -> String {
    if vhba.lun_mask.is_empty() { "all".to_owned() } else { numbers(&vhba.lun_mask) }
}

pub fn milliseconds(phases: &[v1::PhaseTime]) -> String {
    let text: Vec<String> = phases.iter().map(|it| format!("{} {}", it.phase, it.ms)).collect();
    or_nothing(&text.join(", "))
}

impl Readable for v1::Vhba {
    const HEADINGS: &'static [&'static str] = &["NAME", "WWPN", "WWNN", "SAN", "QOS", "HOME", "EPOCH", "DEVICE"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        vhba_row(short(&self.name), self)
    }

    fn facts(&self, _now: SystemTime) -> Vec<(&'static str, String)> {
        let from = match &self.wwn_source {
            Some(v1::vhba::WwnSource::WwnPool(pool)) => format!("pool {}", short(pool)),
            Some(v1::vhba::WwnSource::FixedWwns(_)) => "fixed".to_owned(),
            None => NOTHING.to_owned(),
        };
        let mut facts = vec![
            ("name", short(&self.name)),
            ("adapter id", self.adapter_id.to_string()),
            ("WWPN", format!("{} ({from})", or_nothing(&self.wwpn))),
            ("WWNN", or_nothing(&self.wwnn)),
            ("SAN", short(&self.san)),
            ("QoS", short(&self.qos_policy)),
            ("LUN mask", mask(self)),
            ("boot LUN", self.boot_lun.map_or_else(|| NOTHING.to_owned(), |it| it.to_string())),
            ("home", home(self.home.as_ref())),
            ("epoch", epoch(self.home.as_ref())),
            ("device", device(self.device.as_ref())),
        ];
        facts.extend((!self.shared_luns.is_empty()).then(|| ("shared LUNs", numbers(&self.shared_luns))));
        facts.extend((!self.initiator_name.is_empty()).then(|| ("initiator", self.initiator_name.clone())));
        if let Some(path) = &self.path {
            facts.extend(
                path.stand_in
                    .then(|| ("STAND-IN", format!("{} serves it in place of its home", short(&path.director)))),
            );
            facts.extend(
                (!path.rdma_failure.is_empty())
                    .then(|| ("NO RDMA", format!("the data use TCP: {}", path.rdma_failure))),
            );
        }
        facts.extend(self.device.iter().flat_map(|it| &it.guarantee_problem).map(|it| ("GUARANTEE", it.text.clone())));
        facts.extend(self.device.iter().flat_map(|it| &it.warnings).map(|it| ("SHARED", it.text.clone())));
        facts.extend(traffic_facts(self.device.as_ref(), ["writing", "reading"]));
        facts.push(("etag", or_nothing(&self.etag)));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let mut parts = Vec::new();
        if let Some(session) = &self.session {
            parts.push(("session at the SAN", facts_table(session_facts(session))));
        }
        if let Some(path) = &self.path {
            parts.push(("path of the server", facts_table(path_facts(path))));
        }
        if !self.luns.is_empty() {
            parts.push(("LUNs on the server", table(LUN_HEADINGS, self.luns.iter().map(lun_row))));
        }
        let large: Vec<_> = self.luns.iter().filter_map(nbd_client_row).collect();
        if !large.is_empty() {
            parts.push(("nbd-client needs an explicit block size for these LUNs", table(&["LUN", "COMMAND"], large)));
        }
        let untrimmed: Vec<u32> = self.luns.iter().filter(|lun| lun.lacks_discard).map(|lun| lun.lun).collect();
        if !untrimmed.is_empty() {
            let advice = "set `scsi_disks = true` under [vhba] on the server, or let the array zero unmapped blocks";
            let facts = vec![("LUNs", numbers(&untrimmed)), ("advice", advice.to_owned())];
            parts.push(("warning: fstrim frees no space on these thin LUNs", facts_table(facts)));
        }
        parts
    }
}

const LUN_HEADINGS: &[&str] =
    &["LUN", "SIZE", "BLOCK", "PRODUCT", "READ-ONLY", "WRITER", "EXPORT", "DEVICE", "PROBLEM"];

fn lun_row(it: &v1::VhbaLun) -> Vec<String> {
    vec![
        it.lun.to_string(),
        format_bytes(it.octets),
        it.block_length.to_string(),
        or_nothing(&it.product),
        yes(it.read_only),
        if it.writer && it.shared { "shared".to_owned() } else { yes(it.writer) },
        or_nothing(&it.export),
        or_nothing(&it.device),
        or_nothing(&it.problem),
    ]
}

/// The kernel's NBD client assumes 512-byte blocks regardless of what the export advertises.
fn nbd_client_row(it: &v1::VhbaLun) -> Option<Vec<String>> {
    let command = format!("nbd-client -unix {} /dev/nbd0 -block-size {}", it.export, it.block_length);
    (it.block_length > 512 && !it.export.is_empty()).then(|| vec![it.lun.to_string(), command])
}

fn facts_table(facts: Vec<(&'static str, String)>) -> Table {
    table(&["WHAT", ""], facts.into_iter().map(|(label, value)| vec![label.to_owned(), value]))
}

fn session_facts(session: &v1::VhbaSession) -> Vec<(&'static str, String)> {
    let mut facts = vec![
        ("director", short(&session.director)),
        ("phase", format!("{} for {}", session.phase, rough(Duration::from_millis(session.phase_ms)))),
        ("problem", or_nothing(&session.problem)),
        ("target", or_nothing(&session.target)),
        ("LUNs shown", or_nothing(&numbers(&session.luns))),
        ("logins", session.logins.to_string()),
        ("sessions lost", session.sessions_lost.to_string()),
        ("commands", format!("{} done, {} held", session.commands, session.held)),
        ("read, written", format!("{}, {}", format_bytes(session.read_octets), format_bytes(session.written_octets))),
        ("last fence, ms", milliseconds(&session.phases)),
    ];
    facts.extend(session.warnings.iter().map(|warning| ("WARNING", warning.clone())));
    facts
}

fn path_facts(path: &v1::VhbaPath) -> Vec<(&'static str, String)> {
    let to = match path.director.as_str() {
        "" => NOTHING.to_owned(),
        director => format!("{} by rail {}", short(director), path.rail),
    };
    vec![
        ("attached to", to),
        ("refused because", or_nothing(&path.refusal)),
        ("commands", format!("{} done, {} held", path.commands, path.held)),
        ("read, written", format!("{}, {}", format_bytes(path.read_octets), format_bytes(path.written_octets))),
        ("sent again", path.replayed.to_string()),
        ("errors", path.errors.to_string()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::describe;

    #[test]
    fn a_vhba_in_words() {
        let (name, vhba) = VhbaWords::from_str("hba0,san=array,wwn-pool=wwns").unwrap().template().unwrap();
        assert_eq!((name.as_str(), vhba.san.as_str(), vhba.wwn_pool.as_str()), ("hba0", "sans/array", "pools/wwns"));
        assert!(
            VhbaWords::from_str("hba0,san=array,wwpn=5001438000000001").unwrap().vhba().is_err(),
            "both names or none"
        );
    }

    #[test]
    fn a_vhba_with_all_that_is_known_of_it() {
        let vhba = v1::Vhba {
            name: "profiles/db/vhbas/hba0".into(),
            adapter_id: 8,
            wwpn: "50:01:43:80:00:00:00:01".into(),
            wwnn: "50:01:43:80:00:00:00:02".into(),
            san: "sans/array".into(),
            initiator_name: "naa.5001438000000001".into(),
            lun_mask: vec![0, 7],
            boot_lun: Some(0),
            session: Some(v1::VhbaSession {
                director: "directors/d1".into(),
                phase: "admitted".into(),
                phase_ms: 61_000,
                target: "iSCSI target iqn.a at 192.0.2.7:3260".into(),
                luns: vec![0, 1, 7],
                logins: 2,
                sessions_lost: 1,
                commands: 1234,
                read_octets: 5 << 20,
                written_octets: 4096,
                held: 3,
                phases: vec![v1::PhaseTime { phase: "login".into(), ms: 2 }],
                ..Default::default()
            }),
            path: Some(v1::VhbaPath {
                director: "directors/d1".into(),
                rail: "A".into(),
                stand_in: true,
                rdma_failure: "the queue pair has failed".into(),
                ..Default::default()
            }),
            luns: vec![v1::VhbaLun {
                lun: 7,
                octets: 10 << 30,
                block_length: 4096,
                product: "IET VIRTUAL-DISK".into(),
                export: "/run/twinrail/db/hba0/lun7.sock".into(),
                lacks_discard: true,
                ..Default::default()
            }],
            ..Default::default()
        };
        insta::assert_snapshot!(describe(&vhba, SystemTime::UNIX_EPOCH));
    }
}
