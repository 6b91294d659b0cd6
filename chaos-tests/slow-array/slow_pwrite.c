/* A slow disk array: preloaded into a target, it lets some writes to the medium wait before they are done. The data reaches the
 * medium only after the wait, as it may in an array that has queued it: so a write whose initiator is long gone can still
 * overwrite what came after it.
 *
 * SLOW_ARRAY_SEED        which writes wait, and for how long: the same seed gives the same series
 * SLOW_ARRAY_PER_100000  how many of 100000 writes wait
 * SLOW_ARRAY_MIN_MS, SLOW_ARRAY_MAX_MS   for how long
 * SLOW_ARRAY_CONTROL     optional: a file with `struct control`, through which a test delays, holds and counts all I/O
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

typedef ssize_t (*pwrite_function)(int, const void *, size_t, off64_t);

/* Both match lab/src/array/control.rs. */
enum operation { READ, WRITE, FLUSH, OPERATIONS };
struct control {
    _Atomic uint32_t latency_us;
    _Atomic uint32_t holds[OPERATIONS];
    _Atomic uint32_t held[OPERATIONS];
    _Atomic uint32_t busy_portal;
};

static struct control *control;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t state, share, shortest, longest;
static pwrite_function real;

/* A wrong setting would make an array that is not slow, and a test that proves nothing: the program ends instead. */
static uint64_t setting(const char *name)
{
    const char *text = getenv(name);
    char *end = NULL;
    uint64_t value = text ? strtoull(text, &end, 10) : 0;
    if (!text || *text == 0 || *end != 0) {
        fprintf(stderr, "slow array: %s is not set to a number\n", name);
        exit(2);
    }
    return value;
}

static struct control *map_control(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    void *mapped = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED || ftruncate(fd, sizeof *control) != 0) {
        perror("slow array: cannot map SLOW_ARRAY_CONTROL");
        exit(2);
    }
    close(fd);
    return mapped;
}

static void obey_control(enum operation operation)
{
    if (!control)
        return;
    if (control->holds[operation]) {
        control->held[operation]++;
        while (control->holds[operation])
            usleep(20000);
        control->held[operation]--;
    }
    if (control->latency_us)
        usleep(control->latency_us);
}

__attribute__((constructor)) static void start(void)
{
    const char *control_path = getenv("SLOW_ARRAY_CONTROL");
    control = control_path ? map_control(control_path) : NULL;
    state = setting("SLOW_ARRAY_SEED");
    share = setting("SLOW_ARRAY_PER_100000");
    shortest = setting("SLOW_ARRAY_MIN_MS");
    longest = setting("SLOW_ARRAY_MAX_MS");
    real = (pwrite_function)dlsym(RTLD_NEXT, "pwrite64");
    if (!real || longest < shortest) {
        fprintf(stderr, "slow array: no pwrite64, or SLOW_ARRAY_MAX_MS under SLOW_ARRAY_MIN_MS\n");
        exit(2);
    }
}

/* splitmix64 */
static uint64_t draw(void)
{
    uint64_t z = state += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return z ^ (z >> 31);
}

static void wait_or_not(void)
{
    pthread_mutex_lock(&lock);
    int slow = draw() % 100000 < share;
    uint64_t ms = slow ? shortest + draw() % (longest - shortest + 1) : 0;
    pthread_mutex_unlock(&lock);
    if (slow) {
        struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
        while (nanosleep(&time, &time) != 0)
            ;
    }
}

ssize_t pread64(int fd, void *data, size_t count, off64_t offset)
{
    obey_control(READ);
    return syscall(SYS_pread64, fd, data, count, offset);
}

int fdatasync(int fd)
{
    obey_control(FLUSH);
    return syscall(SYS_fdatasync, fd);
}

ssize_t pwrite64(int fd, const void *data, size_t count, off64_t offset)
{
    obey_control(WRITE);
    wait_or_not();
    return real(fd, data, count, offset);
}

ssize_t pwrite(int fd, const void *data, size_t count, off_t offset)
{
    return pwrite64(fd, data, count, offset);
}

/* tgt sends the header of each PDU with a call of its own. RFC 7143, 11.4. */
enum { HEADER = 48, SCSI_RESPONSE = 0x21, STATUS_AT = 3, GOOD = 0x00, BUSY = 0x08 };

static int must_be_busy(int fd, const unsigned char *data, size_t count)
{
    struct sockaddr_in own;
    socklen_t length = sizeof own;
    return control && control->busy_portal && count == HEADER && data[0] == SCSI_RESPONSE && data[STATUS_AT] == GOOD &&
           getsockname(fd, (struct sockaddr *)&own, &length) == 0 && own.sin_addr.s_addr == control->busy_portal;
}

/* istgt seeks and then writes. Whole blocks to a file that is not the log are for the medium. */
ssize_t write(int fd, const void *data, size_t count)
{
    unsigned char header[HEADER];
    if (must_be_busy(fd, data, count)) {
        data = memcpy(header, data, HEADER);
        header[STATUS_AT] = BUSY;
    }
    struct stat file;
    if (fd > STDERR_FILENO && count % 512 == 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode))
        wait_or_not();
    return syscall(SYS_write, fd, data, count);
}
