//! Shell completion. The script only calls this program, which asks a director for the names of resources.

use std::time::Duration;

use clap::{Arg, Args, Command, FromArgMatches};
use clap_complete::env::Shells;
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate, Shell};

use crate::Options;
use crate::failure::names_beside;
use crate::output::say;
use crate::session::Session;
use crate::text::short;

const PROGRAM: &str = "twinrail";
/// The script sets it to the shell's name.
const VARIABLE: &str = "TWINRAIL_COMPLETE";
/// The user's terminal is blocked meanwhile.
const TIMEOUT: Duration = Duration::from_secs(1);
/// When zsh loads the script from its `fpath`, it expects the completions at once.
const ZSH_AUTOLOAD: &str = r#"
[[ $funcstack[1] != _twinrail ]] || _clap_dynamic_completer_twinrail "$@""#;

pub fn print_script(shell: Shell) {
    let mut script = Vec::new();
    let shells = Shells::builtins();
    let completer = shells.completer(&shell.to_string()).expect("clap has both kinds of script for each shell");
    completer.write_registration(VARIABLE, PROGRAM, PROGRAM, PROGRAM, &mut script).expect("it is written to memory");
    let ending = if shell == Shell::Zsh { ZSH_AUTOLOAD } else { "" };
    say(format_args!("{}{ending}", String::from_utf8_lossy(&script).trim()));
}

/// If the script has called the program, this prints the completions and exits.
pub fn complete_if_requested(program: fn() -> Command) {
    CompleteEnv::with_factory(|| program().mut_subcommands(with_names)).var(VARIABLE).complete();
}

fn with_names(noun: Command) -> Command {
    let name = noun.get_name().to_owned();
    noun.mut_subcommands(|verb| {
        let verb_name = verb.get_name().to_owned();
        verb.mut_args(|argument| match collection(&name, &verb_name, &argument) {
            Some(collection) => argument.add(ArgValueCandidates::new(move || candidates(collection))),
            None => argument,
        })
    })
}

/// The collection whose names the argument takes.
fn collection(noun: &str, verb: &str, argument: &Arg) -> Option<&'static str> {
    let kind = match (argument.get_long(), noun) {
        _ if !argument.get_action().takes_values() => return None,
        (None, _) if argument.get_id() == "name" && !["create", "add"].contains(&verb) => noun,
        (None, "snapshot") if argument.get_id() == "profile" => "profile",
        (Some("to"), "vnic" | "vhba") => "director",
        (Some("to"), "server") => "server",
        (option, _) => option?,
    };
    Some(match kind {
        "access-list" => "accessLists",
        "director" => "directors",
        "failover" => "failovers",
        "lan" => "lans",
        "pool" | "ip-pool" | "mac-pool" | "wwn-pool" => "pools",
        "profile" | "after" => "profiles",
        "qos" => "qosPolicies",
        "san" => "sans",
        "server" => "servers",
        "template" => "templates",
        "user" => "users",
        "volume" => "volumes",
        "vhba" if argument.is_positional() => "profiles/-/vhbas",
        "vnic" if argument.is_positional() => "profiles/-/vnics",
        _ => return None,
    })
}

/// The director is that of the environment. If it does not answer, there are no candidates.
fn candidates(collection: &str) -> Vec<CompletionCandidate> {
    let names = || {
        let options =
            Options::from_arg_matches(&Options::augment_args(Command::new(PROGRAM)).get_matches_from([PROGRAM]));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let names = runtime.block_on(async {
            let session = Session::new(options.ok()?);
            tokio::time::timeout(TIMEOUT, names_beside(&session, &format!("{collection}/-"))).await.ok()?.ok()
        });
        // A lookup of a host name may still be running.
        runtime.shutdown_background();
        names
    };
    names().unwrap_or_default().iter().map(|name| CompletionCandidate::new(short(name))).collect()
}
