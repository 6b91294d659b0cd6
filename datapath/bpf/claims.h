// Keeps a vNIC from claiming an IP address that the cluster gave to another one: see src/director/claims.rs.

#define IPV6_HOP_LIMIT (ETH_HLEN + 7)

// With a port and a VLAN, the address has an owner there. With a vNIC alone, that vNIC may claim it.
struct claim {
	__u32 port, vlan, vnic, address[4];
};

TABLE(claims, struct claim, __u32, 131072);

// Records the claim if it is refused.
static __always_inline bool is_foreign(struct claim at, struct packet *packet, __u64 *address)
{
	__u32 slot = at.vnic;
	at.vnic = 0;
	if (packet->version == 4) {
		at.address[2] = bpf_htonl(0xffff);
		at.address[3] = address[0];
	} else {
		__builtin_memcpy(at.address, address, sizeof at.address);
	}
	if (!bpf_map_lookup_elem(&claims, &at))
		return false;
	at.vnic = slot;
	at.port = at.vlan = 0;
	struct cell *cell = cell_at(slot);
	if (!cell || bpf_map_lookup_elem(&claims, &at))
		return false;
	__builtin_memcpy(cell->claimed, at.address, sizeof at.address);
	cell->claimed_at = bpf_ktime_get_boot_ns();
	return true;
}

// Whether the frame of the vNIC in this slot claims a foreign address. It is global for the same reason as apply_filter.
__noinline int claims_foreign_address(struct __sk_buff *skb, __u32 slot, __u32 port, __u32 vlan)
{
	__u32 zero = 0;
	__u8 hops;
	struct scratch *scratch = bpf_map_lookup_elem(&scratches, &zero);
	if (!scratch || !load_ethernet(skb, scratch))
		return false;
	if (scratch->type == bpf_htons(ETH_P_IPV6) && (bpf_skb_load_bytes(skb, IPV6_HOP_LIMIT, &hops, 1) || hops != 255))
		return false;
	struct packet *packet = &scratch->packet;
	if (!parse_packet(skb, packet, scratch->type) || !(packet->flags & LINK_CONTROL))
		return false;
	// 00:00:5e:00:01:XX and 00:00:5e:00:02:XX.
	__u64 prefix = scratch->source_mac & 0xffffffffff;
	if (prefix == 0x01005e0000 || prefix == 0x02005e0000)
		return false;
	struct claim at = { port, vlan, slot };
	return is_foreign(at, packet, packet->source) || (packet->flags & HAS_TARGET && is_foreign(at, packet, packet->target));
}
