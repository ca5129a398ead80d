#include "daemon/api/programs/client_surveys.h"

#include <algorithm>

#include "base/deadline.h"
#include "daemon/api/lines/sync.h"
#include "daemon/messaging/hosts/draining.h"
#include "wire/signed_bytes.h"

namespace hearsay::host {

struct ClientSurveys::Survey final : Asker {
    Survey(Caller asker, std::string request_id)
        : caller(std::move(asker)), id(std::move(request_id)) {}

    bool hand_answer(const HostAnswer& answer) override {
        api::HostClients& host =
            *std::ranges::find(found.hosts, crypto::to_text(answer.host.id), &api::HostClients::id);
        api::HostClients told;
        if (answer.status == "ok" && api::read_fields(text_of(answer.payload), told).empty()) {
            host.status = "ok";
            host.clients = std::move(told.clients);
            host.callers = std::move(told.callers);
            host.omitted = told.omitted;
            for (api::Client& client : host.clients) client.error.clear();
            for (api::Client& client : host.callers) client.error.clear();
        } else if (answer.status != "silent") {
            host.status = answer.status == "gone" ? "offline" : "error";
        }
        return true;
    }

    void end_question(const gossip::MessageId& /*id*/, const QuestionSummary& /*all*/) override {
        finish();
    }

    void finish() {
        api::Clients listed = std::move(found);
        std::ranges::stable_sort(listed.hosts, {}, &api::HostClients::label);
        for (api::HostClients& host : listed.hosts) hide_from(caller, host);
        std::string line;
        ApiReply written(line, id, true);
        api::write_fields(written.json(), listed);
        written.end();
        std::exchange(reply, nullptr)(line);
    }

    Caller caller;
    std::string id;
    Output::Later reply;  // null: it has been sent
    api::Clients found;
    Instant began;
    Instant until;
    bool is_sent = false;  // so AskedQuestions ends it
};

ClientSurveys::ClientSurveys(NodePort& node, Questions& questions, ProgramTable& table,
                             const ApiClock& now, WhenAccepted when_accepted)
    : node_(node),
      questions_(questions),
      table_(table),
      now_(now),
      when_accepted_(std::move(when_accepted)) {
    questions.list_clients = [&table](std::string_view topic) {
        return api::to_json(table.list({.topic = topic.substr(0, wire::kTopicSizeMax)}));
    };
}

void ClientSurveys::ask(const ClientsRequest& request, Output& output) {
    const auto refuse = [&](const ApiError& error) { output.reply_error(request, error); };
    const Caller& caller = output.caller();
    const std::string topic = request.topic.value_or("");
    const Duration timeout = request.timeout.value_or(kTimeoutDefault);
    const SelectionWords words = selection_words(request.hosts);
    if (request.topic && !wire::is_valid_topic(topic)) return refuse(error_of(refusals::kBadTopic));
    if (timeout < kTimeoutMin || timeout > kTimeoutMax)
        return refuse({"bad_timeout", "a timeout is from 0.1 to 60 seconds"});
    if (request.local && (request.hosts.to || request.hosts.where || request.hosts.except))
        return refuse({"bad_request", R"("local" does not go with a selection of hosts)"});
    if (!request.local && std::ranges::count_if(surveys_, [&](const auto& one) {
                              return one->reply && one->caller.peer().uid == caller.peer().uid;
                          }) >= kOpenMax)
        return refuse({"busy", "this user is already waiting for 8 lists of programs"});

    const KnownHosts known(node_);
    Selection selection;
    if (request.local || node_.identity().network.is_zero())
        selection.hosts = {&known.all().front()};
    else
        selection = select_hosts(known, KnownHosts::Use::live, words);
    if (selection.error) return refuse(*selection.error);

    const auto survey = std::make_shared<Survey>(caller, request.id);
    survey->began = now_().monotonic;
    survey->until = survey->began + timeout;
    survey->found.is_complete = request.local || is_complete(node_.sync().members);
    survey->found.warnings = selection.warnings;
    for (const KnownHosts::Host* const host : std::exchange(selection.hosts, {})) {
        const gossip::MemberSnapshot& member = host->member;
        if (member.state == gossip::MemberState::left && !member.is_self) continue;
        api::HostClients& listed = survey->found.hosts.emplace_back();
        if (member.is_self) {
            listed = table_.list({topic, false, request.errors ? &caller : nullptr});
        } else if (member.is_gone()) {
            listed.status = "offline";
        } else {
            listed.status = "silent";
            selection.hosts.push_back(host);
        }
        listed.id = crypto::to_text(member.id);
        listed.label = host->label.empty() ? crypto::short_text(member.id) : host->label;
        listed.is_self = member.is_self;
        listed.is_draining = has_draining_tag(member.tags);
    }
    const bool asks_others = !selection.hosts.empty();
    if (asks_others)
        if (const auto error = send(survey, known, std::move(selection), topic))
            return refuse(*error);
    survey->reply = output.defer();
    std::erase_if(surveys_, [](const auto& one) { return !one->reply; });
    asks_others ? surveys_.push_back(survey) : survey->finish();
}

// Each host is named, so that exactly the listed ones reply.
std::optional<ApiError> ClientSurveys::send(const std::shared_ptr<Survey>& survey,
                                            const KnownHosts& known, Selection selection,
                                            const std::string& topic) {
    std::vector<crypto::NodeId> ids;
    selection.words.clear();
    for (const KnownHosts::Host* const host : selection.hosts) {
        ids.push_back(host->member.id);
        selection.words.push_back(crypto::to_text(host->member.id));
    }
    const Duration timeout = survey->until - survey->began;
    gossip::Letter letter;
    letter.kind = gossip::Letter::Kind::question;
    letter.patience_ms = static_cast<std::uint32_t>(whole_ms(timeout));
    std::vector<MeantHost> meant;
    if (auto error = address_letter(known, KnownHosts::Use::live, selection, letter, meant))
        return error;
    gossip::PublishTicket ticket = 0;
    if (const auto refusal = node_.publish(api::kClientsTopic, bytes_of(topic),
                                           {letter_lifetime(timeout), letter, 0, {}, ids}, ticket))
        return error_of(*refusal);
    when_accepted_(ticket, [this, survey, hosts = std::move(meant)](const gossip::Event& accepted) {
        if (!survey->reply) return;
        survey->is_sent = true;
        questions_.asked().begin(accepted.id, api::kClientsTopic, *survey, hosts, now_().monotonic,
                                 {survey->began, survey->until, true, !accepted.is_direct});
    });
    return std::nullopt;
}

void ClientSurveys::serve() {
    for (const auto& survey : surveys_)
        if (survey->reply && !survey->is_sent && survey->until <= now_().monotonic)
            survey->finish();
}

std::optional<Instant> ClientSurveys::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& survey : surveys_)
        if (survey->reply && !survey->is_sent) next = earliest(survey->until, next);
    return next;
}

}  // namespace hearsay::host
