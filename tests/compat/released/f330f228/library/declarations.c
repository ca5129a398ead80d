/* Made from the hearsay.h of a release: its functions declared again, and its constants, sizes and
 * offsets as numbers. A program that was compiled with that header relies on each of them: the
 * library writes into a hearsay_item and reads options that the program has laid out. */
#include <hearsay.h>

#define PROMISED(claim) _Static_assert(claim, "promised by a release: " #claim)

const char* hearsay_library_version(void);
hearsay_client* hearsay_new(void);
void hearsay_free(hearsay_client* handle);
void hearsay_set_timeout(hearsay_client* handle, int timeout_ms);
hearsay_code hearsay_connect(hearsay_client* handle, const char* path);
void hearsay_close(hearsay_client* handle);
void hearsay_set_reconnect(hearsay_client* handle, int on);
hearsay_code hearsay_set_program_name(hearsay_client* handle, const char* name);
const char* hearsay_socket_path(const hearsay_client* handle);
int hearsay_fd(const hearsay_client* handle);
const char* hearsay_error_text(const hearsay_client* handle);
const char* hearsay_error_code(const hearsay_client* handle);
int hearsay_is_retryable(const hearsay_client* handle);
const char* hearsay_warnings(const hearsay_client* handle);
hearsay_code hearsay_version(hearsay_client* handle, const char** version, int* api);
hearsay_code hearsay_request(hearsay_client* handle, const char* request, const char** reply);
hearsay_code hearsay_publish(hearsay_client* handle, const char* topic, const void* payload, size_t
    size, const hearsay_publish_options* options, char* message_id);
hearsay_code hearsay_publish_many(hearsay_client* handle, const char* topic, const hearsay_bytes*
    payloads, size_t count, const hearsay_publish_options* options, size_t* accepted);
hearsay_code hearsay_post(hearsay_client* handle, const char* topic, const void* payload, size_t
    size, const hearsay_publish_options* options);
hearsay_code hearsay_flush(hearsay_client* handle, size_t* failed);
hearsay_code hearsay_publish_job(hearsay_client* handle, const char* topic, const void* payload,
    size_t size, const hearsay_job_options* options, char* message_id);
hearsay_code hearsay_publish_jobs(hearsay_client* handle, const char* topic, const hearsay_bytes*
    payloads, size_t count, const hearsay_job_options* options, size_t* accepted);
hearsay_code hearsay_enqueue(hearsay_client* handle, const char* queue, const char* topic, const
    void* payload, size_t size, const hearsay_job_options* options, char* message_id);
hearsay_code hearsay_enqueue_many(hearsay_client* handle, const char* queue, const char* topic,
    const hearsay_bytes* payloads, size_t count, const hearsay_job_options* options, size_t*
    accepted);
hearsay_code hearsay_enqueue_keyed(hearsay_client* handle, const char* queue, const char* topic,
    const char* job_key, const void* payload, size_t size, const hearsay_job_options* options, char*
    message_id);
hearsay_code hearsay_enqueue_keyed_many(hearsay_client* handle, const char* queue, const char*
    topic, const char* job_key, const hearsay_bytes* payloads, size_t count, const
    hearsay_job_options* options, size_t* accepted);
int hearsay_copies(const hearsay_client* handle);
int hearsay_is_duplicate(const hearsay_client* handle);
const char* hearsay_slowed(const hearsay_client* handle);
hearsay_code hearsay_publish_to(hearsay_client* handle, const char* const* to, size_t count, const
    char* topic, const void* payload, size_t size, const hearsay_publish_options* options, char*
    message_id);
size_t hearsay_reached(const hearsay_client* handle, const char** too_old);
hearsay_code hearsay_set_headers(hearsay_client* handle, const char* const* headers, size_t count);
const char* hearsay_header(const hearsay_client* handle, const char* name);
const char* hearsay_headers(const hearsay_client* handle);
const char* hearsay_away(const hearsay_client* handle);
hearsay_code hearsay_kept(hearsay_client* handle, const char* const* topics, size_t count, const
    char** list);
hearsay_code hearsay_withdraw(hearsay_client* handle, const char* message_id);
hearsay_code hearsay_ask(hearsay_client* handle, const char* const* to, size_t count, const char*
    topic, const void* payload, size_t size, uint32_t timeout_ms, char* question_id);
