//! A request id takes effect once: a change that is sent again, at any time and to any director, returns its original
//! revision.

#[derive(Debug, Default)]
pub struct RequestIds {
    sent_again: u64,
}

impl RequestIds {
    /// An acknowledged change was sent again. `answer`: the revision, or how it was refused; None: no answer, which says nothing.
    pub fn answered_again(
        &mut self,
        request_id: &str,
        acted: u64,
        answer: Option<Result<u64, String>>,
    ) -> Result<(), String> {
        let Some(answer) = answer else { return Ok(()) };
        self.sent_again += 1;
        match answer {
            Ok(revision) if revision == acted => Ok(()),
            Ok(revision) => Err(format!("request {request_id} was applied twice, at revisions {acted} and {revision}")),
            Err(refusal) => Err(format!("request {request_id} was applied at {acted}, then rejected: {refusal}")),
        }
    }

    pub fn count(&self) -> u64 {
        self.sent_again
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_act_and_a_refusal_are_found() {
        let mut it = RequestIds::default();
        assert!(it.answered_again("r", 5, Some(Ok(5))).is_ok() && it.answered_again("r", 5, None).is_ok());
        assert!(it.answered_again("r", 5, Some(Ok(6))).is_err());
        assert!(it.answered_again("r", 5, Some(Err("ALREADY_EXISTS".to_owned()))).is_err());
        assert_eq!(it.count(), 3);
    }
}
