#include "api/run.h"

#include <random>

#include "tests/catch.h"

namespace hearsay::api {

TEST_CASE("orders and reports are read as written, and damaged ones are refused or whole") {
    std::mt19937 random(1);
    const auto word = [&] {
        std::string text(random() % 12, ' ');
        for (char& c : text) c = static_cast<char>(1 + random() % 255);
        return text;
    };
    const auto damaged = [&](std::string text) {
        return text.replace(random() % text.size(), random() % 4, word().substr(0, 2));
    };
    for (int i = 0; i < 3000; ++i) {
        const RunOrder order{RunStep::start, "0123abcd/0", random(), {word(), word()}};
        const RunReport report{RunState::failed, "a \"b\"\n", i % 257 - 1, "root",
                               word() + '\0' + word()};
        REQUIRE(
            (RunOrder::read(order.text()) == order && RunReport::read(report.text()) == report));
        if (const auto other = RunOrder::read(damaged(order.text()))) {
            REQUIRE((RunOrder::read(other->text()) == other && !other->words.empty()));
            REQUIRE(other->id.find_first_of(". \n") == std::string::npos);  // it names a file
        }
        if (const auto other = RunReport::read(damaged(report.text())))
            REQUIRE((RunReport::read(other->text()) == other));
    }
}

}  // namespace hearsay::api