hearsay_code hearsay_ask_one(hearsay_client* handle, const char* const* to, size_t count, const
    char* topic, const void* payload, size_t size, uint32_t timeout_ms, unsigned flags, char*
    question_id);
hearsay_code hearsay_cancel(hearsay_client* handle, const char* question_id);
void hearsay_set_cancel_on_close(hearsay_client* handle, int on);
hearsay_code hearsay_answer(hearsay_client* handle, const char* const* topics, size_t count);
hearsay_code hearsay_answer_limited(hearsay_client* handle, const char* const* topics, size_t count,
    uint32_t limit);
int hearsay_time_left(hearsay_client* handle, const char* question_id);
hearsay_code hearsay_reply(hearsay_client* handle, const char* question_id, const void* payload,
    size_t size, int failed);
hearsay_code hearsay_publish_sealed(hearsay_client* handle, const char* const* to, size_t count,
    const char* topic, const void* payload, size_t size, const hearsay_publish_options* options,
    char* message_id);
hearsay_code hearsay_ask_sealed(hearsay_client* handle, const char* const* to, size_t count, const
    char* topic, const void* payload, size_t size, uint32_t timeout_ms, char* question_id);
int hearsay_is_sealed(const hearsay_client* handle);
const char* hearsay_user(const hearsay_client* handle);
int hearsay_is_out_of_order(const hearsay_client* handle);
hearsay_code hearsay_run(hearsay_client* handle, const char* const* words, size_t count, const
    hearsay_run_options* options, char* run_id);
hearsay_code hearsay_run_results(hearsay_client* handle, const char* run_id, const
    hearsay_run_options* options);
hearsay_code hearsay_run_sealed(hearsay_client* handle, const char* const* words, size_t count,
    const hearsay_run_options* options, char* run_id);
hearsay_code hearsay_run_results_sealed(hearsay_client* handle, const char* run_id, const
    hearsay_run_options* options);
hearsay_code hearsay_run_next(hearsay_client* handle, hearsay_run_host* host, int wait_ms);
const char* hearsay_run_details(const hearsay_client* handle);
hearsay_code hearsay_run_stop(hearsay_client* handle);
hearsay_code hearsay_run_planned(hearsay_client* handle, const char* const* words, size_t count,
    const hearsay_run_plan* plan, char* run_id);
hearsay_code hearsay_run_with_files(hearsay_client* handle, const char* const* words, size_t count,
    const hearsay_run_plan* plan, const char* const* files, size_t file_count, char* run_id);
hearsay_code hearsay_set(hearsay_client* handle, const char* key, const char* value, const
    hearsay_set_options* options);
hearsay_code hearsay_unset(hearsay_client* handle, const char* key);
hearsay_code hearsay_get(hearsay_client* handle, const char* key, const char** value);
hearsay_code hearsay_watch(hearsay_client* handle, const char* const* keys, size_t count);
hearsay_code hearsay_subscribe(hearsay_client* handle, const char* const* topics, size_t count);
hearsay_code hearsay_subscribe_with(hearsay_client* handle, const char* const* topics, size_t count,
    const hearsay_subscribe_options* options);
hearsay_code hearsay_follow(hearsay_client* handle, const char* const* topics, size_t count, const
    hearsay_follow_options* options);
hearsay_code hearsay_confirm(hearsay_client* handle, const char* message_id);
hearsay_code hearsay_join_group(hearsay_client* handle, const char* group, const char* const*
    topics, size_t count, const hearsay_group_options* options);
hearsay_code hearsay_join_queue(hearsay_client* handle, const char* queue, const char* const*
    topics, size_t count, const hearsay_group_options* options);
hearsay_code hearsay_join_queue_with(hearsay_client* handle, const char* queue, const char* const*
    topics, size_t count, const hearsay_queue_options* options);
int hearsay_is_job_cancelled(hearsay_client* handle, const char* job_id);
hearsay_code hearsay_set_job_limit(hearsay_client* handle, uint32_t limit);
hearsay_code hearsay_release(hearsay_client* handle, const char* job_id, uint32_t delay_ms, int
    failed);
hearsay_code hearsay_fail_job(hearsay_client* handle, const char* job_id, uint32_t delay_ms, const
    char* error);
