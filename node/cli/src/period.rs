//! The period between `--since` and `--until`, in the local time zone.

use jiff::civil::{DateTime, Time};
use jiff::{Timestamp, ToSpan, ZonedDateTime};

/// The start and the end. Without `since`, the director chooses the start.
pub fn parse(
    since: Option<&str>,
    until: Option<&str>,
    now: &ZonedDateTime,
) -> Result<(Option<ZonedDateTime>, ZonedDateTime), String> {
    let start = since.map(|text| moment("--since", text, now, None)).transpose()?;
    let end = until.map_or(Ok(now.clone()), |text| moment("--until", text, now, start.as_ref()))?.min(now.clone());
    match &start {
        Some(start) if start > now => Err("--since is in the future".to_owned()),
        Some(start) if *start >= end => Err("--since must be before --until, which defaults to now".to_owned()),
        _ => Ok((start, end)),
    }
}

/// A time of day is the first one `after` a start, or else the last one that has passed.
fn moment(
    option: &str,
    text: &str,
    now: &ZonedDateTime,
    after: Option<&ZonedDateTime>,
) -> Result<ZonedDateTime, String> {
    let text = text.trim().to_lowercase();
    let on = |day: &ZonedDateTime, days: i32, time: Time| {
        day.date().checked_add(days.days()).ok()?.to_datetime(time).to_zoned_datetime(now.time_zone().clone()).ok()
    };
    let found = match text.split_once(' ').unwrap_or((&text, "0:00")) {
        ("now", "0:00") => Some(now.clone()),
        ("today", time) => time_of_day(time).and_then(|time| on(now, 0, time)),
        ("yesterday", time) => time_of_day(time).and_then(|time| on(now, -1, time)),
        _ => match (time_of_day(&text), after) {
            (Some(time), Some(start)) => (0..=1).filter_map(|days| on(start, days, time)).find(|end| end > start),
            (Some(time), None) => [0, -1].into_iter().filter_map(|days| on(now, days, time)).find(|start| start <= now),
            (None, _) => date_or_age(&text, now),
        },
    };
    found.ok_or_else(|| {
        format!("{option}: {text:?} is not a time; use 22:00, \"yesterday 22:00\", \"2027-01-08 22:00\" or 3h")
    })
}

fn time_of_day(text: &str) -> Option<Time> {
    ["%H:%M", "%H:%M:%S"].into_iter().find_map(|format| Time::strptime(format, text.trim()).ok())
}

fn date_or_age(text: &str, now: &ZonedDateTime) -> Option<ZonedDateTime> {
    let zone = now.time_zone().clone();
    if let Ok(instant) = text.parse::<Timestamp>() {
        return Some(instant.to_zoned_datetime(zone));
    }
    if let Ok(local) = text.parse::<DateTime>() {
        return local.to_zoned_datetime(zone).ok();
    }
    now.checked_sub(humantime::parse_duration(text.trim_start_matches('-').trim_end_matches(" ago")).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use jiff::tz::{TimeZone, offset};

    use super::*;

    /// At 09:30 on the 9th, two hours east of UTC.
    fn period(since: &str, until: &str) -> String {
        let now = jiff::civil::datetime(2027, 1, 9, 9, 30, 0, 0).to_zoned_datetime(TimeZone::fixed(offset(2))).unwrap();
        let shown = |time: &ZonedDateTime| time.strftime("%d %H:%M").to_string();
        match parse(Some(since), Some(until), &now) {
            Ok((start, end)) => format!("{} to {}", shown(&start.unwrap()), shown(&end)),
            Err(error) => error,
        }
    }

    #[test]
    fn times_are_read_as_people_type_them() {
        for (since, until, expected) in [
            ("22:00", "03:00", "08 22:00 to 09 03:00"),
            (" 22:00 ", "3:00", "08 22:00 to 09 03:00"),
            ("9:00", "10:00", "09 09:00 to 09 09:30"),
            ("Yesterday 8:00", "9:15:30", "08 08:00 to 08 09:15"),
            ("yesterday", "today", "08 00:00 to 09 00:00"),
            ("2027-01-02 22:00", "03:00", "02 22:00 to 03 03:00"),
            ("2027-01-02", "2027-01-03T01:00:00Z", "02 00:00 to 03 03:00"),
            ("3h", "90m ago", "09 06:30 to 09 08:00"),
            ("2d", "now", "07 09:30 to 09 09:30"),
            ("1h", "2h", "--since must be before"),
            ("2027-02-01", "now", "--since is in the future"),
            ("25:00", "now", "--since: \"25:00\" is not a time"),
            ("1h", "22", "--until: \"22\" is not a time"),
        ] {
            assert!(period(since, until).starts_with(expected), "{since}, {until}: {}", period(since, until));
        }
    }
}
