#include "crypto/hash.h"
#include "daemon/state/kept_file.h"
#include "tests/fuzz/program.h"
#include "tests/fuzz/scratch.h"

// The file of kept messages: written, damaged anywhere, read, appended to, and read again.
namespace hearsay::host {
namespace {

using Records = KeptFile::Records;

// One run of the daemon. Returns what it found at its start.
KeptFile::Found read_and_append(const std::string& path, const Records& more) {
    static Loop loop;
    static os::Log log(config::LogLevel::error);
    KeptFile::Found found;
    {
        KeptFile file(loop, log, path, {});
        found = file.read();
        INSIST(file.try_append(more));
    }
    loop.post([] {});
    loop.run_once();  // frees the closed handles
    return found;
}

void check_file(fuzz::Program program) {
    const fuzz::Scratch folder;
    const std::string path = folder / "kept";
    Records written(program.below(6));
    std::vector<std::uintmax_t> ends;
    read_and_append(path, {});
    for (Bytes& record : written) {
        record.resize(1 + program.below(64), static_cast<std::uint8_t>(ends.size()));
        INSIST(!read_and_append(path, {record}).is_damaged);
        ends.push_back(std::filesystem::file_size(path));
    }

    const std::string original = fuzz::read_file(path);
    std::string content = original;
    std::size_t intact = content.size();
    for (std::size_t changes = program.below(4); changes > 0; --changes) {
        const std::size_t at = program.below(content.size() + 1);
        const ByteView bytes = program.bytes(program.below(16));
        content.replace(at, program.coin() ? bytes.size() : program.byte(), text_of(bytes));
        intact = std::min(intact, at);
    }
    fuzz::write_file(path, content);

    const Bytes added{'n', 'e', 'w'};
    KeptFile::Found found = read_and_append(path, {added});
    for (std::size_t i = 0; i < written.size() && ends[i] <= intact; ++i)
        INSIST(found.records.at(i) == written[i]);
    // Bytes that are no record are reported. libFuzzer may well find the checksum of a new record.
    std::size_t explained = content.empty() ? 0 : original.find('\n') + 1;
    for (const Bytes& record : found.records) {
        const crypto::Hash sum = crypto::blake2b({record});
        INSIST(content.find(text_of(sum.view().first(8))) != content.npos);
        explained += 12 + record.size();
    }
    INSIST(found.is_damaged || explained == content.size());
    INSIST(content != original || !found.is_damaged);

    found.records.push_back(added);
    INSIST(read_and_append(path, {}).records == found.records);
}

}  // namespace
}  // namespace hearsay::host

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::host::check_file(hearsay::fuzz::Program({data, size}));
    return 0;
}
