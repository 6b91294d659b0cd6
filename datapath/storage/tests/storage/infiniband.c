// A stand-in for libibverbs and an IPoIB device, with the InfiniBand behaviour that Soft-RoCE lacks. It follows the
// checks in Linux 6.1's drivers/infiniband/core/verbs.c and the manual pages of rdma-core. Both ends are in one process.
//
// The loopback device poses as the IPoIB child of partition 0x8001, on the port of mlx5_0.
//   broken    cannot be opened
//   mlx5_0    requires a global route header
//   unrouted  refuses every address while the file $STAND_IN/unrouted exists
// The file $STAND_IN/reordered swaps two entries of the partition table. $STAND_IN/registrations grows by a byte each time.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <infiniband/verbs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

// These are macros in verbs.h.
#undef ibv_query_port
#undef ibv_reg_mr

#define NEW(type) ((type *)calloc(1, sizeof(type)))
#define DEPTH 64
// The partition's MTU is half that of the ports, so larger packets are dropped on the way.
#define PATH_MTU IBV_MTU_2048

struct queue {
	struct ibv_cq cq;
	struct ibv_wc entries[DEPTH];
	unsigned taken, added;
};

struct pair {
	struct ibv_qp qp;
	int pkey_index, mtu, hop_limit;
};

static struct ibv_device devices[] = { { .name = "broken" }, { .name = "mlx5_0" }, { .name = "unrouted" } };
static struct ibv_device *list[] = { &devices[0], &devices[1], &devices[2], NULL };

static const char *file(const char *name)
{
	static __thread char path[4096];
	snprintf(path, sizeof path, "%s/%s", getenv("STAND_IN"), name);
	return path;
}

static int exists(const char *name) { return !access(file(name), F_OK); }

int open64(const char *path, int flags, ...)
{
	static const char *const attributes[][2] = {
		{ "/sys/class/net/lo/address", "80:00:02:08:fe:80:00:00:00:00:00:00:00:00:00:00:00:00:00:01\n" },
		{ "/sys/class/net/lo/pkey", "0x8001\n" },
		{ "/sys/class/net/lo/mtu", "2044\n" },
	};
	for (int i = 0; i < 3; i++) {
		if (!strcmp(path, attributes[i][0])) {
			int fd = memfd_create("attribute", MFD_CLOEXEC);
			return pwrite(fd, attributes[i][1], strlen(attributes[i][1]), 0) < 0 ? -1 : fd;
		}
	}
	return ((int (*)(const char *, int, ...))dlsym(RTLD_NEXT, "open64"))(path, flags, 0600);
}

static int pkey(int index)
{
	// A limited member of the default partition and of the rail's, and then a full member of the rail's.
	int table[] = { 0x7fff, 0x0001, 0x8001, 0 };
	return table[exists("reordered") && index >= 2 ? 5 - index : index];
}

static int post_send(struct ibv_qp *qp, struct ibv_send_wr *request, struct ibv_send_wr **refused)
{
	struct pair *pair = (struct pair *)qp;
	struct queue *queue = (struct queue *)qp->send_cq;
	int passes = pkey(pair->pkey_index) == 0x8001 && pair->mtu <= PATH_MTU && pair->hop_limit == 1;
	if (passes)
		memcpy((void *)request->sg_list->addr, (void *)request->wr.rdma.remote_addr, request->sg_list->length);
	queue->entries[queue->added++ % DEPTH] = (struct ibv_wc){
		.wr_id = request->wr_id, .qp_num = qp->qp_num, .status = passes ? IBV_WC_SUCCESS : IBV_WC_RETRY_EXC_ERR
	};
	return eventfd_write(queue->cq.channel->fd, 1);
}

static int poll_cq(struct ibv_cq *cq, int room, struct ibv_wc *into)
{
	struct queue *queue = (struct queue *)cq;
	int count = 0;
	while (count < room && queue->taken != queue->added)
		into[count++] = queue->entries[queue->taken++ % DEPTH];
	return count;
}

static int notify(struct ibv_cq *cq, int only_solicited) { return 0; }

struct ibv_device **ibv_get_device_list(int *count) { *count = 3; return list; }
void ibv_free_device_list(struct ibv_device **unused) {}
const char *ibv_get_device_name(struct ibv_device *device) { return device->name; }

