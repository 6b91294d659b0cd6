use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use twinrail_datapath::rail::RailKind;
use twinrail_datapath::rail::verbs::VerbsConfig;
use twinrail_datapath::{StartError, is_address_missing};
use twinrail_proto::domain::{Rail, RailAddresses};

use super::{LocalPort, Transfer};

/// The ports that command data use, on those of a machine's rails that are RDMA. A clone uses the same ones.
#[derive(Clone, Debug, Default)]
pub struct DataPorts {
    of: [Option<Arc<DataPort>>; 2],
}

#[derive(Debug)]
struct DataPort {
    address: IpAddr,
    config: VerbsConfig,
    /// Hellos do not show whether RDMA works on this rail, so connections may do without it.
    is_optional: bool,
    /// Only connections keep the device open, because some drivers block the removal of an open device.
    shared: Mutex<Weak<LocalPort>>,
}

impl DataPorts {
    pub fn open(own: RailAddresses, kinds: &[RailKind; 2]) -> Result<Self, StartError> {
        let open = |rail: Rail| -> Result<_, StartError> {
            let (config, is_optional) = match &kinds[rail.index()] {
                RailKind::Udp => return Ok(None),
                RailKind::RdmaDisks(config) => (config.clone(), true),
                RailKind::Verbs(config) => (config.clone(), false),
            };
            let address = own.on(rail);
            match LocalPort::find(address, &config) {
                Ok(_) => {}
                Err(error) if is_optional => tracing::warn!(%rail, %error, "cannot open RDMA; disk data use TCP"),
                Err(error) if is_address_missing(address) || error.kind() == io::ErrorKind::NetworkDown => {}
                Err(source) => return Err(StartError::OpenVerbs { address, source }),
            }
            Ok(Some(Arc::new(DataPort { address, config, is_optional, shared: Mutex::default() })))
        };
        Ok(Self { of: [open(Rail::A)?, open(Rail::B)?] })
    }

    /// The `rdma-disks` rails whose RDMA port cannot be opened now, each with the cause.
    pub fn faults(&self) -> Vec<(Rail, io::Error)> {
        let fault = |rail: Rail| {
            let port = self.of[rail.index()].as_ref().filter(|port| port.is_optional)?;
            Some((rail, port.current().err()?))
        };
        Rail::ALL.into_iter().filter_map(fault).collect()
    }

    /// This end of a new connection on a rail; None: its data go by the stream. `asks`: the connection was made by this end.
    pub(in crate::commands) fn transfer(&self, rail: Rail, asks: bool) -> io::Result<Option<Transfer>> {
        self.of[rail.index()].as_ref().map(|it| Transfer::new(&it.current()?, asks, it.is_optional)).transpose()
    }

    /// Whether the rail uses RDMA, but data may go by the stream where that fails.
    pub(in crate::commands) fn is_optional(&self, rail: Rail) -> bool {
        self.of[rail.index()].as_ref().is_some_and(|port| port.is_optional)
    }
}

impl DataPort {
    /// The port that other connections use if it is still valid, or else a newly opened one.
    fn current(&self) -> io::Result<Arc<LocalPort>> {
        // The lock is not held during these calls, so that the periodic check cannot delay a connection.
        let shared = || self.shared.lock().unwrap_or_else(PoisonError::into_inner);
        let open = shared().upgrade();
        if let Some(port) = open.filter(|it| it.check().is_ok()) {
            return Ok(port);
        }
        let port = Arc::new(LocalPort::find(self.address, &self.config)?);
        *shared() = Arc::downgrade(&port);
        Ok(port)
    }
}
