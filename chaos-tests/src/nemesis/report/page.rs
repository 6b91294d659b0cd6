//! The HTML page. Pure.

use std::fmt::Write as _;

use twinrail_lab::measure::clock::{MILLISECOND, Nanos, milliseconds};

use super::svg::{GAP, NOBODY, colour, escaped};
use super::{histogram, length, reproduction, resources, schedule_text, timeline};
use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::gaps::{self, Gap};
use crate::nemesis::invariants::{Finding, Invariant, Verdict};
use crate::nemesis::options::Plan;
use crate::nemesis::run::Outcome;

/// Violations of one invariant that are told one by one.
const TOLD: usize = 50;

const INTRODUCTION: &str = "<p><b>Twinrail</b> gives servers virtual NICs and disks, whose traffic passes through <i>directors</i>. \
    Each adapter has one <i>home</i> director, and each change of home starts a new <i>epoch</i>. This run injected the \
    faults below into real directors, servers and clients in network namespaces. The <b>invariants</b> were checked \
    afterwards against what clients and observers recorded.</p>\n";

const TIMELINE: &str = "<p>Time runs from left to right. A dark bar is a fault, and its light end is the recovery time. Colours \
    show the leader and each adapter's home. <b>Red</b> marks what clients noticed: 50 ms without a reply on a vNIC, \
    200 ms on the disk, or an API call that took over 200 ms or had an unknown outcome. API clients use their local \
    director, so those of an isolated director get no answers, and must not get wrong ones.</p>\n";

const DATABASE_TIMELINE: &str = "<p>A dark bar is a fault, and its light end is the recovery time. <b>Red</b> marks a \
    second or more without a commit. Blue shows where PostgreSQL had processes, including frozen ones.</p>\n";

const HISTOGRAM: &str = "<p>The longest gap between probe replies for each fault and vNIC, not counting stalls of the prober. The \
    dashed line is the limit. Faults that remove the quorum have no limit. Gaps under 3 ms are omitted.</p>\n";

const RESOURCES: &str = "<p>Measured after each fault.</p>\n";

pub fn page(plan: &Plan, outcome: &Outcome, versions: &[(String, String)]) -> String {
    let seen = &outcome.evidence;
    let parts = [
        header(plan, outcome, versions),
        format!("<h2>Overview</h2>\n{INTRODUCTION}"),
        format!("<h2>Verdicts</h2>\n{}", verdicts(outcome)),
        format!(
            "<h2>Resources</h2>\n{RESOURCES}{}{}",
            key(seen, &[(resources::SERVERS, "servers")]),
            resources::charts(seen)
        ),
        outages(seen),
        format!("<h2>Injected faults</h2>\n{}", rounds(seen)),
        format!("<h2>Fault types</h2>\n{}", kinds(plan, seen)),
        format!("<h2>Executed schedule</h2>\n<pre>{}</pre>\n", escaped(&schedule_text(plan, outcome))),
    ];
    let style = include_str!("style.css");
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>Twinrail under fire, seed {}</title>\n\
         <style>\n{style}</style></head><body>\n{}</body></html>\n",
        plan.seed,
        parts.concat()
    )
}

fn outages(seen: &Evidence) -> String {
    let timeline = timeline::timeline(seen);
    if seen.database.has_run() {
        return format!("<h2>Timeline</h2>\n{DATABASE_TIMELINE}{timeline}");
    }
    let key = key(seen, &[(NOBODY, "none or unknown"), (GAP, "no reply")]);
    let histograms = histogram::histograms(seen);
    format!(
        "<h2>Timeline</h2>\n{TIMELINE}{key}{timeline}\
         <h2>vNIC outages by kind of fault</h2>\n{HISTOGRAM}{histograms}"
    )
}

fn header(plan: &Plan, outcome: &Outcome, versions: &[(String, String)]) -> String {
    let (class, verdict) = summary(outcome);
    let seen = &outcome.evidence;
    let mut page =
        format!("<h1>Twinrail under fire</h1>\n<div class=\"verdict {class}\">{}</div>\n", escaped(&verdict));
    let mut facts = vec![
        ("seed".to_owned(), plan.seed.to_string()),
        ("requested".to_owned(), length(plan)),
        ("injected".to_owned(), format!("{} faults in {:.0} s", seen.rounds.len(), seen.seconds(seen.to))),
        ("reproduce".to_owned(), reproduction(plan, seen.rounds.len())),
    ];
    facts.extend(versions.iter().cloned());
    page += "<table class=\"facts\">\n";
    for (name, value) in facts {
        let value = escaped(&value);
        let value = if name == "again" { format!("<code>{value}</code>") } else { value };
        page += &format!("<tr><td>{}</td><td>{value}</td></tr>\n", escaped(&name));
    }
    page + "</table>\n"
}

