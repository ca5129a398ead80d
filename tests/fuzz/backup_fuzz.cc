#include <sys/mman.h>
#include <unistd.h>

#include <stdexcept>

#include "base/insist.h"
#include "cli/backup/archive.h"
#include "daemon/gossip/messages/batch/opening.h"
#include "os/file_descriptor.h"
#include "tests/fuzz/program.h"

// A backup with any names and any damage is read as it was written, or is refused.
namespace hearsay::client {
namespace {

using Files = std::vector<std::pair<std::string, Bytes>>;

std::optional<Files> read_all(int file) try {
    lseek(file, 0, SEEK_SET);
    Files files;
    Source source{os::FileDescriptor(dup(file))};
    for (ArchiveReader archive(source); const auto name = archive.next();) {
        INSIST(!name->starts_with('/') && ('/' + *name + '/').find("/../") == name->npos);
        files.emplace_back(*name, Bytes());
        archive.read(
            [&](ByteView block) { files.back().second.assign(block.begin(), block.end()); });
    }
    return files;
} catch (const std::runtime_error&) {
    return std::nullopt;
}

void run(fuzz::Program program) {
    constexpr std::array kParts{"jobs/", "a", "/", ".", ".."};
    const os::FileDescriptor file(memfd_create("backup", MFD_CLOEXEC));
    ArchiveWriter archive([&](ByteView block) { write_block(file.get(), block); });
    Files files(program.below(3));
    for (auto& [name, content] : files) {
        for (auto parts = 1 + program.below(5); parts > 0; --parts)
            name += kParts.at(program.below(kParts.size()));
        content.resize(program.byte(), 'x');
        archive.begin(name, content.size());
        if (!content.empty()) archive.add(content);
    }
    archive.finish();
    const auto size = static_cast<std::size_t>(lseek(file.get(), 0, SEEK_CUR));
    if (const std::uint8_t byte = program.byte(); program.coin())
        INSIST(pwrite(file.get(), &byte, 1, static_cast<off_t>(program.below(size))) == 1);
    INSIST(read_all(file.get()).value_or(files) == files);
    INSIST(ftruncate(file.get(), static_cast<off_t>(program.below(size))) == 0);
    INSIST(!read_all(file.get()));
}

// An imported job names its former network once.
void open_imported(ByteView bytes) {
    const bool opens = gossip::open_portable({bytes.begin(), bytes.end()}, {}, nullptr) != nullptr;
    INSIST((gossip::open_portable(gossip::from_former_network({}, bytes), {}, nullptr) !=
            nullptr) == (opens && !gossip::former_network_of(bytes)));
}

}  // namespace
}  // namespace hearsay::client

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::client::run(hearsay::fuzz::Program({data, size}));
    hearsay::client::open_imported({data, size});
    return 0;
}