hearsay_code hearsay_fail_job_permanently(hearsay_client* handle, const char* job_id, const char*
    error);
hearsay_code hearsay_extend(hearsay_client* handle, const char* job_id);
hearsay_code hearsay_leave_group(hearsay_client* handle);
int hearsay_attempt(const hearsay_client* handle);
const char* hearsay_uncovered(const hearsay_client* handle);
hearsay_code hearsay_unsubscribe(hearsay_client* handle, const char* const* topics, size_t count);
hearsay_code hearsay_events(hearsay_client* handle, int on);
hearsay_code hearsay_next(hearsay_client* handle, hearsay_item* item, int wait_ms);
void hearsay_interrupt(hearsay_client* handle);

PROMISED(HEARSAY_OK == 0);
PROMISED(HEARSAY_REFUSED == 1);
PROMISED(HEARSAY_BAD_ARGUMENT == 2);
PROMISED(HEARSAY_NOT_RUNNING == 3);
PROMISED(HEARSAY_NO_PERMISSION == 4);
PROMISED(HEARSAY_TIMEOUT == 5);
PROMISED(HEARSAY_CLOSED == 6);
PROMISED(HEARSAY_PROTOCOL == 7);
PROMISED(HEARSAY_SYSTEM == 8);
PROMISED(HEARSAY_MESSAGE == 0);
PROMISED(HEARSAY_EVENT == 1);
PROMISED(HEARSAY_LAGGED == 2);
PROMISED(HEARSAY_GAP == 3);
PROMISED(HEARSAY_SIGNAL == 4);
PROMISED(HEARSAY_ANSWER == 5);
PROMISED(HEARSAY_ASKED == 6);
PROMISED(HEARSAY_QUESTION == 7);
PROMISED(HEARSAY_VALUE == 8);
PROMISED(HEARSAY_MESSAGE_ID_SIZE == 48);
PROMISED(HEARSAY_KEPT_ABOVE_MS == 3600000);
PROMISED(HEARSAY_ASK_RETRY == 1);
PROMISED(HEARSAY_ASK_SEALED == 2);
PROMISED(HEARSAY_ANSWER_LIMIT_MAX == 16384);

