/// Nanoseconds since boot, including time in suspend, so that leases expire during a suspend. The value is the same in
/// all processes and ignores changes of the wall clock. A read takes tens of nanoseconds (vDSO).
pub fn monotonic_ns() -> u64 {
    read(libc::CLOCK_BOOTTIME)
}

/// Nanoseconds since boot, excluding time in suspend. Used for peer timeouts: a suspended machine receives nothing.
pub fn awake_ns() -> u64 {
    read(libc::CLOCK_MONOTONIC)
}

/// Calls libc because the full-stack simulator replaces `clock_gettime` with `LD_PRELOAD`, which `rustix` bypasses.
fn read(clock: libc::clockid_t) -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is a valid timespec for the kernel to write to; both clocks exist since Linux 2.6.39.
    let result = unsafe { libc::clock_gettime(clock, &raw mut time) };
    assert_eq!(result, 0, "clock {clock} cannot be read");
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Seconds of suspend that the time namespace simulates.
    const SLEPT: u64 = 1_000_000;
    const IN_THERE: &str = "TWINRAIL_SLEPT_BEFORE";

    #[test]
    fn it_goes_on_while_the_machine_sleeps() {
        if let Ok(before) = std::env::var(IN_THERE) {
            let passed = monotonic_ns() / 1_000_000_000 - before.parse::<u64>().unwrap();
            assert!((SLEPT..SLEPT + 3_600).contains(&passed), "{passed} s");
            assert!(monotonic_ns() - awake_ns() > (SLEPT - 1) * 1_000_000_000);
            return;
        }
        let before = (monotonic_ns() / 1_000_000_000).to_string();
        let own = std::env::current_exe().unwrap();
        let status = Command::new("unshare")
            .args(["--time", "--boottime", &SLEPT.to_string()])
            .arg(own)
            .args(["--exact", "clock::tests::it_goes_on_while_the_machine_sleeps"])
            .env(IN_THERE, before)
            .status()
            .unwrap();
        assert!(status.success());
    }
}
