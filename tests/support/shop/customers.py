"""The load on one gateway, as a load balancer would pass it on."""
import concurrent.futures
import http.client
import os
import threading
import time

RATE = 12  # orders a second
AT_ONCE = 6
TIMEOUT = 60  # seconds; longer than the gateway waits for a price and for its daemon


class Customers:
    """They place orders until stop(), and note each answer in `book`."""

    def __init__(self, lab, host, port, book):
        self.lab, self.host, self.port, self.book = lab, host, port, book
        self.stopping = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
        self.running = [self.pool.submit(self.place_orders, number / RATE) for number in range(AT_ONCE)]

    def place_orders(self, pause):
        with self.lab.inside(self.host.namespace):
            while not self.stopping.wait(pause):
                trace = f"00-{os.urandom(16).hex()}-{os.urandom(8).hex()}-01"
                status, text = self.place(trace)
                self.book.append(key=trace, host=self.host.name, status=status, text=text, at=time.monotonic())
                pause = AT_ONCE / RATE

    def place(self, trace):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)
        try:
            connection.request("POST", "/orders?item=tea", headers={"traceparent": trace})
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
