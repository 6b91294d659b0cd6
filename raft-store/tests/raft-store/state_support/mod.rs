//! A small language for commands, so that a test reads like what an operator does. One line is one command:
//!
//! ```text
//!   director d1 id=1 role=witness drained a=10.1.0.1 b=10.2.0.1 api=d1:7400 store=x     (also update-director)
//!   server s1 max=8 spare machine=m a=… b=…        attach s1 machine-1 10.1.1.1 10.2.1.1
//!   lan prod d1=lan0 d2=lan0      san fast d1=fc0      qos gold min=1 max=10 burst=5 priority=3
//!   qos db min=5 enforced     enforce     speeds servers/s1=100 directors/d1/lan0=100     (speed= on machines and LANs)
//!   list web rules=allow_in_tcp+allow_out     update-lan prod vlans=10-20 pools=macs prefixes=… peers=… enforce list=web
//!   pool macs mac=02:00:00:00:00:01-02:00:00:00:00:09 quarantine=60        pool wwns wwn=…-…
//!   template web updating vnic:eth0=prod,macs,mtu=9000,vlan=10,qos=gold vhba:hba0=fast,wwns
//!   profile web-1 template=web vnic:eth1=prod,02:aa:00:00:00:01        (also listed-only mac:eth0=… wwns:hba0=…+…)
//!   vnic web-1/eth1 prod,macs     update-vnic …     delete-vnic web-1/eth1      vhba web-1/hba1 fast,wwpn+wwnn
//!   bind web-1 s1 eth0=d1>d2>d3   release web-1 s2   complete web-1 s1 eth0=d2   homes web-1/eth0=d2>d3 receipt=d1
//!   carried f-12 d2 carrying=web-1/eth0:500 announced=web-1/eth0:510           delete lans/prod
//!   rename profiles/web-1 web-2   rename-vnic web-2/eth0 eth5   rename-vhba web-2/hba0 hba5
//!   update-profile web-1 mount=data:hba0:1 service=web spare label=rack:a       (also on `profile` and `template`)
//!   batch lan edge | profile p vnic:eth0=edge,macs | source=team listed=lans/edge,profiles/p prune
//!   move web-1 stop s2    move web-1 release    move web-1 return    move web-1 finish    move web-1 replace s3
//!   update-profile db mount=data:hba0:1GiB    snapshot db s    restore db s    clone db s test vlan=9    delete-volume v
//! ```
//!
//! Any line takes `at=` (milliseconds), `request=`, `intent=`, `actor=`, `etag=`, `planned=` (a revision), and `back`:
//! adapters may take back what rests, as leaders have it. A batch has them after its last bar. A home is `director>successor>…` or `none`, and
//! `@epoch` says which epoch the plan expects (otherwise: the present one). `#7` names an adapter by its number, `*` all of a
//! profile; `complete web-1 .` is of the server that it is on.

mod adapters;
mod applications;
mod line;
mod operations;
pub mod random;
mod restrictions;
mod storage;

use std::fmt::Write;

use twinrail_proto::domain::{ResourceKind, Revision};
use twinrail_raft_store::state::{
    Applied, Batch, Change, Command, Effect, Operation, Outcome, RequestId, State, rules,
};

use line::Line;

/// A cluster with everything that most tests need; two directors with uplinks, one spare, one witness.
pub const CLUSTER: &str = "
    found demo
    director d1 id=1
    director d2 id=2
    director d3 id=3 role=spare
    director d4 id=4 role=witness
    lan prod d1=lan0 d2=lan0 d3=lan0
    lan dev d1=lan1 d2=lan1
    san fast d1=fc0 d2=fc0
    pool macs mac=02:00:00:00:00:01-02:00:00:00:00:08 quarantine=60
    pool wwns wwn=50:00:00:00:00:00:00:01-50:00:00:00:00:00:00:08 quarantine=60
    qos gold max=100 burst=64 priority=3
    server s1
    server s2 max=2
    server s3 spare
    template web updating vnic:eth0=prod,macs vnic:eth1=dev,macs,vlan=10,qos=gold
";

/// A state and the lines that it was told.
#[derive(Clone, Default)]
pub struct Cluster {
    pub state: State,
    /// Of the log: also rejected commands have one.
    revision: u64,
}

impl Cluster {
    /// Runs lines that must all be accepted.
    pub fn new(setup: &str) -> Self {
        let mut cluster = Self::default();
        cluster.run(setup);
        cluster
    }

