"""A queue that an ACL limits to some hosts, as the other hosts see it."""
import time
import unittest

from support.jobs import JobsCase
from support.waiting import eventually

PASSED_ON_WITHIN = 3  # seconds: DurableQueues::kPassOnWithin


class QueueAcl(JobsCase):
    def test_a_host_without_the_role_reports_no_refusal_when_it_alone_knows_the_queue(self):
        holder, publisher = self.network_of("holder", "publisher")
        holder.call("network.role", member="holder", name="workers")
        holder.call("network.allow", topic="hearsay/queue/work", roles=["workers"])
        holder.call("queue.create", queue="work", topics=["jobs/*"])
        eventually(lambda: publisher.call("queues")["queues"] and publisher.call("network.rules")["topics"],
                   "the queue and its ACL to be known")
        holder.stop()
        time.sleep(PASSED_ON_WITHIN + 1)
        self.assertNotIn("no_role", [finding["code"] for finding in publisher.call("status")["findings"]])


if __name__ == "__main__":
    unittest.main(verbosity=2)
