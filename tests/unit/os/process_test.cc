#include <fcntl.h>
#include <sys/file.h>
#include <sys/wait.h>

#include <filesystem>

#include "config/read_files.h"
#include "os/atomic_file.h"
#include "os/process/job_pool.h"
#include "os/process/program.h"
#include "os/service_log.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::os {
namespace {

using namespace std::chrono_literals;

void wait_until(const std::function<bool()>& holds) {
    const auto deadline = std::chrono::steady_clock::now() + 30s;
    while (!holds() && std::chrono::steady_clock::now() < deadline) poll(nullptr, 0, 5);
    REQUIRE(holds());
}

ChildExit run_to_end(const ChildOptions& options) {
    Child child(options);
    wait_until([&] { return child.is_over(); });
    return child.exit().value();
}

// A script that has started a worker behind `wrapper`. The worker holds a lock, and lives until
// the folder is removed.
struct Tree {
    Tree(Scope scope, const std::string& wrapper, const std::string& then) {
        const std::string script =
            "cd \"$0\"; (" + wrapper +
            " flock lock sh -c ': >up; while [ -e up ]; do sleep 0.1; done' &);"
            "until [ -e up ]; do sleep 0.01; done;" +
            then;
        child.emplace(ChildOptions{scope, {"sh", "-c", script, folder / "."}});
        wait_until([&] { return std::filesystem::exists(folder / "up"); });
    }
    bool has_worker() const {
        const FileDescriptor lock(open((folder / "lock").c_str(), O_RDONLY | O_CLOEXEC));
        return flock(lock.get(), LOCK_EX | LOCK_NB) != 0;
    }
    void wait() {
        wait_until([&] { return child->is_over(); });
    }

