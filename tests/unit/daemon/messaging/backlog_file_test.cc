#include "daemon/job_store/backlog_file.h"

#include "tests/catch.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kBacklogRowSize = 10'000;

// A database on a disk that has this much room for it.
struct BacklogsOnDisk {
    std::uint64_t room = 0;
    std::map<std::string, BacklogTotals> totals{};
    BacklogFile file{"", [this] {
                         std::uint64_t left = BacklogFile::kFreeBytesMin + room;
                         for (const auto& [name, stored] : totals) left -= stored.bytes;
                         return left;
                     }};

    // Appends so many rows of one message to each backlog.
    void add(const std::map<std::string, std::size_t>& counts) {
        BacklogTransaction transaction;
        for (const auto& [name, count] : counts) {
            BacklogChange& change = transaction.changes.emplace_back(BacklogChange{{0, name}});
            for (std::size_t i = 1; i <= count; ++i) {
                BacklogRow& row = change.rows.emplace_back();
                row.batch = std::make_shared<Bytes>(kBacklogRowSize - BacklogRow::kOverhead);
                row.messages.add(0);
                row.number = totals[name].last_number + i;
            }
        }
        file.run(transaction);
        REQUIRE(transaction.is_saved);
        for (const BacklogChange& change : transaction.changes)
            totals[change.name.second] = change.totals;
    }
};

TEST_CASE("all backlogs together take half of the disk's room, at the cost of the largest") {
    BacklogsOnDisk disk{.room = 41 * kBacklogRowSize};
    disk.add({{"large", 15}, {"small", 3}});
    CHECK(disk.totals["large"].dropped == 0);
    disk.add({{"large", 5}, {"small", 2}});
    CHECK(disk.totals["small"].messages == 5);
    CHECK(disk.totals["large"].messages == 15);
    CHECK(disk.totals["large"].dropped == 5);

    BacklogTransaction reading{.changes = {{.name = {0, "large"}, .wants_page = true}}};
    disk.file.run(reading);
    const auto page = reading.changes.front().page.value_or(std::vector<BacklogRow>());
    REQUIRE(page.size() == 16);
    CHECK(page[0].gap.missed == 5);
    CHECK(page[1].number == 6);
}

TEST_CASE("backlogs do not shrink because something else has filled the disk") {
    BacklogsOnDisk disk{.room = 100 * kBacklogRowSize};
    disk.add({{"only", 20}});
    disk.room = 0;
    disk.add({{"only", 0}});
    CHECK(disk.totals["only"].messages == 20);
}

}  // namespace
}  // namespace hearsay::host
