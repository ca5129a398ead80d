"""What driver.py and driver_asyncio.py share."""
import math

import hearsay


def described(job):
    return f"{job.topic} {job.attempt} {job.repeat:d} {job.headers.get('traceparent', '-')}"


def enqueue(client, topic, delay, job_id, copies):
    return client.publish(topic, "", delay=int(delay) / 1000, job_id=None if job_id == "-" else job_id,
                          copies=int(copies) or None)


def lease_options(grace=None):
    return {"grace": int(grace) / 1000, "cut_off_wait": math.inf} if grace else {}


def poured(topic, count, size):
    return ((topic.replace("#", str(number % 3)), str(number).ljust(int(size))) for number in range(int(count)))


def refusal(verb, error):
    if verb in ("call", "insist"):
        return outcome(error) if verb == "call" else repr(error)
    if hasattr(error, "count"):
        return f"failed {error.count} {getattr(error.cause, 'code', 'disconnected')}"
    return int(error.retryable) if verb == "retryable" else f"refused {getattr(error, 'code', 'disconnected')}"


def call_options(milliseconds, wait=None):
    return {"timeout": int(milliseconds) / 1000, "wait_for_responder": bool(wait)}


def outcome(result):
    """Of `call`, from its answer or its error."""
    if not (answer := result if isinstance(result, hearsay.Answer) else getattr(result, "answer", None)):
        return f"{result.status_code:d} - -"
    leak = " leaked" * ("grpc-status" in answer.headers)
    return f"{result.status_code:d} {answer.text() or '-'} {answer.headers.get('why', '-')}{leak}"


def fail(question, code, header="why"):
    question.reply_headers[header] = "told"
    raise hearsay.StatusError(hearsay.StatusCode(int(code)), "as told") if int(code) else RuntimeError("as told")


def caller(question):
    return f"{question.user} {','.join(question.roles) or '-'}"


def ok(_):
    return "ok"


def listed(key):
    return lambda items: " ".join(item[key] for item in items) or "-"


# Commands that are one call of either client: the call, and what is said of its result.
OPERATIONS = {
    "publish": (lambda client, topic, size: client.publish(topic, bytes(int(size))), ok),
    "flush": (lambda client: client.flush(), ok),
    "close": (lambda client: client.close(), ok),
    "enqueue": (enqueue, ok),
    "create": (lambda client, queue, pattern: client.create_queue(queue, pattern), ok),
    "delete": (lambda client, queue: client.delete_queue(queue), ok),
    "retry": (lambda client, queue: client.retry_jobs(queue), str),
    "now": (lambda client, queue: client.retry_jobs(queue, now=True), str),
    "stop": (lambda client, queue, job: client.cancel_jobs(queue, job, stop=True), str),
    "set": (lambda client, queue, pattern, attempts: client.set_queue(queue, pattern, attempts=int(attempts)), ok),
    "pause": (lambda client, queue: client.pause_queue(queue), ok),
    "resume": (lambda client, queue: client.resume_queue(queue), ok),
    "put": (lambda client, queue, topic: client.enqueue(queue, topic, "", job_id=topic),
            lambda job: "duplicate" if job.duplicate else "ok"),
    "retryable": (lambda client, topic: client.publish(topic, ""), ok),
    "purge": (lambda client, queue: client.purge_queue(queue), str),
    "jobs": (lambda client, queue: client.queue_jobs(queue), listed("topic")),
    "queues": (lambda client: client.queues(), listed("name")),
}
