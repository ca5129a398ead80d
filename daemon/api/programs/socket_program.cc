#include "daemon/api/programs/socket_program.h"

#include <algorithm>
#include <utility>

#include "api/names.h"

namespace hearsay::host {
namespace {

// A program has asked for its answers, so they have room beyond the limit of its backlog. What does
// not fit there goes to the spool, unless the account has an allow list. Short ones always have
// room, as they are what tells it that an answer found none.
constexpr std::size_t kAnswerRoom = std::size_t{32} << 20;
constexpr std::size_t kNoticeSizeMax = 128;

// The lines of requests are written key by key as literals, since JsonWriter would look for escapes
// in each. These are the last keys of a question and of an answer.
void end_with_size(std::string& line, ByteView headers, std::size_t size) {
    if (!headers.empty())
        if (const std::string text = headers_json(headers); !text.empty())
            line.append(R"(,"headers":)").append(text);
    append_number(line += R"(,"size":)", size);
    line += "}\n";
}

// Those that an answer has in both forms.
void end_answer(std::string& line, const HostAnswer& answer) {
    if (answer.host.is_away())
        append_json_string(line += R"(,"state":)", name_of(answer.host.state));
    append_seconds(line += R"(,"took":)", answer.took);
    if (answer.is_retryable) line += R"(,"retryable":true)";
    end_with_size(line, answer.headers, answer.payload.size());
}

}  // namespace

const ApiMessage& MessageLines::written(const gossip::Delivery& delivery) {
    const std::tuple key(delivery.id, delivery.hops, delivery.may_repeat, delivery.is_out_of_order);
    message_.payload = delivery.payload;  // each reading of the store has a copy of its own
    if (std::exchange(written_, key) == key) return message_;
    if (delivery.letter != nullptr && delivery.letter->is_sealed &&
        delivery.topic == api::kRunTopic)
        sealed_.note(delivery.id);
    const MemberNames::Names& publisher = names_.of(delivery.publisher);
    if (publisher.name.empty())
        write_message(delivery, delivery.publisher_name, delivery.publisher_name, message_);
    else
        write_message(delivery, publisher.name, publisher.label, message_);
    return message_;
}

ProgramAccount SocketProgram::account() const {
    const Peer& peer = output_.caller().peer();
    std::string key = std::to_string(peer.uid) + ' ' + std::to_string(peer.gid);
    for (const gid_t group : peer.groups) key += ' ' + std::to_string(group);
    return {std::move(key),
            [caller = output_.caller()](ApiRight right, std::string_view topic) {
                return caller.may(right, topic);
            },
            [caller = output_.caller()](std::string_view pattern) {
                return caller.hidden_within(ApiRight::read, pattern);
            }};
}

std::size_t SocketProgram::add_messages(gossip::DeliveryRun run) {
    add_message(run.front());
    const std::size_t more = run.size() == 1 ? 0 : output_.add_to_run(run.subspan(1));
    reading_.messages += more;
    return 1 + more;
}

void SocketProgram::add_message(const gossip::Delivery& delivery) {
    count_message();
    output_.add_message(delivery,
                        output_.continues_run(delivery) ? nullptr : &lines_.written(delivery));
}

void SocketProgram::add_job(const gossip::Delivery& delivery, const GroupName& group,
                            std::uint32_t attempt) {
    const bool is_same_attempt = std::exchange(last_attempt_, attempt) == attempt;
    if (is_same_attempt && output_.continues_run(delivery)) {
        output_.add_message(delivery, nullptr);
    } else {
        job_ = lines_.written(delivery);
        // A group's name needs no escapes.
        const std::string keys = std::string(",\"") + group.noun() + R"(":")" + group.name +
                                 R"(","attempt":)" + std::to_string(attempt);
        job_.line.insert(job_.entry_end, keys);
        job_.entry_end += keys.size();
        output_.add_message(delivery, &job_);
    }
    output_.wake();
}

bool SocketProgram::hand_question(const IncomingQuestion& question, Instant now) {
    std::string& line = lines_.begin_line();
    const api::Texts none;
    const api::Texts& roles = question.asker_roles ? *question.asker_roles : none;
    const std::size_t peer = has_short_lines_
                                 ? askers_.introduce(question.asker, question.asker_name,
                                                     question.asker_label, roles, line)
                                 : 0;
    append_message_id(line += R"({"event":"question","question":")", question.id);
    append_json_string(line += R"(","topic":)", question.topic);
    if (has_short_lines_) {
        append_number(line += R"(,"peer":)", peer);
    } else {
        append_json_string(line += R"(,"publisher":)", crypto::to_text(question.asker));
        append_json_string(line += R"(,"name":)", question.asker_name);
        append_json_string(line += R"(,"label":)", question.asker_label);
        for (const std::string& role : roles)
            append_json_string(line += &role == roles.data() ? R"(,"roles":[)" : ",", role);
        if (!roles.empty()) line += ']';
    }
    append_time(line += R"(,"created":)", question.created);
    append_seconds(line += R"(,"timeout":)", question.until - now);
    if (question.is_sealed) line += R"(,"sealed":true)";
    if (!question.user.empty()) append_json_string(line += R"(,"user":)", question.user);
    end_with_size(line, question.headers, question.payload.size());
    if (output_.hand(line, question.payload)) return true;
    if (has_short_lines_) askers_.repeat(question.asker);
    return false;
}

