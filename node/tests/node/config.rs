//! Tests of the configuration: the samples that people copy must parse, and errors must name what is wrong.

use std::path::Path;

use serde::de::DeserializeOwned;
use twinrail_common::config::{Check, ConfigError, DirectorConfig, ServerConfig, VhbaSettings, load, rails_config};

fn load_text<T: DeserializeOwned + Check>(text: &str) -> Result<T, ConfigError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    load(file.path())
}

fn sample() -> String {
    std::fs::read_to_string("samples/director.toml").unwrap()
}

#[test]
fn the_samples_parse() {
    let director: DirectorConfig = load(Path::new("samples/director.toml")).unwrap();
    assert_eq!(director.own().unwrap().id, 1);
    let server: ServerConfig = load(Path::new("samples/server.toml")).unwrap();
    assert_eq!(server.vhba, VhbaSettings::default(), "the sample says what the defaults are");
}

#[test]
fn a_director_s_api_port_may_be_left_out() {
    let short = sample().replace("10.71.1.2:7400", "10.71.1.2");
    assert_ne!(short, sample());
    let api = |text: &str| {
        load_text::<DirectorConfig>(text).unwrap().directors.into_iter().map(|it| it.api).collect::<Vec<_>>()
    };
    assert_eq!(api(&short), api(&sample()));
}

#[test]
fn mistakes_of_a_server_are_named() {
    let sample = std::fs::read_to_string("samples/server.toml").unwrap();
    for (from, to, expected) in [
        ("run_dir = \"/run", "run_dir = \"run", "vhba.run_dir: \"run/twinrail\" is not an absolute path"),
        ("# io_timeout_s = 60", "io_timeout_s = 0", "vhba.io_timeout_s: must be 1 to 86400"),
        (
            "# array_timeout_s = 180",
            "io_timeout_s = 60\narray_timeout_s = 59",
            "vhba.array_timeout_s: must be io_timeout_s to 86400",
        ),
        ("\"0600\"", "\"0900\"", "\"0900\" is not a file mode"),
        ("\"0600\"", "\"4755\"", "\"4755\" is not a file mode"),
        ("socket_mode", "socket_modes", "unknown field `socket_modes`"),
    ] {
        let text = sample.replacen(from, to, 1);
        assert_ne!(text, sample, "{from:?} is not in the sample");
        let error = load_text::<ServerConfig>(&text).unwrap_err().to_string();
        assert!(error.contains(expected), "{from:?} → {to:?}: {error}");
    }
}

#[test]
fn the_defaults_are_what_the_sample_says() {
    let written: DirectorConfig = load(Path::new("samples/director.toml")).unwrap();
    let start = sample().find("[timing]").unwrap();
    let end = sample().find("[telemetry]").unwrap();
    let without: DirectorConfig = load_text(&format!("{}{}", &sample()[..start], &sample()[end..])).unwrap();
    assert_eq!(written.timing.values(), without.timing.values());
}

/// Its threads sleep from hello to hello when nothing comes. Taken for stopped each time, it would carry nothing for most of the time.
#[test]
fn a_director_that_says_hello_rarely_is_not_taken_for_stopped() {
    let pauses = |hello_ms: u64, missed: u64| {
        let rare = sample()
            .replacen("hello_interval_ms = 10", &format!("hello_interval_ms = {hello_ms}"), 1)
            .replacen("missed_hellos = 3", &format!("missed_hellos = {missed}"), 1)
            .replacen("director_lost_after_ms = 80", &format!("director_lost_after_ms = {}", hello_ms * missed), 1)
            .replacen("lease_ms = 1500", "lease_ms = 60000", 1);
        let DirectorConfig { timing, rails, .. } = load_text(&rare).unwrap();
        let timing = timing.values();
        let tempo = rails_config("dc1", rails.addresses(), Default::default(), Default::default(), &timing).tempo;
        (tempo.hello_interval, tempo.longest_pause, timing.director_lost_after())
    };
    for (hello_ms, missed) in [(10, 8), (100, 8), (1000, 2)] {
        let (sleep, longest_pause, lost_after) = pauses(hello_ms, missed);
        assert!(sleep < longest_pause && longest_pause < lost_after, "{sleep:?} {longest_pause:?} {lost_after:?}");
    }
}

#[test]
fn mistakes_are_named() {
    for (from, to, expected) in [
        ("data_dir", "datadir", "unknown field `datadir`"),
        ("name = \"d1\"  ", "name = \"d9\"  ", "name: d9 is not one of the listed directors"),
        ("id = 2", "id = 1", "directors.id: 1 (d2) must be unique and greater than zero"),
        ("name = \"d2\"", "name = \"d1\"", "directors.name: d1 is listed twice"),
        ("rail_b = \"10.72.1.2\"", "rail_b = \"10.72.1.1\"", "directors.rail_b: 10.72.1.1 (d2) is listed twice"),
        ("a = \"10.71.1.1\"\nb", "a = \"10.71.1.9\"\nb", "rails: must match rail_a and rail_b of d1"),
        ("role = \"witness\"", "role = \"wittness\"", "unknown variant `wittness`"),
        ("name = \"d3\"", "name = \"D3\"", "the name \"D3\" has 'D' at position 0"),
        ("lease_ms = 1500", "lease_ms = 500", "timing.lease_ms: must be at least ten times"),
        ("director_lost_after_ms = 80", "director_lost_after_ms = 20", "timing.director_lost_after_ms"),
        ("cluster = \"dc1\"", "cluster = \"\"", "cluster: a name must not be empty"),
    ] {
        let text = sample().replacen(from, to, 1);
        assert_ne!(text, sample(), "{from:?} is not in the sample");
        let error = load_text::<DirectorConfig>(&text).unwrap_err().to_string();
        assert!(error.contains(expected), "{from:?} → {to:?}: {error}");
    }
}

#[test]
fn a_missing_file_is_named() {
    let error = load::<DirectorConfig>(Path::new("/nonexistent.toml")).unwrap_err().to_string();
    assert!(error.contains("/nonexistent.toml"), "{error}");
}

#[test]
fn a_path_that_begins_with_a_tilde_is_refused() {
    let server = std::fs::read_to_string("samples/server.toml").unwrap();
    let with = |sample: &str, field: &str, path: &str| {
        let mut file: toml::Table = sample.parse().unwrap();
        let (table, key) = match field.split_once('.') {
            Some((section, key)) => {
                (file.entry(section).or_insert(toml::Table::new().into()).as_table_mut().unwrap(), key)
            }
            None => (&mut file, field),
        };
        table.insert(key.to_owned(), path.into());
        file.to_string()
    };
    for field in ["data_dir", "security.dir", "listen.socket", "trial.flight_recorder"] {
        let error = load_text::<DirectorConfig>(&with(&sample(), field, "~/x")).unwrap_err().to_string();
        assert!(error.contains(&format!("{field}: `~` is not expanded")), "{error}");
    }
    for field in ["state_dir", "security.dir", "vhba.run_dir", "trial.flight_recorder"] {
        let error = load_text::<ServerConfig>(&with(&server, field, "~anna/x")).unwrap_err().to_string();
        assert!(error.contains(&format!("{field}: `~` is not expanded")), "{error}");
    }
    load_text::<DirectorConfig>(&with(&sample(), "data_dir", "./~/x")).unwrap();
}
