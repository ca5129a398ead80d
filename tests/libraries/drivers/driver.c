/* The commands of scenarios_test.py with the C library. */
#include <hearsay.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINE_SIZE = 4096 };

static hearsay_client* reader;
static char job[64]; /* the id of the last one */

static void interrupt(int number) {
    (void)number;
    hearsay_interrupt(reader);  // NOLINT(bugprone-signal-handler): it is made for that
}

static void report(hearsay_client* client, hearsay_code code) {
    if (code == HEARSAY_OK)
        puts("ok");
    else if (code == HEARSAY_REFUSED)
        printf("refused %s\n", hearsay_error_code(client));
    else
        printf("%s\n", code == HEARSAY_TIMEOUT ? "cancelled" : hearsay_error_text(client));
}

static const char* trace_of(const hearsay_client* client) {
    const char* const trace = hearsay_header(client, "traceparent");
    return trace != NULL ? trace : "-";
}

static void next(int is_job) {
    hearsay_item item;
    hearsay_code code;
    while ((code = hearsay_next(reader, &item, -1)) == HEARSAY_OK && item.kind != HEARSAY_MESSAGE) {
        const int is_loss = item.kind == HEARSAY_GAP || item.kind == HEARSAY_LAGGED;
        fprintf(stderr, "%s\n", is_loss ? "messages may be missing" : item.line);
    }
    if (code != HEARSAY_OK) {
        report(reader, code);
    } else if (is_job) {
        // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
        snprintf(job, sizeof job, "%s", item.id);
        printf("%s %d %d %s\n", item.topic, hearsay_attempt(reader), item.repeat, trace_of(reader));
    } else {
        printf("%s %zu\n", item.topic, item.payload_size);
    }
}

static void request(hearsay_client* client, const char* topic, const char* trace) {
    char text[LINE_SIZE];
    const char* const header = text;
    hearsay_item item = {.kind = HEARSAY_EVENT};
    // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
    snprintf(text, sizeof text, "traceparent=%s", trace);
    hearsay_code code = hearsay_set_headers(client, &header, 1);
    if (code == HEARSAY_OK) code = hearsay_ask_one(client, NULL, 0, topic, "", 0, 0, 0, NULL);
    while (code == HEARSAY_OK && item.kind != HEARSAY_ANSWER)
        code = hearsay_next(client, &item, -1);
    if (code != HEARSAY_OK)
        report(client, code);
    else
        printf("%.*s %s\n", (int)item.payload_size, (const char*)item.payload, trace_of(client));
}

int main(void) {
    hearsay_client* const client = hearsay_new();
    char line[LINE_SIZE];
    reader = hearsay_new();
    hearsay_set_reconnect(client, 1);
    if (hearsay_connect(client, NULL) != HEARSAY_OK || hearsay_connect(reader, NULL) != HEARSAY_OK)
        return 1;
    signal(SIGALRM, interrupt);
    while (fgets(line, sizeof line, stdin) != NULL) {
        const char* const verb = strtok(line, " \n");
        const char* const topic = strtok(NULL, " \n");
        const char* const word = strtok(NULL, " \n");
        if (strcmp(verb, "subscribe") == 0) {
            const hearsay_follow_options options = {.name = word, .by_hand = word != NULL};
            report(reader, hearsay_follow(reader, &topic, 1, &options));
        } else if (strcmp(verb, "publish") == 0) {
            const size_t size = strtoul(word, NULL, 10);
            void* const payload = calloc(size + 1, 1);
            report(client, hearsay_publish(client, topic, payload, size, NULL, NULL));
            free(payload);
        } else if (strcmp(verb, "confirm") == 0) {
            report(reader, hearsay_confirm(reader, NULL));
        } else if (strcmp(verb, "work") == 0 || strcmp(verb, "hurry") == 0) {
            const hearsay_group_options options = {
                .timeout_ms = strcmp(verb, "hurry") == 0 ? 100 : 0, .attempts = 2};
            report(reader, hearsay_join_group(reader, word, &topic, 1, &options));
        } else if (strcmp(verb, "done") == 0) {
            report(reader, hearsay_confirm(reader, job));
        } else if (strcmp(verb, "fail") == 0) {
            report(reader, hearsay_release(reader, job, 0, 1));
        } else if (strcmp(verb, "drain") == 0) {
            report(reader, hearsay_leave_group(reader));
        } else if (strcmp(verb, "request") == 0) {
            request(client, topic, word);
        } else {
            if (strcmp(verb, "cancel") == 0) ualarm(50000, 0);
            next(strcmp(verb, "job") == 0);
        }
        fflush(stdout);
    }
    hearsay_free(reader);
    hearsay_free(client);
    return 0;
}
