"""Full hosts that nobody can dial."""
import time

from support.topologies import add_fast_hosts, add_lan_host, counter, neighbours, run_tests, start
from support.traffic import Publisher, Reader, account, is_exactly_once
from support.waiting import eventually

QUIET_SECONDS = 10


def ten_hosts_behind_nat_keep_their_links_at_rest(lab):
    add_fast_hosts(lab, 2)
    hidden = [add_lan_host(lab, f"home{number}", is_behind_nat=True) for number in range(10)]
    start(lab)

    def keep_their_links():
        before = [counter(host, "links_lost") for host in hidden]
        time.sleep(QUIET_SECONDS)
        return all(map(neighbours, hidden)) and [counter(host, "links_lost") for host in hidden] == before

    # A busy machine may cost a link now and then. Churn leaves no quiet period at all.
    eventually(keep_their_links, f"no link is lost for {QUIET_SECONDS} s", 1.5 * QUIET_SECONDS)
    news = Publisher(hidden[0], "news", rate=0)
    news.offer(1)
    found = account((news, [Reader(host, "news") for host in hidden[1:]]))
    assert is_exactly_once(found), found


if __name__ == "__main__":
    run_tests(ten_hosts_behind_nat_keep_their_links_at_rest)
