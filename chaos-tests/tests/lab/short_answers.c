/* Preloaded into iscsi-test-cu. istgt ends the connection when a command has room for more than 8 KiB of parameter data, and
 * the suite sends such a PERSISTENT RESERVE IN before its first test. This makes it ask for less.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdint.h>

#define MOST 8192

void *scsi_cdb_persistent_reserve_in(int action, uint16_t length)
{
    void *(*real)(int, uint16_t) = dlsym(RTLD_NEXT, __func__);
    return real(action, length < MOST ? length : MOST);
}
