// The programs of a director. They make the checks of src/director/switch.rs, by the same table.
//
//   rails ══ twr_director ── from_tunnel ──▶ port ══ LAN
//                         ◀── from_port ───
//
// The user-space datapath gets frames that must wait, that do not fit a rail, or whose server does not use the tunnel.
#define CELLS 32768
#include "common.h"

#include "filter.h"

#include "claims.h"

// The control words of a vNIC: see src/director/following.rs. FOLLOWING is what its server said last. It has the rails,
// CHOSEN and the epoch; 0: the server has not said that it uses the tunnel. LEFT_IN is the epoch of its farewell.
enum { FOLLOWING, LAST_CHOICE, LEFT_IN, SERVER_LEASE_END };
#define FAREWELL (FIRST_BEACON + 3)
#define CHOSEN 4
#define EPOCH_SHIFT 8
#define FOLLOWED_EPOCH(following) ((following) >> EPOCH_SHIFT)

enum { CARRY = 1, STANDBY = 2, TRUNK = 4, LEARNS = 8, ANY_MAC = 16 };
// In `learned`, in place of an adapter's number.
#define ELSEWHERE 0xffffffff
#define SMALLEST_MTU 1280

struct vnic {
	__u64 epoch;
	__u32 adapter, server, port, flags, vlan;
	__u8 mac[8];
	// 0 if it has none.
	__u32 filter;
};

// The members of a VLAN are a list: each one leads to the next, and 0 leads to the first.
struct member {
	__u32 port, vlan, after;
};

// Labels of different servers may be equal. Server 0 stands for any, to tell why a frame is refused.
struct label {
	__u32 server, label;
};

// vNICs are named by their cells.
TABLE(vnics, __u32, struct vnic, CELLS);
TABLE(labels, struct label, __u32, 2 * CELLS);
TABLE(stations, struct station, __u32, 131072);
TABLE(members, struct member, __u32, 131072);
// The further MACs that are listed; their place is the vNIC.
TABLE(permits, struct station, __u32, 131072);
TABLE(mtus, __u32, __u32, 1024);

// A frame that is flooded enters the tunnel device with a mark: the next member, the sender, and whether user space has
// to serve a member. It does so again after each batch, so that the copies do not overflow the kernel's queues.
#define FLOODED (1u << 31)
#define NEEDS_USER_SPACE (1u << 30)
#define SLOT_BITS 15
#define SLOT (CELLS - 1)
#define BATCH 64

struct found {
	struct vnic *vnic;
	struct cell *cell;
	__u64 following;
	__u32 slot;
};

static __always_inline bool find(__u32 *slot, struct found *found)
{
	if (!slot)
		return false;
	found->slot = *slot;
	found->vnic = bpf_map_lookup_elem(&vnics, &found->slot);
	found->cell = cell_at(found->slot);
	if (!found->vnic || !found->cell)
		return false;
	found->following = found->cell->control[FOLLOWING];
	return true;
}

static __always_inline __u32 *labelled(__u32 server, __u32 label)
{
	struct label key = { server, label };
	return bpf_map_lookup_elem(&labels, &key);
}

static __always_inline __u32 *station(__u32 port, __u32 vlan, const __u8 *mac)
{
	struct station key = station_at(port, vlan, mac);
	return bpf_map_lookup_elem(&stations, &key);
}

static __always_inline bool is_member(struct found *it, __u32 port, __u32 vlan)
{
	__u32 *member = station(port, vlan, it->vnic->mac);
	return member && *member == it->slot;
}

static __always_inline bool may_use(struct found *it, const __u8 *mac)
{
	__u8 differs = 0, bits = 0;
	for (int at = 0; at < ETH_ALEN; at++) {
		differs |= mac[at] ^ it->vnic->mac[at];
		bits |= mac[at];
	}
	if (!differs)
		return true;
	if (it->vnic->flags & ANY_MAC)
		return bits && !(mac[0] & 1);
	struct station key = station_at(it->slot, 0, mac);
	return it->vnic->flags & LEARNS && bpf_map_lookup_elem(&permits, &key);
}

