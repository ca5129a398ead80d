#ifndef HEARSAY_CLIENT_HEARSAY_H
#define HEARSAY_CLIENT_HEARSAY_H

/*
 * Talk to the hearsay daemon on this host: publish messages, listen to them, ask what it knows.
 * This is docs/reference/API.md for C; hearsay.hpp is the same for C++. It needs hearsayd 0.6.0 or
 * later.
 *
 * Every call blocks until it is done, at most as long as hearsay_set_timeout() says; hearsay_next()
 * and hearsay_call() are told how long. Nothing prints, raises signals or touches global state.
 *
 * Strings are UTF-8 and end with a zero byte; payloads are any bytes. What a call returns through
 * a pointer belongs to the handle and is good until the next call with it.
 *
 * On a bad day:
 *
 * - Signals: a call goes on when the handler returns, but for a hearsay_next() that waits for ever:
 * it returns HEARSAY_SIGNAL, so that the program can look at a flag that its handler sets. A signal
 *   just before that call is missed by it, unless the handler calls hearsay_interrupt(). A broken
 *   connection raises no SIGPIPE.
 * - Threads may share a handle. Their calls take turns, except that hearsay_call() and a
 *   hearsay_next() that waits hold up nobody. One thread at a time may wait in hearsay_next(), and
 *   its item stays good until the next one. To read any other result from a shared handle, such as
 *   an error, use hearsay_lock(). hearsay_connect(), hearsay_set_program_name() and hearsay_free()
 *   need the handle alone. A signal handler may call only hearsay_interrupt().
 * - After a fork() both processes may use the handle. The first call of the child connects anew and
 *   goes on listening behind the last message that came; so each process gets every message. A
 *   child whose parent has ended keeps the connection as it is.
 * - When the daemon ends, as for an upgrade, calls return HEARSAY_CLOSED. The program then connects
 *   and subscribes again, with `since_id`; or hearsay_set_reconnect() does all that. After
 *   HEARSAY_CLOSED and HEARSAY_TIMEOUT a request may have been done or not: none is sent twice,
 *   except those about the jobs of a queue.
 */

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef enum hearsay_code {
    HEARSAY_OK = 0,
    HEARSAY_REFUSED = 1,       /* the daemon said no: hearsay_error_code() says what */
    HEARSAY_BAD_ARGUMENT = 2,  /* this call cannot be right */
    HEARSAY_NOT_RUNNING = 3,   /* no socket, or nothing listens on it */
    HEARSAY_NO_PERMISSION = 4, /* the socket is not for this user */
    HEARSAY_TIMEOUT = 5,       /* no answer, or nothing arrived, in time */
    HEARSAY_CLOSED = 6,        /* not connected, or the daemon has hung up */
    HEARSAY_PROTOCOL = 7,      /* the answer makes no sense */
    HEARSAY_SYSTEM = 8         /* the system refused something: out of memory, of descriptors */
} hearsay_code;

/* Why a request has failed: the status codes of gRPC. */
typedef enum hearsay_status {
    HEARSAY_STATUS_OK = 0,
    HEARSAY_STATUS_CANCELLED = 1,
    HEARSAY_STATUS_UNKNOWN = 2,
    HEARSAY_STATUS_INVALID_ARGUMENT = 3,
    HEARSAY_STATUS_DEADLINE_EXCEEDED = 4,
    HEARSAY_STATUS_NOT_FOUND = 5,
    HEARSAY_STATUS_ALREADY_EXISTS = 6,
    HEARSAY_STATUS_PERMISSION_DENIED = 7,
    HEARSAY_STATUS_RESOURCE_EXHAUSTED = 8,
    HEARSAY_STATUS_FAILED_PRECONDITION = 9,
    HEARSAY_STATUS_ABORTED = 10,
    HEARSAY_STATUS_OUT_OF_RANGE = 11,
    HEARSAY_STATUS_UNIMPLEMENTED = 12,
    HEARSAY_STATUS_INTERNAL = 13,
    HEARSAY_STATUS_UNAVAILABLE = 14,
    HEARSAY_STATUS_DATA_LOSS = 15,
    HEARSAY_STATUS_UNAUTHENTICATED = 16
} hearsay_status;

/* Such as "NOT_FOUND". */
const char* hearsay_status_name(hearsay_status status);

typedef struct hearsay_client hearsay_client;

/* Where the daemon listens unless told otherwise. */
#define HEARSAY_DEFAULT_SOCKET "/run/hearsay/hearsay.sock"
/* Bytes for a message id with its zero byte. */
#define HEARSAY_MESSAGE_ID_SIZE 48

const char* hearsay_library_version(void);

/* ---- connection ------------------------------------------------------------------------- */

/* A handle that is not connected. NULL: out of memory. */
hearsay_client* hearsay_new(void);
/* Closes and frees. NULL is fine. */
void hearsay_free(hearsay_client* handle);

/* Keeps the calls of other threads out, so that this thread can read the results of its own. Pairs
 * may be nested. A hearsay_next() that waits lets the other threads in meanwhile. */
void hearsay_lock(hearsay_client* handle);
void hearsay_unlock(hearsay_client* handle);

/* For every later call, in milliseconds; negative: no limit. Until this is called it is 5000, not
 * counting the time for which the daemon holds a message back: see hearsay_publish(). */
void hearsay_set_timeout(hearsay_client* handle, int timeout_ms);

/* `path` NULL: $HEARSAY_SOCKET, or else HEARSAY_DEFAULT_SOCKET, or on a host without that
 * service the socket of this user's `hearsayd --user`. Replaces an earlier connection.
 * An error leaves the handle to ask for it. */
hearsay_code hearsay_connect(hearsay_client* handle, const char* path);
void hearsay_close(hearsay_client* handle);

