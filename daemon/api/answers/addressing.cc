#include "daemon/api/answers/addressing.h"

#include <algorithm>

#include "config/text/host_selector.h"
#include "daemon/api/answers/members.h"
#include "daemon/node/labels.h"

namespace hearsay::host {
namespace {

bool is_role(const gossip::KeepingSnapshot& keeping, std::string_view word) {
    const auto has_it = [&](const auto& entry) {
        return std::ranges::find(entry.roles, word) != entry.roles.end();
    };
    return std::ranges::any_of(keeping.hosts, has_it) ||
           std::ranges::any_of(keeping.rules, has_it) ||
           std::ranges::any_of(keeping.invitations, has_it);
}

}  // namespace

std::optional<ApiError> resolve_words(const NodeCommands& target, std::vector<std::string>& words,
                                      std::vector<std::string>& warnings) {
    if (words.size() > gossip::Letter::kWordsMax)
        return ApiError{"bad_request", "\"to\" has more than 16 words: give those hosts a tag"};
    const gossip::Snapshot snapshot = target.snapshot();
    const gossip::KeepingSnapshot keeping = target.keeping();
    for (std::string& word : words) {
        if (word.empty() || word.size() > gossip::Letter::kWordSizeMax)
            return ApiError{"no_such_member", "a word of \"to\" has 1 to 255 bytes"};
        if (word.find('=') != std::string::npos) continue;
        const std::string role = word.substr(word.front() == '@' ? 1 : 0);
        if (word.front() == '@' && is_role(keeping, role)) continue;
        crypto::NodeId id;
        const auto error = find_member(snapshot, word, id);
        if (!error) {
            if (is_role(keeping, word))
                warnings.push_back(config::ambiguity_warning(config::selectors::kMember, word));
            word = crypto::to_text(id);
        } else if (is_role(keeping, word)) {
            word.insert(0, 1, '@');
        } else if (error->code == "ambiguous_member") {
            return error;
        } else {
            return ApiError{"no_such_member", "no host and no role is called " + word +
                                                  "; a tag is written KEY=VALUE, and `hearsay "
                                                  "members` shows names and tags"};
        }
    }
    return std::nullopt;
}

std::vector<MeantHost> find_meant(const NodeCommands& target, const std::vector<std::string>& to) {
    const gossip::Snapshot snapshot = target.snapshot();
    const gossip::KeepingSnapshot keeping = target.keeping();
    auto labels = labels_of(snapshot);
    std::vector<MeantHost> result;
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        const auto listed =
            std::ranges::find(keeping.hosts, member.id, &gossip::KeepingSnapshot::Host::id);
        const std::vector<std::string> roles =
            listed == keeping.hosts.end() ? std::vector<std::string>() : listed->roles;
        if (!gossip::is_meant({member.id, member.tags, roles}, to)) continue;
        result.push_back(
            {member.id, member.name, labels[member.id], member.reads_letters, member.state});
    }
    return result;
}

void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts) {
    const auto able = std::ranges::count_if(
        hosts, [](const MeantHost& host) { return host.reads_letters && !host.is_away(); });
    json.key("hosts").number(static_cast<std::uint64_t>(able));
    json.key("too_old").begin_array();
    for (const MeantHost& host : hosts)
        if (!host.reads_letters && !host.is_away()) json.text(host.label);
    json.end_array();
}

}  // namespace hearsay::host
