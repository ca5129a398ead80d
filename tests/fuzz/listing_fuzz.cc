#include <fcntl.h>

#include "addons/files/store/tree.h"
#include "tests/fuzz/scratch.h"

// The listing of a shared folder. What is accepted is created on disk, and the kernel is asked
// where its paths and links lead.
namespace hearsay::files {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kContentMax = 1 << 16;  // larger listings are only parsed

// Those before the first that is refused.
std::vector<Entry> accepted_entries(ByteView bytes) {
    std::vector<Entry> entries;
    ListingCheck check;
    try {
        for (ByteReader reader(bytes);;) {
            Entry entry = Entry::read(reader);
            check.add(entry);
            entries.push_back(std::move(entry));
        }
    } catch (const Trouble&) {
        return entries;
    }
}

bool is_inside(const fs::path& path, const std::string& top) {
    return (path.native() + "/").starts_with(top + "/");
}

void check_on_disk(const Tree& tree, const std::vector<Entry>& entries, std::size_t size) {
    const fuzz::Scratch folder;
    const std::string top = fs::canonical(folder.path()) / "top";
    for (const Entry& entry : entries)
        INSIST(is_inside(fs::path(top + entry.path).lexically_normal(), top));
    tree.create(top);
    Bytes content(size);
    for (std::size_t i = 0; i < size; ++i) content[i] = static_cast<std::uint8_t>(i % 251);
    tree.write(top, 0, ByteView(content).first(size / 2));
    tree.write(top, size / 2, ByteView(content).subspan(size / 2));
    std::string written;
    for (const Entry& entry : entries) {
        std::error_code leads_nowhere;
        const fs::path resolved = fs::canonical(top + entry.path, leads_nowhere);
        INSIST(leads_nowhere ? entry.kind == Entry::Kind::link : is_inside(resolved, top));
        if (entry.has_bytes()) written += fuzz::read_file(resolved);
    }
    INSIST(written == text_of(content));
}

void check_listing(ByteView bytes) {
    const std::vector<Entry> entries = accepted_entries(bytes);
    if (entries.empty()) return;
    Shape shape;
    Bytes accepted;
    for (const Entry& entry : entries) {
        entry.write(accepted);
        shape.size += entry.size;
    }
    INSIST(text_of(bytes).starts_with(text_of(accepted)));
    shape.entries = entries.size();
    shape.listing_size = accepted.size();
    INSIST(shape.is_possible());

    static const fuzz::Scratch folder;
    const std::string index = folder / "index";
    write_at(open_file(index, O_WRONLY | O_CREAT | O_TRUNC), shape.offset_of_listing(), bytes);
    const Tree tree(index, shape);
    if (shape.size <= kContentMax)
        check_on_disk(tree, entries, static_cast<std::size_t>(shape.size));

    shape.listing_size = bytes.size();
    try {
        const Tree with_the_rest(index, shape);
        INSIST(accepted.size() == bytes.size());
    } catch (const Trouble&) {
        INSIST(accepted.size() < bytes.size());
    }
}

}  // namespace
}  // namespace hearsay::files

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::files::check_listing({data, size});
    return 0;
}
