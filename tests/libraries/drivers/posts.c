/* The scenes of ../c_posts_test.py. Usage: posts SCENE; it prints what the library has said. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "hearsay.h"

static hearsay_client* client;

static void check(hearsay_code code) {
    if (code == HEARSAY_OK) return;
    puts(hearsay_error_text(client));
    exit(1);
}

static void post(const char* topic, const char* text, hearsay_post_options options) {
    options.size = sizeof options;
    options.more = 1;
    check(hearsay_post_with(client, topic, text, strlen(text), &options));
}

static void flush(void) {
    size_t failed = 0;
    const hearsay_code code = hearsay_flush(client, &failed);
    printf("%zu %s\n", failed, code == HEARSAY_OK ? "ok" : hearsay_error_code(client));
}

static void order(void) {
    const hearsay_post_options plain = {0};
    const char* const headers[] = {"a=b"};
    post("t", "1", plain);
    check(hearsay_set_headers(client, headers, 1));
    post("t", "2", plain);
    check(hearsay_set_headers(client, NULL, 0));
    check(hearsay_publish(client, "t", "3", 1, NULL, NULL));
    post("t", "4", plain);
    if (fork() == 0) {
        post("t", "5", plain);
        exit(0);
    }
    wait(NULL);
    post("t", "6", plain);
}

static void jobs(void) {
    for (int number = 0; number < 3; ++number) post("t", "", (hearsay_post_options){.delay_ms = 1});
    flush();
    for (int number = 0; number < 2; ++number)
        post(NULL, "", (hearsay_post_options){.queue = "q", .job_key = "k", .job_id = "once"});
    for (int number = 0; number < 5; ++number)
        post(NULL, "", (hearsay_post_options){.queue = "q", .job_key = "k"});
    flush();
}

static void print_until_end(const char* id) {
    hearsay_item item;
    do {
        check(hearsay_next(client, &item, -1));
        if (strcmp(item.id, id) != 0) puts("another id");
        printf("%s ", item.event);
        if (item.kind == HEARSAY_ANSWER)
            printf("%s %d ", hearsay_status_name(hearsay_status_code(client)),
                   hearsay_is_retryable(client));
    } while (item.kind != HEARSAY_ASKED);
    printf("%d\n", (int)item.missed);
    fflush(stdout);
}

static void questions(void) {
    const char* const topics[] = {"echo", "nobody", "silent", "silent"};
    char id[HEARSAY_MESSAGE_ID_SIZE];
    hearsay_set_reconnect(client, 1);
    for (int number = 0; number < 4; ++number) {
        check(
            hearsay_ask_one(client, NULL, 0, topics[number], "", 0, 3600000, HEARSAY_ASK_POST, id));
        if (number == 2) check(hearsay_cancel(client, id));
        print_until_end(id);
    }
}

/* The daemon is restarted while the job runs. */
static void confirmation(void) {
    hearsay_item job;
    hearsay_set_reconnect(client, 1);
    check(hearsay_join_queue(client, "q", NULL, 0, NULL));
    do check(hearsay_next(client, &job, -1));
    while (job.kind != HEARSAY_MESSAGE);
    puts("started");
    fflush(stdout);
    getchar();
    check(hearsay_post_confirm(client, job.id));
}

int main(int count, char** words) {
    const char* const scene = words[count - 1];
    client = hearsay_new();
    check(hearsay_connect(client, NULL));
    if (strcmp(scene, "order") == 0) order();
    if (strcmp(scene, "jobs") == 0) jobs();
    if (strcmp(scene, "questions") == 0) questions();
    if (strcmp(scene, "confirmation") == 0) confirmation();
    return 0;
}
