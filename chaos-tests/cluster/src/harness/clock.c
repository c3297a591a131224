// Preloaded into a process to move its wall clock. clock.rs describes the file that CHAOS_CLOCK names.
// libfaketime would do the same, but deadlocks with jemalloc.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static volatile struct { int64_t wanted, used; } *offset;
static int (*original)(clockid_t, struct timespec *);

__attribute__((constructor)) static void map_offset(void) {
    int file = open(getenv("CHAOS_CLOCK"), O_RDWR);
    offset = mmap(NULL, sizeof *offset, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (offset == MAP_FAILED) abort();
    close(file);
    original = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t id, struct timespec *now) {
    // The allocator reads the time before constructors have run.
    if (!original) return syscall(SYS_clock_gettime, id, now);
    int result = original(id, now);
    if (result == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
        int64_t seconds = offset->wanted;
        now->tv_sec += seconds;
        if (offset->used != seconds) offset->used = seconds;
    }
    return result;
}