/* `on` not 0: from now on a daemon that went away is waited for. hearsay_next() then never returns
 * HEARSAY_CLOSED but goes on behind the last message, with HEARSAY_GAP where something may be
 * missing; other calls, hearsay_connect() too, connect first, for as long as the timeout. A call
 * that a stopping daemon has not taken goes to the next. What was subscribed with
 * hearsay_request() is not remembered. */
void hearsay_set_reconnect(hearsay_client* handle, int on);

/* Names the program in `hearsay clients` and the web console, on this connection and all later
 * ones: 1 to 64 bytes of UTF-8 without control characters. */
hearsay_code hearsay_set_program_name(hearsay_client* handle, const char* name);

/* The path of the last hearsay_connect(). */
const char* hearsay_socket_path(const hearsay_client* handle);

/* A descriptor for poll(), epoll and the like; never read or close it. It is readable whenever
 * hearsay_next() has something to give or to do, so call that with a wait of 0 until it says
 * HEARSAY_TIMEOUT. With hearsay_set_reconnect() it lasts over the daemon's restarts, until
 * hearsay_connect() or hearsay_close(); without, -1 is returned once the connection has ended. The
 * child of a fork() has to call this again before it polls. */
int hearsay_fd(const hearsay_client* handle);
/* 0: the handle is not connected, or has noticed that the daemon is away. Else 1. */
int hearsay_is_connected(const hearsay_client* handle);

/* About the last call that failed: a sentence; and, after HEARSAY_REFUSED, the code of
 * docs/reference/API.md ("busy"), else "". */
const char* hearsay_error_text(const hearsay_client* handle);
const char* hearsay_error_code(const hearsay_client* handle);
/* After a call has failed, or hearsay_next() has given a HEARSAY_ANSWER: 1 if it is certain that
 * nothing was done, so that it is safe to try again after a pause. Else 0. */
int hearsay_is_retryable(const hearsay_client* handle);
/* The status code of the same failure or answer. */
hearsay_status hearsay_status_code(const hearsay_client* handle);

/* ---- asking ----------------------------------------------------------------------------- */

/* Of the last request that the daemon answered: its warnings, such as that a subscription includes
 * topics that this user may not read, as a JSON array of sentences; "[]": none. */
const char* hearsay_warnings(const hearsay_client* handle);

/* The daemon's version and that of its API. Both pointers may be NULL. */
hearsay_code hearsay_version(hearsay_client* handle, const char** version, int* api);

/* Sends `request`, one JSON object without "id", and gives the reply line. After HEARSAY_REFUSED
 * `*reply` is the error reply. `reply` may be NULL. */
hearsay_code hearsay_request(hearsay_client* handle, const char* request, const char** reply);

/* ---- publishing ------------------------------------------------------------------------- */

typedef struct hearsay_bytes {
    const void* data;
    size_t size;
} hearsay_bytes;

typedef struct hearsay_publish_options {
    uint32_t lifetime_ms; /* 0: the daemon's default; at most 30 days */
    int no_wait;          /* refuse with "busy" at once when there is no room */
} hearsay_publish_options;

/* One message. `options` may be NULL; `message_id`, if not NULL, gets HEARSAY_MESSAGE_ID_SIZE
 * bytes at most. The daemon may hold it back for a slow host or flood.rate, and the call waits for
 * as long as it does. With no_wait or after hearsay_set_timeout() the timeout ends that wait, and
 * the message may still be sent. A queue that stays full for 10 s refuses with "busy". */
hearsay_code hearsay_publish(hearsay_client* handle, const char* topic, const void* payload,
                             size_t size, const hearsay_publish_options* options, char* message_id);

/* Any number of messages of one topic, many to a request. HEARSAY_REFUSED when at least one was
 * refused: the others were accepted; `*accepted`, which may be NULL, says how many. */
hearsay_code hearsay_publish_many(hearsay_client* handle, const char* topic,
                                  const hearsay_bytes* payloads, size_t count,
                                  const hearsay_publish_options* options, size_t* accepted);

/* As hearsay_publish(), but it returns when the message is written to the daemon's socket, and
 * waits only while that is full. Messages keep their order, also with those of hearsay_publish().
 * hearsay_flush() tells whether the daemon has refused any. Without it, hearsay_close(),
 * hearsay_free() and exit() wait for the answers. A failure that no hearsay_flush() has reported is
 * printed on standard error, and the program's exit code becomes 120. With hearsay_set_reconnect(),
 * a message that a stopping daemon does not take goes to the next one. For the highest rates use
 * hearsay_post_with() and `more`. */
hearsay_code hearsay_post(hearsay_client* handle, const char* topic, const void* payload,
                          size_t size, const hearsay_publish_options* options);

/* Zero it, set `size`, then what you need. */
typedef struct hearsay_post_options {
    size_t size; /* sizeof(hearsay_post_options), so that members can be added */
    hearsay_publish_options options;
    const char* const* to; /* as of hearsay_publish_to(); NULL: all hosts */
    size_t to_count;
    int sealed; /* as hearsay_publish_sealed() */
    /* Not 0: more messages follow at once, so this one may wait in a buffer of 32 KiB, and share a
     * request with them. It leaves at the latest with a post without `more`, with hearsay_flush()
     * or hearsay_next(), or before a later publish, question or reply; not that of hearsay_call().
     * A crash or _exit() loses the buffer. */
    int more;
    /* With any of these five the message has to become a job: see hearsay_enqueue_keyed(). */
    const char* queue;
    const char* job_key;
    const char* job_id;
    uint32_t delay_ms;
    uint32_t copies;
} hearsay_post_options;

/* hearsay_post() with all options of publishing. */
hearsay_code hearsay_post_with(hearsay_client* handle, const char* topic, const void* payload,
                               size_t size, const hearsay_post_options* options);
/* Waits until the daemon has answered for all posted messages. `*failed`, which may be NULL, gets
 * how many since the last such report were refused, or cut off by the end of their connection; the
 * result is that of the first, HEARSAY_REFUSED or HEARSAY_CLOSED. None is sent again. After
 * HEARSAY_TIMEOUT call it again. After a fork() each process hears of its own messages. */
