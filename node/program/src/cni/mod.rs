//! The CNI plugin: it hands a vNIC that is deployed on this server to a container (CNI specification 1.0.0).
//!
//! ```text
//!   on the host ── ADD ──▶ in the container ── DEL, or the namespace ends ──▶ deleted
//!        ▲                                                                       │
//!        └───────────── the agent creates the device and sets its addresses ─────┘
//! ```
//!
//! * DEL deletes the device instead of moving it back, so no setting made by a container reaches the host or the next
//!   container.
//! * The only state is the device's alias, which names the attachment. DEL and CHECK therefore need no agent.
//! * The plugin changes its thread's network namespace, so everything runs on one thread.

mod commands;
mod error;
mod network;
mod options;
mod request;
mod result;
mod vnic;

use std::process::ExitCode;

use serde_json::{Value, json};
use twinrail_cli::say;

use error::CniError;
use request::{Config, Request};

const NEWEST_VERSION: &str = "1.0.0";
const VERSIONS: [&str; 4] = ["0.3.0", "0.3.1", "0.4.0", NEWEST_VERSION];

/// Whether a container runtime has started this process.
pub fn is_requested() -> bool {
    std::env::args_os().len() == 1 && std::env::var_os("CNI_COMMAND").is_some()
}

/// Runs `CNI_COMMAND`. Both results and errors go to standard output.
pub fn run() -> ExitCode {
    let config = Config::read(std::io::stdin());
    let version = config.as_ref().map_or(NEWEST_VERSION, |it| &it.cni_version).to_owned();
    let (output, status) = match execute(config) {
        Ok(output) => (output, ExitCode::SUCCESS),
        Err(error) => (Some(json!({ "code": error.code(), "msg": error.to_string() })), ExitCode::FAILURE),
    };
    if let Some(mut output) = output {
        output["cniVersion"] = version.into();
        say(output);
    }
    status
}

fn execute(config: Result<Config, CniError>) -> Result<Option<Value>, CniError> {
    match request::variable("CNI_COMMAND").as_str() {
        "VERSION" => Ok(Some(json!({ "supportedVersions": VERSIONS }))),
        "ADD" => {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(|error| CniError::Io("start the async runtime", error))?;
            runtime.block_on(commands::add(&Request::new(config?)?)).map(|it| Some(json!(it)))
        }
        "DEL" => commands::delete(&Request::new(config?)?).map(|()| None),
        "CHECK" => commands::check(&Request::new(config?)?).map(|()| None),
        _ => Err(CniError::Variable("CNI_COMMAND", "use ADD, DEL, CHECK or VERSION")),
    }
}
