// A vNIC's filter: its peers, its source addresses and its access lists. src/filter/mod.rs makes the same decisions.
//
// src/kernel/filters.rs writes these maps. It never changes an entry: a new filter has a new number, so a frame meets
// either the old filter or the new one.
#include "packet.h"

#define PEERS 16
#define ADDRESSES 16
#define SOURCES 32
#define LISTS 2
#define RULES 64

// `version` is 0 for any address.
struct prefix {
	__u64 address[2], mask[2], version;
};

enum { ALLOWS = 1, OUTBOUND = 2, HAS_PROTOCOL = 4, HAS_PORTS = 8, ONLY_ESTABLISHED = 16 };

struct rule {
	struct prefix remote;
	__u16 first_port, last_port, first_source_port, last_source_port;
	__u32 flags, protocol;
};

struct access_list {
	__u64 count;
	struct rule rules[RULES];
};

enum { ISOLATES = 1, CHECKS_SOURCES = 2 };

// A MAC is in the first six bytes of its word. `lists` ends with 0. The last counter of a list is for frames without a rule.
struct filter {
	__u64 flags, peer_count, source_count, address_count, lists[LISTS];
	__u64 peers[PEERS];
	struct prefix sources[SOURCES], addresses[ADDRESSES];
	__u64 matches[LISTS][RULES + 1];
};

TABLE(filters, __u32, struct filter, 2 * CELLS);
TABLE(access_lists, __u32, struct access_list, 1024);

// This is not on the stack, which is too small for it in a flood.
struct scratch {
	struct packet packet;
	__u64 source_mac, destination_mac, found;
	__be16 type;
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct scratch);
} scratches SEC(".maps");

// What a loop looks through, and what it looks for. It stores its result in `scratch->found`.
struct search {
	struct scratch *scratch;
	union {
		struct filter *filter;
		struct access_list *list;
	};
	__u64 *wanted;
	__u64 direction;
};

static __always_inline bool contains(struct prefix *prefix, __u64 *address, __u32 version)
{
	return (!prefix->version || prefix->version == version) &&
	       !(((address[0] & prefix->mask[0]) ^ prefix->address[0]) | ((address[1] & prefix->mask[1]) ^ prefix->address[1]));
}

static long match_peer(__u32 index, struct search *search)
{
	if (search->filter->peers[bounded(index, PEERS)] != *search->wanted)
		return 0;
	search->scratch->found = 1;
	return 1;
}

static __always_inline bool is_peer(struct filter *filter, struct scratch *scratch, __u64 *mac)
{
	struct search search = { scratch, { filter }, mac };
	scratch->found = 0;
	bpf_loop(filter->peer_count, match_peer, &search, 0);
	return scratch->found;
}

static long match_source(__u32 index, struct search *search)
{
	if (!contains(&search->filter->sources[bounded(index, SOURCES)], search->wanted, search->scratch->packet.version))
		return 0;
	search->scratch->found = 1;
	return 1;
}

static long match_address(__u32 index, struct search *search)
{
	if (!contains(&search->filter->addresses[bounded(index, ADDRESSES)], search->wanted, search->scratch->packet.version))
		return 0;
	search->scratch->found = 1;
	return 1;
}

// Whether an ARP packet or a neighbour advertisement claims one of the vNIC's addresses.
static __always_inline bool is_conflict(struct filter *filter, struct scratch *scratch)
{
	struct packet *packet = &scratch->packet;
	bool is_arp = scratch->type == bpf_htons(ETH_P_ARP);
	if (!is_arp && !(packet->flags & HAS_TARGET && packet->flags & LINK_CONTROL))
		return false;
	struct search search = { scratch, { filter }, is_arp ? packet->source : packet->target };
	scratch->found = 0;
	bpf_loop(filter->address_count, match_address, &search, 0);
	return scratch->found;
}

// The link-local address of a MAC (RFC 4291, appendix A), with the words in little-endian order.
static __always_inline bool is_link_local_of(__u64 mac, __u64 *address)
{
	return address[0] == 0x80fe && address[1] == (((mac ^ 2) & 0xffffff) | 0xfeffull << 24 | mac >> 24 << 40);
}

static __always_inline bool is_own(struct filter *filter, struct scratch *scratch, __u64 *address)
{
	if (scratch->packet.version == 6 && is_link_local_of(scratch->source_mac, address))
		return true;
	struct search search = { scratch, { filter }, address };
	scratch->found = 0;
	bpf_loop(filter->source_count, match_source, &search, 0);
	return scratch->found;
}

static __always_inline enum cause check_sources(struct filter *filter, struct scratch *scratch)
{
	struct packet *packet = &scratch->packet;
	if (packet->flags & FROM_ROUTER)
		return ROUTER_MESSAGE;
	// The parser has left the ARP header in `bytes`.
	__u64 sender_mac = 0;
	__builtin_memcpy(&sender_mac, &packet->bytes[8], ETH_ALEN);
	if (scratch->type == bpf_htons(ETH_P_ARP) && sender_mac != scratch->source_mac)
		return WRONG_ADDRESS;
	bool has_no_source = !packet->version || (packet->flags & MAY_LACK_SOURCE && !(packet->source[0] | packet->source[1]));
	if (!has_no_source && !is_own(filter, scratch, packet->source))
		return WRONG_ADDRESS;
	return packet->flags & HAS_TARGET && !is_own(filter, scratch, packet->target) ? WRONG_ADDRESS : CAUSES;
}