hearsay_code hearsay_flush(hearsay_client* handle, size_t* failed);

/* For a topic that a durable queue has. Zero it, set `size`, then what you need. */
typedef struct hearsay_job_options {
    size_t size;                     /* sizeof(hearsay_job_options), so that members can be added */
    hearsay_publish_options options; /* without a lifetime the job never expires */
    uint32_t delay_ms;               /* before a worker gets it; at most 30 days */
    uint32_t copies;                 /* disks that must have it: 1 or 2; 0: one */
    const char* job_id;    /* 1 to 200 bytes; a second job with it in 24 hours is dropped */
    const char* const* to; /* as of hearsay_publish_to(); NULL: all hosts */
    size_t to_count;
    int sealed; /* as hearsay_publish_sealed() */
} hearsay_job_options;

/* Any publish on a queue's topic makes a job. These two have the options of jobs, and are refused
 * unless the job is stored: with "no_queue", "queue_full" or "too_few_copies". `options` may be
 * NULL. The second is as hearsay_publish_many(), and takes no `job_id`, `to` or `sealed`. */
hearsay_code hearsay_publish_job(hearsay_client* handle, const char* topic, const void* payload,
                                 size_t size, const hearsay_job_options* options, char* message_id);
hearsay_code hearsay_publish_jobs(hearsay_client* handle, const char* topic,
                                  const hearsay_bytes* payloads, size_t count,
                                  const hearsay_job_options* options, size_t* accepted);
/* These two into one queue: the job is stored there, or refused, as with "no_such_queue". `topic`
 * is NULL, or one that the queue's patterns match. `queue` NULL: as above. */
hearsay_code hearsay_enqueue(hearsay_client* handle, const char* queue, const char* topic,
                             const void* payload, size_t size, const hearsay_job_options* options,
                             char* message_id);
hearsay_code hearsay_enqueue_many(hearsay_client* handle, const char* queue, const char* topic,
                                  const hearsay_bytes* payloads, size_t count,
                                  const hearsay_job_options* options, size_t* accepted);
/* The same two with a `job_key` of 1 to 200 bytes, or NULL for none. In a keyed queue the jobs with
 * one key run one at a time and in order, and a job without a key is refused with "needs_key". Any
 * other queue refuses a key with "not_keyed". The second ends at the first refusal.
 * A worker finds the key with hearsay_header(), as "hearsay-job-key". */
hearsay_code hearsay_enqueue_keyed(hearsay_client* handle, const char* queue, const char* topic,
                                   const char* job_key, const void* payload, size_t size,
                                   const hearsay_job_options* options, char* message_id);
hearsay_code hearsay_enqueue_keyed_many(hearsay_client* handle, const char* queue,
                                        const char* topic, const char* job_key,
                                        const hearsay_bytes* payloads, size_t count,
                                        const hearsay_job_options* options, size_t* accepted);
/* Right after any publish that was accepted: how many disks have the job. 0: no queue has it. */
int hearsay_copies(const hearsay_client* handle);
/* Likewise: 1 if the job was dropped because its `job_id` had been used, else 0. */
int hearsay_is_duplicate(const hearsay_client* handle);

/* Of the last publish, accepted or "busy": a sentence that names the host whose bandwidth has
 * slowed it; "": none has. */
const char* hearsay_slowed(const hearsay_client* handle);

/* To some hosts only: the `count` words of `to`, at most 4,096 and 60 KiB together, are tags
 * ("app=web"), hosts (a name, a label, a key or how one begins), patterns ("web*", "web[01-20]")
 * and roles that the keeper gave ("ops", or "@ops" where a host has that name). A host that matches
 * one of them gets the message, if it also matches every "&WORD" and no "!WORD".
 *
 * A word that matches no known host is refused with "no_such_member". Only a durable message may
 * wait for a tag or a role, and only a "!WORD" that is given twice may leave out no host. Where a
 * function can be for all hosts, `to` is NULL for that: an array with a count of 0 is refused. */
hearsay_code hearsay_publish_to(hearsay_client* handle, const char* const* to, size_t count,
                                const char* topic, const void* payload, size_t size,
                                const hearsay_publish_options* options, char* message_id);

/* Of the last hearsay_publish_to() or hearsay_ask(): how many living hosts it is for. `*too_old`,
 * which may be NULL, is always set to "". */
size_t hearsay_reached(const hearsay_client* handle, const char** too_old);

/* ---- headers ---------------------------------------------------------------------------- */

/* From now on every message, question and reply of this handle has these headers, each
 * "NAME=VALUE"; with `count` 0, and after an error, it has none. They are signed and sealed with
 * the payload.
 *
 * Headers that are set while a question is unanswered, or is the last item, belong to that
 * question's caller. They go with one reply at most, and end when hearsay_next() gives another
 * question. Then the earlier headers apply again.
 *
 * A name has 1 to 64 of a-z 0-9 - _ . and is lowered; a value is text without control characters.
 * There are at most 16, of 2,048 bytes together. Sending others is refused with "bad_headers". */
hearsay_code hearsay_set_headers(hearsay_client* handle, const char* const* headers, size_t count);
/* Between hearsay_lock() and its hearsay_unlock(), this thread's calls have these headers and no
 * others. A hearsay_next() that waits ends that too. */
hearsay_code hearsay_override_headers(hearsay_client* handle, const char* const* headers,
                                      size_t count);
/* Of the message, question or answer that hearsay_next() gave last: the value of this header, or
 * NULL; and all of them as a JSON object, "{}" if there are none. Good until the next item. */
const char* hearsay_header(const hearsay_client* handle, const char* name);
const char* hearsay_headers(const hearsay_client* handle);

typedef struct hearsay_header_view {
    const char* name;
    const char* value;
} hearsay_header_view;

/* The same headers one by one, from index 0. Behind the last one `name` is NULL. */
hearsay_header_view hearsay_header_at(const hearsay_client* handle, size_t index);

