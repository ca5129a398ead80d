"""Finds the highest rate at which every subscriber gets everything from the first host; 100 bytes.

A trial offers a rate for some seconds. It is carried when all of it was accepted, each subscriber got each message
once, and the last arrived within a tenth of the trial after its end. The rate rises or falls by a step until one trial
is carried and one is not. Then the gap is halved until it is below 5%. A trial that fails is repeated once, because
one stall of the machine would otherwise decide the result."""
import time

from load import is_whole, load

PAYLOAD = 100
RATE_MIN = 60
RATE_MAX = 4_000_000
GAP = 1.05
TRIES = 2
NEAR_STEP = 1.2  # two more trials then close the gap
REST_SECONDS = 0.25  # a trial has ended only when all was delivered


def is_carried(system, namespace, rate, seconds):
    for _ in range(TRIES):
        found = load(system, namespace, [f"0:{rate:g}:{int(rate * seconds)}"], seconds=seconds,
                     drain=max(2, seconds / 2), size=PAYLOAD)
        if is_whole(found) and found["publish_seconds"] <= seconds * 1.1 and found["drain_seconds"] <= seconds * 0.1:
            return True
        time.sleep(REST_SECONDS)
    return False


def highest(system, namespace, seconds, rate, step):
    """Messages a second; 0 when even the least is too much. A smaller `step` saves trials where `rate` is near."""
    good, bad = 0, None
    while RATE_MIN <= rate <= RATE_MAX:
        if is_carried(system, namespace, rate, seconds):
            good = rate
        else:
            bad = rate
        if good and bad and bad / good < GAP:
            break
        rate = (good * bad) ** 0.5 if good and bad else rate / step if bad else rate * step
        time.sleep(REST_SECONDS)
    return good


def highest_quickly(system, namespace, seconds):
    """The search begins at the rate of an unpaced run, which also warms the system up."""
    unpaced = load(system, namespace, ["0:0"], seconds=seconds, size=PAYLOAD)["delivered_per_s"]
    return highest(system, namespace, seconds, max(unpaced, RATE_MIN), NEAR_STEP)