bool SocketProgram::hand_answer(const HostAnswer& answer) {
    const MeantHost& host = answer.host;
    std::string& line = lines_.begin_line();
    append_message_id(line += R"({"event":"answer","question":")", answer.question);
    append_json_string(line += R"(","status":)", answer.status);
    append_json_string(line += R"(,"host":)", crypto::to_text(host.id));
    append_json_string(line += R"(,"short":)", crypto::short_text(host.id));
    append_json_string(line += R"(,"name":)", host.name);
    append_json_string(line += R"(,"label":)", host.label);
    end_answer(line, answer);
    return hand_outcome(line, answer.payload);
}

bool SocketProgram::hand_short_answer(std::string_view id, const HostAnswer& answer,
                                      const std::vector<std::string>& warnings) {
    const MeantHost& host = answer.host;
    std::string& line = lines_.begin_line();
    const std::size_t peer = responders_.introduce(host.id, host.name, host.label, {}, line);
    ApiReply reply(line, id, true);
    write_warnings(reply.json(), warnings);
    append_json_string(line += R"(,"status":)", answer.status);
    append_number(line += R"(,"peer":)", peer);
    end_answer(line, answer);
    if (hand_outcome(line, answer.payload)) return true;
    responders_.repeat(host.id);
    return false;
}

bool SocketProgram::hand_outcome(std::string_view line, ByteView payload) {
    const bool is_notice = payload.size() <= kNoticeSizeMax;
    const std::size_t size = line.size() + payload.size();
    // When memory is short, answers go to the disk before they fill the backlog.
    const bool may_spool = !spool_.empty() || may(ApiRight::crowd, "");
    const bool prefers_spool = may_spool && !is_notice &&
                               output_.backlog().load() > Output::kUnreadMax &&
                               !memory().has_room(size, MemoryNeed::spare);
    if (spool_.empty() && !prefers_spool && output_.hand(line, payload, kAnswerRoom)) return true;
    if (may_spool) return spool_.add(line, payload, is_notice);
    if (is_notice) output_.notify(line, payload);
    return is_notice;
}

void SocketProgram::cancel_question(const gossip::MessageId& id) {
    std::string line;
    JsonWriter json(line);
    json.begin_object().key("event").text("cancelled");
    json.key("question").text(message_id_text(id)).end_object();
    output_.notify(line += '\n');
}

void SocketProgram::note_work(const WorkEnd& end) {
    const bool is_request = end.kind == WorkEnd::Kind::request;
    record(is_request ? api::ClientKind::responder : api::ClientKind::worker).note(end);
    ledger_.note(end);
}

// A user is a number until a directory server has named it.
const std::string& SocketProgram::user_name(Instant now) {
    if (now < user_name_until_) return user_name_;
    user_name_ = output_.caller().user();
    const bool is_number = user_name_ == std::to_string(user());
    user_name_until_ = is_number ? now + std::chrono::seconds(1) : Instant::max();
    return user_name_;
}

// The ledger's services change over time, so a connection needs a bound of its own.
WorkRecord& SocketProgram::call_record(const std::string& service) {
    if (call_records_.size() > CallLedger::kServicesMax && !call_records_.contains(service))
        call_records_.erase(std::ranges::min_element(
            call_records_, {}, [](const auto& one) { return one.second.used_at(); }));
    return call_records_[service];
}

void SocketProgram::note_call(const WorkEnd& end) {
    const std::string& name = output_.caller().program_name;
    call_record(calls_.note(name.empty() ? user_name(end.at) : name, end)).note(end);
}

void SocketProgram::note_no_responder(std::string_view topic, const SelectionWords& words,
                                      Instant now) {
    call_record(calls_.note_no_responder(topic, words, now)).note_absence(now);
}

const WorkRecord* SocketProgram::find_record(api::ClientKind kind) const {
    const auto found = records_.find(kind);
    return found == records_.end() ? nullptr : &found->second;
}

void SocketProgram::end_question(const gossip::MessageId& id, const QuestionSummary& summary) {
    std::string& line = lines_.begin_line();
    JsonWriter json(line);
    json.begin_object().key("event").text("asked").key("question").text(message_id_text(id));
    json.key("ok").number(summary.answered);
    write_texts(json, "missing", summary.missing);
    write_texts(json, "left", summary.left);
    json.end_object();
    hand_outcome(line += '\n', {});
}

}  // namespace hearsay::host