// Which vNIC has the address now: see src/director/stations.rs.
static __always_inline bool locate(__u32 port, __u32 vlan, const __u8 *mac, struct found *it)
{
	bool owned = find(station(port, vlan, mac), it);
	if (owned && !(it->vnic->flags & LEARNS))
		return true;
	struct station key = station_at(port, vlan, mac);
	__u32 *known = bpf_map_lookup_elem(&learned, &key);
	if (!known)
		return owned;
	__u32 adapter = *known;
	if (adapter == ELSEWHERE)
		return false;
	struct found user;
	if (!find(labelled(0, adapter % FIRST_BEACON), &user) || user.vnic->adapter != adapter || !may_use(&user, mac) ||
	    !is_member(&user, port, vlan))
		return owned;
	*it = user;
	return true;
}

// Whether a lease covers the vNIC, given that LEASE_END has not passed. With a quorum, this reads no clock.
static __always_inline bool has_lease(struct found *it)
{
	__u64 quorum_end = machine_word(QUORUM_LEASE_END);
	if (quorum_end >= machine_word(LEASE_END))
		return true;
	__u64 now = bpf_ktime_get_boot_ns();
	return now < quorum_end || now < it->cell->control[SERVER_LEASE_END];
}

// Whether the vNIC is reached through this director now.
static __always_inline bool is_here(struct found *it)
{
	return (it->following ? it->following & CHOSEN : !(it->vnic->flags & STANDBY)) && has_lease(it);
}

// Whether the frame reaches the vNIC through the tunnel. `has_tag`: on the LAN.
static __always_inline bool is_tunnelled(struct __sk_buff *skb, struct found *it, bool has_tag)
{
	return it->following && it->vnic->flags & CARRY &&
	       fits_tunnel(skb, it->cell, it->vnic->server, has_tag && it->vnic->flags & TRUNK);
}

static __always_inline bool is_tag(__be16 type)
{
	return type == bpf_htons(ETH_P_8021Q) || type == bpf_htons(ETH_P_8021AD) || type == bpf_htons(ETH_P_QINQ1);
}

// IEEE 802.1Q, 8.6.3.
static __always_inline bool is_bridge_local(const __u8 *to)
{
	return to[0] == 0x01 && to[1] == 0x80 && to[2] == 0xc2 && !to[3] && !to[4] && to[5] <= 0x0f;
}

static __always_inline bool has_service_tag(struct __sk_buff *skb)
{
	return skb->vlan_present && skb->vlan_proto != bpf_htons(ETH_P_8021Q);
}

// A RARP request with the mark of src/announcement.rs.
static __always_inline bool is_announcement(struct __sk_buff *skb)
{
	const __u64 twinrail = 0x6c6961726e697774;
	__u64 mark;
	return skb->protocol == bpf_htons(ETH_P_RARP) && !bpf_skb_load_bytes(skb, 42, &mark, sizeof mark) &&
	       mark == twinrail;
}

static __always_inline bool address_server(struct __sk_buff *skb, struct found *it, bool flooded)
{
	__u64 followed = FOLLOWED_EPOCH(it->following), left_in = it->cell->control[LEFT_IN];
	struct departure to = { it->vnic->adapter, it->vnic->server, it->following & RAILS,
				left_in > followed ? left_in : followed, flooded };
	return address(skb, it->cell, TO_SERVER, to);
}

// Whether the vNIC's filter drops the frame, which is then counted.
static __always_inline bool is_filtered(struct __sk_buff *skb, struct found *it, enum direction direction)
{
	__u32 filter = it->vnic->filter;
	enum cause cause = filter ? apply_filter(skb, filter, direction) : CAUSES;
	if (cause != CAUSES)
		drop(it->cell, cause);
	return cause != CAUSES;
}

// The frame has the tag that it has on the LAN.
static __always_inline int deliver(struct __sk_buff *skb, struct found *it)
{
	if (!is_tunnelled(skb, it, skb->vlan_present))
		return to_user_space(skb, it->vnic->port);
	if (is_filtered(skb, it, TO_SERVER))
		return TC_ACT_SHOT;
	if (!(it->vnic->flags & TRUNK) && skb->vlan_present && bpf_skb_vlan_pop(skb))
		return drop(it->cell, RAIL_REFUSED);
	clamp_mss(skb, room_to(it->vnic->server));
	return address_server(skb, it, false) ? bpf_redirect(tunnel, 0) : TC_ACT_SHOT;
}

