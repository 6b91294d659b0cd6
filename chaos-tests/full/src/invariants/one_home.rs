//! An adapter has one home in each epoch, and its epoch never decreases on a director that carries it. A director with
//! a live lease may still carry it for a former server only if that server has acknowledged the release (safety rule
//! "Release before activation": an acknowledgement, or the end of the lease). A former home for the *same* server is
//! harmless: its frames are refused by their epoch (safety rule "Switch without waiting").

use std::collections::BTreeMap;

use crate::clock::Nanos;

/// What a director's table says of an adapter that it carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Carried {
    pub epoch: u64,
    pub server: String,
}

#[derive(Debug, Default)]
struct Serving {
    table: BTreeMap<u32, Carried>,
    lease_until: Nanos,
}

#[derive(Debug, Default)]
pub struct OneHome {
    homes: BTreeMap<(u32, u64), u8>,
    serving: BTreeMap<u8, Serving>,
    /// By server and adapter: the epoch in which it was let go last.
    let_go: BTreeMap<(String, u32), u64>,
}

impl OneHome {
    /// A director has put a table in force.
    pub fn published(&mut self, director: u8, table: BTreeMap<u32, Carried>, now: Nanos) -> Result<(), String> {
        let serving = self.serving.entry(director).or_default();
        for (&adapter, Carried { epoch, .. }) in &table {
            if let Some(before) = serving.table.get(&adapter).filter(|before| before.epoch > *epoch) {
                let before = before.epoch;
                return Err(format!("d{director} serves adapter {adapter} in epoch {epoch} after epoch {before}"));
            }
            let home = *self.homes.entry((adapter, *epoch)).or_insert(director);
            if home != director {
                return Err(format!("d{home} and d{director} are both home of adapter {adapter} in epoch {epoch}"));
            }
        }
        serving.table = table;
        self.check(director, now)
    }

    /// A director may carry until then.
    pub fn leased(&mut self, director: u8, until: Nanos, now: Nanos) -> Result<(), String> {
        let serving = self.serving.entry(director).or_default();
        serving.lease_until = serving.lease_until.max(until);
        self.check(director, now)
    }

    /// A server says that it has let the adapter go, which was in this epoch then.
    pub fn let_go(&mut self, server: String, adapter: u32, epoch: u64) {
        let known = self.let_go.entry((server, adapter)).or_default();
        *known = epoch.max(*known);
    }

    /// The director's process is gone, and carries nothing.
    pub fn stopped(&mut self, director: u8) {
        self.serving.remove(&director);
    }

    fn check(&self, director: u8, now: Nanos) -> Result<(), String> {
        let live = |it: &Serving| it.lease_until > now;
        let Some(own) = self.serving.get(&director).filter(|it| live(it)) else { return Ok(()) };
        for (other, theirs) in self.serving.iter().filter(|(other, it)| **other != director && live(it)) {
            for (&adapter, here) in &own.table {
                let Some(there) = theirs.table.get(&adapter).filter(|it| it.server != here.server) else { continue };
                let former = if here.epoch < there.epoch { here } else { there };
                if self.let_go.get(&(former.server.clone(), adapter)).is_none_or(|epoch| *epoch < former.epoch) {
                    return Err(format!(
                        "adapter {adapter} is served for {} by d{director} and for {} by d{other} before {} released it",
                        here.server, there.server, former.server
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(epoch: u64, server: &str) -> BTreeMap<u32, Carried> {
        [(1, Carried { epoch, server: server.to_owned() })].into()
    }

    /// d1 carries for s1 until 100.
    fn carried() -> OneHome {
        let mut it = OneHome::default();
        assert!(it.published(1, table(3, "s1"), 0).is_ok() && it.leased(1, 100, 0).is_ok());
        it
    }

    #[test]
    fn two_homes_and_old_epochs_are_found() {
        let mut it = carried();
        assert!(it.published(2, table(3, "s1"), 0).is_err(), "two homes");
        assert!(it.published(2, table(4, "s1"), 0).is_ok() && it.leased(2, 200, 0).is_ok(), "the same server");
        assert!(it.published(1, table(2, "s1"), 0).is_err(), "it goes back");
        it.stopped(1);
        assert!(it.published(1, table(3, "s1"), 0).is_ok(), "a process that starts has carried nothing");
    }

    #[test]
    fn another_server_waits_for_the_lease_or_the_acknowledgement() {
        let mut it = carried();
        assert!(it.leased(2, 200, 0).is_ok());
        assert!(it.published(2, table(5, "s2"), 50).is_err(), "the lease of d1 lives");
        assert!(it.published(2, table(5, "s2"), 100).is_ok(), "it has ended");
        assert!(it.leased(1, 300, 150).is_err(), "it lives again, on the old table");
        it.let_go("s1".to_owned(), 1, 2);
        assert!(it.leased(1, 300, 150).is_err(), "that was let go in an epoch before");
        it.let_go("s1".to_owned(), 1, 3);
        assert!(it.leased(1, 300, 150).is_ok());
    }
}
