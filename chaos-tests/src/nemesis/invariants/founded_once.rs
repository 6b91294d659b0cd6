//! A cluster is founded once, whatever becomes of its directors and their stores.

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "founded-once",
    means: "no second cluster is bootstrapped, even if directors start with empty or outdated stores",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let again = seen.founded_again;
    let violations =
        if again > 0 { vec![Violation::sometime(format!("{again} extra clusters were bootstrapped"))] } else { vec![] };
    Finding::new(format!("the logs of {} directors", seen.directors.len()), !seen.directors.is_empty(), violations)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_founding_is_found() {
        let judge = |founded_again| super::judge(&Evidence { founded_again, ..Evidence::default() }).violations.len();
        assert_eq!((judge(0), judge(1)), (0, 1));
    }
}