struct ibv_context *ibv_open_device(struct ibv_device *device)
{
	if (device == &devices[0]) {
		errno = EIO;
		return NULL;
	}
	struct ibv_context *context = NEW(struct ibv_context);
	context->device = device;
	context->async_fd = eventfd(0, EFD_CLOEXEC);
	context->ops = (struct ibv_context_ops){ .post_send = post_send, .poll_cq = poll_cq, .req_notify_cq = notify };
	return context;
}

int ibv_query_port(struct ibv_context *context, uint8_t port, struct _compat_ibv_port_attr *into)
{
	*(struct ibv_port_attr *)into = (struct ibv_port_attr){
		.state = IBV_PORT_ACTIVE, .max_mtu = IBV_MTU_4096, .active_mtu = IBV_MTU_4096, .pkey_tbl_len = 4, .lid = 7,
		.link_layer = IBV_LINK_LAYER_INFINIBAND, .flags = IBV_QPF_GRH_REQUIRED
	};
	return 0;
}

ssize_t _ibv_query_gid_table(struct ibv_context *context, struct ibv_gid_entry *into, size_t room, uint32_t flags, size_t size)
{
	*into = (struct ibv_gid_entry){ .gid.raw = { 0xfe, 0x80, [15] = context->device - devices }, .port_num = 1 };
	return 1;
}

int ibv_query_pkey(struct ibv_context *context, uint8_t port, int index, __be16 *into)
{
	*into = htobe16(pkey(index));
	return 0;
}

struct ibv_mr *ibv_reg_mr(struct ibv_pd *pd, void *address, size_t length, int access)
{
	FILE *count = fopen(file("registrations"), "a");
	fputc('.', count);
	fclose(count);
	return NEW(struct ibv_mr);
}

struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *context)
{
	struct ibv_comp_channel *channel = NEW(struct ibv_comp_channel);
	channel->fd = eventfd(0, EFD_CLOEXEC);
	return channel;
}

struct ibv_cq *ibv_create_cq(struct ibv_context *context, int entries, void *token, struct ibv_comp_channel *channel, int vector)
{
	struct queue *queue = NEW(struct queue);
	queue->cq.channel = channel;
	return &queue->cq;
}

int ibv_get_cq_event(struct ibv_comp_channel *channel, struct ibv_cq **cq, void **token)
{
	eventfd_t events;
	return eventfd_read(channel->fd, &events);
}

struct ibv_qp *ibv_create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *attributes)
{
	struct pair *pair = NEW(struct pair);
	pair->qp = (struct ibv_qp){ .context = pd->context, .send_cq = attributes->send_cq, .qp_num = 9 };
	return &pair->qp;
}

int ibv_modify_qp(struct ibv_qp *qp, struct ibv_qp_attr *attributes, int mask)
{
	struct pair *pair = (struct pair *)qp;
	if (mask & IBV_QP_PKEY_INDEX)
		pair->pkey_index = attributes->pkey_index;
	if (!(mask & IBV_QP_AV))
		return 0;
	pair->mtu = attributes->path_mtu;
	pair->hop_limit = attributes->ah_attr.grh.hop_limit;
	if (qp->context->device == &devices[2] && exists("unrouted"))
		return ETIMEDOUT;
	return attributes->ah_attr.is_global ? 0 : EINVAL;
}

struct ibv_pd *ibv_alloc_pd(struct ibv_context *context)
{
	struct ibv_pd *pd = NEW(struct ibv_pd);
	pd->context = context;
	return pd;
}

struct ibv_srq *ibv_create_srq(struct ibv_pd *pd, struct ibv_srq_init_attr *attributes) { return NEW(struct ibv_srq); }
void ibv_ack_cq_events(struct ibv_cq *cq, unsigned events) {}
int ibv_close_device(struct ibv_context *context) { return close(context->async_fd); }
int ibv_destroy_comp_channel(struct ibv_comp_channel *channel) { return close(channel->fd); }
int ibv_dealloc_pd(struct ibv_pd *pd) { return 0; }
int ibv_dereg_mr(struct ibv_mr *mr) { return 0; }
int ibv_destroy_cq(struct ibv_cq *cq) { return 0; }
int ibv_destroy_qp(struct ibv_qp *qp) { return 0; }
int ibv_destroy_srq(struct ibv_srq *srq) { return 0; }
