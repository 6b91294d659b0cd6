// What the programs of directors and servers share: the cells, the peers, and the tunnel between them.
//
// A frame travels in VXLAN. The network identifier is its adapter's label, and the group policy is the low 16 bits of
// its epoch.
// The layouts here are written by src/kernel; the tests that run one set of frames through both carriers compare them.
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

// The mark of a frame that user space is to carry. Its packet sockets take no other frames.
#define FOR_USER_SPACE 0x74777200
// A label is an adapter's number modulo this. Network identifiers from here on are beacons; the lowest bit is their kind.
#define FIRST_BEACON 0xfffff0
// The low bits of a control word: the rails to send on.
#define RAILS 3
#define TAG_LENGTH 4
#define VLAN_ID 0x0fff
#define VLAN_PRIORITY 0xe000

enum direction { FROM_SERVER, TO_SERVER };
enum recorded { TO_LAN = 1, TO_DEVICE = 3 };
enum cause {
	UPLINK_REFUSED,
	UNKNOWN_PEER,
	UNKNOWN_ADAPTER,
	WRONG_SERVER,
	WRONG_HOME,
	STALE_EPOCH,
	FUTURE_EPOCH,
	WRONG_MAC,
	WRONG_VLAN,
	BRIDGE_LOCAL,
	RELEASED,
	LEASE_EXPIRED,
	UNKNOWN_UNICAST,
	LOOPED,
	NO_UPLINK,
	RAIL_REFUSED,
	WRONG_ADDRESS,
	ROUTER_MESSAGE,
	NOT_A_PEER,
	ACCESS_LIST,
	UNPARSABLE,
	FOREIGN_ADDRESS,
	CAUSES,
};

// Memory that user space has mapped too. The machine has cell 0; each peer and each vNIC has another one.
struct cell {
	volatile __u64 control[8];
	__u64 frames[2], octets[2];
	__u64 fragmented;
	// The last address that the vNIC was not allowed to claim, and when.
	__u64 claimed[2], claimed_at;
	__u64 drops[24];
};
static_assert(CAUSES <= 24, "a cell has no counter for a cause");

// The control words of the machine. LEASE_END is the end of its last lease, whether from a quorum or from a server.
enum { LEASE_END, BYPASS, QUORUM_LEASE_END };
// The control word of a peer with the longest frame that fits one tunnel packet. The times of its beacons come before it.
enum { ROOM = 4 };
// The control word of a peer or vNIC whose low half is its traffic class: see src/qos/classes.rs.
enum { QOS = 5 };
#define ONE_RAIL (1ull << 32)
#define PEER_CLASS (1ull << 33)
#define TAG_PRIORITY(qos) ((__u32)((qos) >> 48))

// Addresses as `struct bpf_tunnel_key` has them.
struct address {
	__u32 words[4], is_ipv6;
};

struct path {
	struct address remote, local;
};

// An address on a VLAN, at a director's port or behind a server's vNIC.
struct station {
	__u32 place;
	__u16 vlan;
	__u8 mac[ETH_ALEN];
};

struct flight_key {
	__u32 adapter, what;
	__u64 epoch;
};

struct flight {
	__u64 first, last, frames;
};

#define TABLE(name, key_type, value_type, entries)                                                                     \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_HASH);                                                                       \
		__uint(map_flags, BPF_F_NO_PREALLOC);                                                                  \
		__uint(max_entries, entries);                                                                          \
		__type(key, key_type);                                                                                 \
		__type(value, value_type);                                                                             \
	} name SEC(".maps")

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, CELLS);
	__type(key, __u32);
	__type(value, struct cell);
} cells SEC(".maps");

// A path's number is twice its peer's cell, plus its rail.
TABLE(senders, struct address, __u32, 4096);
TABLE(paths, __u32, struct path, 4096);
TABLE(flights, struct flight_key, struct flight, 65536);

// See src/learned.rs.
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 16384);
	__type(key, struct station);
	__type(value, __u32);
} learned SEC(".maps");

// The loader sets these: the index of the VXLAN device, and whether there is a flight recorder.
const volatile __u32 tunnel = 0;
const volatile __u32 recording = 0;

// The verifier of Linux 6.1 loses bounds in arithmetic of 32 bits, so an index is bounded last, in 64 bits. It also
// loses them in a division, which only a power of two avoids.
static __always_inline __u64 bounded(__u64 index, __u64 count)
{
	barrier_var(index);
	if (count & (count - 1))
		return index < count ? index : 0;
	return index % count;
}

static __always_inline struct cell *cell_at(__u32 slot) { return bpf_map_lookup_elem(&cells, &slot); }

static __always_inline __u64 machine_word(__u32 word)
{
	struct cell *machine = cell_at(0);
	return machine ? machine->control[bounded(word, 8)] : 0;
}

// Counts a drop for the machine, and for the vNIC if one is known.
static __always_inline int drop(struct cell *vnic, enum cause cause)
{
	struct cell *machine = cell_at(0);
	if (machine)
		__sync_fetch_and_add(&machine->drops[bounded(cause, CAUSES)], 1);
	if (vnic)
		__sync_fetch_and_add(&vnic->drops[bounded(cause, CAUSES)], 1);
	return TC_ACT_SHOT;
}

static __always_inline __u32 frame_length(struct __sk_buff *skb)
{
	return skb->len + (skb->vlan_present ? TAG_LENGTH : 0);
}