static __always_inline bool matches_transport(struct rule *rule, struct packet *packet)
{
	if (packet->flags & LATER_FRAGMENT)
		return rule->flags & ALLOWS;
	return packet->destination_port >= rule->first_port && packet->destination_port <= rule->last_port &&
	       packet->source_port >= rule->first_source_port && packet->source_port <= rule->last_source_port &&
	       (!(rule->flags & ONLY_ESTABLISHED) || packet->flags & ESTABLISHED);
}

static long match_rule(__u32 index, struct search *search)
{
	struct rule *rule = &search->list->rules[bounded(index, RULES)];
	struct packet *packet = &search->scratch->packet;
	if ((rule->flags & OUTBOUND) != search->direction || (rule->flags & HAS_PROTOCOL && rule->protocol != packet->protocol) ||
	    !contains(&rule->remote, search->wanted, packet->version) ||
	    (rule->flags & (HAS_PORTS | ONLY_ESTABLISHED) && !matches_transport(rule, packet)))
		return 0;
	search->scratch->found = index;
	return 1;
}

// A list that is missing allows nothing.
static __always_inline bool is_allowed(struct filter *filter, __u32 position, struct scratch *scratch, bool is_outbound)
{
	__u32 number = filter->lists[position];
	if (!number)
		return true;
	struct access_list *list = bpf_map_lookup_elem(&access_lists, &number);
	if (!list)
		return false;
	struct search search = { .scratch = scratch,
				 .list = list,
				 .wanted = is_outbound ? scratch->packet.destination : scratch->packet.source,
				 .direction = is_outbound ? OUTBOUND : 0 };
	scratch->found = RULES;
	bpf_loop(list->count, match_rule, &search, 0);
	__u64 found = scratch->found;
	if (found >= RULES) {
		__sync_fetch_and_add(&filter->matches[position][RULES], 1);
		return false;
	}
	__sync_fetch_and_add(&filter->matches[position][found], 1);
	return list->rules[found].flags & ALLOWS;
}

static __always_inline bool load_ethernet(struct __sk_buff *skb, struct scratch *scratch)
{
	__u8 *bytes = scratch->packet.bytes;
	if (bpf_skb_load_bytes(skb, 0, bytes, ETH_HLEN))
		return false;
	scratch->destination_mac = scratch->source_mac = 0;
	__builtin_memcpy(&scratch->destination_mac, bytes, ETH_ALEN);
	__builtin_memcpy(&scratch->source_mac, bytes + ETH_ALEN, ETH_ALEN);
	__builtin_memcpy(&scratch->type, bytes + 2 * ETH_ALEN, sizeof scratch->type);
	return true;
}

// Why the filter with this number drops the frame; CAUSES if it does not. A filter that is missing allows nothing.
//
// Keep this function global. The verifier checks a global function once, but a static function for each calling path.
__noinline enum cause apply_filter(struct __sk_buff *skb, __u32 number, enum direction direction)
{
	__u32 zero = 0;
	struct filter *filter = bpf_map_lookup_elem(&filters, &number);
	struct scratch *scratch = bpf_map_lookup_elem(&scratches, &zero);
	if (!filter || !scratch)
		return ACCESS_LIST;
	if (!load_ethernet(skb, scratch))
		return UNPARSABLE;
	bool is_outbound = direction == FROM_SERVER;
	bool is_isolated_flood = filter->flags & ISOLATES && is_outbound && scratch->destination_mac & 1;
	bool is_stranger = filter->flags & ISOLATES && !is_isolated_flood &&
			   !is_peer(filter, scratch, is_outbound ? &scratch->destination_mac : &scratch->source_mac);
	if (is_stranger && is_outbound)
		return NOT_A_PEER;
	bool checks_sources = is_outbound && filter->flags & CHECKS_SOURCES;
	if (!is_stranger && !is_isolated_flood && !checks_sources && !filter->lists[0])
		return CAUSES;
	struct packet *packet = &scratch->packet;
	if (!parse_packet(skb, packet, scratch->type))
		return is_stranger || is_isolated_flood ? NOT_A_PEER : UNPARSABLE;
	if (is_stranger)
		return is_conflict(filter, scratch) ? CAUSES : NOT_A_PEER;
	if (is_outbound && packet->flags & FROM_ROUTER)
		packet->flags &= ~LINK_CONTROL;
	if (is_isolated_flood && !(packet->flags & (LINK_CONTROL | DHCP_CLIENT)))
		return NOT_A_PEER;
	enum cause cause = checks_sources ? check_sources(filter, scratch) : CAUSES;
	if (cause != CAUSES || packet->flags & LINK_CONTROL)
		return cause;
	if (packet->protocol == ICMPV6)
		packet->protocol = IPPROTO_ICMP;
	return is_allowed(filter, 0, scratch, is_outbound) && is_allowed(filter, 1, scratch, is_outbound) ? CAUSES : ACCESS_LIST;
}