#if defined(__LP64__)
PROMISED(sizeof(hearsay_bytes) == 16);
PROMISED(offsetof(hearsay_bytes, data) == 0);
PROMISED(offsetof(hearsay_bytes, size) == 8);
PROMISED(sizeof(hearsay_publish_options) == 8);
PROMISED(offsetof(hearsay_publish_options, lifetime_ms) == 0);
PROMISED(offsetof(hearsay_publish_options, no_wait) == 4);
PROMISED(sizeof(hearsay_job_options) == 56);
PROMISED(offsetof(hearsay_job_options, size) == 0);
PROMISED(offsetof(hearsay_job_options, options) == 8);
PROMISED(offsetof(hearsay_job_options, delay_ms) == 16);
PROMISED(offsetof(hearsay_job_options, copies) == 20);
PROMISED(offsetof(hearsay_job_options, job_id) == 24);
PROMISED(offsetof(hearsay_job_options, to) == 32);
PROMISED(offsetof(hearsay_job_options, to_count) == 40);
PROMISED(offsetof(hearsay_job_options, sealed) == 48);
PROMISED(sizeof(hearsay_run_options) == 32);
PROMISED(offsetof(hearsay_run_options, to) == 0);
PROMISED(offsetof(hearsay_run_options, to_count) == 8);
PROMISED(offsetof(hearsay_run_options, timeout_ms) == 16);
PROMISED(offsetof(hearsay_run_options, later_ms) == 20);
PROMISED(offsetof(hearsay_run_options, at_once) == 24);
PROMISED(sizeof(hearsay_run_host) == 56);
PROMISED(offsetof(hearsay_run_host, host) == 0);
PROMISED(offsetof(hearsay_run_host, label) == 8);
PROMISED(offsetof(hearsay_run_host, status) == 16);
PROMISED(offsetof(hearsay_run_host, is_over) == 24);
PROMISED(offsetof(hearsay_run_host, exit_code) == 28);
PROMISED(offsetof(hearsay_run_host, why) == 32);
PROMISED(offsetof(hearsay_run_host, output) == 40);
PROMISED(offsetof(hearsay_run_host, output_size) == 48);
PROMISED(sizeof(hearsay_run_plan) == 152);
PROMISED(offsetof(hearsay_run_plan, size) == 0);
PROMISED(offsetof(hearsay_run_plan, options) == 8);
PROMISED(offsetof(hearsay_run_plan, sealed) == 40);
PROMISED(offsetof(hearsay_run_plan, at_once_percent) == 44);
PROMISED(offsetof(hearsay_run_plan, max_failures) == 48);
PROMISED(offsetof(hearsay_run_plan, max_failures_percent) == 52);
PROMISED(offsetof(hearsay_run_plan, pause_ms) == 56);
PROMISED(offsetof(hearsay_run_plan, wait_reboot) == 60);
PROMISED(offsetof(hearsay_run_plan, wait_healthy) == 64);
PROMISED(offsetof(hearsay_run_plan, wait_timeout_ms) == 72);
PROMISED(offsetof(hearsay_run_plan, input) == 80);
PROMISED(offsetof(hearsay_run_plan, script) == 96);
PROMISED(offsetof(hearsay_run_plan, directory) == 112);
PROMISED(offsetof(hearsay_run_plan, environment) == 120);
PROMISED(offsetof(hearsay_run_plan, environment_count) == 128);
PROMISED(offsetof(hearsay_run_plan, context) == 144);
PROMISED(sizeof(hearsay_set_options) == 8);
PROMISED(offsetof(hearsay_set_options, lifetime_ms) == 0);
PROMISED(offsetof(hearsay_set_options, while_connected) == 4);
PROMISED(sizeof(hearsay_subscribe_options) == 16);
PROMISED(offsetof(hearsay_subscribe_options, since_id) == 0);
PROMISED(offsetof(hearsay_subscribe_options, since_ms) == 8);
PROMISED(offsetof(hearsay_subscribe_options, ordered) == 12);
PROMISED(sizeof(hearsay_follow_options) == 24);
PROMISED(offsetof(hearsay_follow_options, name) == 0);
PROMISED(offsetof(hearsay_follow_options, since_ms) == 8);
PROMISED(offsetof(hearsay_follow_options, ordered) == 12);
PROMISED(offsetof(hearsay_follow_options, by_hand) == 16);
PROMISED(sizeof(hearsay_group_options) == 16);
PROMISED(offsetof(hearsay_group_options, limit) == 0);
PROMISED(offsetof(hearsay_group_options, timeout_ms) == 4);
PROMISED(offsetof(hearsay_group_options, attempts) == 8);
PROMISED(offsetof(hearsay_group_options, since_ms) == 12);
PROMISED(sizeof(hearsay_queue_options) == 32);
PROMISED(offsetof(hearsay_queue_options, size) == 0);
PROMISED(offsetof(hearsay_queue_options, options) == 8);
PROMISED(offsetof(hearsay_queue_options, grace_ms) == 24);
PROMISED(offsetof(hearsay_queue_options, cut_off_wait_ms) == 28);
PROMISED(sizeof(hearsay_item) == 128);
PROMISED(offsetof(hearsay_item, kind) == 0);
PROMISED(offsetof(hearsay_item, line) == 8);
PROMISED(offsetof(hearsay_item, event) == 16);
PROMISED(offsetof(hearsay_item, id) == 24);
PROMISED(offsetof(hearsay_item, topic) == 32);
PROMISED(offsetof(hearsay_item, publisher) == 40);
PROMISED(offsetof(hearsay_item, name) == 48);
PROMISED(offsetof(hearsay_item, created) == 56);
PROMISED(offsetof(hearsay_item, epoch) == 64);
PROMISED(offsetof(hearsay_item, seq) == 72);
PROMISED(offsetof(hearsay_item, lifetime) == 80);
PROMISED(offsetof(hearsay_item, hops) == 88);
PROMISED(offsetof(hearsay_item, repeat) == 92);
PROMISED(offsetof(hearsay_item, payload) == 96);
PROMISED(offsetof(hearsay_item, payload_size) == 104);
PROMISED(offsetof(hearsay_item, missed) == 112);
PROMISED(offsetof(hearsay_item, label) == 120);
#endif