/* ---- kept messages ---------------------------------------------------------------------- */

/* A message that lives longer has at most 64 KiB, and every host keeps it on disk for those that
 * are off. hearsay_reached() tells of it, however it was published. */
#define HEARSAY_KEPT_ABOVE_MS 3600000u

/* Of the last one: the hosts that are off and get it when they are back, "bench7, bench12". */
const char* hearsay_away(const hearsay_client* handle);
/* What is kept of these topics, patterns as of hearsay_subscribe(), or with `count` 0 of all, and
 * for whom it waits: the JSON array `kept` of docs/reference/API.md, oldest first. */
hearsay_code hearsay_kept(hearsay_client* handle, const char* const* topics, size_t count,
                          const char** list);
/* Ends one early, on every host. Its publisher may, and a host that keeps the network. */
hearsay_code hearsay_withdraw(hearsay_client* handle, const char* message_id);

/* ---- asking hosts, and answering -------------------------------------------------------- */

/* Puts a question to the hosts of `to`, as of hearsay_publish_to(), or to all if `to` is NULL.
 * What they say comes from hearsay_next(): a HEARSAY_ANSWER of each host, as it comes, then
 * HEARSAY_ASKED. A handle may have 16,384 open questions.
 *
 *     hearsay_ask(client, NULL, 0, "load", NULL, 0, 0, NULL);
 *     while (hearsay_next(client, &item, -1) == HEARSAY_OK && item.kind != HEARSAY_ASKED)
 *         if (item.kind == HEARSAY_ANSWER)
 *             printf("%s: %s %s\n", item.label, item.event, (const char*)item.payload);
 *
 * `timeout_ms`: for how long a host may be silent, rounded up to 100; 0: 10 seconds. But a 0 that
 * hearsay_time_left() has given to this thread fails with HEARSAY_TIMEOUT, until the thread replies
 * or calls hearsay_next(). `question_id`, if not NULL, gets HEARSAY_MESSAGE_ID_SIZE bytes at most.
 */
hearsay_code hearsay_ask(hearsay_client* handle, const char* const* to, size_t count,
                         const char* topic, const void* payload, size_t size, uint32_t timeout_ms,
                         char* question_id);

/* Another responder may be tried although the first may have started: when that one ends, its host
 * fails, or it is silent for half of the timeout. For requests that are safe to repeat. */
#define HEARSAY_ASK_RETRY 1u
/* As hearsay_ask_sealed(). */
#define HEARSAY_ASK_SEALED 2u
/* Without a responder the request waits for one, until its timeout. It needs hearsayd 0.7.0. */
#define HEARSAY_ASK_WAIT_FOR_RESPONDER 4u
/* hearsay_ask_one() returns when the request is written, which is much faster with many in flight.
 * A refusal then comes as the HEARSAY_ANSWER "error". The id is known to this handle alone. */
#define HEARSAY_ASK_POST 8u

/* hearsay_ask() for one responder of many, chosen by load: one HEARSAY_ANSWER comes, then
 * HEARSAY_ASKED. Without a responder it is refused with "no_responders", or the answer is "nobody".
 * hearsay_is_retryable() tells those, and overload, from a failure after a responder has started.
 * `flags` is 0, or those above joined by |. */
hearsay_code hearsay_ask_one(hearsay_client* handle, const char* const* to, size_t count,
                             const char* topic, const void* payload, size_t size,
                             uint32_t timeout_ms, unsigned flags, char* question_id);

/* Zero it, set `size`, then what you need. */
typedef struct hearsay_call_options {
    size_t size;           /* sizeof(hearsay_call_options), so that members can be added */
    unsigned flags;        /* as of hearsay_ask_one(), but for HEARSAY_ASK_POST */
    const char* const* to; /* as of hearsay_publish_to(); NULL: all hosts */
    size_t to_count;
    const char* const* headers; /* "NAME=VALUE"; those of hearsay_set_headers() are not sent */
    size_t header_count;
} hearsay_call_options;

typedef struct hearsay_result {
    hearsay_code code; /* HEARSAY_REFUSED also if the responder has failed */
    hearsay_status status_code;
    /* As hearsay_error_code(); or "error", "gone" or "silent", as of a HEARSAY_ANSWER. */
    const char* error_code;
    int is_retryable;    /* as hearsay_is_retryable() */
    const char* payload; /* the reply, or the text of the error; a zero byte follows it */
    size_t payload_size;
    const hearsay_header_view* headers; /* of the reply, also if it is an error */
    size_t header_count;
    const char* host; /* the key of the host that was asked; "": none was */
    const char* label;
} hearsay_result;

/* Asks one responder of many, and waits for its reply. Any number of threads may do so at once, on
 * one further connection to the daemon. Free the result; it is NULL only without memory.
 *
 * `timeout_ms` may be any remainder of a deadline: with 0 or less the call fails at once, and more
 * than an hour counts as an hour. Within that time the call waits for a daemon that is away, after
 * hearsay_set_reconnect(). With HEARSAY_ASK_WAIT_FOR_RESPONDER it does so too, and repeats whatever
 * has failed as retryable. Signals and hearsay_interrupt() do not end it. `options` may be NULL. */
hearsay_result* hearsay_call(hearsay_client* handle, const char* topic, const void* payload,
                             size_t size, int timeout_ms, const hearsay_call_options* options);
void hearsay_free_result(hearsay_result* result);

/* Gives a question up, and its responders are told. What has come of it so far is followed by
 * HEARSAY_ASKED. Harmless for one that is over. */
hearsay_code hearsay_cancel(hearsay_client* handle, const char* question_id);
/* `on` not 0: questions from now on are cancelled if the handle is closed, or its process ends,
 * while they are open. By default their responders go on. */
void hearsay_set_cancel_on_close(hearsay_client* handle, int on);

