#include "addons/files/store/pieces.h"

#include <fcntl.h>
#include <sys/statvfs.h>

#include <filesystem>

#include "config/text/duration.h"

namespace hearsay::files {
namespace {

// False if the disk is at fault. A shortage says nothing about the disk, and is thrown on.
bool disk_does(const std::function<void()>& work) try {
    work();
    return true;
} catch (const SystemError& error) {
    if (error.is_shortage()) throw;
    return false;
} catch (const Trouble&) {
    return false;
}

}  // namespace

void need_disk(const std::string& folder, std::uint64_t size) {
    struct statvfs disk {};
    if (size == 0) return;
    if (statvfs(folder.c_str(), &disk) != 0 && errno != ENOSYS)
        fail("cannot tell the free space in " + folder);
    if (disk.f_blocks == 0) return;  // this file system does not say
    // The daemon's kept messages may take 64 MiB, mostly of the same disk.
    const auto spared = std::min<std::uint64_t>(128 << 20, disk.f_blocks * disk.f_frsize / 20);
    const std::uint64_t left = disk.f_bavail * disk.f_frsize;
    if (size + spared > left)
        throw Trouble("the disk is full: free " +
                      config::bytes_text(static_cast<double>(size + spared - left)) + " more");
}

Pieces::Pieces(Places places, const Shape& shape, Found found)
    : places_(std::move(places)),
      shape_(shape),
      is_prepared_(found != Found::nothing),
      top_(found == Found::under_name ? places_.name : places_.part()),
      is_here_(found == Found::nothing ? shape.count() : 0),
      first_missing_(found == Found::nothing ? 0 : shape.count()),
      count_here_(first_missing_) {}

Piece Pieces::next_missing(Piece from) const {
    const std::lock_guard lock(mutex_);
    from = std::max(from, first_missing_);
    while (from < is_here_.size() && is_here_[from]) ++from;
    return from;
}

std::uint64_t Pieces::bytes_here() const {
    const std::lock_guard lock(mutex_);
    const std::uint64_t of_content = count_here_ - std::min(count_here_, shape_.first_of_content());
    return std::min(shape_.size, of_content * kPieceSize);
}

bool Pieces::is_due(Piece piece) const {
    if (wait_for(piece, 0s)) return true;
    Piece missing = next_missing();
    for (Piece step = 0; step < kDueCount && missing < piece; ++step)
        missing = next_missing(missing + 1);
    const std::lock_guard lock(mutex_);
    return missing >= piece && Clock::now() < grown_at_ + kDueTime;
}

bool Pieces::wait_for(Piece piece, Clock::duration patience) const {
    std::unique_lock lock(mutex_);
    return piece < shape_.count() && grown_.wait_for(lock, patience, [&] {
        return piece < first_missing_ || is_here_[piece];
    });
}

bool Pieces::read(Piece piece, Bytes& into) {
    const std::shared_lock lock(top_mutex_);
    if (!read_below(top_, piece, into)) is_damaged_ = true;
    return !is_damaged_;
}

bool Pieces::check(Piece piece) {
    Bytes bytes;
    Hash expected;
    if (read(piece, bytes) &&
        (!disk_does([&] { expected = hash_for(piece); }) || hash_of(bytes) != expected))
        is_damaged_ = true;
    return !is_damaged_;
}

bool Pieces::peek(Section section, std::uint64_t offset, MutableBytes into) {
    const std::shared_lock lock(top_mutex_);
    // Checked after reading: by then a sealed file may have taken the name.
    return disk_does([&] { read_section(top_, section, offset, into); }) && !is_abandoned_;
}

bool Pieces::is_hole(Piece piece) const {
    Hash hash;
    return disk_does([&] { hash = hash_for(piece); }) && hash == hash_of_zeros();
}

std::vector<Chunk> Pieces::chunks_of(Piece piece, ByteView bytes) {
    const Section section = section_of(piece);
    std::vector<std::size_t> lengths{bytes.size()};
    if (section == Section::content &&
        !disk_does([&] { lengths = tree().file_lengths(shape_.offset_of(piece), bytes.size()); }))
        return {};
    std::vector<Chunk> chunks;
    for (const std::size_t length : lengths) {
        cut_into_chunks(bytes.first(length), section, chunks);
        if (chunks.size() > kChunksMax) return {};
        bytes = bytes.subspan(length);
    }
    return chunks;
}

Piece Pieces::prepare() {
    const Piece missing = next_missing();
    const Piece content = shape_.first_of_content();
    const Piece end = missing == 0 ? 1 : missing < content ? content : shape_.count();
    if (missing < content) {
        take_from(places_.part(), end);
    } else if (!is_prepared_) {
        prepare_content();
        is_prepared_ = true;
    } else {
        need_disk(places_.work, shape_.size - bytes_here());
    }
    return end;
}

bool Pieces::add(Piece piece, ByteView bytes) {
    if (hash_of(bytes) != hash_for(piece)) return false;
    if (piece < shape_.first_of_content()) {
        FileDescriptor index = open_file(places_.index(), O_WRONLY | O_CREAT);
        write_at(index, shape_.offset_of(piece), bytes);
        close_written(std::move(index));
    } else {
        tree().write(places_.part(), shape_.offset_of(piece), bytes);
    }
    note(piece);
    return true;
}

void Pieces::set_older(std::weak_ptr<Pieces> older) {
    const std::lock_guard lock(mutex_);
    older_ = std::move(older);
}

std::shared_ptr<Pieces> Pieces::older() const {
    std::unique_lock lock(mutex_);
    const std::shared_ptr<Pieces> older = older_.lock();
    lock.unlock();
    return may_reuse_ && older && older->is_whole() && !older->is_abandoned() ? older : nullptr;
}

std::string Pieces::top() const {
    const std::shared_lock lock(top_mutex_);
    return top_;
}

void Pieces::flush() try {
    const std::shared_lock lock(top_mutex_);
    // One call for a folder, where one for each of 100,000 files would take minutes. But syncfs
    // reports the errors of all files on that disk, so only fsync can tell whether they are ours.
    if (shape_.entries == 1)
        make_durable(top_);
    else if (syncfs(open_file(top_, O_RDONLY).get()) != 0)
        tree().sync(top_);
    make_durable(places_.index());
} catch (const SystemError& error) {
    if (!error.is_shortage()) is_damaged_ = true;  // a second call would succeed, and mean nothing
    throw;
}

void Pieces::land(const std::function<bool(const std::string& content)>& merge) {
    const std::unique_lock lock(top_mutex_);
    if (top_ == places_.name) return;
    // By way of "earlier": after a crash no older version may be taken for a part of this one.
    const std::string earlier = places_.earlier();
    if (top_ != earlier) move_path(top_, earlier);
    top_ = earlier;
    bool is_merged = false;
    try {
        is_merged = merge && merge(earlier);
    } catch (const Trouble&) {
        is_damaged_ = true;  // some of it has been moved
        throw;
    }
    if (!is_merged) exchange_paths(earlier, places_.name, places_.aside());
    top_ = places_.name;
}

void Pieces::require_wanted() const {
    if (is_abandoned_) throw Trouble("it is no longer needed");
}

const Tree& Pieces::tree() {
    const std::lock_guard lock(tree_mutex_);
    if (!tree_) tree_.emplace(places_.index(), shape_);
    return *tree_;
}

Hash Pieces::hash_for(Piece piece) const {
    Hash hash = shape_.root;
    if (piece != 0)
        read_at(open_file(places_.index(), O_RDONLY), shape_.offset_of_hash(piece), hash.bytes);
    return hash;
}

bool Pieces::read_below(const std::string& top, Piece piece, Bytes& into) {
    into.resize(shape_.size_of(piece));
    return disk_does([&] { read_section(top, section_of(piece), shape_.offset_of(piece), into); });
}

void Pieces::read_section(const std::string& top, Section section, std::uint64_t offset,
                          MutableBytes into) {
    if (section == Section::index)
        read_at(open_file(places_.index(), O_RDONLY), offset, into);
    else
        tree().read(top, offset, into);
}

Section Pieces::section_of(Piece piece) const {
    return piece < shape_.first_of_content() ? Section::index : Section::content;
}

void Pieces::note(Piece piece) {
    const std::lock_guard lock(mutex_);
    if (piece < first_missing_ || is_here_[piece]) return;
    is_here_[piece] = true;
    ++count_here_;
    while (first_missing_ < is_here_.size() && is_here_[first_missing_]) ++first_missing_;
    if (first_missing_ == is_here_.size()) is_here_ = std::vector<bool>();
    grown_at_ = Clock::now();
    grown_.notify_all();
}

void Pieces::prepare_content() {
    const bool was_begun = is_there(places_.part());
    try {
        tree().create(places_.part(), places_.is_private);
    } catch (const Trouble&) {
        // Where "a" and "A" are one file, a second try would take the one for the other.
        if (!was_begun) std::filesystem::remove_all(places_.part());
        throw;
    }
    note_zeros();
    if (was_begun) take_from(places_.part(), shape_.count());
    need_disk(places_.work, shape_.size - bytes_here());
    if (is_there(places_.earlier())) take_from(places_.earlier(), shape_.count());
    if (may_reuse_ && is_there(places_.name)) take_from(places_.name, shape_.count());
    std::filesystem::remove_all(places_.earlier());
}

void Pieces::note_zeros() {
    const FileDescriptor index = open_file(places_.index(), O_RDONLY);
    std::uint64_t stored = shape_.size;
    for (Piece piece = shape_.first_of_content(), end = shape_.count(); piece < end; ++piece) {
        Hash hash;
        read_at(index, shape_.offset_of_hash(piece), hash.bytes);
        if (hash != hash_of_zeros()) continue;
        stored -= shape_.size_of(piece);
        note(piece);
    }
    if (stored > shape_.stored) throw Trouble("it is larger than was offered");
}

void Pieces::take_from(const std::string& top, Piece end) {
    Bytes bytes;
    for (Piece piece = next_missing(); piece < end; piece = next_missing(piece + 1)) {
        require_wanted();
        if (!read_below(top, piece, bytes)) continue;
        if (bytes.size() == kPieceSize && is_zeros(bytes)) continue;  // has not come yet
        if (top != places_.part())
            add(piece, bytes);
        else if (hash_of(bytes) == hash_for(piece))
            note(piece);
    }
}

}  // namespace hearsay::files
