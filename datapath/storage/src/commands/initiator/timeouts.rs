use twinrail_datapath::Nanos;

/// How long a command or a request is held for what is not there, before it ends with an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// While no director carries the vHBA.
    pub director: Nanos,
    /// While one does and has no session at the array.
    pub array: Nanos,
}

impl Timeouts {
    /// As long as Linux gives a SCSI disk's command by default, twice: a takeover is over long before. An array that restarts takes longer.
    pub const BRIEF: Self = Self::from_seconds(60, 180);
    /// Ten years stand for no limit, and overflow no deadline.
    pub const NONE: Self = Self::from_seconds(10 * 365 * 86_400, 10 * 365 * 86_400);

    pub const fn from_seconds(director: u64, array: u64) -> Self {
        Self { director: director.saturating_mul(1_000_000_000), array: array.saturating_mul(1_000_000_000) }
    }

    /// When that ends which is held since then. `fencing`: when a director last said that it carries the vHBA, and is not ready at the array.
    pub fn expiry(&self, since: Nanos, fencing: Option<Nanos>) -> Nanos {
        let without_director = fencing.map_or(since, |it| it.max(since)).saturating_add(self.director);
        without_director.min(since.saturating_add(self.longest()))
    }

    pub fn longest(&self) -> Nanos {
        self.array.max(self.director)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_is_waited_for_longer_than_a_director() {
        let timeouts = Timeouts { director: 60, array: 180 };
        assert_eq!(timeouts.expiry(100, None), 160);
        assert_eq!(timeouts.expiry(100, Some(20)), 160, "said before");
        assert_eq!(timeouts.expiry(100, Some(130)), 190, "the director was lost after that");
        assert_eq!(timeouts.expiry(100, Some(270)), 280);
        assert_eq!(Timeouts { director: 60, array: 5 }.expiry(100, Some(159)), 160, "a takeover needs its time");
    }
}
