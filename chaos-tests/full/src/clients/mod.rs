//! The cluster's users: clients of the public API on two machines, and the agents of two servers.

pub mod agent;
pub mod operator;
pub mod profiles;
pub mod registers;
pub mod watcher;

use std::collections::VecDeque;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rand::RngExt;
use rand::rngs::SmallRng;
use tonic::{Code, Status};
use turmoil::Sim;

use self::operator::SERVERS;
use super::bugs::Bug;
use super::faults::USERS;
use super::record::Record;

/// A call that takes longer has an unknown outcome.
pub const CALL_WITHIN: Duration = Duration::from_secs(3);
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// After an error.
pub const REST_AFTER_ERROR: Duration = Duration::from_millis(100);

/// What clients have in common. Clones are the same.
#[derive(Clone)]
pub struct Common {
    pub record: Record,
    pub bug: Option<Bug>,
    pub directors: Vec<u8>,
    pub seed: u64,
    pub words: Arc<Mutex<Words>>,
}

/// What the world and its clients tell each other.
#[derive(Default)]
pub struct Words {
    /// What everybody needs is there.
    pub ready: bool,
    /// Clients begin nothing any more.
    pub stop: bool,
    /// Clients are to change nothing for a while, and how many of them do so.
    pub paused: bool,
    pub resting: usize,
    /// Clients that have ended.
    pub ended: usize,
    /// The servers' agents are to be away.
    pub servers_away: bool,
    /// A copy of a server's machine is to ask for its name.
    pub copied: bool,
    pub orders: VecDeque<operator::Order>,
    /// The operator has carried out so many orders.
    pub obeyed: u64,
}

impl Common {
    pub fn stopping(&self) -> bool {
        self.words.lock().stop
    }

    /// Returns when clients may change something.
    async fn may_change(&self) {
        if !self.words.lock().paused {
            return;
        }
        self.words.lock().resting += 1;
        while self.words.lock().paused {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        self.words.lock().resting -= 1;
    }

    fn any_director(&self, random: &mut SmallRng) -> u8 {
        self.directors[random.random_range(0..self.directors.len())]
    }

    fn request_id(&self, random: &mut SmallRng) -> String {
        format!("request-{:016x}", random.random::<u64>())
    }
}

/// Whether the status says what became of the call: a refusal of ours does, everything else leaves the outcome unknown.
fn is_refusal(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::AlreadyExists
            | Code::NotFound
            | Code::Aborted
            | Code::FailedPrecondition
            | Code::InvalidArgument
            | Code::OutOfRange
    )
}

/// On machines of their own.
pub fn add_users(sim: &mut Sim<'_>, common: &Common) {
    let [api, work, servers] = USERS;
    let it = common.clone();
    sim.host(api, move || {
        let it = it.clone();
        async move {
            for director in it.directors.clone() {
                tokio::spawn(once_ready(it.clone(), move |it| registers::run(it, director)));
            }
            pending().await
        }
    });
    let it = common.clone();
    sim.host(work, move || {
        let it = it.clone();
        async move {
            tokio::spawn(operator::run(it.clone()));
            tokio::spawn(once_ready(it.clone(), profiles::run));
            tokio::spawn(once_ready(it, watcher::run));
            pending().await
        }
    });
    let it = common.clone();
    sim.host(servers, move || {
        let it = it.clone();
        async move {
            for server in SERVERS {
                for &director in &it.directors {
                    tokio::spawn(agent::run(it.clone(), server, director));
                }
                tokio::spawn(agent::say_hello(it.clone(), server));
            }
            for director in it.directors.clone() {
                tokio::spawn(once_ready(it.clone(), move |it| agent::run_copy(it, SERVERS[0], director)));
            }
            pending().await
        }
    });
}

async fn once_ready<F: Future<Output = ()>>(common: Common, work: impl FnOnce(Common) -> F) {
    while !common.words.lock().ready {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    work(common).await;
}
