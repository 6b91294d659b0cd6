//! Whether the server could start its applications. Planned moves and the coverage by spares both depend on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use twinrail_common::config::ApplicationConfig;
use twinrail_common::status::reason::problem;
use twinrail_failover::spares::Defined;
use twinrail_proto::domain::Digests;
use twinrail_proto::grpc::v1::Reason;

use super::command::query;
use super::systemctl::Properties;
use super::{Shared, digests, foreign};

const SURVEY_EVERY: Duration = Duration::from_secs(5);

pub async fn keep_surveying(shared: Arc<Shared>) {
    loop {
        let definitions = shared.catalog.current();
        let errors =
            definitions.errors.iter().map(|error| problem(Reason::ApplicationUnusable, without_excerpt(error)));
        shared.set_problems(".drop-ins", errors.collect());
        let mut found = BTreeMap::new();
        for application in definitions.iter() {
            found.insert(application.name.clone(), examine(application).await);
        }
        if std::mem::replace(&mut *shared.surveyed.lock(), found.clone()) != found {
            shared.news.notify_one();
        }
        _ = tokio::time::timeout(SURVEY_EVERY, shared.catalog.changed(&definitions)).await;
    }
}

pub async fn examine(application: &ApplicationConfig) -> Defined {
    let is_exclusive = application.is_exclusive();
    match check_parts(application).await {
        Ok((uid, digests)) => Defined { is_exclusive, uid, digests, ..Defined::default() },
        Err(defect) => Defined { is_exclusive, defect: Some(defect), ..Defined::default() },
    }
}

/// Returns the ID of the application's user, if it has one, and its digests.
async fn check_parts(application: &ApplicationConfig) -> Result<(Option<u32>, Digests), String> {
    let (unit_user, unit) = check_unit(application).await?;
    let config = application.clone();
    let read_files = move || {
        digests::check_programs(&config)?;
        digests::of(&config, unit.as_ref().map(digests::files_of_unit).unwrap_or_default())
    };
    let digests = foreign::run(format!("a file of application '{}'", application.name), read_files).await??;
    Ok((find_user(application.user.clone().or(unit_user)).await?, digests))
}

async fn find_user(user: Option<String>) -> Result<Option<u32>, String> {
    let Some(user) = user else { return Ok(None) };
    if let Ok(uid) = user.parse() {
        return Ok(Some(uid));
    }
    let uid = query("id", &["--user", "--", &user]).await?;
    uid.trim().parse().map(Some).map_err(|_| format!("its user {user} does not exist"))
}

/// Returns the unit's user, unless that may depend on the instance or is allocated at each start, and its properties.
async fn check_unit(application: &ApplicationConfig) -> Result<(Option<String>, Option<Properties>), String> {
    // systemd shows only instances of a template, and any name will do.
    let Some(unit) = application.unit_for(&application.name) else { return Ok((None, None)) };
    let properties = Properties::of(&unit, &format!("LoadState,User,DynamicUser,{}", digests::UNIT_PROPERTIES)).await?;
    if properties.get("LoadState") != "loaded" {
        return Err(format!("systemd cannot load unit {unit} ({})", properties.get("LoadState")));
    }
    let user = properties.get("User");
    let is_fixed = application.is_exclusive() && properties.get("DynamicUser") != "yes";
    Ok(((is_fixed && !user.is_empty()).then(|| user.to_owned()), Some(properties)))
}

/// A problem's text is one line, so it cannot show the parser's excerpt of the file.
fn without_excerpt(error: &str) -> String {
    let is_excerpt = |line: &str| line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit()).starts_with('|');
    error.lines().filter(|line| !is_excerpt(line)).map(|line| line.trim_end_matches(':')).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn missing_parts_and_another_uid_are_obstacles() {
        for (keys, owner, expected) in [
            ("script = '/bin/sh'\nuser = 'root'", 0, "none"),
            ("script = '/bin/sh'\nuser = 'root'", 7, "has uid 0, but the profile's data belongs to uid 7"),
            ("script = '/bin/sh'\nuser = 'no-such-user'", 0, "does not exist"),
            ("script = '/etc/passwd'", 0, "not executable"),
            ("script = '/bin/sh'\ncheck.command = ['/no/check']", 0, "/no/check: No such file"),
        ] {
            let application = toml::from_str(&format!("name = 'web'\n{keys}")).unwrap();
            let obstacle = examine(&application).await.obstacle(Some(owner));
            assert!(obstacle.as_deref().unwrap_or("none").contains(expected), "{keys}: {obstacle:?}");
        }
    }
}
