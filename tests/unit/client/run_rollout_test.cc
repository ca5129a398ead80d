#include "client/run/rollout.h"

#include "tests/catch.h"

namespace hearsay::client::runs {
namespace {

using namespace std::chrono_literals;
using Keys = std::vector<std::string>;

constexpr Clock::time_point kRunStart{};

Plan rolling_plan(Keys words) {
    Plan plan;
    plan.order.words = std::move(words);
    plan.at_once.count = 1;
    return plan;
}

RunReport probe_answer(const char* boot, const char* cause = "") {
    RunReport answer{RunState::unstarted};
    answer.boot = boot;
    answer.cause = cause;
    return answer;
}

struct Fleet {
    Hosts hosts;

    explicit Fleet(int count) {
        for (int i = 1; i <= count; ++i) {
            const std::string name = "web" + std::to_string(i);
            hosts.emplace(name, Host{name, name}).first->second.step = Step::wait;
        }
    }
    Keys admit(Rollout& rollout, Clock::duration at = 0s) {
        Keys keys = rollout.admit(hosts, kRunStart + at);
        for (const std::string& key : keys) hosts.at(key).step = Step::start;
        return keys;
    }
    void end(const std::string& key, RunState status) {
        hosts.at(key).step = Step::done;
        hosts.at(key).report = {status};
    }
};

}  // namespace

TEST_CASE("a rolling run takes a percentage of the ready hosts, and halts beyond its budget") {
    Fleet fleet(12);
    fleet.end("web12", RunState::off);
    Plan plan;
    plan.at_once.percent = 25;
    plan.max_failures.percent = 10;
    Rollout rollout(plan, fleet.hosts, "");
    CHECK(fleet.admit(rollout) == Keys{"web1", "web2"});
    fleet.hosts.at("web1").step = Step::probe;
    CHECK(fleet.admit(rollout).empty());
    fleet.end("web2", RunState::failed);
    CHECK(fleet.admit(rollout) == Keys{"web3"});
    fleet.end("web3", RunState::off);
    CHECK(rollout.is_halted(fleet.hosts));
    CHECK(fleet.admit(rollout).empty());
}

TEST_CASE("a pause follows a whole batch, and the initiating host goes last and alone") {
    Fleet fleet(4);
    Plan plan;
    plan.at_once.count = 2;
    plan.pause = 10s;
    Rollout rollout(plan, fleet.hosts, "web1");
    CHECK(fleet.admit(rollout) == Keys{"web2", "web3"});
    fleet.end("web2", RunState::ok);
    CHECK(fleet.admit(rollout, 60s).empty());
    fleet.end("web3", RunState::ok);
    CHECK(fleet.admit(rollout, 61s).empty());
    CHECK(fleet.admit(rollout, 70s).empty());
    CHECK(fleet.admit(rollout, 71s) == Keys{"web4"});
}

TEST_CASE("a command is known to reboot only by its program") {
    const auto of = [](Keys words) {
        return disruption_of({RunStep::start, "", 0, std::move(words)});
    };
    for (const Keys& words : {Keys{"/sbin/reboot", "-f"}, Keys{"sudo", "shutdown", "-r", "+1"},
                              Keys{"systemctl", "--no-wall", "kexec"}, Keys{"init", "6"}})
        CHECK(of(words) == Disruption::certain);
    for (const Keys& words : {Keys{"shutdown", "-c"}, Keys{"systemctl", "status", "reboot"},
                              Keys{"sh", "-c", "test -e x && reboot"}, Keys{"last", "reboot"}})
        CHECK(of(words) == Disruption::possible);
    CHECK(of({"systemctl", "restart", "web"}) == Disruption::none);
}

TEST_CASE("only a new boot id ends the wait for a reboot") {
    Plan plan = rolling_plan({"upgrade"});
    plan.waits_for_reboot = true;
    Recovery recovery(plan, {RunState::ok, "", 0}, {"one", 1}, kRunStart);
    recovery.miss();
    recovery.hear(probe_answer("one"), 2, kRunStart + 1s);  // the upgrade has restarted its daemon
    recovery.hear(probe_answer("one"), 2, kRunStart + 60s);
    CHECK(recovery.report(kRunStart + 60s).status == RunState::rebooting);
    CHECK(recovery.report(kRunStart + 15min).cause == "no_reboot");
    recovery.miss();
    CHECK(recovery.report(kRunStart + 15min).cause == "not_back");
    recovery.hear(probe_answer("two"), 3, kRunStart + 90s);
    CHECK(recovery.report(kRunStart + 90s).status == RunState::ok);
}

TEST_CASE("a host that cannot announce a shutdown is watched before the next one starts") {
    Recovery recovery(rolling_plan({"sh", "-c", "upgrade && reboot"}), {RunState::ok, "", 0},
                      {"", 1}, kRunStart);
    recovery.hear(probe_answer(""), 1, kRunStart);
    recovery.hear(probe_answer(""), 1, kRunStart + 9s);
    CHECK(recovery.report(kRunStart + 9s).status == RunState::running);
    recovery.miss();
    CHECK(recovery.report(kRunStart + 60s).status == RunState::rebooting);
    recovery.hear(probe_answer(""), 2, kRunStart + 90s);
    recovery.hear(probe_answer(""), 2, kRunStart + 100s);
    CHECK(recovery.report(kRunStart + 100s).status == RunState::ok);
}

TEST_CASE("a scheduled shutdown keeps a host's place") {
    Recovery recovery(rolling_plan({"patch"}), {RunState::ok, "", 0}, {"one", 1}, kRunStart);
    recovery.hear(probe_answer("one", "shutdown_scheduled"), 1, kRunStart + 30s);
    CHECK(recovery.report(kRunStart + 30s).status == RunState::rebooting);
}

TEST_CASE("a command that was cut off is a success only if its own reboot explains that") {
    const auto is_awaited = [](const Plan& plan, const char* cause, bool is_own = false) {
        RunReport cut_off{RunState::failed};
        cut_off.is_own_shutdown = is_own;
        cut_off.cause = cause;
        return Recovery::is_needed(plan, cut_off, true);
    };
    Plan upgrade = rolling_plan({"sh", "-c", "upgrade && reboot"});
    CHECK_FALSE(is_awaited(upgrade, "shutdown"));
    upgrade.waits_for_reboot = true;
    CHECK(is_awaited(upgrade, "shutdown", true));
    CHECK_FALSE(is_awaited(upgrade, "shutdown"));
    CHECK_FALSE(is_awaited(upgrade, "interrupted"));
    CHECK(is_awaited(rolling_plan({"reboot", "-f"}), "interrupted"));
}

TEST_CASE("a rolling run waits for no host that powers off") {
    for (const Keys& words :
         {Keys{"poweroff"}, Keys{"sudo", "shutdown", "-h", "+1"}, Keys{"systemctl", "halt"},
          Keys{"init", "0"}, Keys{"timeout", "-k", "1", "5s", "nice", "poweroff"}})
        CHECK_FALSE(Recovery::is_needed(rolling_plan(words), {RunState::ok}, true));
    for (const Keys& words : {Keys{"shutdown", "-r", "now"}, Keys{"halt", "--reboot"},
                              Keys{"nice", "shutdown", "-r", "now"}, Keys{"mysqladmin", "shutdown"},
                              Keys{"sh", "-c", "test -e x && reboot || poweroff"},
                              Keys{"sh", "-c", "echo graceful shutdown; restart-host"}})
        CHECK_FALSE(rolling_plan(words).powers_off());

    const bool is_announced = GENERATE(false, true);
    Recovery recovery(
        rolling_plan(is_announced ? Keys{"on-battery"} : Keys{"sh", "-c", "sync; poweroff"}),
        {RunState::ok, "", 0}, {"one", 1}, kRunStart);
    RunReport answer = probe_answer("one", "shutting_down");
    answer.powers_off = is_announced;
    recovery.hear(answer, 1, kRunStart);
    CHECK(recovery.report(kRunStart).status == RunState::ok);
}

TEST_CASE("a service is not healthy by a check from before the command") {
    Plan plan = rolling_plan({"restart"});
    plan.service = "web";
    Recovery recovery(plan, {RunState::ok, "", 0}, {"one", 1}, kRunStart);
    const auto status_after = [&](const ServiceHealth& health, Clock::duration at) {
        recovery.hear(probe_answer("one"), 1, kRunStart + at);
        recovery.see(health, kRunStart + at);
        return recovery.report(kRunStart + at).status;
    };
    CHECK(status_after({"", "before", 8s}, 0s) == RunState::checking);
    CHECK(status_after({"", "before", 8s}, 7s) == RunState::checking);
    SECTION("it stays healthy") { CHECK(status_after({"", "before", 8s}, 8s) == RunState::ok); }
    SECTION("it fails and recovers") {
        CHECK(status_after({"refused", "fell", 8s}, 8s) == RunState::checking);
        CHECK(recovery.report(kRunStart + 15min).why ==
              "ran it, but the service web was not healthy after 900 s: refused");
        CHECK(status_after({"", "rose", 8s}, 9s) == RunState::ok);
    }
}

}  // namespace hearsay::client::runs
