//! `history`: the rates of the last hour or day.

use std::time::SystemTime;

use clap::Args;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use crate::Format;
use crate::failure::Failure;
use crate::output::{Readable, print_json, render, say, table};
use crate::session::Session;
use crate::text::{NOTHING, full_or_nothing, short, time};

#[derive(Args, Debug)]
pub struct History {
    /// Full name of an adapter, server, LAN or SAN, such as profiles/db-1/vhbas/hba0 or servers/s1.
    resource: String,
    /// For a LAN or SAN, show only the uplink of this director.
    #[arg(long)]
    director: Option<String>,
    /// Show the last day instead of the last hour.
    #[arg(long)]
    day: bool,
}

impl History {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let span = if self.day { v1::HistorySpan::Day } else { v1::HistorySpan::Hour };
        let director = full_or_nothing(ResourceKind::Director, self.director.as_deref());
        let request = v1::GetHistoryRequest { resource: self.resource, director, span: span.into() };
        let history = session.traffic().get_history(session.ask(request)).await?.into_inner();
        for missing in &history.missing_directors {
            note!("warning: the measurements of {} are missing: {}", short(&missing.director), missing.problem);
        }
        if session.format() == Format::Json {
            print_json(&to_json(&history));
            return Ok(());
        }
        session.print_list(&history.points);
        if !history.marks.is_empty() {
            let rows =
                history.marks.into_iter().map(|mark| vec![time(mark.time.as_ref()), short(&mark.failover), mark.text]);
            say(format_args!("\n{}", render(&table(&["TIME", "FAILOVER", "CAUSE"], rows))));
        }
        Ok(())
    }
}

impl Readable for v1::history::Point {
    const HEADINGS: &'static [&'static str] = &["TIME", "SEND MBPS", "RECEIVE MBPS", "DISK LATENCY", "STALL"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let mbps = |bits_per_second: u64| format!("{:.3}", bits_per_second as f64 / 1e6);
        let latency = self.latency_us.map(|micros| format!("{:.2} ms", f64::from(micros) / 1e3));
        vec![
            time(self.time.as_ref()),
            mbps(self.sent_bits_per_second),
            mbps(self.received_bits_per_second),
            latency.unwrap_or_else(|| NOTHING.to_owned()),
            if self.stall_ms == 0 { NOTHING.to_owned() } else { format!("{:.1} s", f64::from(self.stall_ms) / 1e3) },
        ]
    }
}