/* From now on this handle answers questions of these topics, patterns as of hearsay_subscribe(),
 * and of no others. hearsay_next() gives a HEARSAY_QUESTION, and hearsay_reply() is for each:
 *
 *     const char* const topics[] = {"load"};
 *     hearsay_set_reconnect(client, 1);
 *     hearsay_answer(client, topics, 1);
 *     while (hearsay_next(client, &item, -1) == HEARSAY_OK)
 *         if (item.kind == HEARSAY_QUESTION) hearsay_reply(client, item.id, "0.7", 3, 0);
 *
 * Of several programs of this host that answer a topic one gets each question.
 *
 * `count` 0 drains: no further question is sent to this handle. Reply to those at hand and to those
 * that hearsay_next() still gives with a wait of 0; then closing the handle fails none. */
hearsay_code hearsay_answer(hearsay_client* handle, const char* const* topics, size_t count);

#define HEARSAY_ANSWER_LIMIT_MAX 16384u

/* hearsay_answer() for a program that works on `limit` questions at once; 1 for the loop above.
 * The others wait in the daemon, which refuses those that would be too late. hearsay_next() gives
 * no question that is late or cancelled, and the HEARSAY_EVENT "cancelled" with the `id` of one
 * whose asker has given up. Reply to every question, also then: only that frees its place. */
hearsay_code hearsay_answer_limited(hearsay_client* handle, const char* const* topics, size_t count,
                                    uint32_t limit);
/* The milliseconds until the deadline of such a question. 0: nobody waits for it any more, as it is
 * late, cancelled or answered, or the daemon has ended. -1: the call is wrong. It never waits, and
 * the last item stays good, so call it now and then during long work. */
int hearsay_time_left(hearsay_client* handle, const char* question_id);
/* 1 where hearsay_time_left() would return 0. Else 0. */
int hearsay_is_cancelled(hearsay_client* handle, const char* question_id);

/* The answer, of at most 1 MiB. `failed` not 0: this says what went wrong. HEARSAY_REFUSED with
 * "no_such_question": it came too late, there was one already, or the daemon has restarted. */
hearsay_code hearsay_reply(hearsay_client* handle, const char* question_id, const void* payload,
                           size_t size, int failed);
/* The same with a status code, which takes one of the 16 headers. Any but HEARSAY_STATUS_OK fails
 * the request; hearsay_reply() fails it with HEARSAY_STATUS_UNKNOWN. */
hearsay_code hearsay_reply_with_status(hearsay_client* handle, const char* question_id,
                                       const void* payload, size_t size, hearsay_status status);
/* The same, but it returns when the reply is written, which is much faster with many questions at
 * hand. Only the asker learns of a refusal. hearsay_flush(), closing and exit() wait for the
 * daemon. */
hearsay_code hearsay_post_reply(hearsay_client* handle, const char* question_id,
                                const void* payload, size_t size, hearsay_status status);

/* ---- sealed messages -------------------------------------------------------------------- */

/* hearsay_publish_to(), encrypted end to end: other hosts relay and store the message, and only
 * the recipients can read it. They are fixed now. The `count` words of `to`, at most 700, are keys,
 * roles ("@db") and names that the keeper has signed; anything else is refused with
 * "bad_recipient".
 *
 * Nothing is ever sent in plain text instead. */
hearsay_code hearsay_publish_sealed(hearsay_client* handle, const char* const* to, size_t count,
                                    const char* topic, const void* payload, size_t size,
                                    const hearsay_publish_options* options, char* message_id);

/* hearsay_ask() for such recipients, of which there is at least one. The answers are sealed too. */
hearsay_code hearsay_ask_sealed(hearsay_client* handle, const char* const* to, size_t count,
                                const char* topic, const void* payload, size_t size,
                                uint32_t timeout_ms, char* question_id);

/* Of the message or question that hearsay_next() gave last: 1 if it came sealed, else 0. */
int hearsay_is_sealed(const hearsay_client* handle);
/* Of the same: the user who sent it, if the sender's daemon says so, else "". This is that host's
 * claim: good for logs, not for permissions. */
const char* hearsay_user(const hearsay_client* handle);
/* Of the question that hearsay_next() gave last: the roles of the host that asks, one by one from
 * index 0. NULL: there are no more. */
const char* hearsay_role(const hearsay_client* handle, size_t index);

/* Of the message that hearsay_next() gave last: 1 if an ordered subscription has already had a
 * later one of its publisher, else 0. */
int hearsay_is_out_of_order(const hearsay_client* handle);

/* ---- a command on many hosts ------------------------------------------------------------ */

typedef struct hearsay_run_options {
    const char* const* to; /* as of hearsay_publish_to(); NULL: all hosts */
    size_t to_count;
    uint32_t timeout_ms; /* then it is ended; 0: what each host allows */
    uint32_t later_ms;   /* 1 hour to 30 days: hosts that are off run it when back; 0: no */
    uint32_t at_once;    /* so many hosts at a time, until one fails; 0: all */
} hearsay_run_options;

typedef struct hearsay_run_host {
    const char* host; /* its key; NULL: all are accounted for */
    const char* label;
    const char* status; /* docs/add-ons/REMOTE-EXECUTION.md, "States" */
    int is_over;        /* nothing more comes of this host, unless the run is stopped */
    int exit_code;      /* -1: there is none */
    const char* why;    /* for people: the failure, or that background processes were killed */
    const char* output; /* errors too; any bytes, with a zero byte behind them */
    size_t output_size;
} hearsay_run_host;

/* Runs a program with its words, without a shell, on the hosts that allow it, once on each. The run
 * goes forward only in hearsay_run_next(), and takes the place of this handle's last one:
 *
 *     hearsay_run(client, words, 1, NULL, NULL);
 *     while (hearsay_run_next(client, &host, -1) == HEARSAY_OK && host.host != NULL)
 *         if (host.is_over) printf("%s: %s %s\n", host.label, host.status, host.output);
 *
 * `options` may be NULL; `run_id`, if not NULL, gets HEARSAY_MESSAGE_ID_SIZE bytes at most. */