static __always_inline __u32 vlan_of(struct __sk_buff *skb) { return skb->vlan_present ? skb->vlan_tci & VLAN_ID : 0; }

static __always_inline struct station station_at(__u32 place, __u32 vlan, const __u8 *mac)
{
	struct station key = { place, vlan };
	__builtin_memcpy(key.mac, mac, ETH_ALEN);
	return key;
}

static __always_inline void learn(struct station key, __u32 value)
{
	__u32 *known = bpf_map_lookup_elem(&learned, &key);
	if (!known || *known != value)
		bpf_map_update_elem(&learned, &key, &value, BPF_ANY);
}

static __always_inline void count(struct cell *vnic, enum direction direction, __u32 length)
{
	__sync_fetch_and_add(&vnic->frames[direction], 1);
	__sync_fetch_and_add(&vnic->octets[direction], length);
}

// How far the epoch of a frame is ahead of a known one.
static __always_inline int epochs_ahead(__u16 tag, __u64 known) { return (__s16)(tag - (__u16)known); }

static __always_inline void record(__u32 adapter, enum recorded what, __u64 epoch, __u64 now)
{
	if (!recording)
		return;
	struct flight_key key = { adapter, what, epoch };
	struct flight *known = bpf_map_lookup_elem(&flights, &key), first = { now, now, 1 };
	if (!known) {
		bpf_map_update_elem(&flights, &key, &first, BPF_NOEXIST);
		return;
	}
	known->last = now;
	__sync_fetch_and_add(&known->frames, 1);
}

// Hands the frame to the packet socket on this device.
static __always_inline int to_user_space(struct __sk_buff *skb, __u32 device)
{
	skb->mark = FOR_USER_SPACE;
	return bpf_redirect(device, BPF_F_INGRESS);
}

// What came out of the tunnel. `path` is 0 if no peer has the sender's address.
struct arrival {
	__u32 label, path, epoch;
};

static __always_inline bool arrived(struct __sk_buff *skb, struct arrival *arrival)
{
	struct bpf_tunnel_key key = {};
	struct address from = {};
	__u32 policy = 0;
	if (bpf_skb_get_tunnel_key(skb, &key, sizeof key, 0)) {
		if (bpf_skb_get_tunnel_key(skb, &key, sizeof key, BPF_F_TUNINFO_IPV6))
			return false;
		from.is_ipv6 = 1;
	}
	__builtin_memcpy(from.words, key.remote_ipv6, sizeof from.words);
	bpf_skb_get_tunnel_opt(skb, &policy, sizeof policy);
	__u32 *path = bpf_map_lookup_elem(&senders, &from);
	*arrival = (struct arrival){ key.tunnel_id, path ? *path : 0, policy & 0xffff };
	return true;
}

#include "mtu.h"

// Where a frame goes in the tunnel. `rails` has a bit for each rail that works.
struct departure {
	__u32 adapter, peer, rails;
	__u16 epoch;
	bool flooded;
};

// Prepares a frame that fits the tunnel, and counts it. The frames of one flow share a rail, so they stay in order.
static __always_inline bool address(struct __sk_buff *skb, struct cell *vnic, enum direction direction,
				    struct departure to)
{
	__u64 qos = vnic->control[QOS];
	__u32 rail = to.rails != RAILS ? to.rails >> 1 : (qos & ONE_RAIL ? to.adapter : bpf_get_hash_recalc(skb)) & 1;
	__u32 number = to.peer * 2 + rail, policy = to.epoch;
	struct path *path = bpf_map_lookup_elem(&paths, &number);
	struct bpf_tunnel_key key = { .tunnel_id = to.adapter % FIRST_BEACON, .tunnel_ttl = 64 };
	if (!path)
		goto refused;
	__builtin_memcpy(key.remote_ipv6, path->remote.words, sizeof key.remote_ipv6);
	__builtin_memcpy(key.local_ipv6, path->local.words, sizeof key.local_ipv6);
	if (bpf_skb_set_tunnel_key(skb, &key, sizeof key, path->remote.is_ipv6 ? BPF_F_TUNINFO_IPV6 : 0) ||
	    bpf_skb_set_tunnel_opt(skb, &policy, sizeof policy))
		goto refused;
	// A mark of the sender must not choose the route of the tunnel's packet.
	skb->mark = 0;
	struct cell *peer = to.flooded || qos & PEER_CLASS ? cell_at(to.peer) : 0;
	skb->priority = peer ? peer->control[QOS] : qos;
	count(vnic, direction, frame_length(skb));
	return true;
refused:
	drop(vnic, RAIL_REFUSED);
	return false;
}

// The last program on the tunnel. It notes when each peer's beacons came, and lets nothing reach this machine's stack.
SEC("classifier") int hear(struct __sk_buff *skb)
{
	struct arrival arrival;
	if (!arrived(skb, &arrival) || !arrival.path || arrival.label < FIRST_BEACON)
		return TC_ACT_SHOT;
	struct cell *peer = cell_at(arrival.path / 2);
	if (peer)
		peer->control[bounded(arrival.path * 2 + (arrival.label & 1), 4)] = bpf_ktime_get_boot_ns();
	return TC_ACT_SHOT;
}

char LICENSE[] SEC("license") = "Apache-2.0";
