/// Makes a schedule of faults shorter for as long as the same comes of it: all of it goes, then parts that are ever smaller. `attempt`
/// gives the outcome of a schedule if it is the same finding; it is asked `tries` times at the most.
pub fn shrink<F: Clone, O, E>(
    mut schedule: Vec<F>,
    found: O,
    mut tries: usize,
    mut attempt: impl FnMut(Vec<F>) -> Result<Option<O>, E>,
) -> Result<O, E> {
    let (mut best, mut piece) = (found, schedule.len());
    while piece > 0 && tries > 0 {
        let (mut at, before) = (0, schedule.len());
        while at < schedule.len() && tries > 0 {
            tries -= 1;
            let end = (at + piece).min(schedule.len());
            let shorter = [&schedule[..at], &schedule[end..]].concat();
            match attempt(shorter.clone())? {
                Some(outcome) => (best, schedule) = (outcome, shorter),
                None => at += piece,
            }
        }
        piece = if schedule.len() < before { piece.min(schedule.len()) } else { piece / 2 };
    }
    Ok(best)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::shrink;

    /// What is left of eight faults where these are needed, and how often that was asked.
    fn left(needed: &[u32], tries: usize) -> (Vec<u32>, usize) {
        let mut asked = 0;
        let attempt = |schedule: Vec<u32>| {
            asked += 1;
            Ok::<_, Infallible>(needed.iter().all(|it| schedule.contains(it)).then_some(schedule))
        };
        let all: Vec<u32> = (0..8).collect();
        let Ok(left) = shrink(all.clone(), all, tries, attempt);
        (left, asked)
    }

    #[test]
    fn what_is_needed_is_left() {
        assert_eq!(left(&[], 100), (vec![], 1));
        assert_eq!(left(&[3], 100).0, [3]);
        assert_eq!(left(&[0, 5, 6], 100).0, [0, 5, 6]);
        assert_eq!(left(&[3], 3).1, 3);
    }
}
