//! What a cluster of release 0.5 must change before its upgrade. Its directors know nothing of that.

use twinrail_proto::grpc::v1;

const METRICS: &str = "Metrics move from port 7401 to the API's port. In a secure cluster, give Prometheus https and a \
                       viewer's token: see docs/how-to/monitoring.md.";
const OPEN: &str = "A machine without keys starts only with `insecure = true` in [security]. Add that to each open \
                    director and server.";
const GRACE: &str = "`cluster finalize` sets a quorum grace of 7 days, unless one was ever chosen. To have none, run \
                     `twinrail cluster update --quorum-grace 0` afterwards.";
const BACKUPS: &str = "Directors back up to /var/backups/twinrail by themselves. Disable twinrail-backup.timer, and \
                       point your copy job at the new files: see docs/how-to/recovery.md.";

pub fn print(process: &v1::RestartDirectorResponse, cluster: &v1::Cluster) {
    if process.running_version.starts_with("0.5.") && !process.installed_version.starts_with("0.5.") {
        note!("Release 0.6 changes these defaults. The changelog has all upgrade steps.");
        steps(cluster).for_each(|step| note!("* {step}"));
    }
}

fn steps(cluster: &v1::Cluster) -> impl Iterator<Item = &'static str> {
    let is_open = cluster.directors.iter().any(|director| director.security() != v1::Security::Secure);
    let has_grace = cluster.quorum_grace.is_some_and(|grace| grace.seconds > 0);
    [(is_open, OPEN), (true, METRICS), (true, BACKUPS), (!has_grace, GRACE)]
        .into_iter()
        .filter_map(|(applies, step)| applies.then_some(step))
}