hearsay_code hearsay_run(hearsay_client* handle, const char* const* words, size_t count,
                         const hearsay_run_options* options, char* run_id);
/* The same for how an earlier one stands now, on the hosts that it promised. Of `options` only `to`
 * counts, which selects some of them. */
hearsay_code hearsay_run_results(hearsay_client* handle, const char* run_id,
                                 const hearsay_run_options* options);
/* hearsay_run() for a secret: no host logs the command's arguments, and only this host gets the
 * results. `options->to` is needed, as of hearsay_publish_sealed(). */
hearsay_code hearsay_run_sealed(hearsay_client* handle, const char* const* words, size_t count,
                                const hearsay_run_options* options, char* run_id);
/* hearsay_run_results(), which finds a sealed run too, with `options->to` as of
 * hearsay_publish_sealed(). That is needed unless the run is kept. */
hearsay_code hearsay_run_results_sealed(hearsay_client* handle, const char* run_id,
                                        const hearsay_run_options* options);
/* The next host whose status has changed. Waits `wait_ms` at most (negative: for ever), then
 * HEARSAY_TIMEOUT; signals and hearsay_interrupt() do not end that. HEARSAY_REFUSED: this user may
 * no longer run commands; what has begun goes on. */
hearsay_code hearsay_run_next(hearsay_client* handle, hearsay_run_host* host, int wait_ms);
/* Of the host that hearsay_run_next() gave last, a JSON object: `cause` (`why` for programs),
 * `size` (of all its output, or null), `dropped` (bytes of live output that never came) and
 * `capped_timeout` (the host's limit in seconds if the timeout was longer, else null). */
const char* hearsay_run_details(const hearsay_client* handle);
/* From now on hearsay_run_next() ends it where it runs, and nobody begins it; after
 * hearsay_run_results() with `to`, on those hosts only. Without this, what has begun goes on when
 * the handle is freed. */
hearsay_code hearsay_run_stop(hearsay_client* handle);

/* All that docs/add-ons/REMOTE-EXECUTION.md describes. Zero it, set `size`, then what you need. */
typedef struct hearsay_run_plan {
    size_t size; /* sizeof(hearsay_run_plan), so that members can be added */
    hearsay_run_options options;
    int sealed; /* as hearsay_run_sealed() */

    uint32_t at_once_percent;      /* in place of options.at_once */
    uint32_t max_failures;         /* a rolling run goes on after so many */
    uint32_t max_failures_percent; /* in place of that */
    uint32_t pause_ms;             /* between the batches of a rolling run */
    int wait_reboot;               /* a host is done when it has rebooted */
    const char* wait_healthy;      /* and when this service is healthy there; NULL: none */
    uint32_t wait_timeout_ms;      /* for both together; 0: 15 minutes */

    hearsay_bytes input;            /* standard input; with script and words at most 1 MiB */
    hearsay_bytes script;           /* runs in place of the first word, which only names it */
    const char* directory;          /* NULL: the user's home */
    const char* const* environment; /* "NAME=VALUE" */
    size_t environment_count;

    /* Live output, in pieces that need not be lines: called within hearsay_run_next(), and results
     * then have no `output`. `stream` is 1 or 2, as the descriptor. It must not use the handle. */
    void (*on_output)(void* context, const char* host, const char* label, int stream,
                      const void* data, size_t size);
    void* context;
} hearsay_run_plan;

/* hearsay_run() with a plan. If a run for later is rolling or waits, this returns only when it
 * knows which hosts are offline: within 30 s. hearsay_warnings() has the words that select nobody.
 */
hearsay_code hearsay_run_planned(hearsay_client* handle, const char* const* words, size_t count,
                                 const hearsay_run_plan* plan, char* run_id);

/* The same for a command that needs these shared files, which may be none, and no others. It runs
 * only with the versions that this host offers now; HEARSAY_REFUSED if it offers none of a name. */
hearsay_code hearsay_run_with_files(hearsay_client* handle, const char* const* words, size_t count,
                                    const hearsay_run_plan* plan, const char* const* files,
                                    size_t file_count, char* run_id);

/* ---- values ----------------------------------------------------------------------------- */

typedef struct hearsay_set_options {
    uint32_t lifetime_ms; /* 0: until it is unset */
    int while_connected;  /* only as long as this handle is connected; with hearsay_set_reconnect()
                             it is set again when the daemon is back */
} hearsay_set_options;

/* This host says that `key` is `value`, and every host can get it, also one that comes later:
 *
 *     hearsay_set(client, "db/primary", "db3", NULL);
 *     hearsay_get(client, "db/primary", &value);
 *
 * Both are text, together at most 900 bytes. `options` may be NULL. */
hearsay_code hearsay_set(hearsay_client* handle, const char* key, const char* value,
                         const hearsay_set_options* options);
/* What this host has set. */
hearsay_code hearsay_unset(hearsay_client* handle, const char* key);
/* What any host has set last; `*value` is NULL if nothing is set, or only what a later set has
 * superseded. Waits up to 5 seconds for this host to catch up with the others, and is then refused
 * with "not_synced". This is no lock: hearsay_watch() gives the value of each host. */
hearsay_code hearsay_get(hearsay_client* handle, const char* key, const char** value);
/* All that hosts say of these keys, patterns as of hearsay_subscribe(), comes from hearsay_next()
 * as HEARSAY_VALUE: first what there is, then each change. When the daemon was away, all comes
 * again behind a HEARSAY_GAP. A second call takes the place of the first. Of a key that several
 * hosts have set, the newest value is the first at the start, so compare their `created`.
 *
 * A value that a restarted daemon has yet to hear of comes again as it was, with "stale":true in
 * its `line`. One that was deleted meanwhile is reported once the daemon has caught up. */
hearsay_code hearsay_watch(hearsay_client* handle, const char* const* keys, size_t count);

/* ---- listening -------------------------------------------------------------------------- */

