//! A minimal server agent: it sends hellos on the rails, attaches to all directors, and acknowledges every release of a
//! profile. Also the agent of a machine that was copied from a server.

use std::net::Ipv4Addr;
use std::time::Duration;

use futures::StreamExt;
use futures::channel::mpsc;
use tonic::{Status, Streaming};
use turmoil::net::UdpSocket;
use twinrail_common::link::Identity;
use twinrail_common::process::version;
use twinrail_proto::domain::Rail;
use twinrail_proto::grpc::internal::v1::agent_message::Message;
use twinrail_proto::grpc::internal::v1::agent_service_client::AgentServiceClient;
use twinrail_proto::grpc::internal::v1::{
    AgentMessage, AssignedProfile, AttachRequest, DirectorMessage, InspectionResult, Released,
};

use super::{CALL_WITHIN, Common, REST_AFTER_ERROR};
use crate::bugs::Bug;
use crate::frames::{HELLO_PORT, server_hello};
use crate::invariants::ONE_MACHINE;
use crate::machine::CLUSTER;
use crate::wire::{host, internal_of, rail_port};

/// A stream is made anew so often: one that was cut in the middle does not come back by itself.
const STREAM_LASTS: Duration = Duration::from_secs(4);
/// How often an agent looks at whether it is to be away.
const LOOK_EVERY: Duration = Duration::from_millis(10);
const HELLO_EVERY: Duration = Duration::from_millis(50);
/// The addresses of a copy are so much higher.
const COPY: u8 = 100;

/// For as long as the task runs.
pub(crate) async fn run(common: Common, server: u8, director: u8) {
    loop {
        until_away_is(&common, false).await;
        // Directors would hear of the server by each new stream.
        let lasts = if common.bug == Some(Bug::Deaf) { 15 * STREAM_LASTS } else { STREAM_LASTS };
        let attached = tokio::time::timeout(lasts, serve(&common, server, director));
        let rests = tokio::select! {
            biased;
            () = until_away_is(&common, true) => false,
            ended = attached => ended.is_ok(),
        };
        if rests {
            tokio::time::sleep(REST_AFTER_ERROR).await;
        }
    }
}

async fn until_away_is(common: &Common, away: bool) {
    while common.words.lock().servers_away != away {
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// On both rails, for as long as the task runs.
pub(crate) async fn say_hello(common: Common, server: u8) {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, HELLO_PORT + u16::from(server))).await;
    let socket = socket.expect("the port is free");
    let mut every = tokio::time::interval(HELLO_EVERY);
    loop {
        every.tick().await;
        if common.words.lock().servers_away {
            continue;
        }
        for (&director, rail) in common.directors.iter().flat_map(|it| Rail::ALL.map(|rail| (it, rail))) {
            // A director that is off does not hear it.
            _ = socket.send_to(&server_hello(server), (host(director).as_str(), rail_port(HELLO_PORT, rail))).await;
        }
    }
}

/// While a copy is to be there, it asks this director again and again. The server itself speaks all the time, and stays who it is.
pub(crate) async fn run_copy(common: Common, server: u8, director: u8) {
    loop {
        tokio::time::sleep(REST_AFTER_ERROR).await;
        if !common.words.lock().copied {
            continue;
        }
        let (_says, said) = said(server, COPY + server);
        let attached = tokio::time::timeout(CALL_WITHIN, attach(director, said)).await;
        if let Ok(Ok(_)) = attached {
            let what = format!("d{director} accepted a clone of s{server} while the original is online");
            common.record.find(ONE_MACHINE, what);
        }
    }
}

type Says = mpsc::UnboundedSender<AgentMessage>;

/// What an agent says, beginning with who it is. `address`: the last number of its addresses.
fn said(server: u8, address: u8) -> (Says, mpsc::UnboundedReceiver<AgentMessage>) {
    let (says, said) = mpsc::unbounded();
    let attach = AttachRequest {
        server: format!("s{server}"),
        machine_id: format!("machine-{server}"),
        boot: 0,
        rail_a: format!("10.1.1.{address}"),
        rail_b: format!("10.2.1.{address}"),
        founded: 0,
        remembers: 0,
        copy: false,
        has: Vec::new(),
        inspects: true,
        applications: Vec::new(),
        version: version().to_owned(),
    };
    _ = says.unbounded_send(AgentMessage { message: Some(Message::Attach(attach)) });
    (says, said)
}

async fn attach(
    director: u8,
    said: mpsc::UnboundedReceiver<AgentMessage>,
) -> Result<Streaming<DirectorMessage>, Status> {
    let identity = Identity::agent(CLUSTER).ok_or_else(|| Status::internal("the cluster's name"))?;
    let mut client = AgentServiceClient::new(internal_of(director));
    Ok(client.attach(identity.request(said)).await?.into_inner())
}

async fn serve(common: &Common, server: u8, director: u8) -> Result<(), Status> {
    let (says, said) = said(server, server);
    let mut told = attach(director, said).await?;
    while let Some(message) = told.next().await {
        let message = message?;
        if let Some(inspection) = message.inspection {
            let nothing_in_use = InspectionResult { number: inspection.number, ..Default::default() };
            _ = says.unbounded_send(AgentMessage { message: Some(Message::Inspected(nothing_in_use)) });
        }
        for it in message.profiles.into_iter().filter(|it| it.releasing) {
            note(common, server, &it);
            let released = Message::Released(Released { profile: it.name, revision: it.revision });
            _ = says.unbounded_send(AgentMessage { message: Some(released) });
        }
    }
    Ok(())
}

fn note(common: &Common, server: u8, released: &AssignedProfile) {
    let server = format!("s{server}");
    common.record.with(|seen| {
        seen.note(&format!("{server} lets go of {} as of {}", released.name, released.revision));
        for it in &released.vnics {
            seen.homes.let_go(server.clone(), it.adapter, it.epoch);
        }
    });
}
