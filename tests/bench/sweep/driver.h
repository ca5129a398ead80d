/* What driver.c needs of a system. ../asking/sweep.py explains the features. */
#pragma once

#include <stddef.h>

enum { IN_FLIGHT = 64, WORD_SIZE = 80 };

typedef struct load {
    const char* address;
    char feature[WORD_SIZE];
    long first;
    long count;
    size_t size;
    char key[WORD_SIZE];
    char* payload; /* with a zero byte behind it */
    long received;
    long long sum;
} load;

void send_all(load* work);
/* It calls say_ready() once messages can come. */
void receive_all(load* work);

int is(const load* work, const char* feature);
void say_ready(void);
/* Makes `payload` the message with this number. Returns the number as text. */
const char* number_payload(load* work, long number);
void note_payload(load* work, const void* payload, size_t size);