/* Adds patterns ('*' any run of characters, '?' one). Messages then come from hearsay_next(). */
hearsay_code hearsay_subscribe(hearsay_client* handle, const char* const* topics, size_t count);

/* For `ordered`: a message need not wait for an earlier one that is being repaired. With 1 the
 * messages of each publishing connection come in order, and also with 0 unless the daemon is of
 * 0.6.0. */
#define HEARSAY_UNORDERED (-1)

typedef struct hearsay_subscribe_options {
    const char* since_id; /* first what was delivered after this message, "UID/INDEX"; NULL: no */
    uint32_t since_ms;    /* or what was delivered in the last so many milliseconds; 0: no */
    int ordered;          /* 0, 1 or HEARSAY_UNORDERED */
} hearsay_subscribe_options;

/* The same for the first patterns of a connection, with options, which may be NULL. What was
 * delivered before comes first, then what comes, each once; HEARSAY_GAP where something may be
 * missing. */
hearsay_code hearsay_subscribe_with(hearsay_client* handle, const char* const* topics, size_t count,
                                    const hearsay_subscribe_options* options);

typedef struct hearsay_follow_options {
    const char* name; /* of the reader: 1 to 64 letters, digits and . _ - @; NULL: this handle */
    uint32_t
        since_ms; /* a new name begins with what was delivered in so many milliseconds; 0: now */
    int ordered;  /* 0, 1 or HEARSAY_UNORDERED */
    int by_hand;  /* only hearsay_confirm() says what is finished */
} hearsay_follow_options;

/* The ordinary way to subscribe in a service: no message is missed while the network still holds
 * it, however often the daemon, this host or, with a `name`, this program is restarted or crashes.
 * Each message comes once, except after a crash. The daemon is waited for as with
 * hearsay_set_reconnect().
 *
 * A message is finished when hearsay_next() is called again; what is not finished comes again after
 * a restart of the program. So end with hearsay_confirm(handle, NULL) when the last one is done,
 * too. Of all programs of this host one at a time reads under a name; a fork() does not share it.
 * `options` may be NULL. For handles that listen to no topics yet. */
hearsay_code hearsay_follow(hearsay_client* handle, const char* const* topics, size_t count,
                            const hearsay_follow_options* options);
/* This message is finished, in any order; the daemon hears of it with the next hearsay_next(), or
 * in a backlog with the first one that comes 10 ms or more after it last heard. That never waits.
 * NULL: all that were given out are, and so are the gaps. When this returns HEARSAY_OK the daemon
 * has noted it, unless the connection had ended before the call.
 * A worker confirms each job by its id, and the daemon has noted it on return. */
hearsay_code hearsay_confirm(hearsay_client* handle, const char* message_id);

typedef struct hearsay_group_options {
    uint32_t limit;      /* of unconfirmed jobs, up to 8192; 0: one at a time */
    uint32_t timeout_ms; /* to confirm a job, from when the daemon sends it; 0: 30 seconds */
    uint32_t attempts;   /* then a job has failed; 0: five, in a queue 35 */
    uint32_t since_ms;   /* a new group begins with what came in so many milliseconds; 0: now */
} hearsay_group_options;

/* Makes this handle a worker of a queue group: each message of these topics is a job for one of the
 * group's workers, on any host. A job that is not confirmed goes to another, with `repeat`.
 *
 *     hearsay_join_group(client, "workers", topics, 1, NULL);
 *     while (hearsay_next(client, &item, -1) == HEARSAY_OK && item.kind != HEARSAY_SIGNAL)
 *         if (item.kind != HEARSAY_MESSAGE) fprintf(stderr, "%s\n", item.line);
 *         else if (work(&item)) hearsay_confirm(client, item.id);
 *         else hearsay_release(client, item.id, 1000, 1);
 *     hearsay_leave_group(client);
 *
 * Log what is no message: HEARSAY_GAP, and the HEARSAY_EVENT "job_failed" or "job_expired", tell of
 * work that was not done. The daemon is waited for as with hearsay_set_reconnect(). `options` may
 * be NULL. For handles that listen to no topics; to join again, connect again. */
hearsay_code hearsay_join_group(hearsay_client* handle, const char* group,
                                const char* const* topics, size_t count,
                                const hearsay_group_options* options);
/* The same for a durable queue, whose jobs stay on disk until they are done.
 *
 *     hearsay_join_queue(client, "resize", NULL, 0, NULL);
 *
 * The queue has to exist (`hearsay queue create`). With topics, the worker takes only their jobs.
 * A job that hearsay_next() has not given out goes back when the queue is paused, the job is
 * cancelled or the host drains.
 *
 * A job that has run out of attempts is kept as failed, and none expires unless its publisher says
 * so. If the host has just started and cannot tell yet whether the queue exists, this succeeds with
 * a warning, and hearsay_next() joins or returns the refusal.
 *
 * The worker keeps its jobs over a restart of the daemon: its next call resumes them, which has to
 * come within `timeout_ms`. A confirmation or release that finds no daemon in time fails, and is
 * sent when the handle has connected again. */
hearsay_code hearsay_join_queue(hearsay_client* handle, const char* queue,
                                const char* const* topics, size_t count,
                                const hearsay_group_options* options);

#define HEARSAY_FOREVER UINT32_MAX

/* Zero it, set `size`, then what you need. docs/use/LEASES.md explains the two times. */
typedef struct hearsay_queue_options {
    size_t size; /* sizeof(hearsay_queue_options), so that members can be added */
    hearsay_group_options options;
    uint32_t grace_ms; /* if this host vanishes, the others leave its jobs alone so long */
    /* A host that is cut off leaves the backlog alone so long. 0: 5 minutes; or HEARSAY_FOREVER. */
    uint32_t cut_off_wait_ms;
} hearsay_queue_options;

/* hearsay_join_queue() with further options. */
hearsay_code hearsay_join_queue_with(hearsay_client* handle, const char* queue,
                                     const char* const* topics, size_t count,
                                     const hearsay_queue_options* options);