    host::TemporaryFolder folder;
    std::optional<Child> child;
};

TEST_CASE("a child reports its exit code, its signal, or why it did not start") {
    const auto disposition = std::signal(SIGCHLD, GENERATE(false, true) ? SIG_IGN : SIG_DFL);
    for (const Scope scope : {Scope::contained, Scope::session, Scope::job}) {
        CHECK(run_to_end({scope, {"sh", "-c", "exit 7"}}).code == 7);
        CHECK(run_to_end({scope, {}, [] { return 9; }}).code == 9);
        const ChildExit killed = run_to_end({scope, {"sh", "-c", "kill $$"}});
        CHECK((killed.signal == SIGTERM && killed.code == 143));
        const ChildExit missing = run_to_end({scope, {"/no/such"}});
        CHECK((missing.exec_error == ENOENT && missing.code == kExitNotFound));
        CHECK(run_to_end({scope, {"true"}, nullptr, "no such user"}).code == kExitCannotRun);
    }
    std::signal(SIGCHLD, disposition);
}

// qemu-user has no subreapers.
TEST_CASE("a stopped child is over only when every process in its scope is gone", "[native]") {
    for (const Scope scope : {Scope::contained, Scope::session, Scope::job})
        for (const std::string wrapper : {"", "timeout 60", "setsid"}) {
            CAPTURE(scope, wrapper);
            Tree tree(scope, wrapper, "sleep 60");
            tree.child->kill();
            tree.wait();
            CHECK(tree.has_worker() == (wrapper == "setsid" && scope != Scope::contained));
        }
}

TEST_CASE("leftovers are killed, awaited or released, as the scope says", "[native]") {
    Tree contained(Scope::contained, "timeout 60", "exit");
    Tree session(Scope::session, "timeout 60", "exit");
    Tree job(Scope::job, "timeout 60", "exit");
    contained.wait();
    CHECK((!contained.has_worker() && contained.child->exit()->killed_leftovers));
    job.wait();
    CHECK(job.has_worker());
    wait_until([&] { return session.child->exit().has_value(); });
    CHECK((session.has_worker() && !session.child->is_over()));
    session.child.reset();
    wait_until([&] { return !session.has_worker(); });
}

TEST_CASE("the session that su makes for its command stays in scope", "[native]") {
    // Like su -c, this forks, makes a session and waits; and it needs no root.
    const host::TemporaryFolder folder;
    std::filesystem::create_symlink(find_program("setsid"), folder / "su");
    for (const Scope scope : {Scope::session, Scope::job}) {
        Tree tree(scope, folder / "su --fork --wait", "sleep 60");
        tree.child->terminate();
        tree.wait();
        CHECK_FALSE(tree.has_worker());
    }
}

TEST_CASE("a child whose supervisor is killed does not run on") {
    Tree session(Scope::session, "timeout 60", "kill -9 $PPID; sleep 60");
    session.wait();
    CHECK_FALSE(session.has_worker());
    Tree job(Scope::job, "", "kill -9 $PPID; sleep 60");
    job.wait();
    wait_until([&] { return !job.has_worker(); });
}

TEST_CASE("a session keeps the protection of nohup") {
    const auto disposition = std::signal(SIGHUP, SIG_IGN);
    CHECK(run_to_end({Scope::session, {"sh", "-c", "kill -HUP $$"}}).code == 0);
    std::signal(SIGHUP, disposition);
}

TEST_CASE("a child gets our descriptors only on request, and never those with close-on-exec") {
    for (const int flags : {0, O_CLOEXEC})
        for (const bool inherits : {false, true}) {
            const FileDescriptor fd(open("/dev/null", O_RDONLY | flags));
            ChildOptions options{Scope::job, {"test", "-e", "/dev/fd/" + std::to_string(fd.get())}};
            options.inherits_descriptors = inherits;
            CHECK((run_to_end(options).code == 0) == (inherits && flags == 0));
        }
}

TEST_CASE("the search for a program passes over folders and prefers what is executable") {
    const host::TemporaryFolder folder;
    for (const char* const name : {"a/tool", "b", "c"})
        std::filesystem::create_directories(folder / name);
    const std::string path = folder / "a:" + folder / "b:" + folder / "c";
    CHECK(find_program("tool", path.c_str()).empty());
    CHECK_THAT(why_not_run(folder / "a/tool"), Catch::Contains("Is a directory"));
    REQUIRE_FALSE(replace_file(folder / "b/tool", "#!/bin/sh\n", 0644, Durability::lazy));
    CHECK(find_program("tool", path.c_str()) == folder / "b/tool");
    REQUIRE_FALSE(replace_file(folder / "c/tool", "#!/bin/sh\r\n", 0755, Durability::lazy));
    CHECK(find_program("tool", path.c_str()) == folder / "c/tool");
    CHECK_THAT(why_not_run(folder / "c/tool"), Catch::Contains("Windows line ends"));
}

TEST_CASE("the output of a tool is given whole or not at all") {
    CHECK(output_of({"sh", "-c", "echo out; echo error >&2"}, 30s, 4).value_or("") == "out\n");
    CHECK_FALSE(output_of({"echo", "long"}, 30s, 4));
    CHECK_FALSE(output_of({"sh", "-c", "echo out; exit 1"}, 30s, 4));
    CHECK_FALSE(output_of({"sleep", "60"}, 0s, 4));
}

TEST_CASE("a service logs a repeated warning once, and each entry on one line") {
    const host::TemporaryFolder folder;
    const FileDescriptor file = open_draft(folder / "log", 0600);
    ChildOptions options{.scope = Scope::job, .output = file.get()};
    options.function = [] {
        log_losslessly_to_stdout();
        log_info("a\n<3>b");
        std::string last;
        for (const char* const text : {"down", "down", "", "down"}) log_new_warning(last, text);
        return 0;
    };
    run_to_end(options);
    CHECK(config::read_file(folder / "log.new").text == "a\\n<3>b\ndown\ndown\n");
}

}  // namespace
}  // namespace hearsay::os
