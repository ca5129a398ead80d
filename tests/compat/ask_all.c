/* ask_all SOCKET: exits with 0 if all hosts answer "load", with 1 if not, with 2 on an error. */
#include <hearsay.h>
#include <string.h>

static int ask_all(hearsay_client* client, const char* path) {
    if (hearsay_connect(client, path) != HEARSAY_OK ||
        hearsay_ask(client, NULL, 0, "load", "", 0, 10000, NULL) != HEARSAY_OK)
        return 2;
    int has_failed = 0;
    hearsay_item item;
    while (hearsay_next(client, &item, 20000) == HEARSAY_OK) {
        if (item.kind == HEARSAY_ASKED) return has_failed || item.missed > 0;
        if (item.kind == HEARSAY_ANSWER && strcmp(item.event, "ok") != 0) has_failed = 1;
    }
    return 2;
}

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    hearsay_client* client = hearsay_new();
    const int code = ask_all(client, argv[1]);
    hearsay_free(client);
    return code;
}
