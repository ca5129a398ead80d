#include "tests/sim/chaos/chaos.h"

namespace hearsay::sim {

std::string partition_at_random(Network& network) {
    crypto::Random& random = network.random();
    Fabric& fabric = network.fabric();
    const std::size_t size = network.size();
    const std::size_t chosen = random.below(size);
    const auto cut = [&](std::size_t a, std::size_t b) {
        fabric.block(a, b);
        fabric.block(b, a);
    };
    switch (random.below(4)) {
        case 0:
            for (std::size_t node = 0; node < size; ++node)
                fabric.set_group(node, static_cast<std::uint32_t>(random.below(2)));
            return "partition in halves";
        case 1:
            fabric.set_group(chosen, 7);
            return "partition of one";
        case 2:  // two halves that only one node hears both of
            for (std::size_t a = 0; a < size; ++a)
                for (std::size_t b = a + 1; b < size; b += 2)
                    if (a != chosen && b != chosen) cut(a, b);
            return "partition by bridge";
        default:
            for (std::size_t a = 0; a < size; ++a)
                for (std::size_t b = a + 2; b < size; ++b)
                    if (a != 0 || b != size - 1) cut(a, b);
            return "partition in ring";
    }
}

std::string cut_one_way(Network& network) {
    crypto::Random& random = network.random();
    if (random.below(2) == 0) {
        network.fabric().block(random.below(network.size()), random.below(network.size()));
        return "one-way wire";
    }
    const std::size_t half = network.size() / 2;
    for (std::size_t a = 0; a < half; ++a)
        for (std::size_t b = half; b < network.size(); ++b) network.fabric().block(a, b);
    return "one-way halves";
}

}  // namespace hearsay::sim
