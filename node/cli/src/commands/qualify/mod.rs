//! `san qualify`: tests a SAN through a deployed vHBA, so that commands take the same path as an application's.

mod driver;
mod report;
mod scratch;
mod steps;

use clap::Args;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;
use twinrail_storage::verify::USED_BYTES;

use crate::confirm::ask_to_continue;
use crate::failure::Failure;
use crate::options::Format;
use crate::output::{print_json, say};
use crate::session::{Session, list_all};
use crate::text::{format_bytes, full, short};
use report::Report;
use scratch::Scratch;
use steps::Steps;

#[derive(Args, Debug)]
pub struct Qualify {
    /// Name of the SAN.
    name: String,
    /// A vHBA on this SAN whose profile is deployed on this server.
    #[arg(long, value_name = "PROFILE/ADAPTER", requires = "lun")]
    vhba: Option<String>,
    /// The vHBA's only LUN. Its first MiB is overwritten.
    #[arg(long, requires = "vhba")]
    lun: Option<u32>,
    /// Number of takeovers under writes.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=1000))]
    takeovers: u16,
}

impl Qualify {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let request = v1::GetSanRequest { name: full(ResourceKind::San, &self.name), stale_ok: false };
        let san = session.sans().get_san(session.ask(request)).await?.into_inner();
        let Some((vhba, lun)) = self.vhba.zip(self.lun) else { return driver::test(session, &san).await };
        check_directors(session, &san).await?;
        let scratch = Scratch::find(session, &san, &vhba, lun).await?;
        let data = if scratch.has_data { " The LUN holds data there." } else { "" };
        let consequence = format!("This overwrites the first {} of {scratch}.{data}", format_bytes(USED_BYTES));
        if session.dry_run() {
            say(consequence);
            return Ok(());
        } else if session.is_interactive() {
            ask_to_continue(&consequence)?;
        } else if !session.options.yes {
            return Err(Failure::Usage(format!("confirm with --yes. {consequence}")));
        }

        let directors =
            list_all!(session, directors.list_directors(ListDirectorsRequest { stale_ok: false }), directors);
        let mut report = Report::new(&san, &directors, scratch.to_string());
        Steps::new(session, &scratch, &mut report).run(self.takeovers.into()).await;
        let failures = report.failures();
        match session.format() {
            Format::Json => print_json(&report.to_json(&failures)),
            Format::Table => say(report.to_text(&failures)),
        }
        if failures.is_empty() {
            return Ok(());
        }
        Err(Failure::Stopped(format!("SAN {} has not passed: {}", short(&san.name), failures.join("; "))))
    }
}

/// A director that cannot take the vHBA would look like a fault of the SAN.
async fn check_directors(session: &Session, san: &v1::San) -> Result<(), Failure> {
    let cluster = session.cluster().get_cluster(session.ask(v1::GetClusterRequest::default())).await?.into_inner();
    for status in &cluster.directors {
        let has_uplink = san.uplinks.iter().any(|uplink| uplink.director == status.director);
        let obstacle = match status.admin_state() {
            _ if !has_uplink => continue,
            _ if !status.alive => "is down; start it",
            _ if status.role() == v1::DirectorRole::Witness => "is a witness; remove its uplink",
            v1::AdminState::Drained => "is drained; resume it",
            _ => continue,
        };
        return Err(Failure::Stopped(format!("director {} {obstacle} before the test", short(&status.director))));
    }
    Ok(())
}
