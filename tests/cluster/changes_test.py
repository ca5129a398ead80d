"""Messages are delivered, or their loss is told, while hosts arrive, stop and change their tags."""
import concurrent.futures
import signal
import time

from support import changes
from support.topologies import BRIDGE, add_fast_hosts, add_lan_host, leaf, run_tests, start
from support.traffic import is_exactly_once
from support.waiting import SLACK

PATIENCE = 15 * SLACK


def a_distant_leaf_gets_what_is_sent_to_its_new_tag(lab):
    found = changes.tag_then_message(lab, delay_ms=50, trials=3, patience=PATIENCE)
    assert is_exactly_once(found), found


def a_leaf_gets_what_is_sent_to_a_tag_that_it_set_in_a_dropout(lab):
    found = changes.tag_then_message(lab, dropout_seconds=0.7, trials=2, patience=PATIENCE)
    assert is_exactly_once(found), found


def a_host_that_stops_just_after_joining_delivers_first(lab):
    found = changes.short_jobs(lab, delays_ms=[20], trials=3, patience=PATIENCE)
    assert found["lost"] == found["warnings"] == found["bad_exits"] == 0, found


def a_host_that_reached_nobody_says_what_was_not_sent(lab):
    found = changes.short_job_alone(lab)
    assert found["warnings"] == 1 and found["names_count"] and not found["bad_exits"], found


def unsent_at_stop(host):
    assert host.stop(10) == 0
    return [line for line in (host.folder / "log").read_text().splitlines() if "not sent" in line]


def a_hub_says_what_its_only_leaf_wanted_and_did_not_get(lab):
    (hub,) = add_fast_hosts(lab, 1)
    add_lan_host(lab, "leaf", flood=leaf("news"))
    start(lab)
    lab.unplug("leaf")
    with hub.api() as api:
        api.publish("news", b"lost")
    (warning,) = unsent_at_stop(hub)
    assert "1 message was not sent" in warning and "news" in warning, warning


def a_stop_waits_for_a_durable_message_or_names_it(lab):
    stays, linked, unplugged = add_fast_hosts(lab, 3)
    start(lab)
    linked.command("publish", "--lifetime", "2h", "sent", "x")
    assert not unsent_at_stop(linked)
    assert [each["topic"] for each in stays.ask(op="kept")["kept"]] == ["sent"]
    lab.unplug(unplugged.name)
    unplugged.command("publish", "--lifetime", "2h", "stuck", "x")
    (warning,) = unsent_at_stop(unplugged)
    assert "1 message was not sent" in warning and "stuck" in warning, warning


def a_stop_names_what_expired_while_it_waited(lab):
    _, unplugged = add_fast_hosts(lab, 2)
    start(lab)
    lab.unplug(unplugged.name)
    with unplugged.api() as api:
        api.publish("brief", b"x", lifetime=1)
    (warning,) = unsent_at_stop(unplugged)
    assert "1 message was not sent" in warning and "brief" in warning, warning


def distant_host(lab):
    host = add_lan_host(lab, "distant")
    lab.add_delay("p-distant", BRIDGE, 20)
    return host


def a_durable_message_counts_as_sent_while_others_publish(lab):
    (busy,) = add_fast_hosts(lab, 1)
    distant = distant_host(lab)
    start(lab)
    with busy.api() as api, concurrent.futures.ThreadPoolExecutor(1) as pool:
        api.publish("other", b"x", lifetime=7200)
        stopped = pool.submit(
            lambda: distant.command("publish", "--lifetime", "2h", "own", "x") and unsent_at_stop(distant))
        while not stopped.done():
            api.publish("other", b"x", lifetime=7200)
            time.sleep(0.01)
    assert stopped.result() == [], stopped.result()


def a_short_run_sends_the_durable_message_of_the_last(lab):
    (stays,) = add_fast_hosts(lab, 1)
    distant = distant_host(lab)
    start(lab)
    stays.process.send_signal(signal.SIGSTOP)
    distant.command("publish", "--lifetime", "2h", "left over", "x")
    assert unsent_at_stop(distant)
    stays.process.send_signal(signal.SIGCONT)
    distant.start()
    distant.wait_ready()
    assert distant.stop(10) == 0
    assert [each["topic"] for each in stays.ask(op="kept")["kept"]] == ["left over"]


if __name__ == "__main__":
    run_tests(a_durable_message_counts_as_sent_while_others_publish,
              a_short_run_sends_the_durable_message_of_the_last,
              a_stop_names_what_expired_while_it_waited,
              a_distant_leaf_gets_what_is_sent_to_its_new_tag,
              a_leaf_gets_what_is_sent_to_a_tag_that_it_set_in_a_dropout,
              a_host_that_stops_just_after_joining_delivers_first, a_host_that_reached_nobody_says_what_was_not_sent,
              a_hub_says_what_its_only_leaf_wanted_and_did_not_get, a_stop_waits_for_a_durable_message_or_names_it)
