#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>

#include "addons/files/store/chunks.h"
#include "addons/files/store/tree.h"

namespace hearsay::files {

// Where the things of one share lie.
struct Places {
    std::string work;
    std::string name;  // where it lands, and an older version may be
    bool is_private = false;  // its content is created closed to other users

    std::string index() const { return work + "/index"; }
    std::string part() const { return work + "/part"; }        // the content until it lands
    std::string earlier() const { return work + "/earlier"; }  // what is only good to take from
    std::string aside() const { return work + "/earlier.aside"; }  // the same, on its way there
    // Ownership::save() of what it replaces, while no other record says that.
    std::string replaced() const { return work + "/replaced"; }
    std::string record() const { return work + "/record"; }
};

// Throws unless so much fits on the disk of `folder` and leaves some for others.
void need_disk(const std::string& folder, std::uint64_t size);

// The pieces of one share on this disk. One thread adds to them, any number read.
//
// Which ones are here is never written down but found by their hashes: after a loss of power
// nothing is believed that is not so. Holds no descriptor between calls. A shortage of descriptors
// or memory is never taken for damage: the call throws SystemError.
class Pieces {
public:
    enum class Found { nothing, in_part, under_name };
    Pieces(Places places, const Shape& shape, Found found);

    const Shape& shape() const { return shape_; }
    // shape().count() if there is none.
    Piece next_missing(Piece from = 0) const;
    bool is_whole() const { return is_prepared_ && next_missing() == shape_.count(); }
    std::uint64_t bytes_here() const;
    // Whether it is here, or among the next of pieces that keep coming.
    bool is_due(Piece piece) const;
    bool wait_for(Piece piece, Clock::duration patience) const;

    // Of a piece that is here. False, and is_damaged() from then on, if the disk does not give it.
    bool read(Piece piece, Bytes& into);
    // The same if it is not what it was.
    bool check(Piece piece);
    bool is_damaged() const { return is_damaged_; }
    // Unverified, for a newer version; offsets as in Shape. False is no sign of damage.
    bool peek(Section section, std::uint64_t offset, MutableBytes into);
    // Whether it is a full piece of zeros.
    bool is_hole(Piece piece) const;
    // Of a piece with these bytes; no chunk spans two files. None if they exceed kChunksMax.
    std::vector<Chunk> chunks_of(Piece piece, ByteView bytes);

    // Makes ready for the missing pieces that can be proved next, and takes those that this disk
    // has somewhere. Returns where they end.
    Piece prepare();
    // Of a piece before that end. False: these are not its bytes.
    bool add(Piece piece, ByteView bytes);
    // Lets prepare() take pieces from what has the name.
    void allow_reuse(bool is_allowed) { may_reuse_ = is_allowed; }
    // The version that has the name, if all who may have these pieces may have its bytes too.
    void set_older(std::weak_ptr<Pieces> older);
    // Null unless there is one, it is whole, and reuse is allowed.
    std::shared_ptr<Pieces> older() const;
    // Where the content is now.
    std::string top() const;
    // Precondition of both: is_whole().
    void flush();
    // In one step, in the place of what has the name, which is then Places::earlier(). Unless
    // `merge` is given, does that itself and says so.
    void land(const std::function<bool(const std::string& content)>& merge = nullptr);

    // Whoever works on these pieces shall stop.
    void abandon() { is_abandoned_ = true; }
    bool is_abandoned() const { return is_abandoned_; }
    // Throws if is_abandoned().
    void require_wanted() const;

private:
    // A line of 100 hosts is not longer, and brings a piece sooner.
    static constexpr Piece kDueCount = 128;
    static constexpr auto kDueTime = 5s;

    const Tree& tree();
    Hash hash_for(Piece piece) const;
    bool read_below(const std::string& top, Piece piece, Bytes& into);
    void read_section(const std::string& top, Section section, std::uint64_t offset,
                      MutableBytes into);
    Section section_of(Piece piece) const;
    void note(Piece piece);
    void prepare_content();
    void note_zeros();
    void take_from(const std::string& top, Piece end);

    const Places places_;
    const Shape shape_;
    std::atomic<bool> is_prepared_;  // for the content: all entries are made
    std::atomic<bool> is_damaged_ = false;
    std::atomic<bool> is_abandoned_ = false;
    std::atomic<bool> may_reuse_ = false;

    std::mutex tree_mutex_;
    std::optional<Tree> tree_;

    mutable std::shared_mutex top_mutex_;
    std::string top_;

    mutable std::mutex mutex_;
    mutable std::condition_variable grown_;
    std::vector<bool> is_here_;  // empty once all are
    std::weak_ptr<Pieces> older_;
    Piece first_missing_;
    Piece count_here_;
    Clock::time_point grown_at_ = Clock::now();
};

}  // namespace hearsay::files
