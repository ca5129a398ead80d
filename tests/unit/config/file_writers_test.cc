#include "config/file_writers.h"

#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "tests/catch.h"
#include "tests/support/skip.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::config {
namespace {

std::string writers_text(const std::string& path) {
    std::string all;
    for (const std::string& text : other_writers_of(path)) all += text + "\n";
    return all;
}

TEST_CASE("others can replace a file through a directory above it, or a symbolic link") {
    const host::TemporaryFolder top;
    const std::string open = top / "open";
    const std::string file = open + "/inner/job.toml";
    std::filesystem::create_directories(open + "/inner");
    std::ofstream(file) << "";
    std::filesystem::create_symlink("open/../open/inner/job.toml", top / "relative");
    std::filesystem::create_symlink(top / "relative", top / "absolute");
    std::filesystem::create_symlink("loop", top / "loop");
    std::filesystem::create_symlink("/dev/null", top / "masked");
    for (const char* name : {"absolute", "loop", "masked"}) CHECK(writers_text(top / name).empty());

    chmod(open.c_str(), 0777);
    for (const std::string& path : {file, top / "relative", top / "absolute"}) {
        CHECK(other_writers_of(path).size() == 1);
        CHECK_THAT(writers_text(path), Catch::Contains("chmod go-w " + open + "`"));
    }
    chmod(open.c_str(), 01777);  // nobody can replace what is there, but anybody can add
    CHECK(writers_text(file).empty());
    CHECK_THAT(writers_text(open), Catch::StartsWith("everybody can write " + open));
    CHECK_THAT(writers_text(open), !Catch::Contains("chmod"));
    CHECK_THAT(writers_text(open + "/missing"), Catch::StartsWith("everybody can write " + open));
}

TEST_CASE("an owner or a group other than root is named, with the fix") {
    SKIP_UNLESS(geteuid() == 0, "only root can give a file away");
    constexpr uid_t kOther = 54321;
    const host::TemporaryFolder top;
    const std::string file = top / "job.toml";
    std::ofstream(file) << "";
    chmod(file.c_str(), 0664);
    CHECK(writers_text(file).empty());  // root's own group
    REQUIRE(chown(file.c_str(), kOther, kOther) == 0);
    const std::string rest = " can write " + file + ", and so run commands as root: `sudo ";
    CHECK(writers_text(file) == "user 54321" + rest + "chown root " + file + "`\n" + "group 54321" +
                                    rest + "chmod g-w " + file + "`\n");

    std::filesystem::create_symlink("/bin/sh", top / "link");
    REQUIRE(lchown((top / "link").c_str(), kOther, kOther) == 0);
    CHECK(writers_text(top / "link").empty());
    chmod(top.path().c_str(), 01777);
    CHECK_THAT(writers_text(top / "link"), Catch::Contains("sudo chown -h root " + top / "link"));
}

TEST_CASE("the script that an interpreter is given is what runs") {
    CHECK(script_of({"/bin/sh", "-e", "/opt/my job.sh", "/var/log/x"}) == "/opt/my job.sh");
    CHECK(script_of({"/usr/bin/env", "python3.11", "/opt/job.py"}) == "/opt/job.py");
    CHECK(script_of({"bash", "-ec", "/opt/job.sh > /tmp/out"}) == "/opt/job.sh");
    CHECK(script_of({"/bin/sh", "-c", "cat >> /tmp/out", "/tmp/name"}).empty());
    CHECK(script_of({"/usr/bin/tee", "/tmp/out"}).empty());
}

}  // namespace
}  // namespace hearsay::config
