// A library for LD_PRELOAD that puts the wall clock two years ahead.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>

int clock_gettime(clockid_t id, struct timespec *time) {
    static int (*next)(clockid_t, struct timespec *);
    if (!next) next = dlsym(RTLD_NEXT, "clock_gettime");

    int status = next(id, time);
    if (id == CLOCK_REALTIME) time->tv_sec += 730L * 86400;
    return status;
}
