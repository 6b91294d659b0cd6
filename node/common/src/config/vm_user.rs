//! The user who runs QEMU.

use serde::Deserialize;

/// libvirt's user on Debian, and on Red Hat and SUSE.
const DEFAULTS: [&str; 2] = ["libvirt-qemu", "qemu"];

/// A name from `/etc/passwd`, or a number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct VmUser(Option<u32>);

impl VmUser {
    /// The default is looked up each time, because libvirt may be installed while the agent runs.
    pub fn id(self) -> u32 {
        self.0.or_else(|| DEFAULTS.into_iter().find_map(look_up)).unwrap_or(0)
    }
}

impl TryFrom<String> for VmUser {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let id = text.parse().ok().filter(|it| *it != u32::MAX).or_else(|| look_up(&text));
        id.map(|it| Self(Some(it)))
            .ok_or_else(|| format!("/etc/passwd has no user {text:?}; create it, or give its ID"))
    }
}

fn look_up(name: &str) -> Option<u32> {
    let users = std::fs::read("/etc/passwd").ok()?;
    let id = |line: &str| line.strip_prefix(name)?.strip_prefix(':')?.split(':').nth(1)?.parse().ok();
    String::from_utf8_lossy(&users).lines().find_map(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_a_whole_name_or_a_number() {
        let ids = ["root", "107", "roo", ""].map(|it| VmUser::try_from(it.to_owned()).ok().map(VmUser::id));
        assert_eq!(ids, [Some(0), Some(107), None, None]);
    }
}
