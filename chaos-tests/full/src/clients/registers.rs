//! Clients that read, write and swap shared registers. Their requests and responses form the history that is checked
//! for linearizability. Some changes are sent again long after they were acknowledged: they must not take effect twice.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tonic::transport::Channel;
use tonic::{Code, Request};
use twinrail_chaos_tests::nemesis::clients::api::{name, refusal, send};
use twinrail_harness::history::{Act, Answer, Operation, Value};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::qos_policy_service_client::QosPolicyServiceClient;

use super::{CALL_WITHIN, Common, REST_AFTER_ERROR, is_refusal};
use crate::bugs::Bug;
use crate::clock::{self, Nanos, SECOND};
use crate::invariants;
use crate::wire::{api_of, host};

const REGISTERS: u32 = 3;
const REST: Duration = Duration::from_millis(20);
/// How often a change of unknown outcome is sent again at most.
const REPEATS: usize = 2;
const AGAIN_PERCENT: u32 = 15;
const AGAIN_AFTER: std::ops::Range<u64> = SECOND..9 * SECOND;

struct Client {
    common: Common,
    /// The director that it speaks to mostly.
    director: u8,
    channel: (u8, Channel),
    random: SmallRng,
    last_value: Value,
    later: Vec<Acknowledged>,
}

/// A change that is to be sent once more.
struct Acknowledged {
    at: Nanos,
    register: String,
    act: Act,
    etag: String,
    request_id: String,
    revision: u64,
}

/// Works until it is told to stop.
pub(crate) async fn run(common: Common, director: u8) {
    let random = SmallRng::seed_from_u64(common.seed ^ (u64::from(director) << 40));
    let last_value = Value::from(director);
    let channel = (director, api_of(director));
    let mut client = Client { common, director, channel, random, last_value, later: Vec::new() };
    while !client.common.stopping() {
        client.common.may_change().await;
        let known = client.one().await;
        tokio::time::sleep(if known { REST } else { REST_AFTER_ERROR }).await;
    }
    client.common.words.lock().ended += 1;
}

/// Reads every register once, by one director.
pub(crate) async fn read_all(common: &Common, director: u8) {
    let channel = api_of(director);
    for number in 0..REGISTERS {
        let (register, from) = (format!("reg-{number}"), clock::now());
        let (answer, _) = read(channel.clone(), &register, false).await;
        note(common, director, &register, Act::Read, answer, from, None);
    }
}

impl Client {
    /// One operation, or a read and the swap of what it found. Whether it was answered.
    async fn one(&mut self) -> bool {
        self.send_again().await;
        let register = format!("reg-{}", self.random.random_range(0..REGISTERS));
        match self.random.random_range(0..10) {
            0..5 => {
                let (answer, _) = self.read(&register).await;
                if answer == Answer::Found(None) {
                    let value = self.value();
                    return self.change(&register, Act::Create(value), "").await;
                }
                answer != Answer::Unknown
            }
            5..8 => {
                let value = self.value();
                self.change(&register, Act::Write(value), "").await
            }
            _ => {
                let (Answer::Found(Some(from)), etag) = self.read(&register).await else { return false };
                let to = self.value();
                self.change(&register, Act::Swap { from, to }, &etag).await
            }
        }
    }

    /// Of all clients each writes other values.
    fn value(&mut self) -> Value {
        self.last_value += 16;
        self.last_value
    }

    /// Now and then another director than usual is asked.
    fn choose(&mut self) -> Channel {
        let director = match self.random.random_range(0..5) {
            0 => self.common.any_director(&mut self.random),
            _ => self.director,
        };
        self.channel_to(director)
    }

    fn channel_to(&mut self, director: u8) -> Channel {
        if self.channel.0 != director {
            self.channel = (director, api_of(director));
        }
        self.channel.1.clone()
    }

    /// A connection that was cut in the middle does not come back by itself.
    fn hang_up(&mut self) {
        self.channel = (0, self.channel.1.clone());
    }

