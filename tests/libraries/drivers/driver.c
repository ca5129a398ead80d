/* The commands of scenarios_test.py with the C library. */
#include <hearsay.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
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

/* ---- many open requests, and a responder */

// NOLINTBEGIN(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s

enum { SENT_MAX = 16384, HANDLERS_MAX = 64, WORD_SIZE = 32, TICK_MS = 2 };

typedef enum { OPEN, ANSWERED, RETRYABLE, FAILED, FORGOTTEN } Outcome;

static struct {
    char topic[WORD_SIZE];
    char id[HEARSAY_MESSAGE_ID_SIZE];
    Outcome outcome;
} sent[SENT_MAX];
static size_t sent_count;

static Outcome failure_of(const hearsay_client* client) {
    return hearsay_is_retryable(client) ? RETRYABLE : FAILED;
}

static hearsay_code send_requests(hearsay_client* client, const char* topic, const char* count,
                                  const char* timeout_ms) {
    hearsay_set_cancel_on_close(client, 1);
    for (size_t left = strtoul(count, NULL, 10); left > 0; --left, ++sent_count) {
        if (sent_count == SENT_MAX) return HEARSAY_BAD_ARGUMENT;
        snprintf(sent[sent_count].topic, WORD_SIZE, "%s", topic);
        if (hearsay_ask_one(client, NULL, 0, topic, "", 0, strtoul(timeout_ms, NULL, 10), 0,
                            sent[sent_count].id) != HEARSAY_OK)
            sent[sent_count].outcome = failure_of(client);
    }
    return HEARSAY_OK;
}

static void receive_answer(hearsay_client* client) {
    hearsay_item item;
    if (hearsay_next(client, &item, -1) != HEARSAY_OK) abort();
    for (size_t i = 0; i < sent_count; ++i) {
        if (sent[i].outcome != OPEN || strcmp(sent[i].id, item.id) != 0) continue;
        sent[i].outcome = strcmp(item.event, "ok") == 0 ? ANSWERED : failure_of(client);
        return;
    }
}

static void collect(hearsay_client* client, const char* topic) {
    int counts[FORGOTTEN + 1] = {0};
    for (size_t i = 0; i < sent_count; ++i) {
        if (strcmp(sent[i].topic, topic) != 0) continue;
        while (sent[i].outcome == OPEN) receive_answer(client);
        ++counts[sent[i].outcome];
        sent[i].outcome = FORGOTTEN;
    }
    printf("%d %d %d\n", counts[ANSWERED], counts[RETRYABLE], counts[FAILED]);
}

static hearsay_code abandon(hearsay_client* client, const char* topic) {
    hearsay_code code = HEARSAY_OK;
    for (size_t i = 0; i < sent_count && code == HEARSAY_OK; ++i) {
        if (strcmp(sent[i].topic, topic) != 0) continue;
        code = hearsay_cancel(client, sent[i].id);
        sent[i].outcome = FORGOTTEN;
    }
    return code;
}

static void call(hearsay_client* client, const char* topic, const char* timeout_ms) {
    const hearsay_call_options options = {
        .size = sizeof options, .flags = strtok(NULL, " \n") ? HEARSAY_ASK_WAIT_FOR_RESPONDER : 0};
    hearsay_result* const result =
        hearsay_call(client, topic, "", 0, (int)strtol(timeout_ms, NULL, 10), &options);
    const int has_answer = result->code == HEARSAY_OK || strcmp(result->error_code, "error") == 0;
    const char* why = "-";
    const char* leak = "";
    for (size_t i = 0; i < result->header_count; ++i) {
        if (strcmp(result->headers[i].name, "why") == 0) why = result->headers[i].value;
        if (strcmp(result->headers[i].name, "grpc-status") == 0) leak = " leaked";
    }
    printf("%d %s %s%s\n", result->status_code,
           has_answer && result->payload_size > 0 ? result->payload : "-", why, leak);
    hearsay_free_result(result);
}

