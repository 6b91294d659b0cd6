//! A cluster is founded once: all directors with its state report the same founding time, whatever happens to stores
//! and machines (safety rule "Bootstrap once").

#[derive(Debug, Default)]
pub struct FoundedOnce {
    first: Option<(u64, u8)>,
}

impl FoundedOnce {
    /// A director says when its cluster was founded.
    pub fn founded(&mut self, director: u8, at: u64) -> Result<(), String> {
        let (known, first) = *self.first.get_or_insert((at, director));
        if known != at {
            return Err(format!("two clusters exist: d{director}'s was bootstrapped at {at}, d{first}'s at {known}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_founding_is_found() {
        let mut it = FoundedOnce::default();
        assert!(it.founded(1, 5).is_ok() && it.founded(2, 5).is_ok());
        assert!(it.founded(3, 6).is_err());
    }
}
