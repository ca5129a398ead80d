// Preloaded by mixed.py: the calendar is 2^29 seconds ahead, 17 years, and so beyond 2038.
#define _FILE_OFFSET_BITS 64
#define _TIME_BITS 64
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* time) {
#ifdef SYS_clock_gettime64
    if (syscall(SYS_clock_gettime64, clock, time) != 0) return -1;
#else
    if (syscall(SYS_clock_gettime, clock, time) != 0) return -1;
#endif
    if (clock == CLOCK_REALTIME) time->tv_sec += 1 << 29;
    return 0;
}
