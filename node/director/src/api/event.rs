//! Changes as watchers see them.

use std::time::Duration;

use prost::Message;
use tokio::time::Instant;
use twinrail_proto::domain::{Resource, Revision};
use twinrail_proto::grpc::convert::{
    Stamp, write_access_list, write_director, write_failover, write_lan, write_pool, write_profile, write_qos_policy,
    write_san, write_server, write_template, write_user,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Event;

use super::call::change_type;
use super::page::MAX_PAGE_BYTES;

/// An idle watcher gets a progress report at this interval: often enough that its resume revision is not compacted, and
/// that it notices a director that is gone.
const PROGRESS_EVERY: Duration = Duration::from_secs(5);

/// What one watcher wants of the changes.
#[derive(Debug)]
pub struct Filter {
    prefixes: Vec<String>,
    /// Up to where everything was told or passed by.
    seen: Revision,
    told_at: Instant,
    /// Whether the watcher was told that this director hears of no changes.
    cut_off: bool,
}

impl Filter {
    /// No prefix: everything.
    pub fn new(prefixes: Vec<String>, after: Revision, now: Instant) -> Self {
        Self { prefixes, seen: after, told_at: now, cut_off: false }
    }

    /// When the watcher is to hear something, whatever happens.
    pub fn due(&self) -> Instant {
        self.told_at + PROGRESS_EVERY
    }

    /// Nothing has changed. `cut_off`: as far as this director hears; that is told at once.
    pub fn pause(&mut self, cut_off: bool, now: Instant) -> Option<v1::WatchResponse> {
        let news = cut_off && !self.cut_off;
        self.cut_off = cut_off;
        (news || now >= self.due()).then(|| self.progress(now))
    }

    fn progress(&mut self, now: Instant) -> v1::WatchResponse {
        let progress = v1::watch_response::Progress { cut_off: self.cut_off };
        self.tell(v1::watch_response::Content::Progress(progress), now)
    }

    /// The messages about the changes of one revision. A client that resumes between them gets all of them again.
    pub fn pass(&mut self, revision: Revision, events: &[Event], now: Instant) -> Vec<v1::WatchResponse> {
        self.cut_off = false;
        let wanted: Vec<v1::Event> =
            events.iter().filter(|event| self.wants(event)).map(|event| write_event(revision, event)).collect();
        let (mut messages, mut part, mut bytes) = (Vec::new(), Vec::new(), 0);
        let changes = |events| v1::watch_response::Content::Changes(v1::watch_response::Changes { events });
        for event in wanted {
            if bytes > MAX_PAGE_BYTES {
                messages.push(self.tell(changes(std::mem::take(&mut part)), now));
                bytes = 0;
            }
            bytes += event.encoded_len();
            part.push(event);
        }
        self.seen = revision;
        if !part.is_empty() {
            messages.push(self.tell(changes(part), now));
        } else if now >= self.due() {
            messages.push(self.progress(now));
        }
        messages
    }

    fn tell(&mut self, content: v1::watch_response::Content, now: Instant) -> v1::WatchResponse {
        self.told_at = now;
        v1::WatchResponse { revision: self.seen.0, content: Some(content) }
    }

    fn wants(&self, event: &Event) -> bool {
        let name = event.key.to_string();
        self.prefixes.is_empty() || self.prefixes.iter().any(|prefix| name.starts_with(prefix))
    }
}

/// The first message of every watch.
pub fn started(after: Revision) -> v1::WatchResponse {
    let content = v1::watch_response::Content::Started(v1::watch_response::Started {});
    v1::WatchResponse { revision: after.0, content: Some(content) }
}

/// When and by which revision the resource of an event was made and changed.
pub fn stamp(event: &Event) -> Stamp {
    Stamp { modified: event.modified, created_at: event.created_at, modified_at: event.modified_at }
}

fn write_event(revision: Revision, event: &Event) -> v1::Event {
    v1::Event {
        revision: revision.0,
        change: change_type(event.change).into(),
        resource: event.key.to_string(),
        content: event.resource.as_ref().map(|resource| write_resource(resource, stamp(event))),
    }
}

fn write_resource(resource: &Resource, stamp: Stamp) -> v1::event::Content {
    use v1::event::Content;
    match resource {
        Resource::User(it) => Content::User(write_user(it, stamp)),
        Resource::AccessList(it) => Content::AccessList(write_access_list(it, stamp)),
        Resource::Director(it) => Content::Director(write_director(it, stamp)),
        Resource::Server(it) => Content::Server(write_server(it, stamp)),
        Resource::Lan(it) => Content::Lan(write_lan(it, stamp)),
        Resource::San(it) => Content::San(write_san(it, stamp)),
        Resource::Pool(it) => Content::Pool(write_pool(it, stamp)),
        Resource::QosPolicy(it) => Content::QosPolicy(write_qos_policy(it, stamp)),
        Resource::Template(it) => Content::Template(write_template(it, stamp)),
        Resource::Profile(it) => Content::Profile(write_profile(it, stamp)),
        Resource::Failover(it) => Content::Failover(write_failover(it, stamp)),
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{Lan, Name, ResourceKey, ResourceKind};
    use twinrail_raft_store::state::Change;

    use super::*;

    fn event(kind: ResourceKind, name: &str, resource: Option<Resource>) -> Event {
        Event {
            key: ResourceKey { kind, name: Name::new(name).unwrap() },
            change: if resource.is_some() { Change::Created } else { Change::Deleted },
            resource,
            created: Revision(3),
            modified: Revision(9),
            created_at: 1000,
            modified_at: 2000,
        }
    }

    fn lan(name: &str) -> Event {
        let lan = Lan {
            name: Name::new(name).unwrap(),
            uplinks: Default::default(),
            port_mbps: None,
            limits: Default::default(),
            description: Default::default(),
        };
        event(ResourceKind::Lan, name, Some(Resource::Lan(lan)))
    }

    fn names(response: Option<v1::WatchResponse>) -> Vec<String> {
        match response.expect("a message").content.expect("a content") {
            v1::watch_response::Content::Changes(changes) => {
                changes.events.into_iter().map(|event| event.resource).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_event_carries_the_resource_and_its_stamp() {
        let mut filter = Filter::new(Vec::new(), Revision(8), Instant::now());
        let response =
            filter.pass(Revision(9), &[lan("prod"), event(ResourceKind::Server, "s1", None)], Instant::now()).pop();
        insta::assert_debug_snapshot!(response);
    }

    #[test]
    fn a_filter_passes_what_starts_so() {
        let now = Instant::now();
        let events = [lan("prod"), lan("test"), event(ResourceKind::Profile, "web-1", None)];
        let pass = |prefixes: &[&str]| {
            Filter::new(prefixes.iter().map(|it| it.to_string()).collect(), Revision(8), now)
                .pass(Revision(9), &events, now)
                .pop()
        };
        assert_eq!(names(pass(&[])), ["lans/prod", "lans/test", "profiles/web-1"]);
        assert_eq!(names(pass(&["lans/"])), ["lans/prod", "lans/test"]);
        assert_eq!(names(pass(&["profiles/web-", "lans/prod"])), ["lans/prod", "profiles/web-1"]);
        assert_eq!(pass(&["sans/"]), None);
    }

    #[test]
    fn a_large_revision_is_split_and_counts_as_sent_with_its_last_part() {
        let events = vec![lan(&"x".repeat(63)); 20_000];
        let parts = Filter::new(Vec::new(), Revision(7), Instant::now()).pass(Revision(9), &events, Instant::now());
        assert_eq!(Vec::from_iter(parts.iter().map(|part| part.revision)), [7, 9]);
        assert!(parts.iter().all(|part| part.encoded_len() < 4 << 20));
        assert_eq!(parts.into_iter().map(|part| names(Some(part)).len()).sum::<usize>(), events.len());
    }

    #[test]
    fn a_watcher_of_little_is_told_how_far_we_are() {
        let start = Instant::now();
        let mut filter = Filter::new(vec!["sans/".into()], Revision(7), start);
        let late = start + PROGRESS_EVERY;
        assert_eq!(filter.pass(Revision(8), &[lan("prod")], late - Duration::from_millis(1)), []);
        let told = filter.pass(Revision(9), &[lan("prod")], late).remove(0);
        assert_eq!(told.revision, 9);
        assert!(matches!(told.content, Some(v1::watch_response::Content::Progress(_))));
        assert_eq!(filter.pass(Revision(10), &[lan("prod")], late), [], "once in a while only");
        assert_eq!(filter.due(), late + PROGRESS_EVERY);
        assert_eq!(filter.pause(false, filter.due()).unwrap().revision, 10, "what passed by counts");
    }

    #[test]
    fn a_watcher_is_told_at_once_when_its_director_is_cut_off() {
        let start = Instant::now();
        let mut filter = Filter::new(Vec::new(), Revision(7), start);
        let mut pause = |cut_off, seconds| {
            let told = filter.pause(cut_off, start + Duration::from_secs(seconds))?;
            let Some(v1::watch_response::Content::Progress(progress)) = told.content else { panic!("{told:?}") };
            Some(progress.cut_off)
        };
        let told = [(false, 1), (true, 2), (true, 3), (true, 7), (false, 8), (false, 12)];
        let told = told.map(|(cut_off, seconds)| pause(cut_off, seconds));
        assert_eq!(told, [None, Some(true), None, Some(true), None, Some(false)]);
    }
}
