"""Files where the TCP port is closed."""
from support.file_hosts import FileHosts
from support.lab import Lab, main_of, run


def close_port(lan, number):
    run(*lan.hosts[number].inside(["nft", "add table inet f; add chain inet f in { type filter hook input priority 0; }"
                                          "; add rule inet f in tcp dport 4327 drop"]))


def hosts_behind_firewalls_get_it_and_a_publisher_behind_one_is_told(lan):
    for number in (1, 2, 3):
        close_port(lan, number)
    image = lan.original("closed", 4 << 20)
    assert lan.share(image).wait(60) == 0, lan.lab.logs()
    lan.check((1, 2, 3), image)
    done = lan.hosts[1].command("share", lan.original("kept in", 1), "--lifetime", "1h", "--to", "f0", timeout=90)
    assert done.returncode == 1 and "cannot reach f1: its firewall has to let in TCP port 4327" in done.stderr, done


def test():
    with Lab() as lab, FileHosts(lab, 4) as lan:
        hosts_behind_firewalls_get_it_and_a_publisher_behind_one_is_told(lan)


if __name__ == "__main__":
    main_of(test)
