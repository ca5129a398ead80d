#include "daemon/api/answers/selecting.h"

#include <algorithm>

#include "api/selection.h"
#include "config/validate.h"

namespace hearsay::host {
namespace {

std::string label_or_key(const KnownHosts::Host& host) {
    return host.label.empty() ? crypto::short_text(host.member.id) : host.label;
}

api::SelectedHost selected_host(const KnownHosts::Host& host) {
    const gossip::MemberSnapshot& member = host.member;
    const bool can_be_named = config::is_valid_node_name(member.name);
    return {.id = crypto::to_text(member.id),
            .label = label_or_key(host),
            .name = member.name,
            .state = state_of(member),
            .tags = entries_of(member.tags),
            .word = (can_be_named ? member.name + "#" : "") + crypto::short_text(member.id),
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
    const auto selection = list_hosts(known, use, selection_words(request.hosts));
    gossip::Letter letter;
    std::vector<MeantHost> meant;
    const auto error = address_letter(known, use, selection, letter, meant);
    if (error && (selection.error || !selection.words.empty())) return to.refuse(*error);
    api::Selection reply{{}, selection.unmatched, {}, selection.warnings, selection.mistake};
    for (const KnownHosts::Host* host : selection.hosts)
        reply.hosts.push_back(selected_host(*host));
    for (const KnownHosts::Host* host : selection.replaced)
        reply.replaced.push_back(replaced_host(*host, known));
    to.send(reply);
}

void answer_recipients(const ApiCall& to, const SelectionRequest& request) {
    if (!to.context.target.status().network) return to.done(refusals::kNoNetwork);
    std::vector<MeantHost> recipients;
    api::Recipients reply;
    if (const auto error = find_recipients(KnownHosts(to.context.target), selection_words(request),
                                           recipients, reply.warnings))
        return to.refuse(*error);
    for (const MeantHost& host : recipients)
        reply.hosts.push_back(
            {.id = crypto::to_text(host.id), .label = host.label, .is_offline = host.is_away()});
    to.send(reply);
}

void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts) {
    const auto living = std::ranges::count(hosts, false, &MeantHost::is_away);
    json.key("hosts").number(static_cast<std::uint64_t>(living));
    write_texts(json, "too_old", {});  // the libraries of 0.6.0 need the key
}

}  // namespace hearsay::host
