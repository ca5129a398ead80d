#pragma once

#include <sstream>

#include "tests/sim/load/workload.h"

namespace hearsay::sim {

// A random network with limited bandwidth, its traffic and its faults, all drawn from one seed.
//
// A plan without partition, crash or small store, whose links all carry 2 Mbit/s or more, is
// benign: there a gap does not excuse a message that lives for a minute or longer. Otherwise an
// engine that delivers nothing and reports everything would pass.
class LoadPlan {
public:
    explicit LoadPlan(std::uint64_t seed);

    // What violates the invariant (Workload::violation) long after all faults have ended.
    std::optional<std::string> run();
    // The plan, and after run() its figures.
    std::string describe() const { return text_.str(); }
    const ExemptionCounts& exemptions() const { return exemptions_; }

private:
    // Times count from the start of the traffic.
    struct Outage {
        std::size_t node = 0;
        Stop stop = Stop::clean;
        Duration from{};
        Duration until{};
    };
    struct ReaderChange {
        std::size_t node = 0;
        Duration at{};
        std::set<std::string> readers;
    };
    struct Partition {
        std::vector<std::size_t> side;
        Duration from{};
        Duration until{};
    };

    bool happens(double share) { return random_.unit() < share; }
    std::size_t any_node() { return random_.below(options_.nodes); }
    template <typename T>
    T one_of(std::initializer_list<T> values) {
        return values.begin()[random_.below(values.size())];
    }
    LinkShape draw_link();
    void draw_network();
    void draw_host(std::size_t node, std::size_t sites);
    std::set<std::string> draw_readers();
    void draw_flow(std::size_t bytes_max);
    void draw_partition();
    void draw_outages();

    crypto::Random random_;
    Options options_;
    bool may_be_harsh_;
    bool is_benign_ = true;
    std::vector<Flow> flows_;
    std::vector<Outage> outages_;
    std::vector<ReaderChange> changes_;
    std::optional<Partition> partition_;
    std::ostringstream text_;
    ExemptionCounts exemptions_;
};

}  // namespace hearsay::sim
