/* A worker for hung_workers_test.py, which describes its jobs. */
#include <hearsay.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int main(int count, char** arguments) {
    const char* const topics[] = {"jobs/*"};
    const hearsay_group_options options = {.limit = 4, .timeout_ms = 2000, .attempts = 1};
    const int is_group = count > 1 && strcmp(arguments[1], "group") == 0;
    hearsay_client* const client = hearsay_new();
    hearsay_item item;
    if (hearsay_connect(client, NULL) != HEARSAY_OK ||
        (is_group ? hearsay_join_group(client, "work", topics, 1, &options)
                  : hearsay_join_queue(client, "work", NULL, 0, &options)) != HEARSAY_OK)
        return 1;
    while (hearsay_next(client, &item, -1) == HEARSAY_OK) {
        if (item.kind != HEARSAY_MESSAGE) continue;
        const char* const path = (const char*)item.payload;
        puts(path);
        fflush(stdout);
        if (strstr(path, ".drop") != NULL) continue;
        while (access(path, F_OK) != 0) usleep(20000);
        hearsay_confirm(client, item.id);
    }
    return 1;
}
