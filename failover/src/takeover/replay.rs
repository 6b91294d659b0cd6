use std::collections::BTreeSet;

use super::Lun;

/// A command that this or an earlier home may have sent, and that has had no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unanswered {
    /// The command's position in the order in which the initiator's commands were first sent.
    pub order: u64,
    pub lun: Lun,
    /// Whether executing it twice in a row has the same effect and response as executing it once.
    pub idempotent: bool,
}

/// What to do with each unanswered command. Commands are identified by [`Unanswered::order`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplayPlan {
    /// The commands to resend, in this order.
    pub send: Vec<u64>,
    /// The commands that must never be resent. They end with a status that leaves the decision to the initiator.
    pub give_back: Vec<u64>,
}

/// Plans a [`super::Effect::Replay`]. Whenever a fence restarts, the plan is rebuilt from the commands that are *still*
/// unanswered, so a completed command is never resent after its successors. Other LUNs are not affected.
pub fn plan_replay(unanswered: impl IntoIterator<Item = Unanswered>, luns: &BTreeSet<Lun>) -> ReplayPlan {
    let mut fenced: Vec<Unanswered> = unanswered.into_iter().filter(|it| luns.contains(&it.lun)).collect();
    fenced.sort_by_key(|it| it.order);
    let (send, give_back): (Vec<Unanswered>, Vec<Unanswered>) = fenced.into_iter().partition(|it| it.idempotent);
    let places = |commands: Vec<Unanswered>| commands.into_iter().map(|it| it.order).collect();
    ReplayPlan { send: places(send), give_back: places(give_back) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_may_be_sent_twice_is_and_in_the_order_of_its_first_sending() {
        let [here, elsewhere] = [1, 2].map(|it| Lun([0, it, 0, 0, 0, 0, 0, 0]));
        let unanswered = |order, lun, idempotent| Unanswered { order, lun, idempotent };
        let commands = [
            unanswered(9, here, true),
            unanswered(4, here, false),
            unanswered(3, elsewhere, true),
            unanswered(2, here, true),
            unanswered(1, elsewhere, false),
        ];
        let plan = plan_replay(commands, &[here].into());
        assert_eq!(plan, ReplayPlan { send: vec![2, 9], give_back: vec![4] });
        assert_eq!(plan_replay(commands, &BTreeSet::new()), ReplayPlan::default());
    }
}
