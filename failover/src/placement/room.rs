//! The capacity left on each director: bandwidth for guarantees on its rails and LAN ports, and NPIV ports on its HBAs.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterKind, Name};

use super::view::{AdapterView, DirectorView, Place, Reservable};

/// One of a director's links: a LAN port, by device name, or the rail if the name is `None`.
type Link<'v> = (Place, Option<&'v str>);

#[derive(Clone)]
pub(super) struct Room<'v> {
    directors: Vec<&'v Reservable<'v>>,
    reserved: BTreeMap<Link<'v>, u64>,
    npiv_ports: BTreeMap<(Place, &'v Name), usize>,
}

impl<'v> Room<'v> {
    pub fn new(directors: &[&'v DirectorView<'v>]) -> Self {
        Self {
            directors: directors.iter().map(|it| &it.reservable).collect(),
            reserved: BTreeMap::new(),
            npiv_ports: BTreeMap::new(),
        }
    }

    /// Whether the director has room for the adapter's guarantee, beside the existing ones, and for its NPIV port.
    pub fn fits(&self, adapter: &AdapterView, director: Place) -> bool {
        self.has_left(adapter, director, adapter.guarantee.into()) && self.has_port(adapter, director)
    }

    /// False if the adapter needs an NPIV port and the director has none left.
    pub fn has_port(&self, adapter: &AdapterView, director: Place) -> bool {
        self.hba(adapter, director).is_none_or(|(hba, limit)| *self.npiv_ports.get(&hba).unwrap_or(&0) < limit)
    }

    /// Whether the adapter has a guarantee, and the guarantees on one of its links at `home` exceed that link's limit.
    pub fn is_overcommitted(&self, adapter: &AdapterView, home: Place) -> bool {
        !self.has_left(adapter, home, 0)
    }

    pub fn reserve(&mut self, adapter: &AdapterView, director: Place) {
        if let Some((hba, _)) = self.hba(adapter, director) {
            *self.npiv_ports.entry(hba).or_default() += 1;
        }
        for (link, _) in self.links(adapter, director) {
            *self.reserved.entry(link).or_default() += u64::from(adapter.guarantee);
        }
    }

    pub fn release(&mut self, adapter: &AdapterView, director: Place) {
        if let Some((hba, _)) = self.hba(adapter, director) {
            *self.npiv_ports.entry(hba).or_default() -= 1;
        }
        for (link, _) in self.links(adapter, director) {
            *self.reserved.entry(link).or_default() -= u64::from(adapter.guarantee);
        }
    }

    /// The HBA on which the adapter needs an NPIV port, with its limit.
    fn hba(&self, adapter: &AdapterView, director: Place) -> Option<((Place, &'v Name), usize)> {
        let (AdapterKind::Vhba, san) = adapter.network else { return None };
        let (&san, &limit) = self.directors[director].npiv_ports.iter().find(|it| *it.0 == san)?;
        Some(((director, san), limit))
    }

    fn has_left(&self, adapter: &AdapterView, director: Place, mbps: u64) -> bool {
        self.links(adapter, director).iter().all(|(link, limit)| self.reserved.get(link).unwrap_or(&0) + mbps <= *limit)
    }

    /// The links on which the adapter reserves bandwidth, with their limits.
    fn links(&self, adapter: &AdapterView, director: Place) -> Vec<(Link<'v>, u64)> {
        if adapter.guarantee == 0 {
            return Vec::new();
        }
        let Reservable { rail, ports, .. } = self.directors[director];
        let (kind, network) = adapter.network;
        let port = ports.get(network).filter(|_| kind == AdapterKind::Vnic);
        let port = port.map(|&(device, limit)| ((director, Some(device)), limit));
        rail.map(|limit| ((director, None), limit)).into_iter().chain(port).collect()
    }
}
