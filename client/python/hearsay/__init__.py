"""Publish and subscribe through the hearsay daemon of this host; the standard library only.

It needs hearsayd 0.6.0 or later.

    import hearsay

    with hearsay.Client() as client:
        client.publish("deploy", "v2 is out")
        for member in client.members():
            print(member["label"], member["state"])

    with hearsay.follow("deploy", "ci.*", name="jobs") as messages:  # resumes after restarts
        for message in messages:
            print(message.name, message.topic, message.payload)

    async with hearsay.AsyncClient() as client:  # all of this for asyncio
        async for message in await client.subscribe("deploy"):
            await client.publish("deployed", message.payload)

    with hearsay.jobs(queue="billing") as jobs:  # each waits on disk until one worker has done it
        jobs.run(lambda job: print(job.headers, job.payload))

    print(hearsay.ask_one("price", "tea").text())  # one responder of many

    for answer in hearsay.ask("load"):  # every host's, as it comes
        print(answer.label, answer.status, answer.text())

    hearsay.answer("load", lambda question: str(os.getloadavg()[0]))  # for as long as this runs

    with hearsay.Client() as client:  # only hosts with the role db can read it
        client.publish("db/password", secret, to="@db", sealed=True)

A Client has these calls as methods too: subscribe(), ask_all(), ask_one(), answer(), work() and others.
Every duration is a number of seconds or a datetime.timedelta.

Every call may raise an Error: Refused when the daemon says no, NotRunning when there is none,
Closed when it went away, NoAnswer when it took too long.

On a bad day:

- The daemon is restarted, as for an upgrade: a loop over messages goes on after the last one it gave,
  and the next call of a Client connects again. `reconnect=True` waits however long it takes.
- Signals: what a handler raises comes out of the call that it interrupted, and loses no message. A
  handler that returns lets the call go on. To end a loop over messages a handler calls
  `messages.close()`; it may use a Client, but not wait for messages itself.
- Threads may share a Client: their calls run side by side. Of threads that share a subscription one
  gets each message, and any may close() it.
- After a fork each process has connections of its own, and gets every message.
"""
import datetime  # noqa: F401
from typing import Any  # noqa: F401

from ._ask import AnswerList, Answers, ask
from ._ask_one import ask_one, ask_one_async
from ._async_client import AsyncClient, Service, Worker
from ._client import Client
from ._connection import SOCKET, _Connection, _socket_path, set_program_name  # noqa: F401
from ._errors import (Closed, Error, NoAnswer, NotRunning, PermanentFailure, PostFailed, Refused, StatusError, TooOld,
                      Unanswered)
from ._jobs import AsyncJobs, Job, Jobs, jobs, jobs_async
from ._protocol import ANSWER_TIMEOUT, PUBLISH_MAX  # noqa: F401
from ._records import Answer, Enqueued, Event, Kept, Message, Value
from ._responder import Question, Questions, answer, questions
from ._run import Run, run, run_results
from ._run_plan import Result
from ._status import StatusCode
from ._subscriptions import (AsyncEvents, AsyncSubscription, Events, Subscription, events, events_async, follow,
                             follow_async, subscribe, subscribe_async)
from ._threads import ThreadService, ThreadWorker
from ._values import AsyncValues, Values, hold, watch

__all__ = ["Answer", "Answers", "AsyncEvents", "AsyncSubscription", "Client", "Closed", "Error",
           "Event", "Events", "Kept", "Message", "NoAnswer", "NotRunning", "Question", "Questions", "Refused",
           "SOCKET", "Subscription", "Value", "Values", "answer", "ask", "events", "events_async",
           "follow", "follow_async", "hold", "questions", "subscribe", "subscribe_async", "watch",
           "Result", "Run", "run", "run_results", "TooOld",
           "AsyncJobs", "Job", "Jobs", "Unanswered", "ask_one", "ask_one_async", "jobs", "jobs_async",
           "AnswerList", "AsyncClient", "AsyncValues", "Service", "Worker", "Enqueued", "PermanentFailure",
           "set_program_name", "PostFailed", "ThreadService", "ThreadWorker", "StatusCode", "StatusError"]

# Tracebacks and pickles name these as in every release. Their type hints then need `datetime` and `Any` here.
for _class in (Answer, Closed, Error, Event, Kept, Message, NoAnswer, NotRunning, Question, Refused, Result, TooOld,
               Unanswered, Value, Enqueued, PermanentFailure, PostFailed, StatusCode, StatusError):
    _class.__module__ = __name__
