/* Uses every function, field and constant of hearsay.h against a daemon that is in a network.
 * What a release has compiled goes on compiling, linking and doing this. */
#include <hearsay.h>
#include <stdio.h>
#include <string.h>

#define DEMAND(claim)                                                                       \
    do {                                                                                    \
        if (!(claim)) {                                                                     \
            fprintf(stderr, "line %d: %s: %s (%s)\n", __LINE__, #claim,                     \
                    hearsay_error_text(client), hearsay_error_code(client));                \
            return 1;                                                                       \
        }                                                                                   \
    } while (0)

static int publish(hearsay_client* client, char* id) {
    const hearsay_publish_options options = {.lifetime_ms = 30000, .no_wait = 1};
    const hearsay_bytes payloads[] = {{"two", 3}, {"three", 5}};
    size_t accepted = 0;
    DEMAND(hearsay_publish(client, "compat", "one", 3, &options, id) == HEARSAY_OK);
    DEMAND(strlen(id) > 32 && strlen(id) < HEARSAY_MESSAGE_ID_SIZE);
    DEMAND(hearsay_publish_many(client, "compat", payloads, 2, NULL, &accepted) == HEARSAY_OK);
    DEMAND(accepted == 2);
    return 0;
}

static int look_at_message(hearsay_client* client, const hearsay_item* item) {
    DEMAND(item->kind == HEARSAY_MESSAGE && strcmp(item->event, "message") == 0);
    DEMAND(strstr(item->line, item->id) != NULL && strcmp(item->topic, "compat") == 0);
    DEMAND(strlen(item->publisher) > 32 && item->name != NULL && item->label != NULL);
    DEMAND(strlen(item->created) == 24 && item->epoch > 0 && item->seq > 0);
    DEMAND(item->lifetime >= 30 && item->hops == 0 && item->repeat == 0 && item->missed == 0);
    return 0;
}

static int listen_since(hearsay_client* client, const char* id) {
    const char* const topics[] = {"compat"};
    const hearsay_subscribe_options after = {.since_id = id, .since_ms = 0, .ordered = 1};
    hearsay_item item;
    DEMAND(hearsay_subscribe_with(client, topics, 1, &after) == HEARSAY_OK);
    DEMAND(hearsay_next(client, &item, 5000) == HEARSAY_OK);
    if (look_at_message(client, &item) != 0) return 1;
    DEMAND(item.payload_size == 3 && memcmp(item.payload, "two", 3) == 0);
    DEMAND(hearsay_next(client, &item, 5000) == HEARSAY_OK);
    DEMAND(item.payload_size == 5 && memcmp(item.payload, "three", 5) == 0);
    DEMAND(hearsay_next(client, &item, 0) == HEARSAY_TIMEOUT);
    DEMAND(hearsay_unsubscribe(client, NULL, 0) == HEARSAY_OK);
    return 0;
}

static int listen_to_all(hearsay_client* client) {
    const char* const topics[] = {"comp*", "other"};
    hearsay_item item;
    DEMAND(hearsay_subscribe(client, topics, 2) == HEARSAY_OK);
    DEMAND(hearsay_events(client, 1) == HEARSAY_OK);
    DEMAND(hearsay_publish(client, "other", "x", 1, NULL, NULL) == HEARSAY_OK);
    do {
        DEMAND(hearsay_next(client, &item, 5000) == HEARSAY_OK);
        DEMAND(item.kind != HEARSAY_LAGGED && item.kind != HEARSAY_GAP);
    } while (item.kind == HEARSAY_EVENT);
    DEMAND(strcmp(item.topic, "other") == 0);
    DEMAND(hearsay_events(client, 0) == HEARSAY_OK);
    return 0;
}

static int ask(hearsay_client* client) {
    const char* version = NULL;
    const char* reply = NULL;
    int api = 0;
    DEMAND(hearsay_version(client, &version, &api) == HEARSAY_OK);
    DEMAND(version[0] != '\0' && api == 1 && hearsay_library_version()[0] != '\0');
    DEMAND(hearsay_request(client, "{\"op\":\"network.show\"}", &reply) == HEARSAY_OK);
    DEMAND(strstr(reply, "\"network\":{\"name\":") != NULL);
    DEMAND(hearsay_request(client, "{\"op\":\"nonsense\"}", &reply) == HEARSAY_REFUSED);
    DEMAND(strcmp(hearsay_error_code(client), "unknown_op") == 0);
    DEMAND(hearsay_error_text(client)[0] != '\0');
    DEMAND(hearsay_publish(client, "", "x", 1, NULL, NULL) == HEARSAY_REFUSED);
    return 0;
}

int main(int count, char** words) {
    char id[HEARSAY_MESSAGE_ID_SIZE] = "";
    hearsay_client* const client = hearsay_new();
    if (client == NULL || count != 2) return 2;
    hearsay_set_timeout(client, 10000);
    DEMAND(hearsay_connect(client, "/nothing/here") == HEARSAY_NOT_RUNNING);
    DEMAND(hearsay_fd(client) == -1);
    DEMAND(hearsay_publish(client, "compat", "x", 1, NULL, NULL) == HEARSAY_CLOSED);
    DEMAND(hearsay_connect(client, words[1]) == HEARSAY_OK);
    DEMAND(strcmp(hearsay_socket_path(client), words[1]) == 0 && hearsay_fd(client) >= 0);
    if (ask(client) != 0 || publish(client, id) != 0 || listen_since(client, id) != 0) return 1;
    /* `since` belongs to the first patterns of a connection. */
    hearsay_close(client);
    DEMAND(hearsay_connect(client, words[1]) == HEARSAY_OK);
    if (listen_to_all(client) != 0) return 1;
    hearsay_free(client);
    puts(HEARSAY_DEFAULT_SOCKET);
    return 0;
}
