/* The commands of scenarios_test.py with the C library. */
#include <hearsay.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static hearsay_client* reader;

static void interrupt(int number) {
    (void)number;
    hearsay_interrupt(reader);
}

static void report(hearsay_client* client, hearsay_code code) {
    if (code == HEARSAY_OK)
        puts("ok");
    else if (code == HEARSAY_REFUSED)
        printf("refused %s\n", hearsay_error_code(client));
    else
        printf("%s\n", code == HEARSAY_TIMEOUT ? "cancelled" : hearsay_error_text(client));
}

static void next(void) {
    hearsay_item item;
    hearsay_code code;
    while ((code = hearsay_next(reader, &item, -1)) == HEARSAY_OK && item.kind != HEARSAY_MESSAGE)
        if (item.kind == HEARSAY_GAP || item.kind == HEARSAY_LAGGED)
            fputs("messages may be missing\n", stderr);
    if (code != HEARSAY_OK)
        report(reader, code);
    else
        printf("%s %zu\n", item.topic, item.payload_size);
}

int main(void) {
    hearsay_client* const client = hearsay_new();
    char line[256];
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
        } else {
            if (strcmp(verb, "cancel") == 0) ualarm(50000, 0);
            next();
        }
        fflush(stdout);
    }
    hearsay_free(reader);
    hearsay_free(client);
    return 0;
}
