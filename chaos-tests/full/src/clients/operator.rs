//! The operator. It sets the cluster up, then carries out orders one at a time, each until it is done: drains,
//! leadership transfers, and the removal and addition of directors.

use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;
use tonic::{Code, Request, Status};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::director_service_client::DirectorServiceClient;
use twinrail_proto::grpc::v1::lan_service_client::LanServiceClient;
use twinrail_proto::grpc::v1::pool_service_client::PoolServiceClient;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;

use super::{CALL_WITHIN, Common, REST_AFTER_ERROR, profiles, registers};
use crate::wire::{API_PORT, api_of, host, rails};

const LOOK_EVERY: Duration = Duration::from_millis(20);
pub const SERVERS: [u8; 2] = [1, 2];

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Tried once: it is not a failure if no director can take over.
    Transfer,
    Drain(u8),
    Resume(u8),
    Remove(u8),
    Add {
        director: u8,
        id: u64,
    },
    /// Reads everything that clients know of, by this director.
    ReadAll(u8),
}

/// Works until it is told to stop.
pub(crate) async fn run(common: Common) {
    let mut operator = Operator { random: SmallRng::seed_from_u64(common.seed ^ 0x09e7), common };
    operator.set_up().await;
    operator.common.words.lock().ready = true;
    loop {
        let order = operator.common.words.lock().orders.front().cloned();
        let Some(order) = order else {
            tokio::time::sleep(LOOK_EVERY).await;
            continue;
        };
        let again = operator.obey(&order).await;
        operator.common.record.note(|| format!("{order:?}: {again:?}"));
        if again.is_ok() || order == Order::Transfer {
            let mut words = operator.common.words.lock();
            words.orders.pop_front();
            words.obeyed += 1;
        } else {
            tokio::time::sleep(REST_AFTER_ERROR).await;
        }
    }
}

struct Operator {
    common: Common,
    random: SmallRng,
}

impl Operator {
    async fn set_up(&mut self) {
        while let Err(status) = self.try_to_set_up().await {
            self.common.record.note(|| format!("not set up yet: {:?} {}", status.code(), status.message()));
            tokio::time::sleep(REST_AFTER_ERROR).await;
        }
    }

    async fn try_to_set_up(&mut self) -> Result<(), Status> {
        let channel = api_of(self.common.any_director(&mut self.random));
        let range = v1::MacRange { first: "02:54:57:00:00:00".to_owned(), last: "02:54:57:00:ff:ff".to_owned() };
        let pool = v1::Pool {
            ranges: Some(v1::pool::Ranges::Mac(v1::MacRanges { ranges: vec![range] })),
            ..Default::default()
        };
        let (pool_id, pool) = ("macs".to_owned(), Some(pool));
        let request = v1::CreatePoolRequest { pool_id, pool, ..Default::default() };
        there(PoolServiceClient::new(channel.clone()).create_pool(timed(request)).await)?;
        let (lan_id, lan) = ("prod".to_owned(), Some(self.lan()));
        let request = v1::CreateLanRequest { lan_id, lan, ..Default::default() };
        there(LanServiceClient::new(channel.clone()).create_lan(timed(request)).await)?;
        for server in SERVERS {
            let request = v1::GetServerRequest { name: format!("servers/s{server}"), ..Default::default() };
            ServerServiceClient::new(channel.clone()).get_server(timed(request)).await?;
        }
        Ok(())
    }

    /// With an uplink of every director.
    fn lan(&self) -> v1::Lan {
        let uplink = |&it: &u8| v1::LanUplink { director: format!("directors/{}", host(it)), port: "lan0".to_owned() };
        let uplinks = self.common.directors.iter().map(uplink).collect();
        v1::Lan { name: "lans/prod".to_owned(), uplinks, ..Default::default() }
    }

    /// The uplinks of a director that was removed went with it.
    async fn give_uplinks(&mut self) -> Result<(), Status> {
        let channel = api_of(self.common.any_director(&mut self.random));
        let request = v1::UpdateLanRequest { lan: Some(self.lan()), ..Default::default() };
        LanServiceClient::new(channel).update_lan(timed(request)).await.map(drop)
    }

    async fn obey(&mut self, order: &Order) -> Result<(), Status> {
        let mut client = DirectorServiceClient::new(api_of(self.common.any_director(&mut self.random)));
        let name = |director: u8| format!("directors/{}", host(director));
        match order {
            Order::ReadAll(director) => {
                registers::read_all(&self.common, *director).await;
                profiles::read_all(&self.common, *director).await;
                Ok(())
            }
            Order::Transfer => {
                let request = v1::TransferLeadershipRequest::default();
                client.transfer_leadership(timed(request)).await.map(drop)
            }
            // Whoever was removed in the meantime is drained for good, and its successor needs no end of it.
            Order::Drain(director) => {
                let request = v1::DrainDirectorRequest { name: name(*director), ..Default::default() };
                gone(client.drain_director(timed(request)).await)
            }
            Order::Resume(director) => {
                let request = v1::ResumeDirectorRequest { name: name(*director), ..Default::default() };
                gone(client.resume_director(timed(request)).await)
            }
            // Refused until nothing is at home there any more.
            Order::Remove(director) => {
                let request = v1::DrainDirectorRequest { name: name(*director), ..Default::default() };
                gone(client.drain_director(timed(request)).await)?;
                let request = v1::DeleteDirectorRequest { name: name(*director), ..Default::default() };
                gone(client.delete_director(timed(request)).await)
            }
            Order::Add { director, id } => {
                let rails = rails(*director);
                let added = v1::Director {
                    id: *id,
                    role: v1::DirectorRole::Active.into(),
                    rails: Some(v1::RailAddresses { a: rails.a.to_string(), b: rails.b.to_string() }),
                    api_address: format!("{}:{API_PORT}", host(*director)),
                    ..Default::default()
                };
                let (director_id, director) = (host(*director), Some(added));
                let request = v1::CreateDirectorRequest { director_id, director, ..Default::default() };
                there(client.create_director(timed(request)).await)?;
                self.give_uplinks().await
            }
        }
    }
}

fn timed<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(CALL_WITHIN);
    request
}

/// That it is there already is as good.
fn there<T>(answer: Result<T, Status>) -> Result<(), Status> {
    match answer {
        Err(status) if status.code() != Code::AlreadyExists => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// That it is gone already is as good.
fn gone<T>(answer: Result<T, Status>) -> Result<(), Status> {
    match answer {
        Err(status) if status.code() != Code::NotFound => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}
