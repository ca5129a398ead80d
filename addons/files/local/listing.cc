#include "addons/files/local/listing.h"

#include <climits>

#include "addons/files/local/io.h"

namespace hearsay::files {
namespace {

// ".." counts only at the beginning: behind a name, which may be a link, it could lead anywhere.
bool stays_inside(std::string_view target, std::size_t depth) {
    if (target.empty() || target.starts_with('/')) return false;
    while (!target.empty()) {
        const std::string_view step = target.substr(0, target.find('/'));
        target.remove_prefix(std::min(target.size(), step.size() + 1));
        if (step == "..") {
            if (depth-- == 0) return false;
        } else if (!step.empty() && step != ".") {
            depth = 0;
        }
    }
    return true;
}

}  // namespace

void Entry::write(Bytes& out) const {
    ByteWriter writer(out);
    writer.u8(static_cast<std::uint8_t>(kind));
    writer.u64(size);
    for (const std::string* text : {&path, &target}) {
        writer.u16(static_cast<std::uint16_t>(text->size()));
        writer.bytes(bytes_of(*text));
    }
}

Entry Entry::read(ByteReader& in) {
    Entry entry;
    entry.kind = static_cast<Kind>(in.u8());
    entry.size = in.u64();
    entry.path = text_of(in.bytes(in.u16()));
    entry.target = text_of(in.bytes(in.u16()));
    if (!in.ok() || entry.kind > Kind::link || (!entry.has_bytes() && entry.size != 0) ||
        (entry.path + entry.target).find('\0') != std::string::npos)
        throw Trouble("its list of files cannot be read");
    return entry;
}

void ListingCheck::add(const Entry& entry) {
    if (std::max(entry.path.size(), entry.target.size()) > Entry::kPathSizeMax)
        throw Trouble("a path in it has more than 3,072 bytes: pack it with tar");
    if (++entries_ > kEntriesMax)
        throw Trouble("it has more than 1,000,000 files: pack it with tar");
    if (entry.size > kSharedSizeMax - size_) throw Trouble("it is larger than 1TiB: split it");
    size_ += entry.size;
    const bool is_link = entry.kind == Entry::Kind::link;
    if (entries_ > 1 || !entry.path.empty() || is_link) place(entry.path);
    if (is_link && !stays_inside(entry.target, above_.size() - 1))
        throw Trouble("the link " + entry.path.substr(1) + " may point outside the directory, to " +
                      entry.target + ": replace it with a copy, or pack the directory with tar");
    if (entry.kind == Entry::Kind::folder) above_.push_back({entry.path, ""});
}

void ListingCheck::place(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    const std::string name = path.substr(slash + 1);
    while (!above_.empty() && above_.back().path != path.substr(0, slash)) above_.pop_back();
    if (above_.empty() || name <= above_.back().last_name || name == "." || name == ".." ||
        name.size() > NAME_MAX)
        throw Trouble("its list of files has \"" + path + "\" in an invalid place");
    above_.back().last_name = name;
}

}  // namespace hearsay::files
