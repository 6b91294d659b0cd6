// The headers that a vNIC's filter reads. src/filter/packet.rs is the same parser, and explains its rules.

#define IPV6_EXTENSIONS 4
#define IPV6_HOP_BY_HOP 0
#define IPV6_ROUTING 43
#define IPV6_FRAGMENT 44
#define IPV6_DESTINATION 60
#define ICMPV6 58
#define TCP_RST 4
#define TCP_ACK 16

enum {
	LINK_CONTROL = 1,
	FROM_ROUTER = 2,
	DHCP_CLIENT = 4,
	MAY_LACK_SOURCE = 8,
	HAS_TARGET = 16,
	LATER_FRAGMENT = 32,
	ESTABLISHED = 64,
};

// An IPv4 address is in the first four bytes of its field, and the rest is 0. `version` is 0 if there are no addresses.
struct packet {
	__u64 source[2], destination[2], target[2];
	__u32 version, protocol, flags, source_port, destination_port;
	// The rest is used only while parsing. `at` is the next header, and `end` the end of the IP packet.
	__u32 at, end, hops, is_fragmented, fragment_offset;
	__u8 bytes[40];
};

static __always_inline __u32 word_in(struct packet *packet, __u32 at) { return packet->bytes[at] << 8 | packet->bytes[at + 1]; }

static __always_inline bool load_header(struct __sk_buff *skb, struct packet *packet, __u32 length)
{
	return packet->at + length <= packet->end && !bpf_skb_load_bytes(skb, packet->at, packet->bytes, length);
}

// A super-frame may have 0 in its length field.
static __always_inline void set_end(struct packet *packet, __u32 length, __u32 uncounted)
{
	if (length && ETH_HLEN + uncounted + length < packet->end)
		packet->end = ETH_HLEN + uncounted + length;
}

static __always_inline bool parse_arp(struct __sk_buff *skb, struct packet *packet)
{
	if (!load_header(skb, packet, 28) || word_in(packet, 0) != 1 || word_in(packet, 2) != ETH_P_IP ||
	    word_in(packet, 4) != 0x0604)
		return false;
	__builtin_memcpy(packet->source, &packet->bytes[14], 4);
	packet->version = 4;
	packet->flags = LINK_CONTROL | MAY_LACK_SOURCE;
	return true;
}

static __always_inline bool parse_ipv4(struct __sk_buff *skb, struct packet *packet)
{
	if (!load_header(skb, packet, 20) || packet->bytes[0] >> 4 != 4)
		return false;
	__u32 length = (packet->bytes[0] & 15) * 4;
	packet->protocol = packet->bytes[9];
	if (length < 20 || (length > 20 && packet->protocol != IPPROTO_IGMP))
		return false;
	__builtin_memcpy(packet->source, &packet->bytes[12], 4);
	__builtin_memcpy(packet->destination, &packet->bytes[16], 4);
	packet->version = 4;
	packet->hops = packet->bytes[8];
	packet->fragment_offset = word_in(packet, 6) & 0x1fff;
	packet->at += length;
	set_end(packet, word_in(packet, 2), 0);
	return true;
}

// A later fragment has no further headers.
static __always_inline bool has_extension(struct packet *packet)
{
	__u32 next = packet->protocol;
	return !packet->fragment_offset &&
	       (next == IPV6_HOP_BY_HOP || next == IPV6_ROUTING || next == IPV6_FRAGMENT || next == IPV6_DESTINATION);
}

static __always_inline bool skip_extension(struct __sk_buff *skb, struct packet *packet)
{
	if (packet->protocol == IPV6_ROUTING || !load_header(skb, packet, 8))
		return false;
	if (packet->protocol == IPV6_FRAGMENT) {
		packet->is_fragmented = 1;
		packet->fragment_offset = word_in(packet, 2) >> 3;
		packet->at += 8;
	} else {
		packet->at += (packet->bytes[1] + 1) * 8;
	}
	packet->protocol = packet->bytes[0];
	return true;
}

static __always_inline bool parse_ipv6(struct __sk_buff *skb, struct packet *packet)
{
	if (!load_header(skb, packet, 40) || packet->bytes[0] >> 4 != 6)
		return false;
	__builtin_memcpy(packet->source, &packet->bytes[8], 16);
	__builtin_memcpy(packet->destination, &packet->bytes[24], 16);
	packet->version = 6;
	packet->protocol = packet->bytes[6];
	packet->hops = packet->bytes[7];
	packet->at += 40;
	set_end(packet, word_in(packet, 4), 40);
	// The verifier of Linux 6.1 refuses the loop that the compiler would make.
#pragma unroll
	for (int seen = 0; seen < IPV6_EXTENSIONS; seen++) {
		if (has_extension(packet) && !skip_extension(skb, packet))
			return false;
	}
	return !has_extension(packet);
}