    pub fn run(&mut self, lines: &str) {
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            if let Err(rejection) = self.tell(line) {
                panic!("{line}: {rejection}");
            }
        }
    }

    pub fn command(&self, line: &str) -> Command {
        let (parts, line) = line.strip_prefix("batch ").and_then(|rest| rest.rsplit_once('|')).unwrap_or(("", line));
        let mut words = Line::new(line);
        let premise = words.number("planned").and_then(|revision| self.state.unchanged_since(Revision(revision)));
        let at = words.number("at").unwrap_or(0);
        let request_id = words.option("request").map(|id| RequestId(id.replace('_', " ")));
        let intent = words.number("intent").unwrap_or(0);
        let actor = words.option("actor").unwrap_or_else(|| "test".to_owned());
        let back = words.flag("back");
        let rules = if words.flag("old-rules") { rules::RELEASE_0_1 } else { rules::NEWEST };
        let operation = match parts {
            "" => operations::parse_operation(words.next(), &mut words, &self.state),
            _ => self.batch(parts, &mut words),
        };
        let operation = if back { self.state.with_former(operation) } else { operation };
        words.finish();
        Command { request_id, at, actor, intent, rules, operation, premise }
    }

    fn batch(&self, parts: &str, words: &mut Line<'_>) -> Operation {
        let parts = parts.split('|').filter(|part| !part.trim().is_empty());
        let listed = words.option("listed").unwrap_or_default();
        Operation::ApplyBatch(Box::new(Batch {
            changes: parts.map(|part| self.command(part).operation).collect(),
            source: words.option("source").unwrap_or_default(),
            listed: listed.split_terminator(',').map(operations::key).collect(),
            prune: words.flag("prune").then(|| [ResourceKind::Lan, ResourceKind::Pool, ResourceKind::Profile].into()),
        }))
    }

    /// Applies one line, and checks what must hold after every command.
    pub fn tell(&mut self, line: &str) -> Outcome {
        let command = self.command(line);
        let (before, previewed) = (self.state.hash(), self.state.preview(&command));
        assert_eq!(self.state.hash(), before, "a preview changed something: {line}");
        let outcome = self.apply(&command);
        match (&outcome, &previewed) {
            (Err(rejection), Err(previewed)) => {
                assert_eq!(rejection, previewed, "{line}");
                assert_eq!(self.state.hash(), before, "a rejection changed something: {line}");
            }
            (Ok(applied), Ok(previewed)) => {
                assert_eq!(applied.replayed, previewed.replayed, "{line}");
                assert_eq!(without_receipts(applied), without_receipts(previewed), "{line}");
            }
            _ => panic!("{line}: previewed {previewed:?}, came {outcome:?}"),
        }
        if let Err(violations) = self.state.validate() {
            panic!("{line}: {violations:?}");
        }
        outcome
    }

    /// Applies without those checks, which take time in proportion to the state.
    pub fn apply(&mut self, command: &Command) -> Outcome {
        self.revision += 1;
        self.state.apply(Revision(self.revision), command)
    }

    pub fn tell_unchecked(&mut self, line: &str) -> Outcome {
        self.apply(&self.command(line))
    }

    pub fn skip_revisions(&mut self, count: u64) {
        self.revision += count;
    }
}

/// A receipt is named after the revision of its command, which a preview can only guess.
fn without_receipts(applied: &Applied) -> Vec<&Effect> {
    applied.effects.iter().filter(|effect| !effect.resource.starts_with("failovers/")).collect()
}

/// An outcome as golden files show it.
pub fn render(outcome: &Outcome) -> String {
    let mut text = String::new();
    match outcome {
        Err(rejection) => {
            let (field, resource) = (rejection.field().unwrap_or("-"), rejection.resource().unwrap_or("-".into()));
            let (kind, reason) = (rejection.kind(), rejection.reason());
            writeln!(text, "rejected: {rejection}\n  {kind:?} {reason} field={field} resource={resource}").unwrap();
        }
        Ok(applied) => {
            let replayed = if applied.replayed { " (replayed)" } else { "" };
            writeln!(text, "accepted at {}{replayed}", applied.revision).unwrap();
            for event in &applied.events {
                let revisions = format!("created {} modified {}", event.created, event.modified);
                writeln!(text, "  {:?} {} ({revisions})", event.change, event.key).unwrap();
            }
            applied.effects.iter().for_each(|effect| writeln!(text, "    {}", render_effect(effect)).unwrap());
        }
    }
    text
}

pub fn render_effect(effect: &Effect) -> String {
    let sign = match effect.change {
        Change::Created => '+',
        Change::Updated => '~',
        Change::Deleted => '-',
    };
    let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
    let field = effect.field.as_deref().unwrap_or("");
    format!("{sign} {} {field}: {} -> {}", effect.resource, value(&effect.before), value(&effect.after))
}
