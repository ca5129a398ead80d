#include "client/run/order_files.h"

#include <algorithm>
#include <chrono>

#include "api/file_offer.h"
#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/names.h"
#include "client/replies.h"
#include "client/run/queued_order.h"

namespace hearsay::client::runs {
namespace {

struct OwnOffer {
    api::RunFile file;
    std::string name;  // also of a sealed one, if this user may read that
};

std::vector<OwnOffer> own_offers(Client& daemon) {
    const std::string self = text_at(daemon.request(R"({"op":"key"})"), "node");
    const auto kept = ask_for<api::Kept>(
        daemon, R"("payloads":true,"topics":)" + json_list_of({api::kOffersTopic}));
    const auto now_ms = static_cast<std::uint64_t>(
        std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
    std::vector<OwnOffer> offers;
    for (const api::KeptMessage& message : kept.messages) {
        const auto offer = api::FileOffer::read(message);
        if (message.publisher != self || offer.is_removal || api::has_offer_ended(message, now_ms))
            continue;
        api::RunFile file{offer.id, "", offer.created, message.to};
        // All members can read an order, and could confirm a guess by the hash.
        if (!offer.is_sealed) {
            file.name = offer.name;
            file.hash = offer.hash;
            if (file.to.size() >= kWordsListedMax)
                file.to.insert(file.to.end(), message.waiting_ids.begin(),
                               message.waiting_ids.end());
        }
        if (offer.is_only_for_others && file.to.size() > 1)
            std::erase_if(file.to, [&](const std::string& word) {
                return word.size() >= api::kRunKeyPrefixMin && self.starts_with(word);
            });
        offers.push_back({std::move(file), offer.name});
    }
    return offers;
}

// As `hearsay share` names it.
std::string shared_name_of(std::string path) {
    while (path.ends_with('/')) path.pop_back();
    return path.substr(path.rfind('/') + 1);
}

}  // namespace

std::vector<api::RunFile> standing_offers(Client& daemon) {
    std::vector<api::RunFile> files;
    for (OwnOffer& offer : own_offers(daemon)) files.push_back(std::move(offer.file));
    return files;
}

void state_needs(Client& daemon, const std::vector<std::string>& names, api::RunOrder& order) {
    order.needs = names.size();
    if (names.empty()) return;
    order.step = api::RunStep::needs;
    const std::vector<OwnOffer> offers = own_offers(daemon);
    for (std::size_t need = 1; need <= names.size(); ++need) {
        const std::string& typed = names[need - 1];
        const std::string name = shared_name_of(typed);
        const std::size_t before = order.files.size();
        // Versions for different hosts may stand side by side.
        for (const OwnOffer& offer : offers)
            if (offer.file.id == typed || (!name.empty() && offer.name == name))
                order.files.emplace_back(offer.file).need = need;
        if (order.files.size() > before) continue;
        const bool has_hidden = std::ranges::count(offers, "", &OwnOffer::name) > 0;
        std::string text = "the command needs " + json_of(typed) +
                           ", which this host does not offer: share it first, or again";
        if (has_hidden)
            text += "; for a sealed file, use sudo or the id of its offer in `hearsay kept`";
        throw Error(HEARSAY_REFUSED, text.c_str(), "no_such_file");
    }
}

}  // namespace hearsay::client::runs
