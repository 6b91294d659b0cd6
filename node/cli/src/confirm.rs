//! The confirmation prompt before adapters of a bound profile are removed. It appears only at a terminal, not in
//! scripts.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, IsTerminal, Write};

use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::Consent;
use super::failure::Failure;
use super::noun::settle;
use super::session::Session;
use super::text::{full, short};

/// Most adapters that the question names; it counts the others.
const NAMED: usize = 5;

impl Consent {
    /// Whether there is anybody to be asked.
    pub fn is_wanted(&self, session: &Session) -> bool {
        !self.yes && !session.dry_run() && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Returns when these adapters, by their resource names, may go.
    pub async fn obtain(&self, session: &Session, adapters: BTreeSet<String>) -> Result<(), Failure> {
        if !self.is_wanted(session) {
            return Ok(());
        }
        let mut profiles: BTreeMap<String, v1::Profile> = BTreeMap::new();
        let mut deployed = Vec::new();
        for adapter in adapters {
            let [_, owner, _, name] = adapter.split('/').collect::<Vec<_>>()[..] else { continue };
            let owner = full(ResourceKind::Profile, owner);
            if !profiles.contains_key(&owner) {
                profiles.insert(owner.clone(), settle::get(session, &owner, false).await?);
            }
            let found = &profiles[&owner];
            if let Some(binding) = &found.binding
                && (found.vnics.contains_key(name) || found.vhbas.contains_key(name))
            {
                deployed.push(format!("{} on {}", short(&adapter), short(&binding.server)));
            }
        }
        if deployed.is_empty() { Ok(()) } else { ask(&deployed) }
    }
}

/// The adapters that a change would take away.
pub fn deleted(outcome: Option<&v1::Outcome>) -> BTreeSet<String> {
    let effects = outcome.into_iter().flat_map(|it| &it.effects).filter(|it| it.change() == v1::ChangeType::Deleted);
    let adapters = effects.filter(|it| it.resource.starts_with("profiles/") && it.resource.matches('/').count() == 3);
    adapters.map(|it| it.resource.clone()).collect()
}

fn ask(deployed: &[String]) -> Result<(), Failure> {
    eprint!("{} [y/N] ", question(deployed));
    let mut answer = String::new();
    let read = io::stderr().flush().and_then(|()| io::stdin().lock().read_line(&mut answer));
    match read {
        Ok(_) if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) => Ok(()),
        _ => Err(Failure::Declined),
    }
}

fn question(deployed: &[String]) -> String {
    let (named, others) = deployed.split_at(deployed.len().min(NAMED));
    let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    format!("This ends the traffic of {}{others}. Delete?", named.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_names_what_goes() {
        let adapters: Vec<String> = (0..7).map(|number| format!("web-1/eth{number} on s1")).collect();
        assert_eq!(question(&adapters[..1]), "This ends the traffic of web-1/eth0 on s1. Delete?");
        assert!(question(&adapters).ends_with("web-1/eth4 on s1 and 2 more. Delete?"), "{}", question(&adapters));
    }

    #[test]
    fn adapters_that_a_change_deletes_are_found_among_its_effects() {
        let effect = |resource: &str, field: &str, change: v1::ChangeType| v1::Effect {
            resource: resource.into(),
            field: field.into(),
            change: change.into(),
            ..Default::default()
        };
        let effects = vec![
            effect("templates/web", "vnics", v1::ChangeType::Updated),
            effect("profiles/web-1/vnics/eth1", "adapter_id", v1::ChangeType::Deleted),
            effect("profiles/web-1/vnics/eth1", "mac", v1::ChangeType::Deleted),
            effect("profiles/web-1/vnics/eth0", "mtu", v1::ChangeType::Updated),
            effect("profiles/web-1", "", v1::ChangeType::Deleted),
        ];
        let outcome = v1::Outcome { effects, ..Default::default() };
        assert_eq!(deleted(Some(&outcome)), BTreeSet::from(["profiles/web-1/vnics/eth1".to_owned()]));
    }
}
