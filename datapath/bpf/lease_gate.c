// Drops the packets of a vHBA's iSCSI connection once its lease has ended or its socket is closed.
// src/kernel/lease_gate.rs writes the maps.
#include <linux/bpf.h>
#include <linux/in.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_helpers.h>

#define TCP_FLAGS_OFFSET 13
#define TCP_RST 4

struct gated {
	__u64 wwpn;
	// Proves that the socket's packets reach this program. A count that two CPUs lose does not matter.
	__u64 packets;
};

// The gated sockets. An entry lasts as long as any packet of its socket does.
struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, struct gated);
} sockets SEC(".maps");

struct lease {
	__u64 end, is_stand_in;
};

// The server leases, by WWPN. The key 0 has the quorum lease.
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 16384);
	__type(key, __u64);
	__type(value, struct lease);
} leases SEC(".maps");

static __always_inline bool has_lease(__u64 wwpn)
{
	__u64 now = bpf_ktime_get_boot_ns(), zero = 0;
	struct lease *server = bpf_map_lookup_elem(&leases, &wwpn);
	if (server && now < server->end)
		return true;
	if (server && server->is_stand_in)
		return false;
	struct lease *quorum = bpf_map_lookup_elem(&leases, &zero);
	return quorum && now < quorum->end;
}

// A reset has no data, and ends the session at the array.
static __always_inline bool is_reset(struct __sk_buff *skb)
{
	__u8 ip[10], flags;
	if (bpf_skb_load_bytes_relative(skb, 0, ip, sizeof ip, BPF_HDR_START_NET))
		return false;
	bool is_ipv4 = ip[0] >> 4 == 4;
	if (is_ipv4 ? ip[9] != IPPROTO_TCP : ip[6] != IPPROTO_TCP)
		return false;
	__u32 tcp = is_ipv4 ? (ip[0] & 15) * 4 : 40;
	return !bpf_skb_load_bytes_relative(skb, tcp + TCP_FLAGS_OFFSET, &flags, 1, BPF_HDR_START_NET) && flags & TCP_RST;
}

SEC("classifier")
int lease_gate(struct __sk_buff *skb)
{
	struct bpf_sock *socket = skb->sk;
	if (!socket || !(socket = bpf_sk_fullsock(socket)))
		return TC_ACT_UNSPEC;
	struct gated *gated = bpf_sk_storage_get(&sockets, socket, 0, 0);
	if (!gated)
		return TC_ACT_UNSPEC;
	gated->packets++;
	if ((socket->state != BPF_TCP_CLOSE && has_lease(gated->wwpn)) || is_reset(skb))
		return TC_ACT_UNSPEC;
	return TC_ACT_SHOT;
}

char LICENSE[] SEC("license") = "Apache-2.0";
