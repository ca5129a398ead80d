#include "client/posted_questions.h"

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/requests.h"
#include "client/status.h"

namespace hearsay::client {
namespace {

std::string own_question_id(std::uint64_t request) { return "posted/" + std::to_string(request); }

}  // namespace

std::string PostedQuestions::add(std::uint64_t request) {
    return *unanswered_.insert(own_question_id(request)).first;
}

std::optional<PostedQuestions::Answer> PostedQuestions::note_answer(std::uint64_t request,
                                                                    std::string_view line) {
    if (unanswered_.empty() || unanswered_.erase(own_question_id(request)) == 0)
        return std::nullopt;
    Answer answer{own_question_id(request), flag_at(line, "ok") ? text_at(line, "question") : ""};
    if (!answer.id_at_daemon.empty()) own_ids_[answer.id_at_daemon] = answer.own_id;
    return answer;
}

std::string PostedQuestions::id_at_daemon(const std::string& own_id) const {
    for (const auto& [at_daemon, own] : own_ids_)
        if (own == own_id) return at_daemon;
    return own_id;
}

void PostedQuestions::rename(std::string& id_at_daemon, bool is_last_item) {
    const auto found = own_ids_.find(id_at_daemon);
    if (found == own_ids_.end()) return;
    id_at_daemon = found->second;
    if (is_last_item) own_ids_.erase(found);
}

std::array<Frame, 2> frames_of_refusal(const std::string& id, std::string_view reply) {
    const std::string code = text_at(json_member(reply, "error"), "code");
    std::string answer;
    JsonWriter json(answer);
    json.begin_object().key("event").text("answer").key("question").text(id);
    json.key("status").text("error").key("retryable").flag(is_transient(reply));
    json.key("headers").raw(with_status("", status_of_failure(HEARSAY_REFUSED, code))).end_object();
    return {Frame{answer, {refusal_text(reply)}},
            Frame{R"({"event":"asked","missing":[""],"question":)" + json_of(id) + "}", {}}};
}

}  // namespace hearsay::client
