#include "client/run/queued_order.h"

#include <algorithm>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/kept.h"
#include "api/names.h"
#include "client/handle.h"
#include "client/replies.h"
#include "client/run/order_files.h"

namespace hearsay::client::runs {
namespace {

constexpr std::uint32_t kKeptMinMs = 3'601'000;  // what lives shorter is not kept
constexpr std::uint32_t kKeptMaxMs = 30 * 86'400'000U;
// Of an order with its list of files, which leaves room to seal it for some hundred hosts. A long
// script still goes with the newest offers.
constexpr std::size_t kOrderWithFilesMax = api::kRunKeptOrderMax / 2;
constexpr std::size_t kFilesListedMin = 16;

std::map<std::string, std::string> labels_by_key(const api::Texts& labels, const api::Texts& ids) {
    std::map<std::string, std::string> found;
    for (std::size_t i = 0; i < std::min(ids.size(), labels.size()); ++i) found[ids[i]] = labels[i];
    return found;
}

// A sealed order grows with its recipients.
void require_room_to_seal(std::size_t size, std::size_t recipients) {
    if (size + api::kRunSealOverhead + (recipients - 1) * api::kRunSealPerHost <=
        api::kRunKeptOrderMax)
        return;
    throw Error(HEARSAY_REFUSED,
                "a command for later has at most 64 KiB, of which sealing takes 88 bytes for each "
                "host: shorten it, or queue it for fewer hosts at a time",
                "payload_too_large");
}

}  // namespace

bool is_key_word(const std::string& word) {
    return word.size() >= api::kRunKeyPrefixMin &&
           word.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789") == word.npos;
}

QueuedOrder QueuedOrder::publish(Client& daemon, const Plan& plan,
                                 const std::vector<std::string>& to, Secrecy secrecy,
                                 const Hosts& promised) {
    const bool is_sealed = secrecy == Secrecy::sealed;
    RunOrder order = plan.order;
    order.id.clear();
    order.is_recorded = true;
    if (!order.needs) order.files = standing_offers(daemon);
    const std::size_t offered = order.files.size();
    while (!order.needs && order.files.size() > kFilesListedMin &&
           order.text().size() > kOrderWithFilesMax)
        order.files.erase(order.files.begin());
    if (!is_sealed)  // a sealed one lists its recipients anyway
        for (const auto& [id, host] : promised) order.hosts[id] = host.label;
    if (order.text().size() > api::kRunKeptOrderMax)
        order.hosts.clear();  // the record still has them
    const hearsay_publish_options options{std::max(plan.later_ms, kKeptMinMs), 0};
    const std::string text = order.text();
    if (is_sealed) require_room_to_seal(text.size(), to.size());
    std::optional<Error> unsaved;
    try {
        is_sealed    ? daemon.publish_sealed(to, api::kRunTopic, text, options)
        : to.empty() ? daemon.publish(api::kRunTopic, text, options)
                     : daemon.publish_to(to, api::kRunTopic, text, options);
    } catch (const Error& error) {
        if (error.name() != "not_saved") throw;
        unsaved = error;
    }
    const std::string& reply = daemon.get()->reply;
    return {text_at(reply, "message"),
            to,
            is_sealed,
            true,
            order.hosts,
            labels_by_key(texts_at(reply, "away"), texts_at(reply, "away_ids")),
            unsaved,
            {},
            offered - order.files.size()};
}

std::optional<QueuedOrder> QueuedOrder::find(Client& daemon, const std::string& id) {
    const auto kept = ask_for<api::Kept>(daemon, R"("payloads":true,"message":)" + json_of(id));
    if (kept.messages.empty() || kept.messages[0].topic != api::kRunTopic) return std::nullopt;
    const api::KeptMessage& found = kept.messages[0];
    const auto order = RunOrder::read(api::decoded(found.payload_base64));
    const std::string self = text_at(daemon.request(R"({"op":"key"})"), "node");
    return QueuedOrder{found.id,
                       found.to,
                       found.is_sealed,
                       found.publisher == self,
                       order.value_or(RunOrder{}).hosts,
                       labels_by_key(found.waiting, found.waiting_ids),
                       std::nullopt,
                       order.value_or(RunOrder{}).conditions};
}

Hosts QueuedOrder::reports(Client& daemon, const std::string& id) {
    const auto kept = ask_for<api::Kept>(
        daemon, R"("payloads":true,"topics":)" + json_list_of({api::kReportPrefix + id}));
    Hosts hosts;
    for (const api::KeptMessage& one : kept.messages) {
        Host& host = hosts.try_emplace(one.publisher, Host{one.publisher, one.label}).first->second;
        auto report = RunReport::read(api::decoded(one.payload_base64));
        host.has_sealed_report |= one.is_sealed && !report;
        if (report && (!host.reported || host.reported->is_receipt))
            host.reported = std::move(report);
    }
    return hosts;
}

bool QueuedOrder::names(const std::string& key) const {
    return std::ranges::any_of(
        to, [&](const std::string& word) { return is_key_word(word) && key.starts_with(word); });
}

std::vector<std::string> QueuedOrder::open_words() const {
    std::vector<std::string> words = to;
    std::erase_if(
        words, [](const std::string& word) { return is_key_word(word) || word.starts_with('!'); });
    return words;
}

bool QueuedOrder::is_only_for(const Hosts& hosts) const {
    const auto is_one_of_them = [&](const std::string& word) {
        const auto host = hosts.lower_bound(word);
        return is_key_word(word) && host != hosts.end() && host->first.starts_with(word);
    };
    return !to.empty() && (is_sealed || to.size() < kWordsListedMax) &&
           std::ranges::all_of(to, is_one_of_them);
}

void QueuedOrder::withdraw(Client& daemon) const { daemon.withdraw(id); }

void QueuedOrder::await_withdrawal(Client& daemon, const std::string& id) {
    if (id.find('/') == id.npos ||
        !ask_for<api::Kept>(daemon, R"("message":)" + json_of(id)).messages.empty())
        return;
    try {
        daemon.withdraw(id);
    } catch (const Error& error) {
        if (error.code() != HEARSAY_REFUSED || error.name() == "not_saved") throw;
    }
}

void QueuedOrder::cancel_for(Client& daemon, const std::vector<std::string>& keys) const {
    daemon.publish_to(keys, api::kReportPrefix + id + api::kCancelSuffix,
                      RunOrder{RunStep::stop, id}.text(), {kKeptMaxMs, 0});
}

}  // namespace hearsay::client::runs
