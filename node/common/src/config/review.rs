//! Finds all mistakes in a configuration. serde stops at the first one, so each key is tried alone, in the sample file.

use serde::de::DeserializeOwned;
use toml::{Table, Value};

use super::drop_ins::DropIn;
use super::{Check, DirectorConfig, DriverConfig, Problem, ServerConfig, hide_urls};

const DIRECTOR_SAMPLE: &str = include_str!("../../../samples/director.toml");
const SERVER_SAMPLE: &str =
    concat!(include_str!("../../../samples/server.toml"), "\n[[applications]]\nname = 'sample'");
const DROP_IN_SAMPLE: &str = "[[applications]]\nname = 'sample'";
const DRIVER_SAMPLE: &str = "command = ['sample']";
/// The checks of these keys compare them with each other.
const RELATED: [&str; 3] = ["name", "rails", "directors"];

/// Puts a table in its place in the sample, and parses the whole.
type Trial<'a> = &'a dyn Fn(Table) -> Result<(), String>;

/// Returns the role for which the file is written, and its mistakes.
pub fn review(text: &str) -> (&'static str, Vec<Problem>) {
    let Ok(table) = text.parse::<Table>() else { return ("unknown", syntax_errors(text)) };
    if table.keys().eq(["applications"]) {
        return ("application", mistakes::<DropIn>(&table, DROP_IN_SAMPLE));
    }
    if table.contains_key("command") {
        return ("driver", mistakes::<DriverConfig>(&table, DRIVER_SAMPLE));
    }
    let (director, server) =
        (mistakes::<DirectorConfig>(&table, DIRECTOR_SAMPLE), mistakes::<ServerConfig>(&table, SERVER_SAMPLE));
    let is_director = match (table.contains_key("data_dir"), table.contains_key("state_dir")) {
        (director, server) if director != server => director,
        _ => director.len() < server.len(),
    };
    if is_director { ("director", director) } else { ("server", server) }
}

fn syntax_errors(text: &str) -> Vec<Problem> {
    let mut errors = toml::de::DeTable::parse_recoverable(text).1;
    // A number that is out of range fails only when it is converted.
    errors.extend(text.parse::<Table>().err());
    let line = |it: &toml::de::Error| {
        1 + text.bytes().take(it.span().unwrap_or_default().start).filter(|it| *it == b'\n').count()
    };
    errors.sort_by_cached_key(line);
    errors.dedup_by_key(|it| line(it));
    errors.iter().map(|it| Problem::new(format!("line {}", line(it)), it.message())).collect()
}

fn mistakes<T: DeserializeOwned + Check>(table: &Table, sample: &str) -> Vec<Problem> {
    let parse = |it: Table| T::deserialize(it).map_err(|error| hide_urls(error.message()));
    let mut review = Review::default();
    let repaired = review.table(table, &sample.parse().expect("the sample is TOML"), "", &|it| parse(it).map(drop));
    let is_related = |field: &str| RELATED.contains(&field.split(['.', '[']).next().unwrap_or_default());
    let is_distorted =
        review.substituted.iter().any(|it| is_related(it) && !it.ends_with(".api") && !it.ends_with(".role"));
    let further = parse(repaired).map_or_else(|error| vec![Problem::new("file", error)], |it| it.problems());
    review.problems.extend(further.into_iter().filter(|it| !(is_distorted && is_related(&it.field))));
    review.problems
}

#[derive(Default)]
struct Review {
    problems: Vec<Problem>,
    /// Required keys for which the sample's value stands in.
    substituted: Vec<String>,
}

impl Review {
    /// Returns the table without its mistakes.
    fn table(&mut self, table: &Table, sample: &Table, prefix: &str, trial: Trial<'_>) -> Table {
        let mut repaired = Table::new();
        for (key, value) in table {
            let trial = |value| trial(sample.clone().into_iter().chain([(key.clone(), value)]).collect());
            repaired.extend(
                self.value(value, sample.get(key), &format!("{prefix}{key}"), &trial).map(|it| (key.clone(), it)),
            );
        }
        for (key, value) in sample {
            if !repaired.contains_key(key)
                && trial(sample.clone().into_iter().filter(|it| it.0 != *key).collect()).is_err()
            {
                let path = format!("{prefix}{key}");
                self.problems.extend((!table.contains_key(key)).then(|| Problem::new(&path, "this key is required")));
                self.substituted.push(path);
                repaired.insert(key.clone(), value.clone());
            }
        }
        repaired
    }

    fn value(
        &mut self,
        value: &Value,
        sample: Option<&Value>,
        path: &str,
        trial: &dyn Fn(Value) -> Result<(), String>,
    ) -> Option<Value> {
        let Err(error) = trial(value.clone()) else { return Some(value.clone()) };
        match (value, sample.cloned().unwrap_or(Table::new().into())) {
            (Value::Table(table), Value::Table(sample)) if trial(sample.clone().into()).is_ok() => {
                Some(self.table(table, &sample, &format!("{path}."), &|it| trial(it.into())).into())
            }
            (Value::Array(entries), Value::Array(sample)) => {
                let trial = |it| trial(Value::Array(vec![it]));
                let entries = entries.iter().zip(1..);
                Some(Value::Array(
                    entries
                        .filter_map(|(it, at)| self.value(it, sample.first(), &format!("{path}[{at}]"), &trial))
                        .collect(),
                ))
            }
            _ => {
                self.problems.push(Problem::new(path, error));
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(sample: &str, edits: &[(&str, &str)]) -> (&'static str, String) {
        let (role, problems) = review(&edits.iter().fold(sample.to_owned(), |it, (from, to)| it.replacen(from, to, 1)));
        (role, problems.into_iter().map(|it| it.field).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn every_mistake_is_reported_once() {
        assert_eq!(
            fields(&format!("\u{feff}{}", DIRECTOR_SAMPLE.replace('\n', "\r\n")), &[]),
            ("director", String::new())
        );
        let edits = [
            ("\ndata_dir", "\ndatadir"),
            ("\"10.72.1.2\"", "\"10.72.2\""),
            ("log_json = false", "log_json = 0"),
            ("\"dc1\"", "\"DC 1\""),
            ("= 1500", "= 5"),
        ];
        let expected = "datadir directors[2].rail_b telemetry.log_json data_dir cluster timing.lease_ms";
        assert_eq!(fields(DIRECTOR_SAMPLE, &edits), ("director", expected.to_owned()));
        let edits = [
            ("\"/run/", "\"run/"),
            ("# io_timeout_s = 60", "io_timeout_s = 0"),
            ("\"d2\"", "\"d1\""),
            ("log = \"info\"", "log = \"a=b\""),
        ];
        let expected = "directors.name vhba.run_dir vhba.io_timeout_s applications telemetry.log";
        assert_eq!(fields(SERVER_SAMPLE, &edits), ("server", expected.to_owned()));
        let edits = [("1.2:7400", "1.2:74000"), ("id = 3", "id = 1")];
        assert_eq!(fields(DIRECTOR_SAMPLE, &edits).1, "directors[2].api directors.id");
        for sample in [DIRECTOR_SAMPLE, SERVER_SAMPLE] {
            let expected = format!("{} security", fields(sample, &[]).1);
            assert_eq!(fields(sample, &[("\n[security]", "\n")]).1, expected.trim());
        }
        let drop_in = "[[applications]]\nname = 'web'\nunit = 'nginx'\nusr = 'www'";
        assert_eq!(fields(drop_in, &[]), ("application", "applications[1].usr".to_owned()));
        assert_eq!(fields("a = dc1\nb = 1\nc = \"x\n", &[]).1, "line 1 line 3");
    }
}
