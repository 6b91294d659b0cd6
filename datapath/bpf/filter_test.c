// Programs for src/filter/tests.rs. Each returns the verdict of filter 1.
#define CELLS 2
#include "common.h"

#include "filter.h"

SEC("classifier") int outbound(struct __sk_buff *skb) { return apply_filter(skb, 1, FROM_SERVER); }

SEC("classifier") int inbound(struct __sk_buff *skb) { return apply_filter(skb, 1, TO_SERVER); }
