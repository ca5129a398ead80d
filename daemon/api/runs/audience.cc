#include "daemon/api/runs/audience.h"

#include <algorithm>

#include "daemon/api/answers/selecting.h"
#include "daemon/api/lines/message.h"

namespace hearsay::host {

void Audience::add_order(const gossip::KeptMessage& order) {
    letters_[message_id_text({order.uid, 0})] = &order.letter;
}

bool Audience::includes(const RecordedRun& run, const crypto::NodeId& id) {
    if (!known_) known_.emplace(node_);
    const KnownHosts::Host* const host = known_->with_key(id);
    if (host != nullptr && !host->is_in()) return false;
    const auto order = letters_.find(run.id);
    if (order == letters_.end())  // it has ended, and only its words are left
        return host == nullptr ? run.to.empty() : is_selected_by(run.to, *host);
    const gossip::Letter& letter = *order->second;
    if (host == nullptr) return gossip::is_for({id, {}, {}}, letter);
    // A reinstalled host gets what was addressed to its name.
    return gossip::is_for({id, host->member.tags, host->roles}, letter) ||
           letter.key_named(host->listed_name) != nullptr;
}

// Word by word, since one that names a forgotten host makes the whole selection an error.
bool Audience::is_selected_by(const std::vector<std::string>& words,
                              const KnownHosts::Host& host) const {
    SelectionWords selection = selection_words(words);
    // The exceptions were checked when the run began, and need not match a host any more.
    for (const std::string& word : selection_words(words).except) selection.except.push_back(word);
    const auto has_host = [&] {
        const Selection found = list_hosts(*known_, KnownHosts::Use::kept, selection);
        return std::ranges::count(found.hosts, &host) > 0;
    };
    if (selection.to.empty()) return has_host();
    const std::vector<std::string> alternatives = selection.to;
    return std::ranges::any_of(alternatives, [&](const std::string& word) {
        selection.to = {word};
        return has_host();
    });
}

}  // namespace hearsay::host
