#include "base/installation.h"
#include "config/text/escape.h"
#include "config/text/hint.h"
#include "config/text/host_selector.h"
#include "config/text/timestamp.h"
#include "tests/catch.h"

namespace hearsay::config {
namespace {

// One letter for each policy: [[on]], [[run]], files.senders, --prefer, --to.
std::string selected_by(const std::string& word, const HostFacts& host) {
    using namespace selectors;
    std::string row;
    for (const auto& policy : {kHandlerFrom, kRunFrom, kFileSenders, kPrefer, kMember})
        row += selects(policy, word, host) ? 'x' : '-';
    return row;
}

TEST_CASE("each policy accepts its own kinds of words") {
    const std::string key(52, 'k');
    const std::vector<std::string> roles{"ops"};
    const std::vector<std::pair<std::string, std::string>> rows{{key, "xxxxx"},
                                                                {key.substr(0, 16), "xxxxx"},
                                                                {key.substr(0, 15), "---xx"},
                                                                {"kkkkkkk", "----x"},
                                                                {"kkk", "-----"},
                                                                {"@ops", "xxxxx"},
                                                                {"ops", "x-x--"},
                                                                {"@web1", "-----"},
                                                                {"web1", "x--xx"},
                                                                {"WEB1", "---x-"},
                                                                {"web1#kkkk", "x--xx"},
                                                                {"web1#k", "----x"},
                                                                {"web1#a", "-----"},
                                                                {"web1#", "-----"},
                                                                {"*", "x-x--"},
                                                                {"", "-----"}};
    for (const auto& row : rows) {
        CAPTURE(row.first);
        CHECK(selected_by(row.first, {key, "web1", "web1#kkkk", roles}) == row.second);
    }
    const std::string other(52, 'a');
    CHECK(selected_by(other, {key, other, other, {}}) == "-----");
}

TEST_CASE("hints are built from the paths of the installation") {
    CHECK(hint::edit_config() == "sudoedit /etc/hearsay/hearsay.toml");
    CHECK(hint::enable("hearsay-files") == "sudo systemctl enable --now hearsay-files");
    Installation::current() = {"/home/it's", "", "", "", true};
    CHECK(hint::edit_config() == R"(${EDITOR:-vi} '/home/it'\''s/hearsay/hearsay.toml')");
    CHECK(hint::enable("hearsay-files") == "hearsay-files --user");
    CHECK(hint::restart_daemon() == "hearsay leave && sleep 2 && hearsayd --user");
    CHECK(hint::make_folder("/sudo mv", "nobody") == "mkdir -p '/sudo mv'");
    Installation::current() = {};
}

TEST_CASE("both escapes replace the same characters") {
    const std::string text = "\xc3\xa4\n\x7f\xc2\x9b\xff";
    CHECK(printable(text) == "\xc3\xa4\\n\\x7f\\xc2\\x9b\\xff");
    CHECK(harmless(text) == "\xc3\xa4????");
}

TEST_CASE("a timestamp of the API is read and written alike") {
    CHECK(time_text(4'102'444'800'007) == "2100-01-01T00:00:00.007Z");
    CHECK(parse_timestamp("2100-01-01T00:00:00.007Z").value_or(0) == 4'102'444'800'007);
    CHECK_FALSE(parse_timestamp("yesterday"));
}

}  // namespace
}  // namespace hearsay::config
