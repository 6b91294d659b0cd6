//! The test of a SAN's driver, which a director runs.

use std::time::Duration;

use twinrail_proto::grpc::v1;

use crate::failure::Failure;
use crate::output::say;
use crate::session::Session;
use crate::text::short;

/// The test makes about 40 calls, and ends at the first one that hangs.
const TIMEOUT: Duration = Duration::from_mins(10);

pub async fn test(session: &Session, san: &v1::San) -> Result<(), Failure> {
    let name = short(&san.name);
    if san.driver.is_empty() {
        return Err(Failure::Usage(format!("SAN {name} has no driver; to test its takeovers, pass --vhba and --lun")));
    }
    if session.dry_run() {
        say(format_args!("This creates and deletes four volumes of up to 48 MiB on SAN {name}."));
        return Ok(());
    }
    let slow = session.for_slow_call(session.options.timeout.unwrap_or(TIMEOUT));
    let request = v1::TestDriverRequest { name: san.name.clone() };
    let response = slow.volumes().test_driver(slow.ask(request)).await?.into_inner();
    let mut lines = vec![format!("driver {} on director {}", san.driver, short(&response.director))];
    lines.extend(response.checks.iter().map(|check| match check.failure.as_str() {
        "" => format!("  passed  {}", check.text),
        failure => format!("  FAILED  {}: {failure}", check.text),
    }));
    if !response.has_read_data {
        lines
            .push("The volumes' data was not checked, because that needs an iSCSI uplink on this director.".to_owned());
    }
    session.print_result(&response, &lines.join("\n"));
    match response.checks.iter().find(|check| !check.failure.is_empty()) {
        Some(check) => Err(Failure::Stopped(format!("the driver of SAN {name} has not passed: {}", check.failure))),
        None => Ok(()),
    }
}
