//! Mounts, services and the steps of a move.

use twinrail_proto::domain::{
    Application, Labels, LunNumber, Memory, Mount, MoveProblem, OnFailure, OnServerLoss, PhaseTime, Prepared, Revision,
    Settings,
};
use twinrail_raft_store::state::MoveStep;

use super::line::{Line, name, parse};

/// `mount=data:hba0:1 service=web spare label=rack:a`
pub fn application(words: &mut Line<'_>) -> Application {
    let mount = |text: String| {
        let [mount, vhba, lun] = text.split(':').collect::<Vec<_>>()[..] else { panic!("name:vhba:lun") };
        let size = lun.ends_with('B').then(|| parse::<Memory>(lun).bytes());
        (
            name(mount),
            Mount {
                vhba: name(vhba),
                lun: LunNumber::new(if size.is_some() { 0 } else { parse(lun) }).unwrap(),
                partition: None,
                read_only: false,
                raw: false,
                format: None,
                options: [].into(),
                size,
            },
        )
    };
    Application {
        mounts: std::iter::from_fn(|| words.option("mount")).map(mount).collect(),
        service: words.option("service").map(|it| name(&it)),
        on_server_loss: if words.flag("spare") { OnServerLoss::Spare } else { OnServerLoss::Stay },
        spare_labels: labels(words),
        vm: words.flag("vm"),
        settings: Settings {
            on_failure: if words.flag("restart") { OnFailure::Restart } else { OnFailure::Nothing },
            apart: words.option("apart").map(|group| name(&group)),
            quorum_grace: words.option("grace").map(|grace| parse(&grace)),
            after: std::iter::from_fn(|| words.option("after")).map(|other| name(&other)).collect(),
            memory: words.option("memory").map(|size| parse(&size)).unwrap_or_default(),
            own_network: words.flag("own-network"),
            ..Settings::default()
        },
    }
}

pub fn labels(words: &mut Line<'_>) -> Labels {
    let pair = |text: String| text.split_once(':').map(|(key, value)| (key.to_owned(), value.to_owned()));
    std::iter::from_fn(|| words.option("label")).map(|it| pair(it).expect("key:value")).collect()
}

pub fn move_step(words: &mut Line<'_>) -> MoveStep {
    let problem = |text: &str| MoveProblem { reason: "REASON_SERVICE_FAILED".to_owned(), text: text.to_owned() };
    let steps = |phase: &str| vec![PhaseTime { phase: phase.to_owned(), ms: 7 }];
    match words.next() {
        "stop" => MoveStep::Stop { force: words.flag("force"), to: words.next_plain().map(name) },
        "release" => MoveStep::Release { steps: steps("stop") },
        "return" => MoveStep::Return { steps: steps("mounts"), problem: problem("it did not start") },
        "finish" => MoveStep::Finish { steps: steps("start"), problem: None },
        "fail" => MoveStep::Finish { steps: Vec::new(), problem: Some(problem("it failed")) },
        "replace" => MoveStep::Replace { spare: words.name(), silent_ms: 10_000 },
        "stay" => MoveStep::Stay { problem: problem("no spare"), silent_ms: 10_000 },
        "prepare" => MoveStep::Prepare { to: words.name() },
        "switch" => MoveStep::Switch(Prepared { server: words.name(), since: Revision(parse(words.next())) }),
        other => panic!("unknown step {other}"),
    }
}
