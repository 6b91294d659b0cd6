//! What the applications use, for the directors' history and metrics. The control groups are read only on request.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::ApplicationUsage;

use super::cgroup::Cgroup;

/// By profile: the service's control group, and what the profile's task has measured itself.
#[derive(Default)]
pub struct Usages(Mutex<BTreeMap<Name, (Option<Cgroup>, ApplicationUsage)>>);

impl Usages {
    pub fn set(&self, profile: &Name, cgroup: Option<Cgroup>, usage: ApplicationUsage) {
        self.0.lock().insert(profile.clone(), (cgroup, usage));
    }

    pub fn remove(&self, profile: &Name) {
        self.0.lock().remove(profile);
    }

    pub fn read(&self) -> Vec<ApplicationUsage> {
        let complete = |(profile, (cgroup, usage)): (&Name, &(Option<Cgroup>, ApplicationUsage))| {
            let number = |file, prefix| number_after(&cgroup.as_ref()?.read(file)?, prefix);
            ApplicationUsage {
                profile: profile.to_string(),
                cpu_us: number("cpu.stat", "usage_usec "),
                memory_bytes: number("memory.current", "").or_else(|| cgroup.as_ref()?.resident_bytes()),
                cpu_pressure_us: number("cpu.pressure", "total="),
                memory_pressure_us: number("memory.pressure", "total="),
                io_pressure_us: number("io.pressure", "total="),
                ..usage.clone()
            }
        };
        self.0.lock().iter().map(complete).collect()
    }
}

fn number_after(text: &str, prefix: &str) -> Option<u64> {
    text.split_once(prefix)?.1.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_files_are_read() {
        let pressure =
            "some avg10=0.00 avg60=0.00 avg300=0.00 total=71\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=9\n";
        for (text, prefix, expected) in [
            (pressure, "total=", Some(71)),
            ("usage_usec 512\nuser_usec 3\n", "usage_usec ", Some(512)),
            ("4096\n", "", Some(4096)),
            ("", "total=", None),
        ] {
            assert_eq!(number_after(text, prefix), expected, "{text}");
        }
    }
}
