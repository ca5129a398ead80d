#include "tests/sim/load/costs.h"

namespace hearsay::sim {
namespace {

constexpr std::array<const char*, kCostCount> kCostNames{
    "needless gaps", "early messages", "flagged disorder", "needless flags", "full-link delays"};

}  // namespace

Costs& Costs::operator+=(const Costs& other) {
    for (std::size_t i = 0; i < kCostCount; ++i) totals.at(i) += other.totals.at(i);
    return *this;
}

std::string Costs::describe() const {
    std::string text;
    for (std::size_t i = 0; i < kCostCount; ++i)
        text.append(i == 0 ? "" : ", ")
            .append(kCostNames.at(i))
            .append(" " + std::to_string(totals.at(i)));
    return text;
}

std::vector<std::string> Costs::excesses(const Costs& limits) const {
    std::vector<std::string> lines;
    for (std::size_t i = 0; i < kCostCount; ++i)
        if (totals.at(i) > limits.totals.at(i))
            lines.push_back(std::string(kCostNames.at(i)) + ": " + std::to_string(totals.at(i)) +
                            ", at most " + std::to_string(limits.totals.at(i)));
    return lines;
}

}  // namespace hearsay::sim