static void insist(hearsay_client* client, const char* topic) {
    const hearsay_call_options options = {.size = sizeof options,
                                          .flags = HEARSAY_ASK_WAIT_FOR_RESPONDER};
    for (int is_over = 0; !is_over;) {
        hearsay_result* const result = hearsay_call(client, topic, "", 0, 60000, &options);
        is_over = result->code != HEARSAY_OK || strcmp(result->payload, "stop") == 0;
        if (is_over) puts(result->code == HEARSAY_OK ? "ok" : result->payload);
        hearsay_free_result(result);
    }
}

static void fail_as_told(hearsay_client* client, const char* question, long status) {
    const char* const header = "why=told";
    hearsay_set_headers(client, &header, 1);
    if (status == 0)
        hearsay_reply(client, question, "as told", 7, 1);
    else
        hearsay_reply_with_status(client, question, "as told", 7, (hearsay_status)status);
}

static void name_caller(hearsay_client* client, const char* question) {
    char text[LINE_SIZE];
    int size = sprintf(text, "%.64s%s", hearsay_user(client), hearsay_role(client, 0) ? "" : " -");
    for (size_t i = 0; hearsay_role(client, i) != NULL; ++i)
        size += sprintf(text + size, "%c%.64s", i == 0 ? ' ' : ',', hearsay_role(client, i));
    hearsay_reply(client, question, text, (size_t)size, 0);
}

static int has_called(hearsay_client* client, const char* topic) {
    hearsay_result* const result = hearsay_call(client, topic, "", 0, 60000, NULL);
    const int is_ok = result->code == HEARSAY_OK;
    if (!is_ok) fprintf(stderr, "%s: %s\n", topic, result->payload);
    hearsay_free_result(result);
    return is_ok;
}

static void nest(hearsay_client* client, const char* question) {
    const int is_done = has_called(client, "gate") && has_called(client, "backend") &&
                        hearsay_publish(client, "t/nested", "", 0, NULL, NULL) == HEARSAY_OK &&
                        hearsay_enqueue(client, "q", NULL, "", 0, NULL, NULL) == HEARSAY_OK;
    const char* const text = is_done ? "done" : hearsay_error_text(client);
    hearsay_reply(client, question, text, strlen(text), !is_done);
}

/* The responder is an event loop in one thread. A handler waits for a time, for its cancellation,
 * or for the answer to a request of its own. */
typedef struct {
    char question[HEARSAY_MESSAGE_ID_SIZE];
    char asked[HEARSAY_MESSAGE_ID_SIZE];
    long long wake_ms; /* 0: it does not sleep */
} Handler;

static Handler handlers[HANDLERS_MAX];
static size_t handler_count;
static pthread_t responder;
static atomic_int is_leaving;

static long long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static void begin_handler(hearsay_client* client, const hearsay_item* item) {
    char text[WORD_SIZE];
    if (handler_count == HANDLERS_MAX) abort();
    Handler* const handler = &handlers[handler_count++];
    *handler = (Handler){.wake_ms = 0};
    snprintf(handler->question, sizeof handler->question, "%s", item->id);
    snprintf(text, sizeof text, "%.*s", (int)item->payload_size, (const char*)item->payload);
    if (strncmp(text, "sleep ", 6) == 0) {
        handler->wake_ms = now_ms() + strtol(text + 6, NULL, 10);
    } else if (text[0] == '\0') {
        handler->wake_ms = now_ms();
    } else if (strncmp(text, "ask ", 4) == 0) {
        hearsay_ask_one(client, NULL, 0, text + 4, "", 0, 0, 0, handler->asked);
    } else if (strncmp(text, "relay ", 6) == 0) {
        hearsay_ask_one(client, NULL, 0, text + 6, "", 0, hearsay_time_left(client, item->id), 0,
                        handler->asked);
    } else if (strncmp(text, "fail ", 5) == 0) {
        fail_as_told(client, item->id, strtol(text + 5, NULL, 10));
        --handler_count;
    } else if (strcmp(text, "who") == 0 || strcmp(text, "nest") == 0) {
        (text[0] == 'w' ? name_caller : nest)(client, item->id);
        --handler_count;
    } else if (strcmp(text, "deadline") == 0) {
        snprintf(text, sizeof text, "%.2f", hearsay_time_left(client, item->id) / 1000.0);
        hearsay_reply(client, item->id, text, strlen(text), 0);
        --handler_count;
    }
}