static __always_inline void copy_with_mark(struct __sk_buff *skb, __u32 device, __u32 mark)
{
	__u32 former = skb->mark;
	skb->mark = mark;
	bpf_clone_redirect(skb, device, BPF_F_INGRESS);
	skb->mark = former;
}

static __always_inline void start_flood(struct __sk_buff *skb, __u32 port, __u32 sender)
{
	struct member start = { port, vlan_of(skb), 0 };
	__u32 *first = bpf_map_lookup_elem(&members, &start);
	if (first)
		copy_with_mark(skb, tunnel, FLOODED | *first << SLOT_BITS | sender);
}

struct flood {
	struct __sk_buff *skb;
	__u32 next, sender, port, vlan, tag, needs_user_space;
	// Whether the frame has a tag on the LAN, and whether it has it now.
	__u32 has_tag, tagged;
};

static __always_inline void set_tag(struct flood *flood, bool wanted)
{
	if (!flood->has_tag || flood->tagged == wanted)
		return;
	if (wanted)
		bpf_skb_vlan_push(flood->skb, bpf_htons(ETH_P_8021Q), flood->tag);
	else
		bpf_skb_vlan_pop(flood->skb);
	flood->tagged = wanted;
}

static long flood_member(__u32 index, struct flood *flood)
{
	(void)index;
	struct found it;
	__u32 slot = flood->next;
	flood->next = 0;
	if (!find(&slot, &it))
		return 1;
	struct member after = { it.vnic->port, flood->vlan, slot };
	__u32 *next = bpf_map_lookup_elem(&members, &after);
	flood->next = next ? *next : 0;
	flood->port = after.port;
	if (slot == flood->sender || !is_here(&it))
		return 0;
	if (!is_tunnelled(flood->skb, &it, flood->has_tag)) {
		flood->needs_user_space = NEEDS_USER_SPACE;
		return 0;
	}
	// Removing the outer tag would hide a second one from the filter.
	set_tag(flood, it.vnic->flags & TRUNK || it.vnic->filter);
	if (is_filtered(flood->skb, &it, TO_SERVER))
		return 0;
	set_tag(flood, it.vnic->flags & TRUNK);
	if (address_server(flood->skb, &it, true))
		bpf_clone_redirect(flood->skb, tunnel, 0);
	return 0;
}

static __always_inline int flood_batch(struct __sk_buff *skb)
{
	__u32 mark = skb->mark;
	struct flood flood = {
		.skb = skb,
		.next = mark >> SLOT_BITS & SLOT,
		.sender = mark & SLOT,
		.vlan = vlan_of(skb),
		.tag = skb->vlan_tci,
		.needs_user_space = mark & NEEDS_USER_SPACE,
		.has_tag = skb->vlan_present,
		.tagged = skb->vlan_present,
	};
	bpf_loop(BATCH, flood_member, &flood, 0);
	set_tag(&flood, true);
	if (!flood.next)
		return flood.needs_user_space ? to_user_space(skb, flood.port) : TC_ACT_SHOT;
	skb->mark = FLOODED | flood.needs_user_space | flood.next << SLOT_BITS | flood.sender;
	return bpf_redirect(tunnel, BPF_F_INGRESS);
}

static __always_inline __u64 epoch_in_use(struct found *it)
{
	return it->following ? FOLLOWED_EPOCH(it->following) : it->vnic->epoch;
}

// Why this server may not send as the vNIC in this epoch; CAUSES if it may.
static __always_inline enum cause admit(struct found *it, struct arrival *arrival)
{
	if (arrival->path / 2 != it->vnic->server)
		return WRONG_SERVER;
	if (epochs_ahead(arrival->epoch, epoch_in_use(it)) < 0)
		return STALE_EPOCH;
	if (epochs_ahead(arrival->epoch, it->vnic->epoch) > 1)
		return FUTURE_EPOCH;
	return it->vnic->flags & CARRY ? CAUSES : RELEASED;
}

