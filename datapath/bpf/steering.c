// Gives the connections of a service the addresses of its own profile, and keeps it away from those of its neighbours.
// The programs are on the service's control group. src/kernel/steering.rs writes the map.
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/in6.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#define AF_INET 2
#define AF_INET6 10
#define SOL_SOCKET 1
#define SO_BINDTOIFINDEX 62
#define IPV4_DESTINATION_OFFSET 16
#define IPV6_DESTINATION_OFFSET 24

enum verdict { REFUSE, ALLOW };
enum kind { AS_THE_SERVER, FROM_SOURCE, THROUGH_DEVICE, UNREACHABLE };

// IPv4 addresses are mapped into IPv6, as a socket of that family has them.
struct destination {
	__u32 prefix_length;
	__u32 address[4];
};

struct way {
	__u32 source[4];
	// The network namespace for which it holds. The service may have containers with their own.
	__u64 network;
	// 0: none.
	__u32 device;
	__u16 kind;
	// The destination is an address of another service's profile on this server.
	__u16 is_neighbour;
};

struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 65536);
	__type(key, struct destination);
	__type(value, struct way);
} ways SEC(".maps");

static __always_inline struct way *way_of(struct bpf_sock_addr *call, bool is_ipv6)
{
	struct destination to = { 128, { 0, 0, bpf_htonl(0xffff) } };
	if (is_ipv6) {
		to.address[0] = call->user_ip6[0];
		to.address[1] = call->user_ip6[1];
		to.address[2] = call->user_ip6[2];
		to.address[3] = call->user_ip6[3];
	} else {
		to.address[3] = call->user_ip4;
	}
	struct way *way = bpf_map_lookup_elem(&ways, &to);
	// A service that has chosen a device is left alone.
	bool holds = way && way->kind != AS_THE_SERVER && !call->sk->bound_dev_if;
	return holds && way->network == bpf_get_netns_cookie(call) ? way : 0;
}

static __always_inline long bind_source(struct bpf_sock_addr *call, struct way *way, bool is_ipv6)
{
	if (is_ipv6) {
		struct sockaddr_in6 source = { .sin6_family = AF_INET6 };
		__builtin_memcpy(&source.sin6_addr, way->source, sizeof way->source);
		return bpf_bind(call, (struct sockaddr *)&source, sizeof source);
	}
	struct sockaddr_in source = { .sin_family = AF_INET, .sin_addr.s_addr = way->source[3] };
	return bpf_bind(call, (struct sockaddr *)&source, sizeof source);
}

// The source address selects the vNIC's routing table.
static __always_inline int connect(struct bpf_sock_addr *call, bool is_ipv6)
{
	struct way *way = way_of(call, is_ipv6);
	if (!way)
		return ALLOW;
	if (way->kind == UNREACHABLE)
		return REFUSE;
	// `src_ip4` is also set on an IPv6 socket that has an address.
	if (way->kind == FROM_SOURCE && (call->sk->src_ip4 || !bind_source(call, way, is_ipv6)))
		return ALLOW;
	// A socket that is bound to a port cannot be bound again, but it gets an address of its device.
	int device = way->device;
	if (device)
		bpf_setsockopt(call, SOL_SOCKET, SO_BINDTOIFINDEX, &device, sizeof device);
	return ALLOW;
}

SEC("cgroup/connect4")
int twr_connect4(struct bpf_sock_addr *call)
{
	return connect(call, false);
}

SEC("cgroup/connect6")
int twr_connect6(struct bpf_sock_addr *call)
{
	return connect(call, true);
}

// A single datagram cannot be given a device, so it is refused where it would leave through a neighbour's vNIC.
SEC("cgroup/sendmsg4")
int twr_send4(struct bpf_sock_addr *call)
{
	struct way *way = way_of(call, false);
	if (!way)
		return ALLOW;
	if (way->kind != FROM_SOURCE)
		return REFUSE;
	if (!call->msg_src_ip4)
		call->msg_src_ip4 = way->source[3];
	return ALLOW;
}

SEC("cgroup/sendmsg6")
int twr_send6(struct bpf_sock_addr *call)
{
	struct way *way = way_of(call, true);
	if (!way)
		return ALLOW;
	if (way->kind != FROM_SOURCE)
		return REFUSE;
	if (call->msg_src_ip6[0] || call->msg_src_ip6[1] || call->msg_src_ip6[2] || call->msg_src_ip6[3])
		return ALLOW;
	call->msg_src_ip6[0] = way->source[0];
	call->msg_src_ip6[1] = way->source[1];
	call->msg_src_ip6[2] = way->source[2];
	call->msg_src_ip6[3] = way->source[3];
	return ALLOW;
}

// A socket that listens on all addresses must not get the clients of a neighbour.
SEC("cgroup_skb/ingress")
int twr_receive(struct __sk_buff *skb)
{
	struct bpf_sock *socket = skb->sk;
	// An unconnected UDP socket has the state CLOSE.
	if (!socket || (socket->state != BPF_TCP_LISTEN && socket->state != BPF_TCP_CLOSE))
		return ALLOW;
	struct destination to = { 128, { 0, 0, bpf_htonl(0xffff) } };
	if (skb->protocol == bpf_htons(ETH_P_IP))
		bpf_skb_load_bytes(skb, IPV4_DESTINATION_OFFSET, &to.address[3], sizeof to.address[3]);
	else
		bpf_skb_load_bytes(skb, IPV6_DESTINATION_OFFSET, to.address, sizeof to.address);
	struct way *way = bpf_map_lookup_elem(&ways, &to);
	return way && way->is_neighbour ? REFUSE : ALLOW;
}

char LICENSE[] SEC("license") = "Apache-2.0";