/* `answer` is NULL unless one has just come. */
static void end_handlers(hearsay_client* client, const hearsay_item* answer) {
    for (size_t i = handler_count; i-- > 0;) {
        const Handler* const handler = &handlers[i];
        if (handler->asked[0] != '\0') {
            if (answer == NULL || strcmp(answer->id, handler->asked) != 0) continue;
            hearsay_reply(client, handler->question, answer->payload, answer->payload_size,
                          strcmp(answer->event, "ok") != 0);
        } else {
            if (handler->wake_ms != 0 ? now_ms() < handler->wake_ms
                                      : hearsay_time_left(client, handler->question) > 0)
                continue;
            hearsay_reply(client, handler->question, "done", 4, 0);
        }
        handlers[i] = handlers[--handler_count];
    }
}

static void* respond(void* client) {
    int has_left = 0;
    while (1) {
        hearsay_item item;
        if (is_leaving && !has_left) has_left = hearsay_answer(client, NULL, 0) == HEARSAY_OK;
        const hearsay_code code = hearsay_next(client, &item, TICK_MS);
        if (code != HEARSAY_OK && code != HEARSAY_TIMEOUT) return NULL;
        if (code == HEARSAY_TIMEOUT && has_left && handler_count == 0) return NULL;
        if (code == HEARSAY_OK && item.kind == HEARSAY_QUESTION) begin_handler(client, &item);
        end_handlers(client, code == HEARSAY_OK && item.kind == HEARSAY_ANSWER ? &item : NULL);
    }
}

static hearsay_code answer(hearsay_client* client, const char* topic, const char* limit) {
    const hearsay_code code = hearsay_answer_limited(client, &topic, 1, strtoul(limit, NULL, 10));
    if (code != HEARSAY_OK) return code;
    return pthread_create(&responder, NULL, respond, client) == 0 ? HEARSAY_OK : HEARSAY_SYSTEM;
}

static hearsay_code leave(void) {
    is_leaving = 1;
    return pthread_join(responder, NULL) == 0 ? HEARSAY_OK : HEARSAY_SYSTEM;
}

/* ---- durable queues and values */

static hearsay_code enqueue(hearsay_client* client, const char* topic, const char* delay_ms) {
    const char* const id = strtok(NULL, " \n");
    const hearsay_job_options options = {.size = sizeof options,
                                         .delay_ms = strtoul(delay_ms, NULL, 10),
                                         .job_id = strcmp(id, "-") == 0 ? NULL : id,
                                         .copies = strtoul(strtok(NULL, " \n"), NULL, 10)};
    return hearsay_publish_job(client, topic, "", 0, &options, NULL);
}

/* Prints the text behind each `start` in a reply, up to the end of that JSON value. */
static void print_all(const char* reply, const char* start) {
    int count = 0;
    while ((reply = strstr(reply, start)) != NULL) {
        reply += strlen(start);
        printf("%s%.*s", count++ > 0 ? " " : "", (int)strcspn(reply, "\",}"), reply);
    }
    puts(count > 0 ? "" : "-");
}

/* The library has hearsay_request() for these operations. `shown` is NULL for a plain `ok`. */
static void manage(hearsay_client* client, const char* op, const char* queue, const char* key,
                   const char* item, const char* shown) {
    char request[LINE_SIZE];
    const char* reply = NULL;
    int size = snprintf(request, sizeof request, "{\"op\":\"%s\"", op);
    if (queue != NULL) size += sprintf(request + size, ",\"queue\":\"%.64s\"", queue);
    if (key != NULL) size += sprintf(request + size, ",\"%s\":[\"%.255s\"]", key, item);
    sprintf(request + size, "}");
    const hearsay_code code = hearsay_request(client, request, &reply);
    if (code != HEARSAY_OK || shown == NULL)
        report(client, code);
    else
        print_all(reply, shown);
}

static void revoke_first(hearsay_client* client, const char* queue) {
    char text[LINE_SIZE];
    const char* reply = NULL;
    snprintf(text, sizeof text, "{\"op\":\"queue.jobs\",\"queue\":\"%s\"}", queue);
    if (hearsay_request(client, text, &reply) != HEARSAY_OK) abort();
    if (sscanf(strstr(reply, "\"jobs\""), "\"jobs\":[{\"id\":\"%63[^\"]", text) != 1) abort();
    manage(client, "queue.cancel", queue, "messages", text, "\"count\":");
}

