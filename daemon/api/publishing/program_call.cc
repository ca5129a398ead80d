#include "daemon/api/publishing/program_call.h"

#include "daemon/api/answers/selecting.h"

namespace hearsay::host {

ProgramCall::ProgramCall(Publishing& shared, SocketProgram& client, Asked&& asked)
    : shared_(shared),
      node_(shared.uses().node),
      client_(client),
      asked_(std::move(asked)),
      is_short_(client.has_short_lines()) {
    client_.output().begin_pending();
}

// Each attempt is sealed anew, for its host alone. A key for one recipient is made in place.
std::optional<Refusal> ProgramCall::send(const MeantHost& host, Duration patience, bool is_again,
                                         gossip::PublishTicket& ticket) {
    gossip::PublishOptions options{
        letter_lifetime(patience), std::nullopt, asked_.program, {}, {&host.id, 1}};
    gossip::Letter& letter = options.letter.emplace();
    letter.kind = gossip::Letter::Kind::question;
    letter.headers = asked_.headers;
    letter.user = asked_.user;
    letter.is_for_one = true;
    letter.is_again = is_again;
    letter.patience_ms = static_cast<std::uint32_t>(patience / std::chrono::milliseconds(1));
    if (!asked_.is_sealed) return node_.publish(asked_.topic, asked_.payload, options, ticket);
    const Sealing sealing =
        shared_.plan_sealing(asked_.topic, letter, {&host.id, 1}, asked_.payload.size(), false);
    auto sealed = shared_.shared_keys().seal(sealing, asked_.payload);
    if (!sealed) {
        auto first = seal_letter(sealing, asked_.payload);
        if (!first) return first.error();
        shared_.shared_keys().adopt(sealing, *first, shared_.uses().now().monotonic);
        sealed = std::move(*first);
    }
    letter = sealed->letter;
    return node_.publish(asked_.topic, sealed->payload, options, ticket);
}

void ProgramCall::handle_sent(const gossip::MessageId& id, const MeantHost& host,
                              const std::vector<std::string>& warnings) {
    is_sent_ = true;
    client_.output().end_pending();
    warnings_ = warnings;
    if (is_short_) return;
    std::string line;
    ApiReply reply(line, asked_.id, true);
    reply.json().key("question").text(message_id_text(id));
    write_meant(reply.json(), {host});
    if (asked_.is_sealed) write_texts(reply.json(), "recipients", {crypto::to_text(host.id)});
    write_warnings(reply.json(), warnings_);
    reply.end();
    client_.output().reply(line);
}

void ProgramCall::handle_refusal(const ApiError& error) {
    std::string line;
    append_error(line, asked_.id, node_.status().network ? error : error_of(refusals::kNoNetwork));
    client_.output().reply(line);
    if (!is_sent_) client_.output().end_pending();
}

void ProgramCall::handle_outcome(const HostAnswer& answer) {
    if (!is_short_) return AskedQuestions::conclude(client_, answer);
    if (!client_.hand_short_answer(asked_.id, answer, warnings_))
        client_.hand_short_answer(asked_.id, AskedQuestions::without_room(answer), warnings_);
}

}  // namespace hearsay::host
