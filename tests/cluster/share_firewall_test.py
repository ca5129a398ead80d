"""Files from hosts that cannot be dialled: each cause is named, and only a firewall as a firewall."""
import concurrent.futures
import os

from support.file_hosts import FileHosts
from support.host import BUILD
from support.lab import Lab, main_of, run
from support.waiting import eventually

TLS_1_2_ONLY = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nMaxProtocol = TLSv1.2\n"


def close_port(lan, number):
    run(*lan.hosts[number].inside(["nft", "add table inet f; add chain inet f in { type filter hook input priority 0; }"
                                          "; add rule inet f in tcp dport 4327 drop"]))


def add_host_behind_nat(lan):
    number = len(lan.hosts)
    place = lan.lab.add_place_behind_nat(f"f{number}", "br-files", f"{lan.address(number)}/24")
    lan.hosts.append(lan.lab.add_host(f"f{number}", place, discovery={"seeds": [lan.address(0)]},
                                      files={"senders": ["*"], "folder": str(lan.folder(number))}))


def restart_with_old_tls(lan, number):
    def keys():
        return {each["value"] for each in lan.hosts[0].ask(op="get", keys=["hearsay/files"])["values"]}

    before = keys()
    lan.services[number].kill()
    lan.services[number].wait()
    policy = lan.disk / "openssl.cnf"
    policy.write_text(TLS_1_2_ONLY)
    lan.spawn(number, BUILD / "files/hearsay-files", "--socket", lan.hosts[number].socket,
              env={**os.environ, "OPENSSL_CONF": str(policy)})
    eventually(lambda: keys() - before, "its new key", 30)


def hosts_behind_firewalls_and_nat_get_it(lan):
    for number in (1, 2):
        close_port(lan, number)
    image = lan.original("closed", 4 << 20)
    assert lan.share(image).wait(60) == 0, lan.lab.logs()
    lan.check((1, 2, 3), image)


def a_publisher_that_cannot_be_dialled_is_told_why(lan):
    restart_with_old_tls(lan, 2)
    run(*lan.hosts[2].inside(["nft", "delete table inet f"]))
    causes = {1: "cannot reach f1: its firewall must allow TCP port 4327",
              2: "TLS with f2 has failed (tlsv1 alert protocol version)",
              3: f"cannot reach f3: it is behind NAT ({lan.address(3)})"}

    def share_from(number):
        return lan.hosts[number].command("share", lan.original(f"kept in {number}", 16), "--lifetime", "1h",
                                         "--to", "f0", timeout=90)

    with concurrent.futures.ThreadPoolExecutor() as pool:  # each takes 10 s to count as stuck
        for (number, cause), done in zip(causes.items(), pool.map(share_from, causes)):
            assert done.returncode == 1 and cause in done.stderr, done
            assert ("firewall" in done.stderr) == (number == 1), done


def test():
    with Lab() as lab:
        lan = FileHosts(lab, 3)
        add_host_behind_nat(lan)
        with lan:
            hosts_behind_firewalls_and_nat_get_it(lan)
            a_publisher_that_cannot_be_dialled_is_told_why(lan)


if __name__ == "__main__":
    main_of(test)