    async fn read(&mut self, register: &str) -> (Answer, String) {
        let (channel, from) = (self.choose(), clock::now());
        let (answer, etag) = read(channel, register, self.common.bug == Some(Bug::StaleReads)).await;
        note(&self.common, self.channel.0, register, Act::Read, answer, from, None);
        if answer == Answer::Unknown {
            self.hang_up();
        }
        (answer, etag)
    }

    async fn change(&mut self, register: &str, act: Act, etag: &str) -> bool {
        let mut request_id = self.common.request_id(&mut self.random);
        let (mut channel, from) = (self.choose(), clock::now());
        let mut outcome = (Answer::Unknown, None);
        for repeat in 0..=REPEATS {
            let mut client = QosPolicyServiceClient::new(channel);
            outcome = match send(&mut client, register, act, etag, &request_id).await {
                Ok(revision) => (Answer::Done, Some(revision)),
                // The call that was sent before may have done what this one was refused for.
                Err(status) if repeat == 0 => (refusal(act, &status), None),
                Err(_) => (Answer::Unknown, None),
            };
            if outcome.0 != Answer::Unknown || self.common.stopping() {
                break;
            }
            tokio::time::sleep(REST_AFTER_ERROR).await;
            if self.common.bug == Some(Bug::NewIdEachTry) {
                request_id = self.common.request_id(&mut self.random);
            }
            let other = self.common.any_director(&mut self.random);
            self.hang_up();
            channel = self.channel_to(other);
        }
        note(&self.common, self.channel.0, register, act, outcome.0, from, outcome.1);
        if let Some(revision) = outcome.1 {
            self.acknowledged(register, act, etag, request_id, revision, from);
        }
        outcome.0 != Answer::Unknown
    }

    fn acknowledged(&mut self, register: &str, act: Act, etag: &str, request_id: String, revision: u64, from: Nanos) {
        let director = host(self.channel.0);
        self.common.record.with(|seen| seen.served.insert(director, from));
        if self.random.random_range(0..100) < AGAIN_PERCENT {
            let at = clock::now() + self.random.random_range(AGAIN_AFTER);
            let (register, etag) = (register.to_owned(), etag.to_owned());
            self.later.push(Acknowledged { at, register, act, etag, request_id, revision });
        }
    }

    async fn send_again(&mut self) {
        let Some(due) = self.later.iter().position(|it| it.at <= clock::now()) else { return };
        let Acknowledged { register, act, etag, mut request_id, revision, .. } = self.later.swap_remove(due);
        if self.common.bug == Some(Bug::NewIdEachTry) {
            request_id = self.common.request_id(&mut self.random);
        }
        let director = self.common.any_director(&mut self.random);
        let mut client = QosPolicyServiceClient::new(self.channel_to(director));
        let answer = match send(&mut client, &register, act, &etag, &request_id).await {
            Ok(revision) => Some(Ok(revision)),
            Err(status) if is_refusal(&status) => Some(Err(status.to_string())),
            Err(_) => {
                self.hang_up();
                None
            }
        };
        let record = &self.common.record;
        record.note(|| format!("{request_id} again: {answer:?}"));
        record.observe(invariants::REQUEST_IDS, |seen| seen.requests.answered_again(&request_id, revision, answer));
    }
}

async fn read(channel: Channel, register: &str, stale_ok: bool) -> (Answer, String) {
    let mut request = Request::new(v1::GetQosPolicyRequest { name: name(register), stale_ok });
    request.set_timeout(CALL_WITHIN);
    match QosPolicyServiceClient::new(channel).get_qos_policy(request).await {
        Ok(answer) => {
            let policy = answer.into_inner();
            (Answer::Found(Some(policy.burst_kib)), policy.etag)
        }
        Err(status) if status.code() == Code::NotFound => (Answer::Found(None), String::new()),
        Err(_) => (Answer::Unknown, String::new()),
    }
}

fn note(common: &Common, director: u8, register: &str, act: Act, answer: Answer, from: Nanos, revision: Option<u64>) {
    let (director, register, to) = (host(director), register.to_owned(), clock::now());
    common.record.with(|seen| {
        seen.note(&format!("{register} by {director}: {act:?} {answer:?} {revision:?}"));
        seen.history.push(Operation { director, register, act, answer, from, to, revision });
    });
}
