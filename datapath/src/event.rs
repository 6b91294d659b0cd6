use std::net::IpAddr;

use twinrail_proto::domain::{AdapterId, Epoch, Name, Rail};

use crate::liveness::DownCause;
use crate::peer::Machine;
use crate::rail::Nanos;

/// What the datapath tells the control plane, from its own threads. The callback must be cheap: a send to a bounded
/// channel, never a wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    PathUp {
        peer: Machine,
        rail: Rail,
    },
    PathDown {
        peer: Machine,
        rail: Rail,
        cause: DownCause,
    },
    /// Another process of this machine speaks now: the one before has ended, whether anybody missed it or not.
    Restarted {
        peer: Machine,
    },
    /// This machine goes on from a snapshot of its memory: others have heard of it what it has not said yet.
    SetBack,
    /// A director carries this adapter with this epoch from now on: it is in the table, and there is a lease.
    Serving {
        adapter: AdapterId,
        epoch: Epoch,
    },
    /// The first announcement went out on the LAN.
    Announced {
        adapter: AdapterId,
        epoch: Epoch,
    },
    /// The server takes frames of this epoch.
    ServerReady {
        adapter: AdapterId,
        epoch: Epoch,
    },
    /// A thread did not run for so long. Nothing is carried until a lease is granted that was asked for after this.
    Stalled {
        for_ns: Nanos,
    },
    /// The lease ended, or the datapath stalled: nothing is carried.
    Stopped,
    /// There is a lease (again).
    Started,
    /// A LAN port reported an error: publish the table again to have it opened anew where necessary.
    PortFailed {
        lan: Name,
    },
    /// Somebody on a rail speaks for another cluster. Its messages are dropped and counted; this is said now and then.
    OtherCluster {
        from: IpAddr,
        rail: Rail,
    },
    /// A machine of this cluster that is not in the table sends on a rail. Its messages are dropped and counted; this
    /// event repeats now and then.
    Stranger {
        from: IpAddr,
        rail: Rail,
        /// It says so; one of an older release does not.
        director: bool,
    },
    /// A vNIC of this server has another director or another datapath now.
    Steered,
    /// Somebody removed the adapter's device: publish the table again to have it made anew.
    DeviceFailed {
        adapter: AdapterId,
    },
}

/// Where events go.
pub type Events = Box<dyn Fn(Event) + Send + Sync>;
