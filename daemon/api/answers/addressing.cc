#include "daemon/api/answers/addressing.h"

#include <algorithm>
#include <set>

#include "config/text/host_selector.h"
#include "daemon/api/answers/members.h"
#include "daemon/node/sealing.h"

namespace hearsay::host {
namespace {

MeantHost meant_host(const KnownHosts::Host& host, bool can_read) {
    return {host.member.id, host.member.name, host.label, can_read, host.member.state};
}

// The hosts of one word, into `chosen`.
std::optional<ApiError> choose_recipients(const KnownHosts& known, const std::string& word,
                                          std::set<const KnownHosts::Host*>& chosen) {
    if (word.find('=') != word.npos)
        return ApiError{"bad_recipient", "any host can give itself the tag " + word +
                                             "; seal for a @ROLE, a key or a host's name"};
    if (word.starts_with('@')) {
        bool has_one = false;
        for (const KnownHosts::Host& host : known.all()) {
            if (!host.is_in() || std::ranges::count(host.roles, word.substr(1)) == 0) continue;
            chosen.insert(&host);
            has_one = true;
        }
        if (has_one) return std::nullopt;
        return ApiError{"bad_recipient", "no admitted host has the role " + word.substr(1)};
    }
    if (known.is_role(word))
        return ApiError{"bad_recipient", word + " is a role: write @" + word +
                                             ", or the key of a host that has this name"};
    const auto [host, error] = known.find_proved(word);
    if (host == nullptr) return error.value_or(no_such_member());
    chosen.insert(host);
    return std::nullopt;
}

}  // namespace

std::optional<ApiError> resolve_words(const KnownHosts& known, KnownHosts::Use use,
                                      std::vector<std::string>& words,
                                      std::vector<std::string>& warnings) {
    if (words.size() > gossip::Letter::kWordsMax)
        return ApiError{"bad_request", "\"to\" has more than 16 words: give those hosts a tag"};
    for (std::string& word : words) {
        if (word.empty() || word.size() > gossip::Letter::kWordSizeMax)
            return ApiError{"no_such_member", "a word of \"to\" has 1 to 255 bytes"};
        if (word.find('=') != std::string::npos) continue;
        if (word.front() == '@' && known.is_role(word.substr(1))) continue;
        // A kept message may be for a host that has yet to join.
        if (use == KnownHosts::Use::kept && crypto::node_id_from_text(word)) {
            word = crypto::to_text(*crypto::node_id_from_text(word));
            continue;
        }
        const auto [host, error] = known.find(word, use, warnings);
        const bool is_role = known.is_role(word);
        if (host != nullptr && (!is_role || host->source == KnownHosts::Host::Source::member)) {
            if (is_role)
                warnings.push_back(config::ambiguity_warning(config::selectors::kMember, word));
            word = crypto::to_text(host->member.id);
        } else if (is_role) {
            word.insert(0, 1, '@');
        } else {
            return error.value_or(
                ApiError{"no_such_member", "no host and no role is called " + word +
                                               "; a tag is written KEY=VALUE, and `hearsay "
                                               "members` shows names and tags"});
        }
    }
    return std::nullopt;
}

std::vector<MeantHost> find_meant(const KnownHosts& known, const std::vector<std::string>& to) {
    std::vector<MeantHost> result;
    for (const KnownHosts::Host& host : known.all())
        if (host.source == KnownHosts::Host::Source::member && host.is_in() &&
            gossip::is_meant({host.member.id, host.member.tags, host.roles}, to))
            result.push_back(meant_host(host, host.member.reads_letters));
    return result;
}

std::optional<ApiError> find_recipients(const KnownHosts& known,
                                        const std::vector<std::string>& words,
                                        std::vector<MeantHost>& recipients) {
    const ApiError too_many{
        "bad_recipient",
        "a sealed message has at most " + std::to_string(kSealedRecipientsMax) + " recipients"};
    if (words.empty())
        return ApiError{"bad_recipient", "a sealed message needs recipients: give \"to\""};
    if (words.size() > kSealedRecipientsMax) return too_many;
    std::set<const KnownHosts::Host*> chosen;  // in the order of all()
    for (const std::string& word : words)
        if (auto error = choose_recipients(known, word, chosen)) return error;
    if (chosen.size() > kSealedRecipientsMax) return too_many;
    for (const KnownHosts::Host* host : chosen) {
        // Nothing says that a host is too old if only the keeper knows it.
        const bool is_unseen = host->source == KnownHosts::Host::Source::listed;
        MeantHost& meant =
            recipients.emplace_back(meant_host(*host, host->member.opens_sealed || is_unseen));
        if (meant.label.empty()) meant.label = crypto::short_text(meant.id);
    }
    return std::nullopt;
}

void answer_recipients(const ApiCall& to) {
    if (!to.context.target.status().network) return to.done(refusals::kNoNetwork);
    std::vector<MeantHost> recipients;
    if (const auto error =
            find_recipients(KnownHosts(to.context.target), *to.request.to, recipients))
        return to.refuse(*error);
    to.ok([&](JsonWriter& json) {
        json.key("recipients").begin_array();
        for (const MeantHost& host : recipients) {
            json.begin_object().key("id").text(crypto::to_text(host.id));
            json.key("label").text(host.label).key("too_old").flag(!host.reads_letters);
            json.key("away").flag(host.is_away()).end_object();
        }
        json.end_array();
    });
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
