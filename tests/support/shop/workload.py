"""What the shop is asked to do."""
import dataclasses


@dataclasses.dataclass(frozen=True)
class Workload:
    orders: float = 12  # a second, at each gateway
    lines: float = 25  # a second, from each host
    longest_job: float = 0  # seconds; each customer has one order under way that takes up to so long to ship
    price_time: float = 0  # seconds that a responder takes
    # The readers ask for order, and every host sets values and watches those of the others. Faults may break both.
    has_order_and_values: bool = False
    has_transfers: bool = False  # through a keyed queue

    def times(self, factor):
        return dataclasses.replace(self, orders=factor * self.orders, lines=factor * self.lines)


def ordinary_workload(longest_job):
    """Jobs and requests take long enough for every step of a plan to find some at hand."""
    return Workload(orders=6, lines=10, longest_job=longest_job, price_time=0.2, has_order_and_values=True)
