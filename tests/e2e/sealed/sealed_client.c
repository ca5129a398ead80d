/* sealed_client SOCKET RECIPIENT TEXT: publishes TEXT sealed, asks it, and has it echoed by a run.
 * Prints what comes back; RECIPIENT includes this host. */
#include <hearsay.h>
#include <stdio.h>
#include <string.h>

static int publish(hearsay_client* client, const char* const* to, const char* text) {
    const char* const topics[] = {"c"};
    hearsay_item item;
    if (hearsay_subscribe(client, topics, 1) != HEARSAY_OK ||
        hearsay_publish_sealed(client, to, 1, "c", text, strlen(text), NULL, NULL) != HEARSAY_OK ||
        hearsay_next(client, &item, 20000) != HEARSAY_OK)
        return 0;
    printf("message sealed=%d %s\n", hearsay_is_sealed(client), (const char*)item.payload);
    return 1;
}

static int ask(hearsay_client* client, const char* const* to, const char* text) {
    const char* const topics[] = {"c"};
    hearsay_item item;
    if (hearsay_answer(client, topics, 1) != HEARSAY_OK ||
        hearsay_ask_sealed(client, to, 1, "c", text, strlen(text), 0, NULL) != HEARSAY_OK)
        return 0;
    while (hearsay_next(client, &item, 20000) == HEARSAY_OK) {
        if (item.kind == HEARSAY_ASKED) return 1;
        if (item.kind == HEARSAY_QUESTION) {
            printf("question sealed=%d\n", hearsay_is_sealed(client));
            if (hearsay_reply(client, item.id, item.payload, item.payload_size, 0) != HEARSAY_OK)
                return 0;
        } else if (item.kind == HEARSAY_ANSWER && strcmp(item.event, "ok") == 0) {
            printf("answer %s\n", (const char*)item.payload);
        }
    }
    return 0;
}

static int run(hearsay_client* client, const char* const* to, const char* text) {
    const char* const words[] = {"echo", text};
    const hearsay_run_options options = {.to = to, .to_count = 1};
    hearsay_run_host host;
    if (hearsay_run_sealed(client, words, 2, &options, NULL) != HEARSAY_OK) return 0;
    while (hearsay_run_next(client, &host, 60000) == HEARSAY_OK) {
        if (host.host == NULL) return 1;
        if (host.is_over) printf("run %s %s", host.status, host.output);
    }
    return 0;
}

int main(int argc, char** argv) {
    if (argc != 4) return 2;
    const char* const to[] = {argv[2]};
    hearsay_client* client = hearsay_new();
    const int is_done = hearsay_connect(client, argv[1]) == HEARSAY_OK &&
                        publish(client, to, argv[3]) && ask(client, to, argv[3]) &&
                        run(client, to, argv[3]);
    if (!is_done) printf("%s: %s\n", hearsay_error_code(client), hearsay_error_text(client));
    hearsay_free(client);
    return !is_done;
}
