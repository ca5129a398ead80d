#include "addons/handlers/run/awaited_files.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/kept.h"
#include "api/selection.h"
#include "client/replies.h"
#include "config/text/escape.h"
#include "config/text/timestamp.h"
#include "platform/connection.h"
#include "platform/fields.h"

namespace hearsay::handlers {
namespace {

constexpr std::chrono::milliseconds kFileLookPause{500};
constexpr std::chrono::seconds kDeskPatience{1};
// The service hears an offer within milliseconds once it is connected. A guess for a busy boot.
constexpr std::chrono::seconds kUnheardMax{60};

bool is_addressed_here(client::Client& daemon, const api::RunFile& file, const std::string& key) {
    const auto selects_this_host = [&](const std::string& word) {
        if (!word.starts_with('@') && word.find('=') == word.npos)
            return word.size() >= api::kRunKeyPrefixMin && key.starts_with(word);
        try {
            const auto selected =
                client::ask_for<api::Selection>(daemon, R"("to":)" + json_list_of({word}));
            return std::ranges::count(selected.hosts, key, &api::SelectedHost::id) > 0;
        } catch (const client::Error& error) {
            if (error.name() != "no_such_member") throw;  // a role that is no more
            return false;
        }
    };
    return file.to.empty() || std::ranges::any_of(file.to, selects_this_host);
}

bool stands_here(const api::KeptMessage& offer, const Event& order) {
    return offer.is_for_here && !offer.is_held_back &&
           !api::has_offer_ended(offer, order.created_ms);
}

std::vector<NeededFile> stated_files(client::Client& daemon, const api::RunOrder& order,
                                     const std::string& own_key, bool takes_files) {
    std::map<std::uint64_t, NeededFile> by_need;
    for (const api::RunFile& file : order.files) {
        // The newest for this host. If none is for it, it may still have that content.
        const bool is_offered_here = takes_files && is_addressed_here(daemon, file, own_key);
        const auto known = by_need.find(file.need);
        if (is_offered_here || known == by_need.end() || !known->second.is_offered_here)
            by_need[file.need] = {file, true, is_offered_here};
    }
    std::vector<NeededFile> needed;
    needed.reserve(by_need.size());
    for (auto& [need, file] : by_need) needed.push_back(std::move(file));
    return needed;
}

// The order lists those that may have ended by now, but not all senders list them, nor all of them.
std::vector<NeededFile> earlier_shares(client::Client& daemon, const Event& event,
                                       const api::RunOrder& order, const api::Kept& kept,
                                       const std::string& own_key) {
    std::vector<NeededFile> needed;
    for (const api::KeptMessage& message : kept.messages) {
        const bool is_earlier =
            config::parse_timestamp(message.created).value_or(0) <= event.created_ms ||
            std::ranges::count(order.files, message.id, &api::RunFile::id) > 0;
        if (message.publisher != event.publisher || !is_earlier || !stands_here(message, event))
            continue;
        const auto offer = api::FileOffer::read(message);
        needed.push_back(
            {{offer.id, offer.is_sealed ? "" : offer.name, offer.created, {}, offer.hash}});
    }
    for (const api::RunFile& file : order.files)
        if (std::ranges::count(kept.messages, file.id, &api::KeptMessage::id) == 0 &&
            is_addressed_here(daemon, file, own_key))
            needed.push_back({file});
    // An offer for all hosts still stands beside a newer one for some.
    std::map<std::string, std::string> newest;
    for (NeededFile& need : needed) {
        need.ordered_ms = event.created_ms;
        need.order = &order;
        newest[need.file.name] = std::max(newest[need.file.name], need.file.created);
    }
    std::erase_if(needed, [&](const NeededFile& need) {
        return !need.file.name.empty() && need.file.created < newest[need.file.name];
    });
    return needed;
}

std::vector<FileRecord> file_records_in(const std::string& folder) {
    using enum FileRecord::State;
    std::vector<FileRecord> records;
    std::error_code error;
    for (std::filesystem::directory_iterator
             share(folder + "/" + files::kWorkFolder + "/shares", error),
         end;
         !error && share != end; share.increment(error)) {
        std::ifstream file(share->path() / "record");
        if (!file && errno == ENOENT) continue;  // a draft
        std::string text;
        std::getline(file, text);
        const std::string state = text_at(text, "state");
        FileRecord& record = records.emplace_back(
            FileRecord{api::FileOffer::read(text_at(text, "message"), text_at(text, "created"),
                                            json_member(text, "offer")),
                       state == "removed"  ? removed
                       : state == "coming" ? coming
                                           : landed,
                       text_at(json_member(text, "origin"), "message"),
                       text_at(json_member(text, "origin"), "created")});
        if (flag_at(text, "held"))
            record.state = held;
        else
            record.offer.is_only_for_others = false;
    }
    return records;
}

bool has_later_order_without(client::Client& daemon, const Event& event, const std::string& offer) {
    const auto kept = client::ask_for<api::Kept>(
        daemon, R"("payloads":true,"topics":)" + json_list_of({api::kRunTopic}));
    return std::ranges::any_of(kept.messages, [&](const api::KeptMessage& message) {
        const auto order = api::RunOrder::read(api::decoded(message.payload_base64));
        return order && message.publisher == event.publisher && message.is_for_here &&
               config::parse_timestamp(message.created).value_or(0) > event.created_ms &&
               std::ranges::count(order->files, offer, &api::RunFile::id) == 0;
    });
}

std::string ask_desk(files::Line& line, const platform::Fields& request) {
    line.send(bytes_of(request.object()));
    return std::string(text_of(line.receive()));
}

FileStatus::State state_in(const std::string& reply) {
    using enum FileStatus::State;
    const std::string state = text_at(reply, "state");
    if (state == "arrived") return arrived;
    if (state == "missing") return missing;
    return state == "coming" || state == "unheard" ? coming : stalled;
}

}  // namespace

void AwaitedFiles::look(client::Client& daemon, const Event& event, const api::RunOrder& order,
                        const platform::NetworkState& network, const std::string& own_key) {
    const Clock::time_point began = Clock::now();
    next_look_ = began + kFileLookPause;
    lock_.reset();
    if (order.needs == 0U) {
        status_ = {};
        return;
    }
    const config::Files files = platform::config_in_force(daemon).files;
    const auto is_sender = [&](const std::string& key) {
        return std::ranges::any_of(files.senders, [&](const std::string& word) {
            return network.selects(config::selectors::kFileSenders, word, network.facts_of(key));
        });
    };
    // The offers before the records, so that what lands meanwhile is in one of the two.
    const auto kept = client::ask_for<api::Kept>(
        daemon, R"("payloads":true,"topics":)" + json_list_of({api::kOffersTopic}));
    std::vector<NeededFile> needed;
    if (order.needs)
        needed = stated_files(daemon, order, own_key,
                              is_sender(event.publisher) || event.publisher == own_key);
    else if (is_sender(event.publisher))
        needed = earlier_shares(daemon, event, order, kept, own_key);

    HostFiles host{
        {},
        needed.empty() ? std::vector<FileRecord>() : file_records_in(files.folder),
        [&](const api::FileOffer& offer) { return ask_about(files.folder, offer); },
        [&](const std::string& name) { return files::is_there(files.folder + "/" + name); },
        [&](const std::string& offer) { return has_later_order_without(daemon, event, offer); }};
    for (const api::KeptMessage& message : kept.messages)
        if (stands_here(message, event) &&
            (message.publisher == own_key || is_sender(message.publisher)))
            host.offers.emplace_back(api::FileOffer::read(message)).is_only_for_others &=
                message.publisher == own_key;
    FileStatus status;
    std::vector<std::string> offers;
    for (const NeededFile& file : needed) {
        status = file.check(host, needed);
        if (status.state != State::arrived) break;
        if (file.is_stated && !status.offer.empty()) offers.push_back(status.offer);
    }
    if (status.state == State::arrived && !offers.empty()) status = lock(files.folder, offers);
    status_ = {status.state, config::printable(status.why)};
    next_look_ = std::max(next_look_, began + 10 * (Clock::now() - began));
}

FileStatus AwaitedFiles::ask_about(const std::string& folder, const api::FileOffer& offer) try {
    files::Line line = files::Line::to_service_in(folder, kDeskPatience);
    const std::string reply = ask_desk(line, platform::Fields()
                                                 .text("op", "arrival")
                                                 .text("message", offer.id)
                                                 .text("name", "")
                                                 .flag("offered", true));
    if (const std::string error = text_at(reply, "error"); !error.empty())
        throw files::Trouble(error);
    if (text_at(reply, "state") != "unheard") {
        unheard_since_.erase(offer.id);
        return {state_in(reply), text_at(reply, "why")};
    }
    const Clock::time_point since =
        unheard_since_.try_emplace(offer.id, Clock::now()).first->second;
    return {Clock::now() > since + kUnheardMax ? State::missing : State::coming,
            title_of(offer) + ": hearsay-files does not know its offer"};
} catch (const files::Trouble& trouble) {
    return {State::stalled, title_of(offer) + ": " + trouble.what()};
}

// A service that does not run updates nothing, and one that refuses the lock is no reason to wait.
FileStatus AwaitedFiles::lock(const std::string& folder, const std::vector<std::string>& offers) {
    std::optional<files::Line> line;
    try {
        line.emplace(files::Line::to_service_in(folder, kDeskPatience));
        const std::string reply =
            ask_desk(*line, platform::Fields().text("op", "lock").texts("messages", offers));
        if (!json_member(reply, "error").empty()) return {};
        if (state_in(reply) == State::arrived) lock_ = std::move(line);
        return {state_in(reply), text_at(reply, "why")};
    } catch (const files::Trouble& trouble) {
        // It is busy, perhaps with landing another version.
        return line ? FileStatus{State::coming, std::string("files: ") + trouble.what()}
                    : FileStatus{};
    }
}

}  // namespace hearsay::handlers
