#include "cli/files/arrival.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <thread>

#include "addons/files/local/line.h"
#include "api/kept.h"
#include "api/names.h"
#include "api/status.h"
#include "cli/shared/sending.h"

namespace hearsay::client {
namespace {

constexpr const char* kOfferWithdrawn = "the offer was withdrawn";

// The service holds its answer back while it is at work, so this only paces a daemon that restarts.
constexpr std::chrono::milliseconds kOwnCopyPause{50};

std::string words_for_state(const std::string& state, const std::string& problem) {
    if (state == "no_service") return "takes no files: hearsay-files is not running there";
    if (state == "replaced") return "a newer file has replaced it";
    if (state == "unheard") return "has not received the offer, or it was withdrawn";
    if (state == "silent") return "does not answer";
    return printable(problem.empty() ? state : problem);
}

std::string bar_for(std::uint64_t part, std::uint64_t all) {
    const auto percent = static_cast<std::size_t>(all == 0 ? 0 : std::min(part, all) * 100 / all);
    return "[" + std::string(percent / 5, '#') + std::string(20 - percent / 5, ' ') + "] " +
           std::to_string(percent) + "%";
}

// None while the daemon is away or catching up.
std::optional<std::uint64_t> epoch_if_caught_up(Client& client) try {
    const auto status = ask_for<api::Status>(client);
    if (!status.is_synced() && status.daemon.uptime < api::kSyncPatience) return std::nullopt;
    return status.daemon.epoch;
} catch (const Error& error) {
    if (error.code() != HEARSAY_CLOSED) throw;
    return std::nullopt;
}

}  // namespace

Arrival Arrival::of_selected(Visit& visit, const api::Selection& selected) {
    Arrival arrival(visit, std::vector<std::string>());
    arrival.is_listed_ = true;
    for (const api::SelectedHost& host : selected.hosts) {
        if (!is_gone(host.state))
            arrival.to_.push_back(host.id);
        else
            arrival.away_.push_back(host.label);
    }
    return arrival;
}

Arrival::Arrival(Visit& visit, const Recipients& recipients)
    : visit_(visit), is_listed_(true), is_sealed_(true) {
    for (const Recipient& host : recipients) {
        if (host.is_offline)
            away_.push_back(host.label);
        else
            to_.push_back(host.id);
    }
}

std::vector<std::uint64_t> Arrival::ask_versions(const std::string& name) {
    about_["name"] = name;
    look();
    return std::exchange(versions_, {});
}

void Arrival::follow(const Json& offer, const PublishedOffer& published) {
    published_ = published;
    about_["name"] = offer.at("name");
    about_["message"] = published.message;
    about_["version"] = offer.at("version");
    size_ = offer.value("size", std::uint64_t{0});
    is_removal_ = offer.value("remove", false);
    if (is_sealed_) return;
    std::istringstream away(visit_.client().away());
    for (std::string label; std::getline(away >> std::ws, label, ',');)
        if (std::ranges::count(away_, label) == 0) away_.push_back(label);
}

// False: one of them is no member, as a host that has been off for long.
bool Arrival::ask_hosts(const std::vector<std::string>& to, std::map<std::string, Host>& unasked) {
    Client& client = visit_.client();
    try {
        if (is_sealed_)
            client.ask_sealed(api::kOffersTopic, about_.dump(), to, 5000);
        else
            client.ask(api::kOffersTopic, about_.dump(), HostSelection::or_all(to), 5000);
    } catch (const Error& error) {
        if (error.name() == "no_such_member" || error.name() == "bad_recipient") return false;
        if (!about_.contains("message") ||
            (error.code() != HEARSAY_CLOSED && error.name() != "leaving"))
            throw;
        return true;  // the next daemon is asked
    }
    for (auto item = client.next(); item && item->kind != HEARSAY_ASKED; item = client.next()) {
        if (item->kind != HEARSAY_ANSWER) continue;
        note(*item);
        unasked.erase(item->publisher);
    }
    return true;
}

void Arrival::look() {
    if (is_listed_ && to_.empty()) return;
    // A recipient that cannot be asked must not pass for one that has the file.
    const bool must_answer = is_listed_ && about_.contains("message");
    const std::map<std::string, Host> before = hosts_;
    std::map<std::string, Host> unasked = hosts_;
    if (!ask_hosts(to_, unasked))
        for (const std::string& word : to_)
            if (!ask_hosts({word}, unasked) && must_answer && !hosts_.contains(word))
                hosts_[word] = {word, "silent", 0, "", Clock::now()};
    // A daemon that was restarted has yet to meet them; else they are banned or no longer meant.
    for (const auto& [key, host] : unasked) {
        if (verdict(host) == Verdict::failed && !is_listed_)
            hosts_.erase(key);
        else if (verdict(host) == Verdict::pending && host.state != "silent")
            hosts_[key] = {host.label, "silent", host.bytes, "", Clock::now()};
    }
    wait_for_unmet(before);
    find_out_if_ended();
}

std::string Arrival::await_own_copy(const std::string& own_key, bool is_held) const {
    Arrival own(visit_, std::vector{own_key});
    own.is_listed_ = true;
    own.is_sealed_ = is_sealed_;
    own.about_ = about_;
    own.published_ = published_;
    const Host& host = own.hosts_[own_key] = {own_key, "silent", 0, "", Clock::now()};
    for (own.look(); !own.is_over(); own.look()) std::this_thread::sleep_for(kOwnCopyPause);
    if (own.why_ended_ == kOfferWithdrawn) return "";  // nobody is going to fetch it
    // A copy that cannot be put under its name here is still served to the others.
    const bool is_stored = verdict(host) == Verdict::done || host.state == "replaced" ||
                           host.state == "changed" || (host.state == "stuck" && !is_held);
    return is_stored                    ? ""
           : host.state == "no_service" ? "hearsay-files has ended"
                                        : own.words_for(host);
}

// A daemon that has just started calls the hosts of its roll offline until it has met them again.
// So that counts only if the same daemon had caught up before the hosts were asked.
void Arrival::wait_for_unmet(const std::map<std::string, Host>& before) {
    const auto epoch_before = caught_up_epoch_;
    bool has_asked = false;
    for (const auto& [key, was] : before) {
        const auto host = hosts_.find(key);
        if (host == hosts_.end() || host->second.state != "off" || verdict(was) != Verdict::pending)
            continue;
        if (!std::exchange(has_asked, true)) caught_up_epoch_ = epoch_if_caught_up(visit_.client());
        if (caught_up_epoch_ && caught_up_epoch_ == epoch_before) return;
        host->second.state = "silent";
    }
}

// To a host, an offer that has ended is one that it has not heard of.
void Arrival::find_out_if_ended() {
    const auto is_unheard = [](const auto& each) { return each.second.state == "unheard"; };
    if (is_removal_ || !why_ended_.empty() || std::ranges::none_of(hosts_, is_unheard)) return;
    if (Clock::now() >= published_.ends_at) {
        why_ended_ =
            "the offer expired before its transfer began, or while it was stalled: share it again "
            "with a longer --lifetime";
    } else if (published_.is_kept) {
        try {
            const std::string members = R"("message":)" + json_of(published_.message);
            if (ask_for<api::Kept>(visit_.client(), members).messages.empty())
                why_ended_ = kOfferWithdrawn;
        } catch (const Error& error) {
            if (error.code() != HEARSAY_CLOSED) throw;  // the next daemon is asked
        }
    }
}

void Arrival::note(const hearsay_item& answer) {
    Host& host = hosts_[answer.publisher];
    host.label = answer.label;
    if (verdict(host) == Verdict::done) return;
    const std::string status = answer.event;
    std::string state = status == "gone" ? "off" : status == "nobody" ? "no_service" : "silent";
    host.problem.clear();
    host.lacks_grant = false;
    if (status == "ok" && answer.payload_size > 0) {
        try {
            // Json copies itself recursively, so deep nesting would overflow the stack.
            const Json said = Json::parse(
                std::string(static_cast<const char*>(answer.payload), answer.payload_size),
                [](int depth, Json::parse_event_t, Json&) { return depth <= 1; });
            state = said.at("state");
            host.bytes = said.value("bytes_here", std::uint64_t{0});
            host.problem = said.value("problem", "");
            host.lacks_grant = said.value("cause", "") == "not_in_senders";
            host.found_nothing = said.value("found_nothing", false);
            host.is_unchanged = state == "whole" && said.value("unchanged", false);
            host.is_swapped = said.value("swapped", false);
            if (said.contains("version")) versions_.push_back(said.at("version"));
        } catch (const Json::exception&) {
            state = "no_service";  // some other program answers there
        }
    }
    if (std::exchange(host.state, state) != state) host.since = Clock::now();
}

std::string Arrival::words_for(const Host& host) const {
    if (host.state == "unheard" && !why_ended_.empty()) return why_ended_;
    return words_for_state(host.state, host.problem);
}

Arrival::Verdict Arrival::verdict(const Host& host) const {
    // What is removed was whole before: a handler may have moved it.
    if (host.state == "whole" || host.state == "removed") return Verdict::done;
    if (host.state == "off") return Verdict::off;
    if (host.state == "coming" || host.state == "ready") return Verdict::pending;
    const bool may_pass =
        host.state == "silent" || (host.state == "unheard" && why_ended_.empty()) ||
        host.state == "waiting" || (host.state == "no_service" && host.bytes > 0);  // a restart
    return may_pass && Clock::now() < host.since + kPatience ? Verdict::pending : Verdict::failed;
}

std::vector<Arrival::Host> Arrival::all() const {
    std::vector<Host> hosts;
    for (const auto& [key, host] : hosts_) hosts.push_back(host);
    for (const std::string& label : away_)
        if (std::ranges::count(hosts, label, &Host::label) == 0)
            hosts.push_back({label, "off", 0, "", {}});
    std::ranges::sort(hosts, {}, &Host::label);
    return hosts;
}

std::vector<std::string> Arrival::labels(Verdict wanted) const {
    std::vector<std::string> found;
    for (const Host& host : all())
        if (verdict(host) == wanted) found.push_back(host.label);
    return found;
}

std::vector<std::string> Arrival::swapped() const {
    std::vector<std::string> found;
    for (const Host& host : all())
        if (host.is_swapped) found.push_back(host.label);
    return found;
}

bool Arrival::is_over() const { return labels(Verdict::pending).empty(); }

bool Arrival::is_complete() const { return is_over() && labels(Verdict::failed).empty(); }

std::vector<std::string> Arrival::rows() const {
    const std::vector<Host> hosts = all();
    std::size_t widest = 0;
    for (const Host& host : hosts) widest = std::max(widest, host.label.size());
    std::vector<std::string> lines{summary()};
    for (const Verdict next : {Verdict::pending, Verdict::failed, Verdict::off, Verdict::done})
        for (const Host& host : hosts)
            if (verdict(host) == next)
                lines.push_back("  " + printable(host.label) +
                                std::string(widest + 2 - host.label.size(), ' ') +
                                (host.found_nothing       ? "did not have it"
                                 : host.state == "coming" ? bar_for(host.bytes, size_)
                                                          : words_for(host)));
    return lines;
}

std::string Arrival::summary() const {
    const auto counted = [&](Verdict which, const char* one, const char* many) {
        const std::size_t count = labels(which).size();
        return std::to_string(count) + " " + (count == 1 ? one : many);
    };
    std::string text = printable(about_.value("name", ""));
    const auto without = std::ranges::count(all(), true, &Host::found_nothing);
    const auto removed = std::ssize(labels(Verdict::done)) - without;
    text += is_removal_
                ? ": removed on " + std::to_string(removed) + (removed == 1 ? " host" : " hosts")
                : " " + bytes_text(static_cast<double>(size_)) + ": " +
                      counted(Verdict::done, "host has it", "hosts have it");
    if (without > 0) text += ", " + std::to_string(without) + " did not have it";
    if (const auto unchanged = std::ranges::count(all(), true, &Host::is_unchanged); unchanged > 0)
        text += ", " + std::to_string(unchanged) + " had it already";
    if (!is_over()) text += ", " + counted(Verdict::pending, "in progress", "in progress");
    if (!labels(Verdict::failed).empty())
        text += ", " + counted(Verdict::failed, "cannot", "cannot");
    if (const auto off = labels(Verdict::off); !off.empty())
        text += ", " +
                (is_removal_ ? counted(Verdict::off, "is off and does it", "are off and do it")
                             : counted(Verdict::off, "is off and gets it", "are off and get it")) +
                " when back (" + some_of(off) + ")";
    return text;
}

std::vector<std::string> Arrival::problems() const {
    std::map<std::string, std::vector<std::string>> by_reason;
    for (const Host& host : all())
        if (verdict(host) == Verdict::failed) by_reason[words_for(host)].push_back(host.label);
    std::vector<std::string> lines;
    lines.reserve(by_reason.size());
    for (const auto& [reason, names] : by_reason) lines.push_back(all_of(names) + ": " + reason);
    return lines;
}

std::vector<std::string> Arrival::without_grant() const {
    std::vector<std::string> found;
    for (const Host& host : all())
        if (verdict(host) == Verdict::failed && (host.state == "no_service" || host.lacks_grant))
            found.push_back(host.label);
    return found;
}

Json Arrival::json() const {
    Json object = with_schema(about_);
    object.erase("version");
    if (is_sealed_) object["sealed"] = true;
    object["bytes"] = size_;
    object["complete"] = is_complete();
    object["hosts"] = Json::array();
    for (const Host& host : all()) {
        Json& entry = object["hosts"].emplace_back();
        entry["label"] = host.label;
        entry["state"] = host.state;
        if (is_removal_) entry["found_nothing"] = host.found_nothing;
        if (!is_removal_) entry["unchanged"] = host.is_unchanged;
        entry["bytes_here"] = host.bytes;
        entry["problem"] = verdict(host) == Verdict::failed ? words_for(host) : "";
    }
    return object;
}

}  // namespace hearsay::client
