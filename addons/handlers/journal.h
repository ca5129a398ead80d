#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace hearsay::handlers {

// Which runs have begun and ended, on disk, until their messages have expired for everybody: so
// that none runs twice, whatever is sent again, and one that was cut off is known.
//
// A file of lines, "begin EXPIRES ID HANDLER" and "end EXPIRES ID HANDLER" with the time in
// milliseconds since 1970, to which is only appended; written anew when most of it is of no use.
// What a crash of this program leaves is whole; one of the host may cost the last seconds.
// A "refused" or "inherited" line follows an "end" line for the same run, so that the run does not
// start even if that line is lost. "outcome EXPIRES WORD ID HANDLER" follows the others.
//
// Bound: kCountMax runs and kRefusedMax refusals, of which the first to expire leave. Refusals are
// counted apart because any member can cause them, and must not push out a run. So are kCountMax
// queued orders, which can come again for a month however much else runs meanwhile.
class Journal {
public:
    static constexpr std::size_t kCountMax = 100'000;
    static constexpr std::size_t kRefusedMax = 20'000;
    // A message expires by its publisher's clock, which may be ahead by the most that
    // `limits.clock_skew_max` may be.
    static constexpr std::uint64_t kClocksApartMs = 3'600'000;

    // In the place of a handler for `hearsay run`: whichever file allows a run, it is the same one.
    static constexpr const char* kOrders = "run";

    // Reads the file, if there is one. A line that is damaged is passed over.
    Journal(std::string file, std::uint64_t now_ms);
    ~Journal();
    Journal(const Journal&) = delete;
    Journal& operator=(const Journal&) = delete;

    // `inherited`: begun while this host had another key, as in the original of a clone.
    enum class State { unknown, begun, ended, refused, inherited };
    State find(const std::string& id, const std::string& handler) const;
    // The word that was last given as its `outcome`, which has no white space; or empty.
    std::string outcome_of(const std::string& id, const std::string& handler) const;
    // `lifetime_ms` is that of the message.
    void begin(const std::string& id, const std::string& handler, std::uint64_t now_ms,
               std::uint64_t lifetime_ms, const std::string& outcome = "");
    // The same, and on disk before it returns, unless problem() says why not.
    void begin_surely(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                      std::uint64_t lifetime_ms, const std::string& outcome = "");
    void end(const std::string& id, const std::string& handler, const std::string& outcome = "");
    // It must never begin.
    void refuse(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                std::uint64_t lifetime_ms, const std::string& outcome = "");
    // Marks all runs of this handler as inherited.
    void inherit(const std::string& handler);
    // Puts all on disk, unless problem() says why not.
    void sync();
    // Every few seconds: writes what could not be written.
    void retry();
    // "ID HANDLER" of each run that was cut off, and whose message will not come again. Once.
    std::vector<std::string> take_lost(std::uint64_t now_ms);
    // Why it could not be written, the last time; empty: it could.
    const std::string& problem() const { return problem_; }
    std::size_t size() const { return runs_.size(); }

private:
    struct Run {
        std::uint64_t expires_ms = 0;
        State state = State::begun;
        std::string outcome = {};

        std::string lines(const std::string& key) const;
    };
    using Key = std::string;  // "ID HANDLER"
    using ByExpiry = std::set<std::pair<std::uint64_t, Key>>;

    ByExpiry& index_of(const Key& key, const Run& run);
    void forget_first(ByExpiry& index);
    void read();
    void note(const Key& key, const Run& run);
    void append(const Key& key, const Run& run);
    void write_anew();
    void forget_expired(std::uint64_t now_ms);

    std::string file_;
    int fd_ = -1;
    std::size_t lines_ = 0;  // in the file
    std::map<Key, Run> runs_;
    ByExpiry by_expiry_;
    ByExpiry queued_by_expiry_;
    ByExpiry refused_by_expiry_;
    std::string problem_;
};

}  // namespace hearsay::handlers