static __always_inline __u64 whole_epoch(struct found *it, struct arrival *arrival)
{
	if (!epochs_ahead(arrival->epoch, epoch_in_use(it)))
		return epoch_in_use(it);
	return it->vnic->epoch + epochs_ahead(arrival->epoch, it->vnic->epoch);
}

// An admitted frame says what the server's next word will say: it has chosen this director, in this epoch. The answers
// must not wait until the director's process has read that word. A word that it writes meanwhile stays.
static __always_inline void follow(struct found *it, __u64 epoch)
{
	__u64 word = epoch << EPOCH_SHIFT | (__u8)it->following | CHOSEN;
	if (it->following && it->following != word)
		__sync_val_compare_and_swap(&it->cell->control[FOLLOWING], it->following, word);
}

// The server has gone to another director: see src/kernel/beacon.rs.
static __always_inline int hear_farewell(struct __sk_buff *skb, struct arrival *arrival)
{
	__be32 said[2];
	struct found it;
	if (!arrival->path || bpf_skb_load_bytes(skb, ETH_HLEN, said, sizeof said) ||
	    !find(labelled(arrival->path / 2, bpf_ntohl(said[0])), &it))
		return TC_ACT_SHOT;
	arrival->epoch = (__u16)bpf_ntohl(said[1]);
	if (admit(&it, arrival) == CAUSES)
		it.cell->control[LEFT_IN] = whole_epoch(&it, arrival);
	return TC_ACT_SHOT;
}

// Why the vNIC may not send this frame; CAUSES if it may. A tag of VLAN 0 gives a priority alone (IEEE 802.1Q, 9.6).
static __always_inline enum cause check(struct __sk_buff *skb, struct ethhdr *ethernet, struct found *it)
{
	__u32 vlan = vlan_of(skb);
	if (!may_use(it, ethernet->h_source))
		return WRONG_MAC;
	if (has_service_tag(skb) || (!vlan && is_tag(ethernet->h_proto)))
		return WRONG_VLAN;
	if (is_bridge_local(ethernet->h_dest))
		return BRIDGE_LOCAL;
	if (!it->vnic->port)
		return NO_UPLINK;
	if (!(it->vnic->flags & TRUNK))
		return vlan ? WRONG_VLAN : CAUSES;
	return is_member(it, it->vnic->port, vlan) ? CAUSES : WRONG_VLAN;
}

// Gives a server's frame the tag that it has on the LAN, with the priority of its policy or else its own.
static __always_inline bool tag_for_lan(struct __sk_buff *skb, struct vnic *vnic, __u32 priority)
{
	if (vnic->flags & TRUNK && !priority)
		return true;
	__u32 tag = (skb->vlan_present ? skb->vlan_tci : 0) | vnic->vlan;
	if (priority)
		tag = (tag & ~VLAN_PRIORITY) | priority;
	if (skb->vlan_present && bpf_skb_vlan_pop(skb))
		return false;
	return !(tag & VLAN_ID) || !bpf_skb_vlan_push(skb, bpf_htons(ETH_P_8021Q), tag);
}

// A redirect does not look at the port's MTU, and some drivers reset their queue at a longer frame.
static __always_inline bool fits_port(struct __sk_buff *skb, __u32 port)
{
	__u32 *mtu = skb->len <= ETH_HLEN + SMALLEST_MTU ? 0 : bpf_map_lookup_elem(&mtus, &port);
	return !mtu || fits(skb, ETH_HLEN + *mtu, true);
}

