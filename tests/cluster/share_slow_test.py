"""Files over a cable that is slow."""
from file_hosts import FileHosts
from lab import Lab, main_of, wait_until


def a_slow_host_at_the_head_of_the_line_is_passed(lan):
    lan.set_cable(1, 2)
    image = lan.original("slow", 24 << 20)  # 100 s over that cable
    for number in (2, 3):
        lan.services[number].kill()
    assert lan.share(image, "--no-wait").wait(60) == 0
    wait_until(lambda: lan.bytes_here(1) > 0, 30, "the slow one to be first")
    for number in (2, 3):
        lan.start_service(number)
    wait_until(lambda: lan.has(2, image) and lan.has(3, image), 80, "the fast ones")
    assert not lan.has(1, image)
    lan.set_cable(1, 1000)
    wait_until(lambda: lan.has(1, image), 60, "the slow one")
    lan.check((1, 2, 3), image)


def test():
    with Lab() as lab, FileHosts(lab, 4) as lan:
        a_slow_host_at_the_head_of_the_line_is_passed(lan)


if __name__ == "__main__":
    main_of(test)
