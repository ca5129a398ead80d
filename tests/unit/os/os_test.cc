#include <poll.h>
#include <sys/stat.h>
#include <sysexits.h>

#include <filesystem>

#include "config/read_files.h"
#include "os/atomic_file.h"
#include "os/listen.h"
#include "os/service_main.h"
#include "os/signals.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::os {
namespace {

int call_main(std::vector<std::string> words, const std::vector<Option>& options,
              const std::function<void()>& serve) {
    words.insert(words.begin(), "program");
    std::vector<char*> pointers(words.size() + 1, nullptr);
    for (std::size_t i = 0; i < words.size(); ++i) pointers[i] = words[i].data();
    return service_main({"program", "", options}, static_cast<int>(words.size()), pointers.data(),
                        serve);
}

TEST_CASE("a replaced file has its mode whatever the umask, and a stale draft is not followed") {
    const host::TemporaryFolder folder;
    REQUIRE_FALSE(replace_file(folder / "other", "other", 0600, Durability::lazy));
    std::filesystem::create_symlink(folder / "other", folder / "file.new");
    const mode_t before = umask(077);
    CHECK_FALSE(replace_file(folder / "file", "new", 0644, Durability::synced));
    umask(before);
    CHECK(config::read_file(folder / "file").text == "new");
    CHECK(config::read_file(folder / "other").text == "other");
    CHECK(std::filesystem::status(folder / "file").permissions() == std::filesystem::perms(0644));
}

TEST_CASE("a file that cannot be replaced gives the cause and leaves no draft") {
    const host::TemporaryFolder folder;
    std::filesystem::create_directory(folder / "taken");
    CHECK(replace_file(folder / "taken", "x", 0600, Durability::lazy).value() == EISDIR);
    CHECK_FALSE(std::filesystem::exists(folder / "taken.new"));
    CHECK(sync_folder_of(folder / "missing/file").value() == ENOENT);
}

TEST_CASE("a listener learns its port, and a second one there is told what to change") {
    for (const int type : {SOCK_STREAM, SOCK_DGRAM}) {
        const Listener first = listen_at(Endpoint::ipv4(127, 0, 0, 1, 0), {"--listen", type});
        CHECK(first.address.port != 0);
        CHECK_THROWS_WITH(listen_at(first.address, {"files.port", type}),
                          Catch::Contains("another program") && Catch::Contains("files.port"));
    }
}

TEST_CASE("a service starts only with good arguments, in either spelling") {
    struct Row {
        std::vector<std::string> words;
        int exit_code;
        std::string served;
    };
    for (const Row& row : std::vector<Row>{{{}, 0, "default"},
                                           {{"--socket", "a b"}, 0, "a b"},
                                           {{"--socket=a=b", "--"}, 0, "a=b"},
                                           {{"-h"}, 0, ""},
                                           {{"--version"}, 0, ""},
                                           {{"--socket"}, EX_USAGE, ""},
                                           {{"--port=x"}, EX_USAGE, ""},
                                           {{"--user=x"}, EX_USAGE, ""},
                                           {{"--nosuch"}, EX_USAGE, ""},
                                           {{"--socket=a", "stray"}, EX_USAGE, ""}}) {
        CAPTURE(row.words);
        std::optional<std::string> socket;
        std::string served;
        const Option port{"port", [](const std::string&) { return "is no number"; }};
        const auto serve = [&] { served = socket.value_or("default"); };
        CHECK(call_main(row.words, {text_option("socket", socket), port}, serve) == row.exit_code);
        CHECK(served == row.served);
    }
    CHECK(call_main({}, {}, [] { throw std::runtime_error("cannot"); }) == 1);
}

TEST_CASE("a signal that the parent ignores stays ignored, unless it is always wanted") {
    for (const int number : {SIGUSR1, SIGUSR2}) std::signal(number, SIG_IGN);
    Signals signals({SIGUSR2}, {SIGUSR1, SIGURG});
    std::raise(SIGUSR1);
    CHECK_FALSE(signals.take());
    for (const int number : {SIGUSR2, SIGURG}) {
        std::raise(number);
        CHECK(signals.wait().number == number);
    }
}

}  // namespace
}  // namespace hearsay::os
