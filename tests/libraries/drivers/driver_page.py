"""Those commands of scenarios_test.py that the client in WRITING-A-CLIENT.md can obey, as it is printed there."""
import pathlib
import queue
import sys
import threading

PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/reference/WRITING-A-CLIENT.md"
client, taken, orders, accepted = {}, queue.Queue(1), queue.Queue(), threading.Event()
exec(PAGE.read_text().split("```python\n")[-1].split("```")[0], client)


def converse(*arguments, printed=client["converse"], **options):
    for item in printed(*arguments, **options):
        accepted.set()
        yield item


def start(name, *arguments):
    accepted.clear()
    threading.Thread(target=client[name], args=arguments, daemon=True).start()
    accepted.wait()


def do_job(job, _):
    taken.put(f"{job['topic']} {job['attempt']} {job['repeat']:d} -")
    if orders.get() == "fail":
        raise RuntimeError("as told")


client["converse"] = converse
for line in sys.stdin:
    verb, *words = line.split()
    said = "ok"
    if verb == "subscribe":
        start("subscribe", words[0], lambda message, payload: taken.put(f"{message['topic']} {len(payload)}"))
    elif verb == "join":
        start("work", words[0], do_job)
    elif verb == "publish":
        client["publish"](words[0], bytes(int(words[1])))
    elif verb in ("done", "fail"):
        orders.put(verb)
    else:
        said = taken.get() if verb in ("next", "job") else "unknown"
    print(said, flush=True)