static hearsay_code join(const char* queue, const char* grace_ms) {
    const hearsay_queue_options options = {.size = sizeof options,
                                           .grace_ms = grace_ms ? strtoul(grace_ms, NULL, 10) : 0,
                                           .cut_off_wait_ms = grace_ms ? HEARSAY_FOREVER : 0};
    hearsay_set_timeout(reader, 60000); /* a busy machine restarts slowly */
    return hearsay_join_queue_with(reader, queue, NULL, 0, &options);
}

static void put(hearsay_client* client, const char* queue, const char* topic) {
    const hearsay_job_options options = {.size = sizeof options, .job_id = topic};
    const hearsay_code code = hearsay_enqueue(client, queue, topic, "", 0, &options, NULL);
    if (code == HEARSAY_OK && hearsay_is_duplicate(client))
        puts("duplicate");
    else
        report(client, code);
}

/* 0: it is no such command. */
static int obey_leases(hearsay_client* client, const char* verb, const char* first,
                       const char* second) {
    if (strcmp(verb, "join") == 0) {
        report(reader, join(first, second));
    } else if (strcmp(verb, "doom") == 0) {
        report(reader, hearsay_fail_job_permanently(reader, job, "as told"));
    } else if (strcmp(verb, "overdue") == 0) {
        while (hearsay_is_job_cancelled(reader, job) == 0) usleep(10000);
        report(reader, hearsay_release(reader, job, 0, 0));
    } else if (strcmp(verb, "state") == 0) {
        puts(hearsay_extend(reader, job) == HEARSAY_OK ? "running" : "cancelled");
    } else if (strcmp(verb, "put") == 0) {
        put(client, first, second);
    } else if (strcmp(verb, "retryable") == 0) {
        printf("%d\n", hearsay_publish(client, first, "", 0, NULL, NULL) != HEARSAY_OK &&
                           hearsay_is_retryable(client));
    } else {
        return 0;
    }
    return 1;
}

// NOLINTEND(clang-analyzer-security.insecureAPI.*)

static void watch(const char* pattern) {
    hearsay_set_reconnect(reader, 1);
    report(reader, hearsay_watch(reader, &pattern, 1));
}

static void print_change(void) {
    hearsay_item item = {.kind = HEARSAY_EVENT};
    while (item.kind != HEARSAY_VALUE)
        if (hearsay_next(reader, &item, -1) != HEARSAY_OK) abort();
    if (item.payload == NULL)
        puts("-");
    else
        printf("%.*s\n", (int)item.payload_size, (const char*)item.payload);
}

static void print_value(hearsay_client* client, const char* key) {
    const char* value = NULL;
    const hearsay_code code = hearsay_get(client, key, &value);
    if (code == HEARSAY_OK)
        puts(value == NULL ? "-" : value);
    else
        report(client, code);
}

static void spawn(void) {
    const pid_t child = fork();
    if (child == 0) _exit((int)sleep(60));
    printf("%d\n", child);
}

/* 0: it is no such command. */
static int obey_queues_and_values(hearsay_client* client, const char* verb, const char* first,
                                  const char* second) {
    const hearsay_set_options held = {.while_connected = 1};
    if (strcmp(verb, "queue") == 0)
        report(reader, hearsay_join_queue(reader, second, &first, 1, NULL));
    else if (strcmp(verb, "limit") == 0)
        report(reader, hearsay_set_job_limit(reader, strtoul(first, NULL, 10)));
    else if (strcmp(verb, "enqueue") == 0)
        report(client, enqueue(client, first, second));
    else if (strcmp(verb, "create") == 0)
        manage(client, "queue.create", first, "topics", second, NULL);
    else if (strcmp(verb, "delete") == 0)
        manage(client, "queue.delete", first, NULL, NULL, NULL);
    else if (strcmp(verb, "retry") == 0)
        manage(client, "queue.retry", first, NULL, NULL, "\"count\":");
    else if (strcmp(verb, "purge") == 0)
        manage(client, "queue.purge", first, NULL, NULL, "\"count\":");
    else if (strcmp(verb, "jobs") == 0)
        manage(client, "queue.jobs", first, NULL, NULL, "\"topic\":\"");
    else if (strcmp(verb, "queues") == 0)
        manage(client, "queues", NULL, NULL, NULL, "\"name\":\"");
    else if (strcmp(verb, "get") == 0)
        print_value(client, first);
    else if (strcmp(verb, "revoke") == 0)
        revoke_first(client, first);
    else if (strcmp(verb, "hold") == 0)
        report(client, hearsay_set(client, first, second, &held));
    else if (strcmp(verb, "watch") == 0)
        watch(first);
    else if (strcmp(verb, "change") == 0)
        print_change();
    else if (strcmp(verb, "spawn") == 0)
        spawn();
    else
        return obey_leases(client, verb, first, second);
    return 1;
}

