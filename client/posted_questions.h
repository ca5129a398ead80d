#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "client/connection.h"

namespace hearsay::client {

// Names the questions of HEARSAY_ASK_POST. The program needs an id before the daemon has chosen
// one, so it gets an id of this handle's own, and the daemon's is replaced in each item. A question
// is remembered until its last item has been given out.
class PostedQuestions {
public:
    // Returns the handle's id for the question with this request.
    std::string add(std::uint64_t request);
    bool is_unanswered(const std::string& own_id) const { return unanswered_.contains(own_id); }

    struct Answer {
        std::string own_id;
        std::string id_at_daemon;  // empty: the question was refused
    };
    // nullopt: the request is another one.
    std::optional<Answer> note_answer(std::uint64_t request, std::string_view line);
    void note_end_of_connection() { unanswered_.clear(); }

    // Both leave the ids of other questions as they are.
    std::string id_at_daemon(const std::string& own_id) const;
    void rename(std::string& id_at_daemon, bool is_last_item);

private:
    std::set<std::string> unanswered_;
    std::map<std::string, std::string> own_ids_;  // by the daemon's ids
};

// The events that end a question which the daemon has refused with this `reply`.
std::array<Frame, 2> frames_of_refusal(const std::string& id, std::string_view reply);

}  // namespace hearsay::client
