"""No mix of requests ends a daemon that is limited to 128 MB: see support/request_mix.py."""
import os

from support import machine
from support.request_mix import RequestMix


class Mix(RequestMix):
    def test_no_mix_of_requests_ends_the_daemon(self):
        self.run_mix(int(os.environ.get("HEARSAY_SEED", 1)), 400)


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS)
