#include "client/hearsay.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/sweep/driver.h"

static hearsay_client* client;

static void check(hearsay_code code) {
    if (code == HEARSAY_OK) return;
    fprintf(stderr, "%s\n", hearsay_error_text(client));
    exit(1);
}

static const char* joined(char* text, const char* head, long number) {
    // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
    snprintf(text, WORD_SIZE, "%s%ld", head, number);
    return text;
}

static void ask_all(load* work) {
    hearsay_item item;
    for (long asked = 0, answered = 0; answered < work->count;) {
        for (; asked < work->count && asked - answered < IN_FLIGHT; ++asked) {
            number_payload(work, work->first + asked);
            check(hearsay_ask_one(client, NULL, 0, "request", work->payload, work->size, 0,
                                  HEARSAY_ASK_POST | HEARSAY_ASK_WAIT_FOR_RESPONDER, NULL));
        }
        check(hearsay_next(client, &item, -1));
        if (item.kind == HEARSAY_ANSWER && item.payload_size != work->size) abort();
        answered += item.kind == HEARSAY_ASKED;
    }
}

static void post_all(load* work) {
    const char* const to[] = {work->key};
    hearsay_post_options options = {.size = sizeof options, .more = 1};
    options.sealed = is(work, "sealed");
    options.to_count = options.sealed || is(work, "addressed");
    options.to = options.to_count > 0 ? to : NULL;
    const int has_headers = is(work, "headers");
    const int is_keyed = is(work, "keyed");
    char text[WORD_SIZE];
    for (long number = work->first; number < work->first + work->count; ++number) {
        number_payload(work, number);
        const char* const headers[] = {has_headers ? joined(text, "traceparent=", number) : NULL};
        if (has_headers) check(hearsay_set_headers(client, headers, 1));
        if (is_keyed) options.job_key = joined(text, "", number % IN_FLIGHT);
        check(hearsay_post_with(client, work->feature, work->payload, work->size, &options));
    }
    check(hearsay_flush(client, NULL));
}

static void set_all(load* work) {
    char key[WORD_SIZE];
    for (long index = 0; index < work->count; ++index) {
        number_payload(work, work->first + index);
        check(hearsay_set(client, joined(key, "set/", index), work->payload, NULL));
    }
}

void send_all(load* work) {
    client = hearsay_new();
    check(hearsay_connect(client, work->address));
    (is(work, "request") ? ask_all : is(work, "set") ? set_all : post_all)(work);
    hearsay_free(client);
}

static hearsay_code begin_receiving(const load* work) {
    const char* const topics[] = {is(work, "set") ? "set/*" : work->feature};
    const hearsay_group_options worker = {.limit = IN_FLIGHT};
    const hearsay_follow_options reader = {.name = "durable"};
    if (is(work, "set")) return hearsay_watch(client, topics, 1);
    if (is(work, "request")) return hearsay_answer(client, topics, 1);
    if (is(work, "durable")) return hearsay_follow(client, topics, 1, &reader);
    if (is(work, "group")) return hearsay_join_group(client, "group", topics, 1, &worker);
    if (is(work, "queue") || is(work, "keyed"))
        return hearsay_join_queue(client, work->feature, NULL, 0, &worker);
    return hearsay_subscribe(client, topics, 1);
}

void receive_all(load* work) {
    client = hearsay_new();
    check(hearsay_connect(client, work->address));
    check(begin_receiving(work));
    say_ready();
    const int is_worker = is(work, "group") || is(work, "queue") || is(work, "keyed");
    for (hearsay_item item; work->received < work->count;) {
        check(hearsay_next(client, &item, -1));
        note_payload(work, item.payload, item.payload_size);
        if (item.kind == HEARSAY_QUESTION)
            check(hearsay_post_reply(client, item.id, item.payload, item.payload_size,
                                     HEARSAY_STATUS_OK));
        if (item.kind == HEARSAY_MESSAGE && is_worker) check(hearsay_post_confirm(client, item.id));
    }
    if (is(work, "durable")) check(hearsay_confirm(client, NULL));
    hearsay_free(client);
}
