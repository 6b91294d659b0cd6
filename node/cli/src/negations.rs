//! `--no-SETTING` switches any setting off. This adds that form to the options that also have a value for "off".

use clap::builder::ArgPredicate;
use clap::{Arg, ArgAction, Command};

/// An option, its negation, and the value that the negation stands for.
type Negation = (&'static str, &'static str, &'static str);

macro_rules! negations {
    ($($option:literal = $value:literal),* $(,)?) => {
        &[$(($option, concat!("no-", $option), $value)),*]
    };
}

/// For the `update` command of each noun that has the option.
const COMMON: &[Negation] = negations![
    "access-list" = "none",
    "address" = "none",
    "after" = "none",
    "allow-mac" = "none",
    "allow-source" = "none",
    "data-digest" = "false",
    "description" = "",
    "device-name" = "none",
    "enforce-addresses" = "false",
    "header-digest" = "false",
    "initiator-prefix" = "",
    "ip-pool" = "none",
    "memory" = "0",
    "on-failure" = "nothing",
    "on-server-loss" = "stay",
    "peer" = "none",
    "qos" = "",
    "quorum-grace" = "0",
    "route" = "none",
    "shared-spare" = "false",
    "spare" = "false",
];
/// A profile's `--priority` has another meaning.
const QOS: &[Negation] = negations!["max" = "0", "min" = "0", "priority" = "0"];

pub fn with_negations(program: Command) -> Command {
    program.mut_subcommands(|noun| {
        let own = if noun.get_name() == "qos" { QOS } else { &[] };
        // A new profile can switch off what its template sets.
        let verbs: &[&str] = if noun.get_name() == "profile" { &["update", "create"] } else { &["update"] };
        noun.mut_subcommands(|verb| match verbs.contains(&verb.get_name()) {
            true => COMMON.iter().chain(own).fold(verb, add),
            false => verb,
        })
    })
}

fn add(command: Command, &(name, negation, value): &Negation) -> Command {
    let Some(option) = command.get_arguments().find(|option| option.get_long() == Some(name)) else { return command };
    let id = option.get_id().clone();
    let excludes = |other: &&Arg| command.get_arg_conflicts_with(other).contains(&option);
    let rivals = command.get_arguments().filter(excludes).chain(command.get_arg_conflicts_with(option));
    let groups = command.get_groups().filter(|group| group.get_args().any(|member| *member == id));
    let flag = Arg::new(negation)
        .groups(groups.map(|group| group.get_id().clone()))
        .long(negation)
        .action(ArgAction::SetTrue)
        .help(format!("Switch --{name} off"))
        .help_heading(None::<&str>)
        .display_order(option.get_display_order())
        .conflicts_with_all(rivals.map(|rival| rival.get_id().clone()).chain([id.clone()]));
    let is_negated = ArgPredicate::Equals("true".into());
    command.mut_arg(id, |option| option.default_value_if(negation, is_negated, value)).arg(flag)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::{Args, FromArgMatches, Subcommand};

    use super::*;
    use crate::{Client, DirectorCommand, Options, ServerCommand};

    /// The command as the program sees it.
    fn parse(program: &mut Command, words: &[&str]) -> Result<String, clap::Error> {
        let matches = program.try_get_matches_from_mut(words)?;
        Ok(match matches.subcommand() {
            Some(("server", verb)) => format!("{:?}", ServerCommand::from_arg_matches(verb)?),
            Some(("director", verb)) => format!("{:?}", DirectorCommand::from_arg_matches(verb)?),
            _ => format!("{:?}", Client::from_arg_matches(&matches)?),
        })
    }

    #[test]
    fn each_negation_equals_the_older_spelling_and_excludes_its_option() {
        let program = Client::augment_subcommands(Options::augment_args(Command::new("twinrail").no_binary_name(true)))
            .subcommand(ServerCommand::augment_subcommands(Command::new("server")))
            .subcommand(DirectorCommand::augment_subcommands(Command::new("director")));
        let mut program = with_negations(program);
        let mut tried = BTreeSet::new();
        for noun in program.clone().get_subcommands() {
            let Some(update) = noun.find_subcommand("update") else { continue };
            let mut start = vec![noun.get_name(), "update"];
            start.extend(update.get_positionals().map(|_| "name"));
            let has = |negation: &str| update.get_arguments().any(|option| option.get_id() == negation);
            for (name, negation, value) in COMMON.iter().chain(QOS).filter(|entry| has(entry.1)) {
                let new = format!("--{negation}");
                let old = format!("--{name}={value}");
                let mut parse = |options: &[&str]| parse(&mut program, &[&start[..], options].concat());
                assert_eq!(parse(&[&new]).unwrap(), parse(&[&old]).unwrap(), "{start:?} {new}");
                assert!(parse(&[&new, &old]).is_err(), "{start:?} {new}");
                tried.insert(name);
            }
        }
        assert_eq!(tried.len(), COMMON.len() + QOS.len(), "{tried:?}");
    }
}
