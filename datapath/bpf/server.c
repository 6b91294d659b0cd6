// The programs of a server. They decide nothing: the agent writes each vNIC's way, and they follow it.
//
//   eth0 ═ veth ═ twr_7 ── from_device ──▶ twr_server ══ rails
//                       ◀─ from_tunnel ──
#define CELLS 1024
#include "common.h"

// The control words of a vNIC. WAY has the rails, the epoch's low bits, the chosen director, and the one chosen before.
// FORMER has the director and the epoch whose frames are still under way: see src/server/way.rs.
enum { WAY, EPOCH, FORMER };
#define WAY_EPOCH(way) ((__u16)((way) >> 16))
#define WAY_DIRECTOR(way) ((__u16)((way) >> 32))
#define WAY_BEFORE(way) ((__u16)((way) >> 48))
#define ANY_DIRECTOR 0xffff

struct vnic {
	__u32 adapter, slot, device, further_macs;
};

TABLE(by_label, __u32, struct vnic, CELLS);
TABLE(by_device, __u32, struct vnic, CELLS);

// On the agent's end of a vNIC's veth pair.
SEC("classifier") int from_device(struct __sk_buff *skb)
{
	if (skb->mark == FOR_USER_SPACE)
		return TC_ACT_SHOT;
	__u32 device = skb->ifindex;
	struct vnic *vnic = bpf_map_lookup_elem(&by_device, &device);
	struct cell *cell = vnic ? cell_at(vnic->slot) : 0;
	__u64 way = cell ? cell->control[WAY] : 0;
	if (!vnic || !cell || !(way & RAILS) || !fits_tunnel(skb, cell, WAY_DIRECTOR(way), skb->vlan_present))
		return to_user_space(skb, device);
	// See src/server/further_macs.rs.
	struct ethhdr ethernet;
	if (vnic->further_macs && !bpf_skb_load_bytes(skb, 0, &ethernet, ETH_HLEN))
		learn(station_at(vnic->adapter, vlan_of(skb), ethernet.h_source), 1);
	clamp_mss(skb, room_to(WAY_DIRECTOR(way)));
	struct departure to = { vnic->adapter, WAY_DIRECTOR(way), way & RAILS, WAY_EPOCH(way) };
	return address(skb, cell, FROM_SERVER, to) ? bpf_redirect(tunnel, 0) : TC_ACT_SHOT;
}

// A RARP request with the server's mark of src/announcement.rs.
static __always_inline bool is_announced_behind(struct __sk_buff *skb, __u32 adapter)
{
	const __u32 vnic = 0x766e6963;
	__u32 mark[2];
	return skb->protocol == bpf_htons(ETH_P_RARP) && !bpf_skb_load_bytes(skb, 42, mark, sizeof mark) &&
	       mark[0] == bpf_htonl(vnic) && mark[1] == bpf_htonl(adapter);
}

SEC("classifier") int from_tunnel(struct __sk_buff *skb)
{
	struct arrival arrival;
	if (!arrived(skb, &arrival) || arrival.label >= FIRST_BEACON)
		return TC_ACT_UNSPEC;
	if (!arrival.path)
		return drop(0, UNKNOWN_PEER);
	struct vnic *vnic = bpf_map_lookup_elem(&by_label, &arrival.label);
	struct cell *cell = vnic ? cell_at(vnic->slot) : 0;
	if (!vnic || !cell)
		return drop(0, UNKNOWN_ADAPTER);
	// The time comes before the check, so that no frame of an epoch is recorded after that epoch's end.
	__u64 now = recording ? bpf_ktime_get_boot_ns() : 0, way = cell->control[WAY], epoch = cell->control[EPOCH];
	__u64 former = cell->control[FORMER];
	__u32 director = arrival.path / 2;
	int ahead = epochs_ahead(arrival.epoch, WAY_EPOCH(way));
	if (ahead && former != (director << 16 | arrival.epoch))
		return drop(cell, ahead < 0 ? STALE_EPOCH : FUTURE_EPOCH);
	if (director != WAY_DIRECTOR(way) && director != WAY_BEFORE(way) && WAY_BEFORE(way) != ANY_DIRECTOR)
		return drop(cell, WRONG_HOME);
	struct ethhdr ethernet;
	if (vnic->further_macs && !bpf_skb_load_bytes(skb, 0, &ethernet, ETH_HLEN) && ethernet.h_dest[0] & 1) {
		if (director != WAY_DIRECTOR(way) || is_announced_behind(skb, vnic->adapter))
			return drop(cell, WRONG_HOME);
		struct station moved = station_at(vnic->adapter, vlan_of(skb), ethernet.h_source);
		bpf_map_delete_elem(&learned, &moved);
	}
	// The first frame of the new epoch ends the former one.
	if (former && (__u16)former != arrival.epoch) {
		__sync_val_compare_and_swap(&cell->control[FORMER], former, 0);
		now = bpf_ktime_get_boot_ns();
	}
	record(vnic->adapter, TO_DEVICE, epoch + epochs_ahead(arrival.epoch, epoch), now);
	count(cell, TO_SERVER, frame_length(skb));
	skb->mark = 0;
	return bpf_redirect(vnic->device, 0);
}
