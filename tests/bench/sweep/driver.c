/* The commands of ../asking/sweep.py in C, with hearsay.c or nats.c. Usage: driver ADDRESS */
#include "tests/bench/sweep/driver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DIGITS = 8 };

int is(const load* work, const char* feature) { return strcmp(work->feature, feature) == 0; }

void say_ready(void) {
    puts("ready");
    fflush(stdout);
}

const char* number_payload(load* work, long number) {
    static char text[DIGITS + 1];
    for (int at = DIGITS; at-- > 0; number /= 10)
        work->payload[at] = text[at] = (char)('0' + number % 10);
    return text;
}

void note_payload(load* work, const void* payload, size_t size) {
    if (size != work->size) return;
    long number = 0;
    for (int at = 0; at < DIGITS; ++at) number = 10 * number + ((const char*)payload)[at] - '0';
    if (number < work->first) return;
    ++work->received;
    work->sum += number;
}

int main(int count, char** words) {
    char role[WORD_SIZE];
    load work = {.address = words[count - 1]};
    // NOLINTNEXTLINE(cert-err34-c,clang-analyzer-security.insecureAPI.*): the benchmark writes them
    while (scanf("%79s %79s %ld %ld %zu %79s", role, work.feature, &work.first, &work.count,
                 &work.size, work.key) == 6) {
        work.payload = calloc(work.size + 1, 1);
        if (work.payload == NULL) return 1;
        for (size_t at = 0; at < work.size; ++at) work.payload[at] = 'x';
        work.sum = work.received = 0;
        (strcmp(role, "send") == 0 ? send_all : receive_all)(&work);
        free(work.payload);
        printf("%lld\n", work.sum);
        fflush(stdout);
    }
    return 0;
}
