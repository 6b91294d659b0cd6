//! The devices of a server whose kernel carries: each vNIC is one end of a veth pair, and a program takes its frames at
//! the other end. Unlike a TAP device, a pair keeps its carrier while no agent runs, and the next agent inherits it.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use twinrail_datapath_sys::{
    LinkFacts, PacketSocket, ReceiveQueue, StrippedTag, create_pair, interface_index, link_facts, remove_link,
    set_link_alias, set_link_up, switch_offloads_off,
};
use twinrail_proto::domain::AdapterId;
use twinrail_proto::rail::{OFFLOAD_LENGTH, OffloadHeader, TAG_LENGTH};

use super::kernel::{check_name, configure};
use super::settings::Settings;
use super::{Device, DeviceSpec, Devices};
use crate::error::EdgeError;
use crate::kernel::{AGENT_END, FOR_USER_SPACE, KernelDatapath, LARGEST_MTU, agent_ends, lock, silence};
use crate::segments::kernel_accepts_udp_super_frames;

/// The largest super-frame of the kernel.
const LARGEST_PACKET: u32 = 65_536;

/// Where a tag stands, behind the offload header and the addresses.
const TAG_AT: usize = OFFLOAD_LENGTH + 12;

pub(crate) struct Pairs {
    datapath: Arc<KernelDatapath>,
    /// The agent's ends of those that an earlier process left, until this one knows whether it keeps them.
    inherited: Mutex<BTreeMap<AdapterId, i32>>,
    /// Those that are kept, and still have the earlier process's program.
    adopted: Mutex<Vec<i32>>,
    /// Nothing was inherited, or this process has tried to replace the programs.
    taken_over: AtomicBool,
}

struct Pair {
    socket: PacketSocket,
    queue: Mutex<ReceiveQueue>,
    /// Of the agent's end.
    index: i32,
    gone: AtomicBool,
    kept: AtomicBool,
}

impl Pairs {
    pub fn new(datapath: Arc<KernelDatapath>) -> Self {
        let inherited = agent_ends();
        let taken_over = inherited.is_empty().into();
        Self { datapath, inherited: Mutex::new(inherited), adopted: Mutex::default(), taken_over }
    }

    pub fn have_taken_over(&self) -> bool {
        self.taken_over.load(Ordering::Acquire)
    }

    /// Replaces the earlier process's programs. The maps of this one are filled, so no frame is lost. Returns whether all
    /// are replaced; a later call tries the others again.
    pub fn take_over(&self) -> bool {
        let is_done = |attached: io::Result<()>| {
            attached.inspect_err(|error| tracing::error!(%error, "cannot attach the eBPF programs")).is_ok()
        };
        // The tunnel comes first: the former program would refuse the answers of another director.
        let (tunnel, mut adopted) = (is_done(self.datapath.attach_to_tunnel()), lock(&self.adopted));
        adopted.retain(|&end| link_facts(end).is_ok() && !is_done(self.datapath.attach_to_edge(end)));
        self.taken_over.store(true, Ordering::Release);
        tunnel && adopted.is_empty()
    }

    /// The alias comes last: a pair without it was left half made.
    fn make(&self, spec: &DeviceSpec) -> io::Result<Pair> {
        let name = agent_end(spec);
        create_pair((&spec.name, spec.mac.octets()), &name, LARGEST_MTU)?;
        silence(&name);
        let end = interface_index(&name)?;
        let set_up = || {
            switch_offloads_off(&spec.name, is_beyond_user_space)?;
            self.datapath.attach_to_edge(end)?;
            Pair::open(end)
        };
        set_up().inspect_err(|_| _ = remove_link(end))
    }

    fn adopt(&self, end: i32) -> io::Result<Pair> {
        let pair = Pair::open(end).inspect_err(|_| _ = remove_link(end))?;
        lock(&self.adopted).push(end);
        Ok(pair)
    }
}

impl Devices for Arc<Pairs> {
    fn create(&self, spec: &DeviceSpec) -> Result<Arc<dyn Device>, EdgeError> {
        let inherited = lock(&self.inherited).remove(&spec.adapter);
        let failed = |source| EdgeError::MakeDevice { name: spec.name.clone(), source };
        let Some(end) = inherited else {
            check_name(&spec.name)?;
            let pair = self.make(spec).map_err(failed)?;
            configure(spec, LARGEST_PACKET)?;
            set_link_alias(pair.index, &spec.name).map_err(failed)?;
            return Ok(Arc::new(pair));
        };
        let pair = self.adopt(end).map_err(failed)?;
        // To set an address, even the same one, makes the kernel forget the device's neighbours.
        if card(spec).is_ok_and(|it| (it.mac, it.mtu) != (spec.mac.octets(), spec.mtu.get().into())) {
            configure(spec, LARGEST_PACKET)?;
        }
        Ok(Arc::new(pair))
    }

