#include "daemon/messaging/queues/flood_watch.h"

#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

using gossip::ReplayState;

void FloodWatch::resume(Reader& reader, const gossip::Cursor& from) {
    if (reading_.emplace(reader.number, &reader).second) reader.cursor = from;
}

// The other readers go on from where the watch stood, or they would read their old jobs again.
void FloodWatch::rewind(Reader& reader, std::vector<std::string> patterns,
                        const gossip::Cursor& start) {
    for (Reader* const other : by_topic_.all()) resume(*other, *cursor_);
    if (reader.number == 0) reader.number = ++last_number_;
    resume(reader, start);
    reader.cursor->rewind(start);
    reader.patterns = std::move(patterns);
    by_topic_.set(reader.number, reader, reader.patterns);
    cursor_ ? cursor_->rewind(start) : void(cursor_ = start);
}

void FloodWatch::remove(Reader& reader) {
    if (reader.number == 0) return;
    by_topic_.erase(reader.number);
    reading_.erase(std::exchange(reader.number, 0));
    reader.cursor.reset();
    if (by_topic_.empty()) cursor_.reset();
}

void FloodWatch::rest_if_at_end(Reader& reader) {
    if (!reader.cursor || !cursor_ || !is_at(*reader.cursor, ReplayState::end) ||
        !is_at(*cursor_, ReplayState::end))
        return;
    reader.cursor.reset();
    reading_.erase(reader.number);
}

bool FloodWatch::has_more() const {
    return (cursor_ && is_at(*cursor_, ReplayState::readable)) ||
           std::ranges::any_of(reading_,
                               [](const auto& entry) { return entry.second->has_more(); });
}

void FloodWatch::read() {
    if (cursor_ && is_at(*cursor_, ReplayState::readable)) {
        const gossip::Cursor before = *cursor_;
        // It wants no topic itself, so no batch is unpacked for it.
        const auto note_topic = [&](std::string_view topic) {
            const auto matches = [&](const std::string& own) { return glob_matches(own, topic); };
            for (Reader* const reader : by_topic_.find(topic))
                if (!reader->cursor && std::ranges::any_of(reader->patterns, matches))
                    resume(*reader, before);
            return false;
        };
        const auto may_want = [&](std::string_view pattern) {
            const auto overlaps = [&](const std::string& own) {
                return globs_overlap(own, pattern);
            };
            return std::ranges::any_of(by_topic_.all(), [&](const Reader* reader) {
                return std::ranges::any_of(reader->patterns, overlaps);
            });
        };
        const gossip::ReplayFilter filter{note_topic, may_want};
        for (std::size_t looks = kLooksPerTurn;
             looks > 0 && is_at(*cursor_, ReplayState::readable);)
            node_.replay(*cursor_, filter, looks);
    }
    for (auto next = reading_.begin(); next != reading_.end();) {
        Reader& reader = *(next++)->second;
        reader.has_more() ? reader.wake() : rest_if_at_end(reader);
    }
}

}  // namespace hearsay::host