static __always_inline bool parse_ports(struct __sk_buff *skb, struct packet *packet)
{
	if (packet->protocol == IPPROTO_TCP ? !load_header(skb, packet, 20) : !load_header(skb, packet, 8))
		return false;
	__u32 from = packet->source_port = word_in(packet, 0);
	__u32 to = packet->destination_port = word_in(packet, 2);
	if (packet->protocol == IPPROTO_TCP && packet->bytes[13] & (TCP_ACK | TCP_RST))
		packet->flags = ESTABLISHED;
	if (packet->protocol != IPPROTO_UDP)
		return true;
	bool is_ipv4 = packet->version == 4;
	if (is_ipv4 ? from == 67 || to == 68 : from == 547 || to == 546)
		packet->flags = FROM_ROUTER;
	else if (is_ipv4 ? to == 67 : to == 547)
		packet->flags = is_ipv4 ? DHCP_CLIENT | MAY_LACK_SOURCE : DHCP_CLIENT;
	return true;
}

static __always_inline bool is_group_message(struct packet *packet)
{
	__u8 first = *(__u8 *)packet->destination;
	return packet->hops == 1 && (packet->version == 4 ? first >> 4 == 14 : first == 0xff);
}

static __always_inline bool parse_icmpv4_or_igmp(struct __sk_buff *skb, struct packet *packet)
{
	if (!load_header(skb, packet, 8))
		return false;
	__u32 type = packet->bytes[0];
	if (packet->protocol == IPPROTO_ICMP ? type == 5 || type == 9 : type == 0x11)
		packet->flags = FROM_ROUTER;
	if (packet->protocol == IPPROTO_ICMP && (type == 3 || type == 11 || type == 12))
		packet->flags = ESTABLISHED;
	if (packet->protocol == IPPROTO_IGMP && is_group_message(packet))
		packet->flags |= LINK_CONTROL | MAY_LACK_SOURCE;
	return true;
}

static __always_inline bool parse_icmpv6(struct __sk_buff *skb, struct packet *packet)
{
	if (!load_header(skb, packet, 8))
		return false;
	__u32 type = packet->bytes[0];
	bool is_discovery = type >= 133 && type <= 137;
	bool is_mld = (type >= 130 && type <= 132) || type == 143;
	if (is_discovery && packet->is_fragmented)
		return false;
	if (type >= 1 && type <= 4)
		packet->flags = ESTABLISHED;
	if (type == 130 || type == 134 || type == 137)
		packet->flags = FROM_ROUTER;
	if (is_discovery ? packet->hops == 255 : is_mld && is_group_message(packet))
		packet->flags |= type == 136 ? LINK_CONTROL : LINK_CONTROL | MAY_LACK_SOURCE;
	if (type != 136)
		return true;
	if (!load_header(skb, packet, 24))
		return false;
	__builtin_memcpy(packet->target, &packet->bytes[8], 16);
	packet->flags |= HAS_TARGET;
	return true;
}

static __always_inline bool parse_transport(struct __sk_buff *skb, struct packet *packet)
{
	__u32 protocol = packet->protocol;
	if (packet->fragment_offset) {
		packet->flags = LATER_FRAGMENT;
		return protocol != IPPROTO_TCP || packet->fragment_offset * 8 >= TCP_HEADER;
	}
	if (protocol == IPPROTO_TCP || protocol == IPPROTO_UDP || protocol == IPPROTO_SCTP)
		return parse_ports(skb, packet);
	if (packet->version == 4 && (protocol == IPPROTO_ICMP || protocol == IPPROTO_IGMP))
		return parse_icmpv4_or_igmp(skb, packet);
	if (packet->version == 6 && protocol == ICMPV6)
		return parse_icmpv6(skb, packet);
	bool is_link_local = packet->version == 6 && (packet->source[0] & 0xc0ff) == 0x80fe;
	bool is_opaque = protocol == 51 || protocol == 135 || protocol == 139 || protocol == 140 || protocol >= 146;
	if (is_link_local && packet->hops == 255 && is_opaque)
		packet->flags = FROM_ROUTER;
	return true;
}

// `type` is in network byte order. The frame's outer tag is beside it, so a further tag is an unknown type.
static __noinline bool parse_packet(struct __sk_buff *skb, struct packet *packet, __be16 type)
{
	__builtin_memset(packet, 0, __builtin_offsetof(struct packet, bytes));
	packet->at = ETH_HLEN;
	packet->end = skb->len;
	if (type == bpf_htons(ETH_P_RARP)) {
		packet->flags = LINK_CONTROL;
		return true;
	}
	if (type == bpf_htons(ETH_P_ARP))
		return parse_arp(skb, packet);
	if (type == bpf_htons(ETH_P_IP) ? !parse_ipv4(skb, packet) : type != bpf_htons(ETH_P_IPV6) || !parse_ipv6(skb, packet))
		return false;
	return parse_transport(skb, packet);
}