static hearsay_code pour(hearsay_client* client, const char* pattern, int count, int size) {
    char topic[LINE_SIZE];
    char* const payload = malloc((size_t)size + 16);
    // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
    snprintf(topic, sizeof topic, "%s", pattern);
    char* const sign = strchr(topic, '#');
    hearsay_code code = HEARSAY_OK;
    for (int number = 0; number < count && code == HEARSAY_OK; ++number) {
        // NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.*): glibc has no snprintf_s
        const int length = snprintf(payload, (size_t)size + 16, "%-*d", size, number);
        if (sign != NULL) *sign = (char)('0' + number % 3);
        code = hearsay_post(client, topic, payload, (size_t)length, NULL);
    }
    free(payload);
    return code;
}

static void flush(hearsay_client* client) {
    size_t failed = 0;
    const hearsay_code code = hearsay_flush(client, &failed);
    if (failed == 0)
        report(client, code);
    else
        printf("failed %zu %s\n", failed,
               code == HEARSAY_REFUSED ? hearsay_error_code(client) : "disconnected");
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
        } else if (strcmp(verb, "pour") == 0) {
            const int size = (int)strtol(strtok(NULL, " \n"), NULL, 10);
            report(client, pour(client, topic, (int)strtol(word, NULL, 10), size));
        } else if (strcmp(verb, "flush") == 0 || strcmp(verb, "close") == 0) {
            flush(client);
        } else if (strcmp(verb, "confirm") == 0) {
            report(reader, hearsay_confirm(reader, NULL));
        } else if (strcmp(verb, "work") == 0 || strcmp(verb, "hurry") == 0) {
            const hearsay_group_options options = {
                .timeout_ms = strcmp(verb, "hurry") == 0 ? 100 : 0, .attempts = 2};
            report(reader, hearsay_join_group(reader, word, &topic, 1, &options));
        } else if (strcmp(verb, "done") == 0) {
            report(reader, hearsay_confirm(reader, job));
        } else if (strcmp(verb, "fail") == 0) {
            report(reader, hearsay_fail_job(reader, job, 0, "as told"));
        } else if (strcmp(verb, "drain") == 0 || strcmp(verb, "wind") == 0) {
            report(reader, hearsay_leave_group(reader));
        } else if (strcmp(verb, "request") == 0) {
            request(client, topic, word);
        } else if (strcmp(verb, "call") == 0) {
            call(client, topic, word);
        } else if (strcmp(verb, "insist") == 0) {
            insist(client, topic);
        } else if (strcmp(verb, "send") == 0) {
            report(client, send_requests(client, topic, word, strtok(NULL, " \n")));
        } else if (strcmp(verb, "collect") == 0) {
            collect(client, topic);
        } else if (strcmp(verb, "abandon") == 0) {
            report(client, abandon(client, topic));
        } else if (strcmp(verb, "answer") == 0) {
            report(reader, answer(reader, topic, word));
        } else if (strcmp(verb, "leave") == 0) {
            report(reader, leave());
        } else if (!obey_queues_and_values(client, verb, topic, word)) {
            if (strcmp(verb, "cancel") == 0) ualarm(50000, 0);
            next(strcmp(verb, "job") == 0);
        }
        fflush(stdout);
    }
    hearsay_free(reader);
    hearsay_free(client);
    return 0;
}
