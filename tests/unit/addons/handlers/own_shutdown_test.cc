#include "addons/handlers/run/own_shutdown.h"

#include "tests/catch.h"

namespace hearsay::handlers {
namespace {

TEST_CASE("a sleep behind a reboot is known as that, whatever stands around the two") {
    const std::string before = GENERATE("", "sleep 1; ", "#!/bin/sh\n# don't sleep 30\nupgrade\n",
                                        "sleep $PAUSE\nupgrade\n", "sleep 30; upgrade; ",
                                        "upgrade; sleep 30; ", "cat <<E\nit's done\nE\n");
    const std::string reboot = GENERATE("reboot", "/sbin/reboot >/dev/null 2>&1", "$SUDO reboot",
                                        "sudo systemctl reboot", "shutdown -r now 'for a kernel'");
    const std::string sleep =
        GENERATE("; sleep 30", "\r\n/bin/sleep \"30\"", " && sleep 30",
                 " &\necho 'so long; all'\nsleep 30", "; while :; do sleep 30; done");
    const std::string after = GENERATE("", "\n", "; exit 1", " # bye", "\nalert 'no reboot'");
    const std::string script = before + reboot + sleep + after;
    CAPTURE(script);
    CHECK(is_sleep_behind_shutdown(script, {"30", 31, GENERATE(false, true)}));
}

TEST_CASE(
    "a sleep that ends the command is behind any reboot that the command may have asked for") {
    for (const char* const script :
         {"upgrade && reboot; sleep 30", "if test -e flag; then reboot; fi; sleep $WAIT; echo late",
          "systemd-run --on-active=1 reboot; sleep 30"}) {
        CAPTURE(script);
        CHECK(is_sleep_behind_shutdown(script, {"30", 0}));
    }
    CHECK(is_sleep_behind_shutdown("a; sleep 30; b; reboot; sleep 30", {"30", std::nullopt}));
}

TEST_CASE("a sleep that may be before the reboot, or before more work, proves nothing") {
    for (const char* const script :
         {"sleep 30", "sleep 30 && reboot", "sleep 30; reboot; sleep 600", "# reboot\nsleep 30",
          "echo reboot; sleep 30; upgrade", "test -e flag && reboot; sleep 30; upgrade",
          "if test -e flag; then reboot; fi; sleep 30; upgrade",
          "if test -e flag; then reboot; else sleep 30; upgrade; fi",
          "until ready; do sleep 30; done; upgrade; reboot; sleep 30",
          "mysqladmin shutdown; sleep 30; upgrade"}) {
        CAPTURE(script);
        CHECK_FALSE(is_sleep_behind_shutdown(script, {"30", 100}));
    }
    CHECK_FALSE(is_sleep_behind_shutdown("sleep 30; reboot; sleep 30", {"30", 0.01}));
    CHECK_FALSE(
        is_sleep_behind_shutdown("touch /run/reboot-required; sleep 30", {"30", 100, true}));
}

}  // namespace
}  // namespace hearsay::handlers
