#include "addons/handlers/run/awaited_files.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "addons/files/local/line.h"
#include "api/file_offer.h"
#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/kept.h"
#include "api/selection.h"
#include "client/replies.h"
#include "config/text/escape.h"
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

// For while hearsay-files does not run: its records say what it has finished.
bool is_recorded_as_done(const std::string& folder, const std::string& offer) {
    std::error_code error;
    for (const auto& share : std::filesystem::directory_iterator(
             folder + "/" + files::kWorkFolder + "/shares", error)) {
        std::string record;
        std::getline(std::ifstream(share.path() / "record"), record);
        if (text_at(record, "message") != offer) continue;
        const std::string state = text_at(record, "state");
        return state == "whole" || state == "removed";
    }
    return false;
}

}  // namespace

void AwaitedFiles::look(client::Client& daemon, const Event& order,
                        const platform::NetworkState& network, const std::string& own_key) {
    next_look_ = Clock::now() + kFileLookPause;
    const config::Files files = platform::config_in_force(daemon).files;
    const bool takes_files = std::ranges::any_of(files.senders, [&](const std::string& word) {
        return network.selects(config::selectors::kFileSenders, word,
                               network.facts_of(order.publisher));
    });
    if (takes_files) {
        // Also later offers count: one of them may have replaced the file that the order is for.
        const auto kept = client::ask_for<api::Kept>(
            daemon, R"("payloads":true,"topics":)" + json_list_of({api::kOffersTopic}));
        for (const api::KeptMessage& offer : kept.messages)
            if (offer.publisher == order.publisher && offer.is_for_here && !offer.is_held_back &&
                !api::has_offer_ended(offer, order.created_ms) &&
                !has_arrived(files.folder, {offer.id, "", offer.created, {}}, true))
                return;
        const auto listed = api::RunOrder::read(order.job.input).value_or(api::RunOrder{}).files;
        for (const api::RunFile& file : listed)
            if (std::ranges::count(kept.messages, file.id, &api::KeptMessage::id) == 0 &&
                is_addressed_here(daemon, file, own_key) && !has_arrived(files.folder, file, false))
                return;
    }
    state_ = State::arrived;
}

bool AwaitedFiles::has_arrived(const std::string& folder, const api::RunFile& file,
                               bool is_offered) {
    if (arrived_.contains(file.id)) return true;
    std::string reply;
    try {
        files::Line line = files::Line::to_service_in(folder, kDeskPatience);
        platform::Fields request;
        request.text("op", "arrival").text("message", file.id).text("name", file.name);
        line.send(
            bytes_of(request.text("created", file.created).flag("offered", is_offered).object()));
        reply = text_of(line.receive());
    } catch (const files::Trouble& trouble) {
        if (is_recorded_as_done(folder, file.id)) return arrived_.insert(file.id).second;
        reply = platform::Fields().text("error", trouble.what()).object();
    }
    const std::string state = text_at(reply, "state");
    if (state != "unheard") unheard_since_.reset();
    if (state == "arrived") return arrived_.insert(file.id).second;
    if (state == "unheard" && !unheard_since_) unheard_since_ = Clock::now();
    const bool is_no_offer = unheard_since_ && Clock::now() > *unheard_since_ + kUnheardMax;
    state_ = state == "missing" || is_no_offer     ? State::missing
             : state == "coming" || unheard_since_ ? State::coming
                                                   : State::stalled;
    why_ = config::printable(text_at(reply, state.empty() ? "error" : "why"));
    if (state_ == State::missing && is_offered)
        why_ += "; to run without it: hearsay withdraw " + file.id;
    return false;
}

}  // namespace hearsay::handlers
