// Frames that are too long for a rail. The tunnel never relies on IP fragments: Linux does not fragment VXLAN over IPv6,
// and lost IPv4 fragments exhaust the receiver's reassembly memory. Such frames go to the user-space datapath instead,
// and TCP is kept from sending them by lowering the MSS in its SYN.
//
// Do not shrink a super-frame's segments with bpf_skb_adjust_room: that crashes kernels with CVE-2024-42281.

// Of any vNIC: an MTU of 9000, the header and a tag.
#define LONGEST_FRAME 9018
#define LONGEST_HEADERS (ETH_HLEN + 60 + 60)
#define SMALLEST_MSS 536
#define TCP_HEADER 20
#define TCP_SYN 2
enum { OPTION_END, OPTION_NOP, OPTION_MSS, OPTION_AUTHENTICATION = 29 };

// Returns 0 beyond the end of the frame.
static __always_inline __u32 byte_at(struct __sk_buff *skb, __u32 at)
{
	__u8 value = 0;
	bpf_skb_load_bytes(skb, at, &value, 1);
	return value;
}

struct transport {
	__u32 protocol, at;
};

// The header that follows IP. Its protocol is 0 for fragments and for frames that are not IP.
static __always_inline struct transport transport_of(struct __sk_buff *skb)
{
	__u8 ip[10];
	if (bpf_skb_load_bytes(skb, ETH_HLEN, ip, sizeof ip))
		return (struct transport){};
	if (skb->protocol == bpf_htons(ETH_P_IPV6))
		return (struct transport){ ip[6], ETH_HLEN + 40 };
	if (skb->protocol != bpf_htons(ETH_P_IP) || ip[6] & 0x3f || ip[7])
		return (struct transport){};
	return (struct transport){ ip[9], ETH_HLEN + (ip[0] & 15) * 4 };
}

static __always_inline __u32 tcp_end(struct __sk_buff *skb, __u32 tcp) { return tcp + (byte_at(skb, tcp + 12) >> 4) * 4; }

// Whether the frame without its tag, or each segment of a super-frame, has at most `limit` bytes. `unknown` is the
// answer where that depends on headers that are not parsed here.
static __always_inline bool fits(struct __sk_buff *skb, __u32 limit, bool unknown)
{
	if (skb->len <= limit)
		return true;
	if (!skb->gso_size || skb->gso_size > limit)
		return false;
	if (skb->gso_size + LONGEST_HEADERS <= limit)
		return true;
	struct transport inner = transport_of(skb);
	if (inner.protocol == IPPROTO_TCP)
		return tcp_end(skb, inner.at) + skb->gso_size <= limit;
	return inner.protocol == IPPROTO_UDP ? inner.at + 8 + skb->gso_size <= limit : unknown;
}

static __always_inline __u32 room_to(__u32 peer)
{
	struct cell *cell = cell_at(peer);
	return cell ? cell->control[ROOM] : 0;
}

// Whether the frame can go through the tunnel; otherwise it is counted. A multicast super-frame must fit as a whole, so
// that src/director/forwarding.rs can tell which vNICs were left to user space.
static __always_inline bool fits_tunnel(struct __sk_buff *skb, struct cell *vnic, __u32 peer, bool tagged)
{
	__u32 room = room_to(peer), tag = tagged ? TAG_LENGTH : 0;
	if (skb->len + tag <= room)
		return true;
	// The room is 0 until the engine has seen a new peer.
	if (!room)
		return false;
	if (!(byte_at(skb, 0) & 1) && fits(skb, room - tag, false))
		return true;
	__sync_fetch_and_add(&vnic->fragmented, 1);
	return false;
}

struct tcp_options {
	struct __sk_buff *skb;
	__u32 next, end, mss;
};

// Finds the MSS. TCP-AO signs the options (RFC 5925, 5.1), so they must stay as they are.
static long read_option(__u32 index, struct tcp_options *options)
{
	(void)index;
	__u32 at = options->next, kind = byte_at(options->skb, at), length = byte_at(options->skb, at + 1);
	if (at >= options->end || kind == OPTION_END)
		return 1;
	if (kind == OPTION_AUTHENTICATION) {
		options->mss = 0;
		return 1;
	}
	if (kind == OPTION_MSS && length == 4 && at + 4 <= options->end)
		options->mss = at + 2;
	options->next += kind == OPTION_NOP ? 1 : length;
	return 0;
}

// Lowers the MSS of a SYN, so that the segments of the other direction fit into `room`.
static __always_inline void clamp_mss(struct __sk_buff *skb, __u32 room)
{
	if (room >= LONGEST_FRAME || skb->gso_size)
		return;
	struct transport inner = transport_of(skb);
	if (inner.protocol != IPPROTO_TCP || !(byte_at(skb, inner.at + 13) & TCP_SYN))
		return;
	struct tcp_options options = { skb, inner.at + TCP_HEADER, tcp_end(skb, inner.at) };
	bpf_loop(40, read_option, &options, 0);
	int largest = room - (skb->vlan_present ? TAG_LENGTH : 0) - inner.at - TCP_HEADER;
	__be16 old, new = bpf_htons(largest);
	// The checksum is updated in aligned words.
	if (!options.mss || options.mss & 1 || largest < SMALLEST_MSS ||
	    bpf_skb_load_bytes(skb, options.mss, &old, sizeof old) || bpf_ntohs(old) <= largest)
		return;
	if (!bpf_skb_store_bytes(skb, options.mss, &new, sizeof new, 0))
		bpf_l4_csum_replace(skb, inner.at + 16, old, new, sizeof new);
}
