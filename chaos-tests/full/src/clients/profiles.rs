//! A client that creates, deploys, moves and deletes its own LANs and profiles. They must stay as acknowledged.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::lan_service_client::LanServiceClient;
use twinrail_proto::grpc::v1::profile_service_client::ProfileServiceClient;

use super::operator::SERVERS;
use super::{CALL_WITHIN, Common, REST_AFTER_ERROR, is_refusal};
use crate::invariants::{self, Form};
use crate::wire::api_of;

const REST: Duration = Duration::from_millis(60);
/// How many resources there are at a time.
const SLOTS: usize = 4;
/// After so many tries the outcome stays unknown.
const TRIES: usize = 6;

#[derive(Clone, Debug)]
enum Change {
    Create,
    Delete,
    Deploy(String),
    Move(String),
    Undeploy,
}

struct Client {
    common: Common,
    random: SmallRng,
    slots: Vec<Slot>,
    named: u32,
}

#[derive(Clone)]
struct Slot {
    name: String,
    form: Form,
}

/// Works until it is told to stop; then looks at everything once more.
pub(crate) async fn run(common: Common) {
    let random = SmallRng::seed_from_u64(common.seed ^ 0x9f0f);
    let mut client = Client { common, random, slots: Vec::new(), named: 0 };
    while client.slots.len() < SLOTS {
        let slot = client.fresh();
        client.slots.push(slot);
    }
    while !client.common.stopping() {
        client.common.may_change().await;
        client.one().await;
        tokio::time::sleep(REST).await;
    }
    client.common.words.lock().ended += 1;
}

/// Reads what is known, by one director.
pub(crate) async fn read_all(common: &Common, director: u8) {
    let known: Vec<String> = common.record.with(|seen| seen.resources.known().map(|it| it.0.clone()).collect());
    let channel = api_of(director);
    for name in known {
        check(common, channel.clone(), &name).await;
    }
}

impl Client {
    /// A LAN or a profile of a name that was never used.
    fn fresh(&mut self) -> Slot {
        self.named += 1;
        let kind = if self.random.random_range(0..4) == 0 { "lans/l" } else { "profiles/p" };
        Slot { name: format!("{kind}{}", self.named), form: None }
    }

    async fn one(&mut self) {
        let index = self.random.random_range(0..SLOTS);
        let Slot { name, form } = self.slots[index].clone();
        if self.random.random_range(0..4) == 0 {
            let channel = self.channel();
            return check(&self.common, channel, &name).await;
        }
        let change = self.draw(&name, &form);
        let to = match &change {
            Change::Create | Change::Undeploy => Some(String::new()),
            Change::Delete => None,
            Change::Deploy(server) | Change::Move(server) => Some(server.clone()),
        };
        let outcome = self.make(&name, &change).await;
        self.common.record.note(|| format!("{name} {change:?}: {outcome:?}"));
        match outcome {
            Some(true) => {
                self.common.record.with(|seen| seen.resources.acknowledged(&name, to.clone()));
                self.slots[index].form = to.clone();
                if to.is_none() {
                    self.slots[index] = self.fresh();
                }
            }
            Some(false) => {}
            None => {
                self.common.record.with(|seen| seen.resources.unknown(&name));
                self.slots[index] = self.fresh();
            }
        }
    }

    fn draw(&mut self, name: &str, form: &Form) -> Change {
        let server = format!("s{}", SERVERS[self.random.random_range(0..SERVERS.len())]);
        match form.as_deref() {
            None => Change::Create,
            Some(_) if name.starts_with("lans/") => Change::Delete,
            Some("") if self.random.random_range(0..3) == 0 => Change::Delete,
            Some("") => Change::Deploy(server),
            Some(_) if self.random.random_range(0..3) == 0 => Change::Undeploy,
            Some(_) => Change::Move(server),
        }
    }

    fn channel(&mut self) -> Channel {
        let director = self.common.any_director(&mut self.random);
        api_of(director)
    }

