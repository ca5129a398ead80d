#include "daemon/messaging/hosts/addressing.h"

#include <algorithm>
#include <set>

namespace hearsay::host {
namespace {

MeantHost meant_host(const KnownHosts::Host& host) {
    return {host.member.id, host.member.name, host.label, host.member.state};
}

// A word that no host matches: a letter without words would be for everybody.
constexpr const char* kWordForNobody = "!listed";

// For more words than a letter has: tags and roles stay words, and keys overflow into the tail.
// The tail has only the beginning of a key, so hosts that have yet to join get words first.
void spread_words(const KnownHosts& known, const Selection& selection, gossip::Letter& letter) {
    std::vector<std::string> groups;
    std::set<crypto::NodeId> keys;
    for (const std::string& word : selection.words) {
        const auto id = crypto::node_id_from_text(word);
        id ? void(keys.insert(*id)) : groups.push_back(word);
    }
    if (groups.size() > gossip::Letter::kWordsMax) {
        groups.clear();
        for (const KnownHosts::Host* host : selection.hosts)
            if (!host->is_secondhand) keys.insert(host->member.id);
    }
    letter.to = std::move(groups);
    std::vector<crypto::NodeId> ranked(keys.begin(), keys.end());
    std::stable_partition(ranked.begin(), ranked.end(),
                          [&](const crypto::NodeId& id) { return known.with_key(id) == nullptr; });
    for (const crypto::NodeId& id : ranked) {
        if (letter.to.size() < gossip::Letter::kWordsMax)
            letter.to.push_back(crypto::to_text(id));
        else
            letter.more_hosts.push_back(gossip::first_bytes_of(id));
    }
    std::ranges::sort(letter.more_hosts);
    if (letter.to.empty()) letter.to = {kWordForNobody};
}

// A name that two hosts have is left out, or the other one would take the message for its own.
// Offline hosts come first: they are the ones that get reinstalled before a message reaches them.
void add_names(const KnownHosts& known, const Selection& selection, gossip::Letter& letter) {
    for (const bool is_offline : {true, false})
        for (const KnownHosts::Host* host : selection.named)
            if (host->member.is_gone() == is_offline && !host->member.name.empty() &&
                letter.named.size() < gossip::Letter::kNamedMax &&
                known.namesakes_of(*host).empty())
                letter.named.push_back({host->member.id, host->member.name});
}

}  // namespace

std::optional<ApiError> address_letter(const KnownHosts& known, KnownHosts::Use use,
                                       const Selection& selection, gossip::Letter& letter,
                                       std::vector<MeantHost>& meant) {
    if (selection.error) return selection.error;
    if (selection.words.empty() && !selection.is_everybody) return nobody_selected();
    const bool fits = selection.words.size() <= gossip::Letter::kWordsMax;
    fits ? void(letter.to = selection.words) : spread_words(known, selection, letter);
    if (letter.more_hosts.size() > gossip::Letter::kMoreHostsMax)
        return ApiError{"bad_request", "more than 4096 hosts are selected: give them a tag"};
    const bool is_kept = use == KnownHosts::Use::kept;
    if (is_kept) add_names(known, selection, letter);
    for (const KnownHosts::Host* host : selection.hosts) {
        const gossip::MemberSnapshot& member = host->member;
        // Its tags are another host's claim, so its key cannot stand in for them.
        if (is_kept && !fits && !gossip::is_for({member.id, member.tags, host->roles}, letter))
            return ApiError{"bad_request",
                            "with more than 16 tags and roles, the message would not wait for " +
                                host->label + ", which this host has never met: give fewer"};
        meant.push_back(meant_host(*host));
    }
    return std::nullopt;
}

std::optional<ApiError> address_live(const NodePort& target, const SelectionWords& words,
                                     gossip::Letter& letter, std::vector<MeantHost>& meant,
                                     std::vector<std::string>& warnings) {
    const KnownHosts known(target);
    const auto use = letter.kind == gossip::Letter::Kind::question ? KnownHosts::Use::live
                                                                   : KnownHosts::Use::brief;
    const Selection selection = select_hosts(known, use, words);
    auto error = address_letter(known, use, selection, letter, meant);
    if (!error) warnings = selection.warnings;
    return error;
}

std::optional<ApiError> find_recipients(const KnownHosts& known, const SelectionWords& words,
                                        std::vector<MeantHost>& recipients,
                                        std::vector<std::string>& warnings) {
    const ApiError too_many{"bad_recipient", "a sealed message has at most " +
                                                 std::to_string(gossip::kSealedRecipientsMax) +
                                                 " recipients"};
    if (words.to.empty())
        return ApiError{"bad_recipient", "a sealed message needs recipients: give \"to\""};
    if (words.to.size() > gossip::kSealedRecipientsMax) return too_many;
    auto selection = select_proved_hosts(known, words);
    if (selection.error) return selection.error;
    if (!selection.mistake.empty())
        return ApiError{"bad_recipient",
                        selection.mistake + ". Only names that were confirmed on a keeper count"};
    if (selection.hosts.empty()) return ApiError{"bad_recipient", nobody_selected().message};
    if (selection.hosts.size() > gossip::kSealedRecipientsMax) return too_many;
    warnings = std::move(selection.warnings);
    for (const KnownHosts::Host* host : selection.hosts) {
        MeantHost& meant = recipients.emplace_back(meant_host(*host));
        if (meant.label.empty()) meant.label = crypto::short_text(meant.id);
    }
    return std::nullopt;
}

}  // namespace hearsay::host
