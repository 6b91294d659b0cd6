//! A resource that only one client changes stays as its last acknowledged change left it. After a change with an
//! unknown outcome the resource is no longer checked, because that change may take effect at any time.

use std::collections::BTreeMap;

/// None: it is not there. Otherwise where it is bound, or is going; empty: nowhere.
pub type Form = Option<String>;

#[derive(Debug, Default)]
pub struct Resources {
    forms: BTreeMap<String, Form>,
}

impl Resources {
    pub fn acknowledged(&mut self, name: &str, form: Form) {
        self.forms.insert(name.to_owned(), form);
    }

    pub fn unknown(&mut self, name: &str) {
        self.forms.remove(name);
    }

    /// The resource was read, and no change of it was under way.
    pub fn read(&mut self, name: &str, form: &Form) -> Result<(), String> {
        match self.forms.get(name) {
            Some(known) if known != form => Err(format!("{name} is {form:?} but was acknowledged as {known:?}")),
            _ => Ok(()),
        }
    }

    pub fn known(&self) -> impl Iterator<Item = (&String, &Form)> {
        self.forms.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_acknowledged_is_there_and_what_is_unknown_may_be() {
        let there = Some(String::new());
        let mut it = Resources::default();
        it.acknowledged("p", there.clone());
        assert!(it.read("p", &there).is_ok() && it.read("p", &None).is_err());
        assert!(it.read("p", &Some("s1".to_owned())).is_err());
        it.unknown("p");
        assert!(it.read("p", &None).is_ok());
    }
}