    /// Whether it was done or refused; None: that stays unknown.
    async fn make(&mut self, name: &str, change: &Change) -> Option<bool> {
        let request_id = self.common.request_id(&mut self.random);
        for attempt in 0..TRIES {
            let channel = self.channel();
            match send(channel, name, change, &request_id).await {
                Ok(()) => return Some(true),
                // What was sent before may have done what this one was refused for.
                Err(status) if is_refusal(&status) => return (attempt == 0).then_some(false),
                Err(_) => tokio::time::sleep(REST_AFTER_ERROR).await,
            }
        }
        None
    }
}

async fn check(common: &Common, channel: Channel, name: &str) {
    let Ok(form) = read(channel, name).await else { return };
    common.record.note(|| format!("{name} is {form:?}"));
    common.record.observe(invariants::RESOURCES, |seen| seen.resources.read(name, &form));
}

async fn read(channel: Channel, name: &str) -> Result<Form, Status> {
    let name = name.to_owned();
    let found = if name.starts_with("lans/") {
        let request = timed(v1::GetLanRequest { name, ..Default::default() });
        LanServiceClient::new(channel).get_lan(request).await.map(|_| String::new())
    } else {
        let request = timed(v1::GetProfileRequest { name, ..Default::default() });
        ProfileServiceClient::new(channel).get_profile(request).await.map(|it| bound(&it.into_inner()))
    };
    match found {
        Ok(form) => Ok(Some(form)),
        Err(status) if status.code() == Code::NotFound => Ok(None),
        Err(status) => Err(status),
    }
}

/// Where the profile is, or is going.
fn bound(profile: &v1::Profile) -> String {
    let Some(binding) = &profile.binding else { return String::new() };
    let at = match binding.state() {
        v1::BindingState::Releasing => &binding.target,
        v1::BindingState::Active | v1::BindingState::Unspecified => &binding.server,
    };
    at.trim_start_matches("servers/").to_owned()
}

async fn send(channel: Channel, name: &str, change: &Change, request_id: &str) -> Result<(), Status> {
    let (id, request_id) = (name.rsplit('/').next().unwrap_or_default().to_owned(), request_id.to_owned());
    let (lans, name) = (name.starts_with("lans/"), name.to_owned());
    let mut profiles = ProfileServiceClient::new(channel.clone());
    let mut lan_client = LanServiceClient::new(channel);
    let server = |server: &String| format!("servers/{server}");
    match change {
        Change::Create if lans => {
            let lan = Some(v1::Lan::default());
            let request = v1::CreateLanRequest { lan_id: id, lan, request_id, ..Default::default() };
            lan_client.create_lan(timed(request)).await.map(drop)
        }
        Change::Delete if lans => {
            let request = v1::DeleteLanRequest { name, request_id, ..Default::default() };
            lan_client.delete_lan(timed(request)).await.map(drop)
        }
        Change::Create => {
            let profile = Some(v1::Profile { vnics: [("eth0".to_owned(), vnic())].into(), ..Default::default() });
            let request = v1::CreateProfileRequest { profile_id: id, profile, request_id, ..Default::default() };
            profiles.create_profile(timed(request)).await.map(drop)
        }
        Change::Delete => {
            let request = v1::DeleteProfileRequest { name, request_id, ..Default::default() };
            profiles.delete_profile(timed(request)).await.map(drop)
        }
        Change::Deploy(to) => {
            let request = v1::DeployProfileRequest { name, server: server(to), request_id, ..Default::default() };
            profiles.deploy_profile(timed(request)).await.map(drop)
        }
        Change::Move(to) => {
            let request = v1::MoveProfileRequest { name, server: server(to), request_id, ..Default::default() };
            profiles.move_profile(timed(request)).await.map(drop)
        }
        Change::Undeploy => {
            let request = v1::UndeployProfileRequest { name, request_id, ..Default::default() };
            profiles.undeploy_profile(timed(request)).await.map(drop)
        }
    }
}

fn vnic() -> v1::Vnic {
    v1::Vnic {
        mac_source: Some(v1::vnic::MacSource::MacPool("pools/macs".to_owned())),
        lan: "lans/prod".to_owned(),
        ..Default::default()
    }
}

fn timed<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(CALL_WITHIN);
    request
}