/* 1: `hearsay queue cancel --stop` has asked to end this job, so stop and release it. 0: it has
 * not. -1: the call is wrong. It never waits, and the last item stays good, so call it now and then
 * during long work. hearsay_next() also gives the HEARSAY_EVENT "job_cancelled", with that `id`. */
int hearsay_is_job_cancelled(hearsay_client* handle, const char* job_id);

/* All that follows is for both kinds of worker. This changes `limit`; it keeps the jobs it has. */
hearsay_code hearsay_set_job_limit(hearsay_client* handle, uint32_t limit);
/* hearsay_confirm() that returns when the confirmation is written, which is much faster with a
 * `limit` above 1. The worker does not learn whether the job was still its own. hearsay_flush(),
 * closing and exit() wait for the daemon. For a queue they send again what a restart has cut off,
 * or else count it as a failed post. */
hearsay_code hearsay_post_confirm(hearsay_client* handle, const char* job_id);
/* Hands a job back, to be offered again after `delay_ms`. `failed` not 0: it counts as an attempt,
 * and without a delay a queue backs off: a second, doubling up to an hour.
 * This and the next three are refused with "no_such_message" if the job is no longer this worker's.
 */
hearsay_code hearsay_release(hearsay_client* handle, const char* job_id, uint32_t delay_ms,
                             int failed);
/* hearsay_release() of a job that has failed, with the cause, which may be NULL. A queue keeps its
 * first 200 bytes for `hearsay queue show`, where others may read it. Of a group's worker,
 * `hearsay clients` shows the last one. */
hearsay_code hearsay_fail_job(hearsay_client* handle, const char* job_id, uint32_t delay_ms,
                              const char* error);
/* The same for a job that no further attempt can help. */
hearsay_code hearsay_fail_job_permanently(hearsay_client* handle, const char* job_id,
                                          const char* error);
/* Its time to confirm starts again. Call it now and then during long work. */
hearsay_code hearsay_extend(hearsay_client* handle, const char* job_id);
/* No more jobs come, and those that hearsay_next() has not given out go back. Confirm or release
 * the others, before or after this; then closing the handle repeats nothing. */
hearsay_code hearsay_leave_group(hearsay_client* handle);
/* Of the job that hearsay_next() gave last: 1 for its first attempt, then 2, ...; 0: it is no job.
 */
int hearsay_attempt(const hearsay_client* handle);

/* Of the last subscribe or follow on a leaf: the patterns that flood.topics does not cover, as a
 * JSON array; "[]": none. Outside its filter a leaf receives only kept messages and those that
 * are addressed to it. */
const char* hearsay_uncovered(const hearsay_client* handle);

/* `topics` NULL: all. */
hearsay_code hearsay_unsubscribe(hearsay_client* handle, const char* const* topics, size_t count);
/* Joins, failures, links: on or off. */
hearsay_code hearsay_events(hearsay_client* handle, int on);

typedef enum hearsay_kind {
    HEARSAY_MESSAGE,
    HEARSAY_EVENT,  /* `line`, `event`, and, of the member it is about, `name` and `label` */
    HEARSAY_LAGGED, /* this reader was too slow: `missed` messages and events are missing here */
    HEARSAY_GAP,    /* messages never reached this host, or the daemon no longer has all that was
                       asked for: at least `missed`, of whatever topic; or they are sealed, and not
                       for this user; `line` says why */
    HEARSAY_SIGNAL, /* only when waiting for ever: nothing came, but a signal handler has run */

    /* Of hearsay_ask(): what the host `publisher`, `name`, `label` says to the question `id`.
     * `event` is "ok"; "error": `payload` says what went wrong; "nobody": no program answers this
     * topic there; "gone": it has failed, or left meanwhile; "silent": it had time enough. */
    HEARSAY_ANSWER,
    /* No more comes to the question `id`: `missed` hosts were silent, gone or had an error. `event`
     * is "asked", "abandoned" after hearsay_cancel(), or "lost" when the daemon went away before
     * all had answered. Hosts that had left before the question do not count: `line` names them in
     * "left". */
    HEARSAY_ASKED,
    /* Of hearsay_answer(): `publisher` asks `topic` with `payload`, and waits `lifetime` seconds.
     */
    HEARSAY_QUESTION,
    /* Of hearsay_watch(): `publisher` says since `created` that the key `topic` is `payload`; NULL:
     * it says so no more. */
    HEARSAY_VALUE
} hearsay_kind;

typedef struct hearsay_item {
    hearsay_kind kind;
    const char* line;  /* as it came, without payload: JSON; of several messages in one line
                          the part about this one */
    const char* event; /* "member_joined"; "message" for messages */
    const char* id;    /* of a message: "UID/INDEX" */
    const char* topic;
    const char* publisher; /* the key of the node that signed it */
    const char* name;      /* what that node calls itself; "" when not known */
    const char* created;   /* RFC 3339, UTC */
    uint64_t epoch;
    uint64_t seq;
    double lifetime; /* seconds */
    int hops;
    int repeat; /* may have been delivered before a crash of the daemon */
    const void* payload;
    size_t payload_size;
    uint64_t missed;
    const char* label; /* `name`, or NAME#KEY where several members share the name */
} hearsay_item;

/* The next message, event or notice. Waits `wait_ms` at most (0: not at all, negative: for ever),
 * then HEARSAY_TIMEOUT. What arrived while another call waited for its answer comes first.
 * HEARSAY_LAGGED and HEARSAY_GAP are the only word of lost messages: do not skip them. */
hearsay_code hearsay_next(hearsay_client* handle, hearsay_item* item, int wait_ms);

/* Ends the wait of the hearsay_next() that is under way, or else of the next one: it returns
 * HEARSAY_TIMEOUT at once, whatever there is and however long it was to wait. For signal handlers
 * and other threads; the handle can be used as before. */
void hearsay_interrupt(hearsay_client* handle);

#ifdef __cplusplus
}
#endif

#endif