    fn change(&self, spec: &DeviceSpec) -> Result<(), EdgeError> {
        card(spec).map_err(|source| EdgeError::Configure { name: spec.name.clone(), source })?;
        configure(spec, LARGEST_PACKET)
    }

    fn keep_only(&self, wanted: &[&DeviceSpec]) {
        lock(&self.inherited).retain(|adapter, &mut end| {
            let spec = wanted.iter().find(|it| it.adapter == *adapter);
            let keep = spec.is_some_and(|spec| link_facts(end).is_ok_and(|it| it.alias == spec.name));
            if !keep && let Err(error) = remove_link(end) {
                tracing::warn!(%error, adapter = adapter.0, "cannot remove the device of a former vNIC");
            }
            keep
        });
    }
}

fn agent_end(spec: &DeviceSpec) -> String {
    format!("{AGENT_END}{}", spec.adapter.0)
}

/// The vNIC's end, if it is in this namespace under its name.
fn card(spec: &DeviceSpec) -> io::Result<LinkFacts> {
    let (card, end) = (link_facts(interface_index(&spec.name)?)?, interface_index(&agent_end(spec))?);
    if card.other_end == end { Ok(card) } else { Err(io::ErrorKind::NotFound.into()) }
}

/// The offloads of a veth that an offload header cannot express. The engine in user space may get any frame.
fn is_beyond_user_space(offload: &str) -> bool {
    match offload {
        "tx-udp-segmentation" => !kernel_accepts_udp_super_frames(),
        "tx-checksum-sctp" | "tx-gso-list" => true,
        _ => ["tx-gre", "tx-ipxip", "tx-udp_tnl", "tx-sctp", "tx-esp"].iter().any(|it| offload.starts_with(it)),
    }
}

impl Pair {
    fn open(index: i32) -> io::Result<Self> {
        set_link_up(index)?;
        let socket = PacketSocket::open_for_mark(index, FOR_USER_SPACE)?;
        Ok(Self { socket, queue: Mutex::default(), index, gone: false.into(), kept: false.into() })
    }

    /// The socket says that the agent's end is down: somebody took it down, or removed the pair.
    fn after(&self, error: io::Error) -> io::Error {
        if error.kind() != io::ErrorKind::NetworkDown || set_link_up(self.index).is_ok() {
            return io::ErrorKind::WouldBlock.into();
        }
        self.gone.store(true, Ordering::Relaxed);
        error
    }
}

impl Device for Pair {
    fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        let (mut queue, room) = (lock(&self.queue), buffer.len() - TAG_LENGTH);
        queue.receive(&self.socket, std::iter::once(&mut buffer[..room])).map_err(|it| self.after(it))?;
        let received = queue.message(0);
        Ok(received.tag.map_or(received.length, |tag| put_back(tag, buffer, received.length)))
    }

    fn write(&self, frame: &[u8]) -> io::Result<()> {
        self.socket.send(frame).map(drop)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.socket.as_fd())
    }

    fn is_gone(&self) -> bool {
        self.gone.load(Ordering::Relaxed)
    }

    fn index(&self) -> Option<u32> {
        Some(self.index as u32)
    }

    fn repair(&self, spec: &DeviceSpec) -> io::Result<()> {
        Settings { alias: Some(&spec.name), ..Settings::internal(LARGEST_MTU) }.restore(self.index)?;
        if card(spec).is_err() {
            return Ok(());
        }
        Settings::of_vnic(spec).restore(interface_index(&spec.name)?)?;
        switch_offloads_off(&spec.name, is_beyond_user_space)
    }

    fn keep(&self) {
        self.kept.store(true, Ordering::Relaxed);
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        if !*self.kept.get_mut()
            && !self.is_gone()
            && let Err(error) = remove_link(self.index)
        {
            tracing::warn!(%error, "cannot remove the device of a former vNIC");
        }
    }
}

/// Puts the tag that the kernel took out into the frame again, and returns the new length.
fn put_back(tag: StrippedTag, buffer: &mut [u8], length: usize) -> usize {
    let Ok(offload) = OffloadHeader::parse(buffer, length - OFFLOAD_LENGTH) else { return length };
    buffer[..OFFLOAD_LENGTH].copy_from_slice(&offload.with_tag().encode());
    buffer.copy_within(TAG_AT..length, TAG_AT + TAG_LENGTH);
    let tag = u32::from(tag.protocol) << 16 | u32::from(tag.control);
    buffer[TAG_AT..TAG_AT + TAG_LENGTH].copy_from_slice(&tag.to_be_bytes());
    length + TAG_LENGTH
}
