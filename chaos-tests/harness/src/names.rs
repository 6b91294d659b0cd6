//! Names that people type: of faults, invariants and deliberate bugs.

use std::fmt::{Debug, Display};
use std::str::FromStr;

use anyhow::{Result, bail};

/// More slips than this, or than half of its letters, make another word.
const NEAR: usize = 3;

/// An enum that [`named!`](crate::named) has made.
pub trait Named: Copy + Eq + Debug + Display + FromStr<Err = anyhow::Error> + Send + Sync + 'static {
    const ALL: &[Self];

    fn name(self) -> &'static str;

    /// In one sentence, for people.
    fn what(self) -> &'static str;
}

/// The one that has this name. The error suggests the nearest name, or lists all where none is near.
pub fn find<T: Copy>(noun: &str, name: &str, all: &[T], name_of: impl Fn(T) -> &'static str) -> Result<T> {
    let distance = |it: &T| strsim::levenshtein(name, name_of(*it));
    match all.iter().copied().min_by_key(distance) {
        Some(it) if distance(&it) == 0 => Ok(it),
        Some(it) if distance(&it) <= NEAR.min(name.len() / 2) => {
            bail!("there is no {noun} '{name}'; did you mean '{}'?", name_of(it))
        }
        _ => {
            let names: Vec<&str> = all.iter().copied().map(name_of).collect();
            bail!("there is no {noun} '{name}'; there are: {}", names.join(", "))
        }
    }
}

/// An enum of things that people name on a command line: `named! { Bug "bug" { NoLease "no-lease" "what it is", } }`.
#[macro_export]
macro_rules! named {
    ($Enum:ident $noun:literal { $($Variant:ident $name:literal $what:literal,)* }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $Enum {
            $($Variant,)*
        }

        impl $crate::Named for $Enum {
            const ALL: &[Self] = &[$(Self::$Variant,)*];

            fn name(self) -> &'static str {
                [$($name,)*][self as usize]
            }

            fn what(self) -> &'static str {
                [$($what,)*][self as usize]
            }
        }

        impl std::str::FromStr for $Enum {
            type Err = anyhow::Error;

            fn from_str(name: &str) -> anyhow::Result<Self> {
                $crate::find($noun, name, $crate::Named::ALL, $crate::Named::name)
            }
        }

        impl std::fmt::Display for $Enum {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad($crate::Named::name(*self))
            }
        }
    };
}

#[cfg(test)]
mod tests {
    #[test]
    fn slips_are_understood_and_other_words_get_the_list() {
        let find = |name| super::find("fault", name, &["pause", "drain"], |it| it).map_err(|it| it.to_string());
        assert_eq!(find("drain"), Ok("drain"));
        assert_eq!(find("puase").unwrap_err(), "there is no fault 'puase'; did you mean 'pause'?");
        assert_eq!(find("earthquake").unwrap_err(), "there is no fault 'earthquake'; there are: pause, drain");
    }
}
