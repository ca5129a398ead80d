"""The load on one gateway, as a load balancer would pass it on."""
import concurrent.futures
import http.client
import itertools
import os
import random
import threading
import time

AT_ONCE = 6
TIMEOUT = 60  # seconds; longer than the gateway waits for a price and for its daemon


class Customers:
    """They place orders until stop(), and note each answer in `book`."""

    def __init__(self, lab, host, port, book, workload):
        self.lab, self.host, self.port, self.book, self.workload = lab, host, port, book, workload
        self.stopping = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
        self.running = [self.pool.submit(self.place_orders, number / workload.orders) for number in range(AT_ONCE)]

    def place_orders(self, pause):
        customer, numbers, next_long_job = os.urandom(16).hex(), itertools.count(1), 0
        with self.lab.inside(self.host.namespace):
            while not self.stopping.wait(pause):
                began, item = time.monotonic(), "tea"
                if self.workload.longest_job and began >= next_long_job:
                    seconds = random.uniform(0, self.workload.longest_job)
                    item, next_long_job = f"piano:{seconds:.2f}", began + seconds
                trace = f"00-{customer}-{next(numbers):016x}-01"
                status, text = self.place(item, trace)
                self.book.append(key=trace, host=self.host.name, status=status, text=text, at=time.monotonic())
                pause = max(0, began + AT_ONCE / self.workload.orders - time.monotonic())

    def place(self, item, trace):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)
        try:
            connection.request("POST", f"/orders?item={item}", headers={"traceparent": trace})
            response = connection.getresponse()
            return response.status, response.read().decode().strip()
        except (OSError, http.client.HTTPException) as error:
            return None, repr(error)
        finally:
            connection.close()

    def stop(self):
        """Returns when the orders under way have their answers."""
        self.stopping.set()
        self.pool.shutdown()
        for each in self.running:
            each.result()
