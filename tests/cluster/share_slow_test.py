"""Files over a cable that is slow."""
from support.file_hosts import FileHosts
from support.lab import Lab, main_of
from support.waiting import eventually


def a_slow_host_at_the_head_of_the_line_is_passed(lan):
    lan.set_cable(1, 2)
    image = lan.original("slow", 24 << 20)  # 100 s over that cable
    for number in (2, 3):
        lan.services[number].kill()
    assert lan.share(image, "--no-wait").wait(60) == 0
    eventually(lambda: lan.bytes_here(1) > 0, "the slow one to be first", 30)
    for number in (2, 3):
        lan.start_service(number)
    eventually(lambda: lan.has(2, image) and lan.has(3, image), "the fast ones", 80)
    assert not lan.has(1, image)
    lan.set_cable(1, 1000)
    eventually(lambda: lan.has(1, image), "the slow one", 60)
    lan.check((1, 2, 3), image)


def test():
    with Lab() as lab, FileHosts(lab, 4) as lan:
        a_slow_host_at_the_head_of_the_line_is_passed(lan)


if __name__ == "__main__":
    main_of(test)
