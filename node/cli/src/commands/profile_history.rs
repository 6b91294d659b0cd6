//! `profile history`.

use std::time::SystemTime;

use clap::Args;
use jiff::ZonedDateTime;
use prost_types::Timestamp;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1::profile_history::{Event, EventKind, Neighbour, Point};
use twinrail_proto::grpc::v1::{GetProfileHistoryRequest, ProfileHistory};

use crate::failure::Failure;
use crate::output::{print_json, render, say, table};
use crate::session::Session;
use crate::text::{NOTHING, age, format_bytes, full, rough, short, span, word};
use crate::{Format, period};

type Column = (&'static str, fn(&Point) -> Option<String>);

/// A column without any value is omitted.
const COLUMNS: [Column; 14] = [
    ("SERVER", |point| Some(point.servers.iter().map(|server| short(server)).collect::<Vec<_>>().join(","))),
    ("SEND MBPS", |point| point.sent_bits_per_second.map(mbps)),
    ("RECEIVE MBPS", |point| point.received_bits_per_second.map(mbps)),
    ("WRITE/S", |point| point.written_bytes_per_second.map(size)),
    ("READ/S", |point| point.read_bytes_per_second.map(size)),
    ("LATENCY", |point| point.latency_us.map(milliseconds)),
    ("STALL", |point| point.stall_ms.map(|ms| format!("{} s", ms / 1000))),
    ("CPU", |point| point.cpu_cores.map(percent)),
    ("MEMORY", |point| point.memory_bytes.map(size)),
    ("CPU WAIT", |point| point.cpu_pressure.map(percent)),
    ("MEMORY WAIT", |point| point.memory_pressure.map(percent)),
    ("IO WAIT", |point| point.io_pressure.map(percent)),
    ("CHECK", |point| point.check_us.map(milliseconds)),
    ("FREE", |point| point.free_bytes.map(size)),
];

#[derive(Args, Debug)]
pub struct History {
    /// Name of the profile. It may have been deleted or renamed since.
    name: String,
    /// Start: a local time such as 22:00, "yesterday 22:00" or "2027-01-08 22:00", or an age such as 3h [default: an hour before the end]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// End, in the same forms. A time of day is the first one after the start [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    until: Option<String>,
}

impl History {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (start, end) = period::parse(self.since.as_deref(), self.until.as_deref(), &ZonedDateTime::now())
            .map_err(Failure::Usage)?;
        let request = GetProfileHistoryRequest {
            name: full(ResourceKind::Profile, &self.name),
            start_time: start.as_ref().map(timestamp),
            end_time: self.until.map(|_| timestamp(&end)),
        };
        let history = session.traffic().get_profile_history(session.ask(request)).await?.into_inner();
        for missing in &history.missing_directors {
            note!("warning: the copy of {} is missing: {}", short(&missing.director), missing.problem);
        }
        match session.format() {
            Format::Json => print_json(&to_json(&history)),
            Format::Table => say(text(&history)),
        }
        Ok(())
    }
}

fn text(history: &ProfileHistory) -> String {
    let (start, end) = (local(history.start_time, "%F %H:%M"), local(history.end_time, "%F %H:%M %Z"));
    let step = rough(span(history.step.as_ref()).unwrap_or_default());
    let mut lines = vec![format!("from {start} to {end}, in steps of {step}")];
    if history.omitted_events > 0 {
        lines.push(format!("the first {} events are omitted; choose a shorter period", history.omitted_events));
    }
    lines.push(String::new());
    lines.extend(time_line(history));
    if !history.neighbours.is_empty() {
        let row = |Neighbour { profile, duration, summary }: &Neighbour| {
            let summary = summary.clone().unwrap_or_default();
            (
                vec![
                    short(profile),
                    local(summary.time, "%m-%d %H:%M"),
                    rough(span(duration.as_ref()).unwrap_or_default()),
                ],
                summary,
            )
        };
        lines.push(format!(
            "\nneighbours\n{}",
            rows(&["PROFILE", "FROM", "FOR"], history.neighbours.iter().map(row).collect())
        ));
    }
    lines.join("\n")
}

/// The table of points, with each event below the point in which it began.
fn time_line(history: &ProfileHistory) -> Vec<String> {
    let mut events = history.events.iter().peekable();
    if history.points.is_empty() {
        return events.map(describe).chain(["no measurements in this period".to_owned()]).collect();
    }
    let points = history.points.iter().map(|point| (vec![local(point.time, "%m-%d %H:%M")], point.clone()));
    let table = rows(&["TIME"], points.collect());
    let mut table = table.lines().map(str::to_owned);
    let mut lines: Vec<String> = table.next().into_iter().collect();
    let seconds = |time: Option<Timestamp>| time.unwrap_or_default().seconds;
    for (point, row) in history.points.iter().zip(table) {
        lines.extend(
            std::iter::from_fn(|| events.next_if(|event| seconds(event.time) < seconds(point.time))).map(describe),
        );
        lines.push(row);
    }
    lines.into_iter().chain(events.map(describe)).collect()
}

/// Each row has its first cells, and the point that supplies the others.
fn rows(first: &[&'static str], rows: Vec<(Vec<String>, Point)>) -> String {
    let columns: Vec<_> =
        COLUMNS.iter().filter(|(_, cell)| rows.iter().any(|(_, point)| cell(point).is_some())).collect();
    let headings: Vec<&str> = first.iter().copied().chain(columns.iter().map(|(heading, _)| *heading)).collect();
    let complete = |(mut cells, point): (Vec<String>, Point)| {
        cells.extend(columns.iter().map(|(_, cell)| cell(&point).unwrap_or_else(|| NOTHING.to_owned())));
        cells
    };
    render(&table(&headings, rows.into_iter().map(complete)))
}

fn describe(event: &Event) -> String {
    let what = match event.kind() {
        EventKind::Problem => {
            let length = match event.end_time.and_then(|end| SystemTime::try_from(end).ok()) {
                Some(end) => format!("for {}", age(event.time.as_ref(), end)),
                None if event.open => "still open".to_owned(),
                None => "end unknown".to_owned(),
            };
            format!("{} {}, {length}", word(event.severity().as_str_name(), "SEVERITY_"), short(&event.resource))
        }
        EventKind::Failover => format!("failover {}", short(&event.resource)),
        EventKind::Move => format!("move {}", short(&event.resource)),
        EventKind::Change | EventKind::Unspecified => "change".to_owned(),
    };
    format!("{}  {what}: {}", local(event.time, "%m-%d %H:%M:%S"), event.text)
}

fn timestamp(time: &ZonedDateTime) -> Timestamp {
    Timestamp { seconds: time.timestamp().as_second(), nanos: time.subsec_nanosecond() }
}

fn local(time: Option<Timestamp>, format: &str) -> String {
    let time = time.and_then(|time| ZonedDateTime::try_from(SystemTime::try_from(time).ok()?).ok());
    time.map_or_else(|| NOTHING.to_owned(), |time| time.strftime(format).to_string())
}

fn size(bytes: u64) -> String {
    if bytes < 1024 { format!("{bytes} B") } else { format_bytes(bytes) }
}

fn mbps(bits_per_second: u64) -> String {
    format!("{:.3}", bits_per_second as f64 / 1e6)
}

fn milliseconds(micros: u64) -> String {
    format!("{:.1} ms", micros as f64 / 1e3)
}

fn percent(ratio: f64) -> String {
    format!("{:.0} %", 100.0 * ratio)
}