SEC("classifier") int from_tunnel(struct __sk_buff *skb)
{
	struct arrival arrival;
	struct ethhdr ethernet;
	struct found it, target;
	if (!arrived(skb, &arrival))
		return skb->mark & FLOODED ? flood_batch(skb) : TC_ACT_SHOT;
	if (arrival.label >= FIRST_BEACON)
		return arrival.label == FAREWELL ? hear_farewell(skb, &arrival) : TC_ACT_UNSPEC;
	if (!arrival.path)
		return drop(0, UNKNOWN_PEER);
	__u64 now = bpf_ktime_get_boot_ns();
	if (now >= machine_word(LEASE_END))
		return drop(0, LEASE_EXPIRED);
	if (!find(labelled(arrival.path / 2, arrival.label) ?: labelled(0, arrival.label), &it))
		return drop(0, UNKNOWN_ADAPTER);
	enum cause cause = has_lease(&it) ? admit(&it, &arrival) : LEASE_EXPIRED;
	if (cause == CAUSES)
		cause = bpf_skb_load_bytes(skb, 0, &ethernet, ETH_HLEN) ? RAIL_REFUSED : check(skb, &ethernet, &it);
	if (cause != CAUSES)
		return drop(it.cell, cause);
	__u64 epoch = whole_epoch(&it, &arrival);
	follow(&it, epoch);
	if (is_filtered(skb, &it, FROM_SERVER))
		return TC_ACT_SHOT;
	bool may_announce = ethernet.h_proto == bpf_htons(ETH_P_ARP) || ethernet.h_proto == bpf_htons(ETH_P_IPV6);
	if (may_announce && claims_foreign_address(skb, it.slot, it.vnic->port, vlan_of(skb) ?: it.vnic->vlan))
		return drop(it.cell, FOREIGN_ADDRESS);
	count(it.cell, FROM_SERVER, frame_length(skb));
	if (!tag_for_lan(skb, it.vnic, TAG_PRIORITY(it.cell->control[QOS])))
		return drop(it.cell, WRONG_VLAN);
	__u32 port = it.vnic->port;
	bool learns = it.vnic->flags & LEARNS;
	if (learns)
		learn(station_at(port, vlan_of(skb), ethernet.h_source), it.vnic->adapter);
	// The LAN's switch sends nothing back to where it came from, so vNICs of this director reach each other here. A
	// bridge behind the vNIC must not get its own frames back.
	if (ethernet.h_dest[0] & 1)
		start_flood(skb, port, it.slot);
	else if (locate(port, vlan_of(skb), ethernet.h_dest, &target) && is_here(&target) &&
		 !(learns && target.slot == it.slot))
		return deliver(skb, &target);
	if (!fits_port(skb, port))
		return drop(it.cell, UPLINK_REFUSED);
	record(it.vnic->adapter, TO_LAN, epoch, now);
	skb->mark = 0;
	skb->priority = it.cell->control[QOS];
	return bpf_redirect(port, 0);
}

// Counts a frame from the LAN that no vNIC gets. The director's own stack may still want it.
static __always_inline int pass(enum cause cause)
{
	drop(0, cause);
	return TC_ACT_UNSPEC;
}

SEC("classifier") int from_port(struct __sk_buff *skb)
{
	struct ethhdr ethernet;
	struct found it;
	__u32 port = skb->ifindex, vlan = vlan_of(skb);
	if (skb->mark == FOR_USER_SPACE)
		return TC_ACT_SHOT;
	if (machine_word(BYPASS) || is_announcement(skb)) {
		copy_with_mark(skb, port, FOR_USER_SPACE);
		return TC_ACT_UNSPEC;
	}
	if (bpf_ktime_get_boot_ns() >= machine_word(LEASE_END))
		return pass(LEASE_EXPIRED);
	if (bpf_skb_load_bytes(skb, 0, &ethernet, ETH_HLEN))
		return pass(UPLINK_REFUSED);
	if (has_service_tag(skb))
		return pass(WRONG_VLAN);
	struct station source = station_at(port, vlan, ethernet.h_source);
	if (bpf_map_lookup_elem(&learned, &source))
		learn(source, ELSEWHERE);
	if (!(ethernet.h_dest[0] & 1)) {
		bool known = locate(port, vlan, ethernet.h_dest, &it) || find(station(port, vlan, ethernet.h_dest), &it);
		if (!known || !(it.following || is_here(&it)))
			return pass(UNKNOWN_UNICAST);
		return has_lease(&it) ? deliver(skb, &it) : pass(LEASE_EXPIRED);
	}
	if (is_bridge_local(ethernet.h_dest))
		return pass(BRIDGE_LOCAL);
	__u32 sender = 0;
	if (find(station(port, vlan, ethernet.h_source), &it) && is_here(&it)) {
		if (it.vnic->flags & LEARNS)
			learn(source, ELSEWHERE);
		else if (it.cell->control[LEFT_IN])
			sender = it.slot;
		else
			return pass(LOOPED);
	}
	start_flood(skb, port, sender);
	return TC_ACT_UNSPEC;
}
