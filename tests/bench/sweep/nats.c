#include <nats/nats.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/sweep/driver.h"

enum { WINDOW = 256, WAIT_MS = 60000 };

static void check(natsStatus status) {
    if (status == NATS_OK) return;
    fprintf(stderr, "%s\n", natsStatus_GetText(status));
    exit(1);
}

static int is_stored(const load* work) {
    return is(work, "durable") || is(work, "group") || is(work, "queue") || is(work, "keyed") ||
           is(work, "set");
}

static natsSubscription* subscribe(natsConnection* connection, const char* subject) {
    natsSubscription* subscription = NULL;
    check(natsConnection_SubscribeSync(&subscription, connection, subject));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    check(natsConnection_Flush(connection));
    return subscription;
}

static void await_reply(natsSubscription* replies) {
    natsMsg* reply = NULL;
    check(natsSubscription_NextMsg(&reply, replies, WAIT_MS));
    natsMsg_Destroy(reply);
}

static void publish_traced(natsConnection* connection, const load* work, const char* trace) {
    natsMsg* message = NULL;
    check(natsMsg_Create(&message, work->feature, NULL, work->payload, (int)work->size));
    check(natsMsgHeader_Set(message, "traceparent", trace));
    check(natsConnection_PublishMsg(connection, message));
    natsMsg_Destroy(message);
}

void send_all(load* work) {
    natsConnection* connection = NULL;
    check(natsConnection_ConnectTo(&connection, work->address));
    natsSubscription* const replies = subscribe(connection, "inbox");
    const int is_set = is(work, "set");
    const int has_headers = is(work, "headers");
    const long window = is_set ? 1 : is(work, "request") ? IN_FLIGHT : is_stored(work) ? WINDOW : 0;
    char subject[WORD_SIZE];
    long open = 0;
    for (long index = 0; index < work->count; ++index) {
        const char* const number = number_payload(work, work->first + index);
        // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
        if (is_set) snprintf(subject, sizeof subject, "set.%ld", index);
        if (has_headers)
            publish_traced(connection, work, number);
        else if (window == 0)
            check(
                natsConnection_Publish(connection, work->feature, work->payload, (int)work->size));
        else
            check(natsConnection_PublishRequest(connection, is_set ? subject : work->feature,
                                                "inbox", work->payload, (int)work->size));
        for (open += window > 0; open > 0 && open >= window; --open) await_reply(replies);
    }
    for (; open > 0; --open) await_reply(replies);
    check(natsConnection_Flush(connection));
    natsSubscription_Destroy(replies);
    natsConnection_Destroy(connection);
}

void receive_all(load* work) {
    natsConnection* connection = NULL;
    check(natsConnection_ConnectTo(&connection, work->address));
    char subject[2 * WORD_SIZE];
    // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
    snprintf(subject, sizeof subject, "%s%s", is_stored(work) ? "out." : "", work->feature);
    natsSubscription* const messages = subscribe(connection, subject);
    say_ready();
    const int echoes = is(work, "request");
    const int replies = echoes || (is_stored(work) && !is(work, "set"));
    while (work->received < work->count) {
        natsMsg* message = NULL;
        check(natsSubscription_NextMsg(&message, messages, WAIT_MS));
        const int size = natsMsg_GetDataLength(message);
        note_payload(work, natsMsg_GetData(message), (size_t)size);
        if (replies)
            check(natsConnection_Publish(connection, natsMsg_GetReply(message),
                                         natsMsg_GetData(message), echoes ? size : 0));
        natsMsg_Destroy(message);
    }
    check(natsConnection_Flush(connection));
    natsSubscription_Destroy(messages);
    natsConnection_Destroy(connection);
}
