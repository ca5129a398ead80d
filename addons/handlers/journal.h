#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace hearsay::handlers {

// Which runs have begun and ended, on disk, until their messages have expired for everybody: so
// that none runs twice, whatever is sent again, and one that was cut off is known.
//
// A file of lines, "begin EXPIRES ID HANDLER" and "end EXPIRES ID HANDLER" with the time in
// milliseconds since 1970, to which is only appended; written anew when most of it is of no use.
// What a crash of this program leaves is whole; one of the host may cost the last seconds.
//
// Bound: kCountMax runs, of which the first to expire leave.
class Journal {
public:
    static constexpr std::size_t kCountMax = 100'000;
    // A message expires by its publisher's clock, which may be ahead by the most that
    // `limits.clock_skew_max` may be.
    static constexpr std::uint64_t kClocksApartMs = 3'600'000;

    // Reads the file, if there is one. A line that is damaged is passed over.
    Journal(std::string file, std::uint64_t now_ms);
    ~Journal();
    Journal(const Journal&) = delete;
    Journal& operator=(const Journal&) = delete;

    enum class State { unknown, begun, ended };
    State find(const std::string& id, const std::string& handler) const;
    // `lifetime_ms` is that of the message.
    void begin(const std::string& id, const std::string& handler, std::uint64_t now_ms,
               std::uint64_t lifetime_ms);
    // The same, and on disk before it returns, unless problem() says why not.
    void begin_surely(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                      std::uint64_t lifetime_ms);
    void end(const std::string& id, const std::string& handler);
    // "ID HANDLER" of each run that was cut off, and whose message will not come again. Once.
    std::vector<std::string> take_lost(std::uint64_t now_ms);
    // Why it could not be written, the last time; empty: it could.
    const std::string& problem() const { return problem_; }
    std::size_t size() const { return runs_.size(); }

private:
    struct Run {
        std::uint64_t expires_ms = 0;
        bool has_ended = false;
    };
    using Key = std::string;  // "ID HANDLER"

    void read();
    void note(const Key& key, Run run);
    void append(const Key& key, const Run& run);
    void write_anew();
    void forget_expired(std::uint64_t now_ms);

    std::string file_;
    int fd_ = -1;
    std::size_t lines_ = 0;  // in the file
    std::map<Key, Run> runs_;
    std::multimap<std::uint64_t, Key> by_expiry_;
    std::string problem_;
};

}  // namespace hearsay::handlers
