#include "daemon/api/answers/selecting.h"

#include <algorithm>

#include "api/selection.h"
#include "config/validate.h"

namespace hearsay::host {
namespace {

std::string label_or_key(const KnownHosts::Host& host) {
    return host.label.empty() ? crypto::short_text(host.member.id) : host.label;
}

api::SelectedHost selected_host(const KnownHosts::Host& host, bool is_too_old) {
    const gossip::MemberSnapshot& member = host.member;
    const bool can_be_named = config::is_valid_node_name(member.name);
    return {.id = crypto::to_text(member.id),
            .label = label_or_key(host),
            .name = member.name,
            .state = state_of(member),
            .is_too_old = is_too_old,
            .tags = entries_of(member.tags),
            .word = (can_be_named ? member.name + "#" : "") + crypto::short_text(member.id),
            .takes_lists = member.reads_more_hosts,
            .is_secondhand = host.is_secondhand};
}

api::ReplacedHost replaced_host(const KnownHosts::Host& host, const KnownHosts& known) {
    api::ReplacedHost replaced{crypto::to_text(host.member.id), label_or_key(host), std::nullopt};
    if (const auto successors = known.namesakes_of(host); !successors.empty())
        replaced.successor = crypto::to_text(successors.front()->member.id);
    return replaced;
}

}  // namespace

SelectionWords selection_words(const SelectionRequest& request) {
    const std::vector<std::string> none;
    return selection_words(request.to ? *request.to : none,
                           {{}, request.where.value_or(none), request.except.value_or(none)});
}

SelectionWords selection_words(const std::vector<std::string>& marked, SelectionWords words) {
    for (const std::string& word : marked) {
        if (word.starts_with('&'))
            words.where.push_back(word.substr(1));
        else if (word.starts_with('!'))
            words.except.push_back(word.substr(1));
        else
            words.to.push_back(word);
    }
    return words;
}

void answer_select(const ApiCall& to, const SelectRequest& request) {
    const KnownHosts known(to.context.target);
    const auto use =
        gossip::is_kept(request.lifetime) ? KnownHosts::Use::kept : KnownHosts::Use::live;
    const auto selection = select_hosts(known, use, selection_words(request.hosts));
    gossip::Letter letter;
    std::vector<MeantHost> meant;
    const auto error = address_letter(known, use, selection, letter, meant);
    if (error && (selection.error || !selection.words.empty())) return to.refuse(*error);
    api::Selection reply{{}, selection.unmatched, {}, selection.warnings, selection.mistake};
    for (std::size_t i = 0; i < selection.hosts.size(); ++i)
        reply.hosts.push_back(
            selected_host(*selection.hosts[i], !error && !meant[i].reads_letters));
    for (const KnownHosts::Host* host : selection.replaced)
        reply.replaced.push_back(replaced_host(*host, known));
    to.send(reply);
}

void answer_recipients(const ApiCall& to, const SelectionRequest& request) {
    if (!to.context.target.status().network) return to.done(refusals::kNoNetwork);
    std::vector<MeantHost> recipients;
    api::Recipients reply;
    if (const auto error = find_recipients(KnownHosts(to.context.target), selection_words(request),
                                           recipients, reply.warnings, &reply.mistake))
        return to.refuse(*error);
    for (const MeantHost& host : recipients)
        reply.hosts.push_back(
            {crypto::to_text(host.id), host.label, !host.reads_letters, host.is_away()});
    to.send(reply);
}

void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts, bool names_offline) {
    const auto able = std::ranges::count_if(
        hosts, [](const MeantHost& host) { return host.reads_letters && !host.is_away(); });
    json.key("hosts").number(static_cast<std::uint64_t>(able));
    json.key("too_old").begin_array();
    for (const MeantHost& host : hosts)
        if (!host.reads_letters && (names_offline || !host.is_away())) json.text(host.label);
    json.end_array();
}

}  // namespace hearsay::host