/// The whole run in one sentence.
fn summary(outcome: &Outcome) -> (&'static str, String) {
    let count = |verdict| outcome.findings.iter().filter(|it| it.1.verdict() == verdict).count();
    let (held, broken, unseen) = (count(Verdict::Held), count(Verdict::Broken), count(Verdict::NotSeen));
    let early = if outcome.interrupted { " The run was interrupted." } else { "" };
    let unseen_words = if unseen > 0 { format!(" Too little data to check {unseen}.") } else { String::new() };
    if let Some(why) = &outcome.evidence.broken_off {
        return ("broken", format!("The run was aborted: {why}. {broken} invariants were broken, {held} held."));
    }
    if broken > 0 {
        let names = outcome.findings.iter().filter(|it| it.1.verdict() == Verdict::Broken).map(|it| it.0.name);
        let names = names.collect::<Vec<_>>().join(", ");
        return (
            "broken",
            format!("{broken} of {} invariants broken: {names}.{unseen_words}{early}", outcome.findings.len()),
        );
    }
    let class = if outcome.interrupted || held == 0 { "unseen" } else { "held" };
    (class, format!("{held} of {} invariants held, none was broken.{unseen_words}{early}", outcome.findings.len()))
}

fn verdicts(outcome: &Outcome) -> String {
    let rows: String = outcome.findings.iter().map(|(it, finding)| verdict(&outcome.evidence, *it, finding)).collect();
    format!(
        "<table>\n<tr><th>verdict</th><th>invariant</th><th>requirement</th><th>evidence</th></tr>\n{rows}</table>\n"
    )
}

fn verdict(seen: &Evidence, invariant: Invariant, finding: &Finding) -> String {
    let class = match finding.verdict() {
        Verdict::Held => "held",
        Verdict::Broken => "broken",
        Verdict::NotSeen => "unseen",
    };
    let mut told = String::new();
    for violation in finding.violations.iter().take(TOLD) {
        let at = violation.at.map_or(String::new(), |at| {
            let round = seen.round_at(at).map_or(String::new(), |it| format!(", round {}", it.number));
            format!("at {:.3} s{round}: ", seen.seconds(at))
        });
        told += &format!("<div class=\"violation\">{}{}</div>", escaped(&at), escaped(&violation.what));
    }
    if finding.violations.len() > TOLD {
        told += &format!("<div class=\"violation\">and {} more</div>", finding.violations.len() - TOLD);
    }
    format!(
        "<tr><td><span class=\"tag {class}\">{}</span></td><td>{}</td><td>{}{told}</td><td>{}</td></tr>\n",
        finding.verdict(),
        invariant.name,
        escaped(invariant.means),
        escaped(&finding.looked_at)
    )
}

/// The colours of the directors, followed by `others` with their meanings.
fn key(seen: &Evidence, others: &[(&str, &str)]) -> String {
    let mut key = String::from("<p>");
    let swatch = |colour: &str, name: &str| {
        format!("<span class=\"key\" style=\"background:{colour}\"></span>{}", escaped(name))
    };
    for name in &seen.directors {
        key += &swatch(colour(&seen.directors, name), name);
    }
    key.extend(others.iter().map(|(colour, meaning)| swatch(colour, meaning)));
    key + "</p>\n"
}

fn rounds(seen: &Evidence) -> String {
    let client_gap = if seen.database.has_run() { "longest commit gap" } else { "longest vNIC gap" };
    let heads = ["", "at", "fault", "subject", "duration", client_gap, "longest disk gap", "recovery time"];
    let class = |index: usize| if index < 4 { "" } else { " class=\"number\"" };
    let heads: String = heads.iter().enumerate().map(|(index, it)| format!("<th{}>{it}</th>", class(index))).collect();
    let mut cards: Vec<Vec<Gap>> = seen.cards.iter().map(|it| gaps::of_prober(&it.events)).collect();
    cards.push(seen.database.gaps());
    let rows: String = seen.rounds.iter().map(|it| round(seen, &cards, it)).collect();
    format!("<table>\n<tr>{heads}</tr>\n{rows}</table>\n")
}

/// `cards`: the gaps of each vNIC, and those of the database's client.
fn round(seen: &Evidence, cards: &[Vec<Gap>], round: &Round) -> String {
    let ms = |time: Nanos| if time < MILLISECOND { "–".to_owned() } else { format!("{} ms", milliseconds(time)) };
    let cards = cards.iter().map(|it| gaps::longest(it, round.from, round.to()));
    let served = match round.served {
        Some(at) => ms(at - round.healed),
        None if round.missing.is_empty() => "interrupted".to_owned(),
        None => round.missing.clone(),
    };
    let mut row = format!("<tr><td class=\"number\">{}</td>", round.number);
    let words =
        [format!("{:.1} s", seen.seconds(round.from)), round.step.fault.name.to_owned(), round.struck.subject.clone()];
    words.iter().for_each(|it| row += &format!("<td>{}</td>", escaped(it)));
    let numbers = [
        ms(round.healed - round.from),
        ms(cards.max().unwrap_or(0)),
        ms(seen.blocks.gaps.longest(round.from, round.to())),
        served,
    ];
    numbers.iter().for_each(|it| row += &format!("<td class=\"number\">{}</td>", escaped(it)));
    row + "</tr>\n"
}

fn kinds(plan: &Plan, seen: &Evidence) -> String {
    let mut rows = String::new();
    for fault in &plan.faults {
        let times = seen.rounds.iter().filter(|it| it.step.fault == *fault).count();
        let (name, means) = (fault.name, escaped(fault.means));
        // Writing to a String cannot fail.
        writeln!(rows, "<tr><td>{name}</td><td class=\"number\">{times}</td><td>{means}</td></tr>").ok();
    }
    format!("<table>\n<tr><th>fault</th><th>count</th><th>description</th></tr>\n{rows}</table>\n")
}
