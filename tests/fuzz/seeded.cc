// main() for a fuzz target where there is no libFuzzer: NAME_fuzz CORPUS RUNS [SEED] feeds it the
// corpus and then RUNS inputs made from it. The same seed gives the same inputs.
#include <sys/mman.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <random>

#include "base/bytes.h"
#include "base/insist.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);
extern "C" [[gnu::weak]] std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size,
                                                             std::size_t most, unsigned int seed);

namespace {

using hearsay::Bytes;

constexpr std::size_t kSizeMax = 4096;    // as libFuzzer's
constexpr std::size_t kRoom = 1 << 20;    // whole pages of any size
constexpr std::size_t kChangesInRow = 8;  // more leave little of an input that was valid

std::mt19937 dice;

std::size_t below(std::size_t bound) { return dice() % bound; }
std::uint8_t any_byte() { return static_cast<std::uint8_t>(dice()); }

std::vector<Bytes> read_corpus(const std::filesystem::path& folder) {
    std::vector<Bytes> corpus;
    if (!std::filesystem::exists(folder)) return corpus;
    for (const auto& entry : std::filesystem::directory_iterator(folder)) {
        std::ifstream file(entry.path(), std::ios::binary);
        corpus.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
    }
    std::ranges::sort(corpus);
    return corpus;
}

Bytes fresh_input(const std::vector<Bytes>& corpus) {
    if (!corpus.empty() && below(4) != 0) return corpus[below(corpus.size())];
    Bytes noise(below(std::size_t{8} << below(8)));
    std::ranges::generate(noise, any_byte);
    return noise;
}

// The input ends where memory does: who reads one byte too many crashes.
void feed(const Bytes& input) {
    static std::uint8_t* const end = [] {
        void* const room = mmap(nullptr, 2 * kRoom, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        INSIST(mprotect(room, kRoom, PROT_READ | PROT_WRITE) == 0);
        return static_cast<std::uint8_t*>(room) + kRoom;
    }();
    INSIST(input.size() <= kRoom);
    LLVMFuzzerTestOneInput(std::copy_backward(input.begin(), input.end(), end), input.size());
}

}  // namespace

extern "C" std::size_t LLVMFuzzerMutate(std::uint8_t* data, std::size_t size, std::size_t most) {
    static constexpr std::uint8_t kEdges[] = {0, 1, 0x7f, 0x80, 0xff, '\n', '"', '9'};
    if (size == 0) return 0;
    std::uint8_t* const at = data + below(size);
    std::uint8_t* const end = data + size;
    const std::size_t run = std::min(1 + below(16), static_cast<std::size_t>(end - at));
    switch (below(7)) {
        case 0: *at ^= static_cast<std::uint8_t>(1 << below(8)); return size;
        case 1: *at = any_byte(); return size;
        case 2: *at = static_cast<std::uint8_t>(*at + below(9) - 4); return size;
        case 3: std::fill_n(at, run, kEdges[below(std::size(kEdges))]); return size;
        case 4: std::copy(at + run, end, at); return size - run;
        case 5: return static_cast<std::size_t>(at - data);
        default:
            if (size + run > most) return size;
            std::copy_backward(at, end, end + run);
            return size + run;
    }
}

int main(int count, char** words) {
    if (count < 3) {
        std::fprintf(stderr, "usage: %s CORPUS RUNS [SEED]\n", words[0]);
        return 2;
    }
    dice.seed(count > 3 ? std::stoul(words[3]) : 1);
    const std::vector<Bytes> corpus = read_corpus(words[1]);
    std::ranges::for_each(corpus, feed);
    const std::size_t runs = std::stoul(words[2]);
    Bytes input;
    for (std::size_t run = 0; run < runs; ++run) {
        if (run % kChangesInRow == 0) input = fresh_input(corpus);
        const std::size_t size = input.size();
        input.resize(std::max(size, kSizeMax));
        input.resize(LLVMFuzzerCustomMutator != nullptr
                         ? LLVMFuzzerCustomMutator(input.data(), size, input.size(),
                                                   static_cast<unsigned int>(dice()))
                         : LLVMFuzzerMutate(input.data(), size, input.size()));
        feed(input);
    }
    std::printf("%zu inputs of the corpus and %zu made ones\n", corpus.size(), runs);
}
