#include "daemon/api/output/answer_spool.h"

#include <deque>
#include <filesystem>
#include <fstream>
#include <random>

#include "tests/support/temporary_folder.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {
namespace {

// A spool whose disk works only when it is told to.
struct SpoolFixture : Fixture {
    // Two thirds of it are for the spool and the backlog.
    SpoolFixture() { hub.memory().set_limit(std::uint64_t{128} << 20); }

    TemporaryFolder folder;
    std::deque<std::function<AnswerSpool::Finish()>> work;
    AnswerSpool::Disk disk{folder.path(), [this](auto next) {
                               work.push_back(std::move(next));
                               return true;
                           }};
    AnswerSpool spool{conversation.output(), disk};
    std::size_t added = 0;
    std::size_t taken = 0;

    // A quarter are a block by themselves, and the others share one.
    static std::string answer(std::size_t number) {
        return std::to_string(number) + std::string(number % 4 == 0 ? 1 << 20 : 1000, 'x');
    }
    bool add() {
        if (!spool.add(answer(added), {}, false)) return false;
        ++added;
        spool.serve();
        return true;
    }
    void do_work(bool is_last_first = false) {
        if (work.empty()) return;
        const auto next = is_last_first ? work.back() : work.front();
        is_last_first ? work.pop_back() : work.pop_front();
        next()();
        spool.serve();
    }
    // False: an answer is missing, cut or out of order.
    bool read() {
        const std::string bytes = take();
        for (std::string_view rest = bytes; !rest.empty(); ++taken) {
            const std::string expected = answer(taken);
            if (!rest.starts_with(expected)) return false;
            rest.remove_prefix(expected.size());
        }
        spool.serve();
        return true;
    }
    void read_all() {
        while (!work.empty() || !conversation.output().backlog().empty()) {
            do_work();
            REQUIRE(read());
        }
    }
    void fill_file() {
        while (added < 400) {
            REQUIRE(add());
            do_work();
        }
    }
    // Empty: none is open.
    std::string file() const {
        for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
            std::error_code error;
            if (std::filesystem::read_symlink(entry, error).string().starts_with(folder.path()))
                return entry.path();
        }
        return "";
    }
};

TEST_CASE_METHOD(SpoolFixture, "a spool keeps the order however disk and reader take turns") {
    fill_file();
    std::mt19937 random(Catch::rngSeed());
    for (int step = 0; step < 2000; ++step) {
        const auto choice = random() % 100;
        if (choice < 60)
            add();
        else if (choice < 95)
            do_work(choice % 2 == 0);
        else
            REQUIRE(read());
    }
    read_all();
    CHECK(taken == added);
    CHECK(spool.empty());
    CHECK(file().empty());
}

TEST_CASE_METHOD(SpoolFixture, "the file of a spool has no name and no plain text") {
    fill_file();
    CHECK(std::filesystem::is_empty(folder.path()));
    std::string start(4096, '\0');
    REQUIRE(std::ifstream(file()).read(start.data(), std::ssize(start)));
    CHECK(start.find("xxxxxxxx") == std::string::npos);
}

TEST_CASE_METHOD(SpoolFixture, "a spool that cannot write refuses more, and keeps what it has") {
    disk.folder += "/missing";
    while (add() && added < 400) do_work();
    CHECK(added < 400);
    read_all();
    CHECK(taken == added);
}

TEST_CASE_METHOD(SpoolFixture, "a spool hands out nothing of a damaged file, nor behind it") {
    fill_file();
    std::fstream(file()) << "damaged";
    read_all();
    CHECK(spool.has_lost_answers());
    CHECK(taken < added);
}

}  // namespace
}  // namespace hearsay::host
