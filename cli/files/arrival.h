#pragma once

#include <chrono>
#include <map>

#include "cli/files/offering.h"
#include "cli/shared/recipients.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

// How far the hosts are with an offer of `hearsay share` or `hearsay files --remove`.
class Arrival {
public:
    Arrival(Visit& visit, std::vector<std::string> to) : visit_(visit), to_(std::move(to)) {}
    static Arrival of_selected(Visit& visit, const api::Selection& selected);
    // Of a sealed offer: the questions are sealed too.
    Arrival(Visit& visit, const Recipients& recipients);

    // Before it is published: the newest version that each host has of that name.
    std::vector<std::uint64_t> ask_versions(const std::string& name);
    // Right after it was published. Before this, look() only finds out who is meant.
    void follow(const Json& offer, const PublishedOffer& published);
    // Asks all. Those that are busy with it answer within a second.
    void look();
    // After follow(): waits until this host's service has the copy on disk, from which the others
    // fetch. Until then a crash loses the share. Returns why it has none; empty: it has.
    std::string await_own_copy(const std::string& own_key, bool is_held) const;

    bool is_meant(const std::string& key) const { return hosts_.contains(key); }
    bool is_for_nobody() const { return hosts_.empty() && away_.empty(); }
    // Waiting will bring no more.
    bool is_over() const;
    // Every host that is alive has done it.
    bool is_complete() const;

    // A line for each host below the summary, first those that are at it.
    std::vector<std::string> rows() const;
    std::string summary() const;
    // Those on which an update in place had to swap the file.
    std::vector<std::string> swapped() const;
    // Why hosts lack it, with all of one reason on one line.
    std::vector<std::string> problems() const;
    // Those that accept no files at all, or none from this host.
    std::vector<std::string> without_grant() const;
    Json json() const;

private:
    using Clock = std::chrono::steady_clock;
    // For a host that is silent or has not heard of the offer.
    static constexpr std::chrono::seconds kPatience{30};

    enum class Verdict { failed, pending, off, done };
    struct Host {
        std::string label;
        std::string state;
        std::uint64_t bytes = 0;
        std::string problem;
        Clock::time_point since;     // of the state
        bool found_nothing = false;  // to remove
        bool is_unchanged = false;   // it had this content
        bool lacks_grant = false;    // this host is not among its files.senders
        bool is_swapped = false;
    };

    bool ask_hosts(const std::vector<std::string>& to, std::map<std::string, Host>& unasked);
    void note(const hearsay_item& answer);
    void wait_for_unmet(const std::map<std::string, Host>& before);
    void find_out_if_ended();
    std::string words_for(const Host& host) const;
    Verdict verdict(const Host& host) const;
    std::vector<std::string> labels(Verdict wanted) const;
    std::vector<Host> all() const;

    Visit& visit_;
    std::optional<std::uint64_t> caught_up_epoch_;
    std::vector<std::string> to_;
    bool is_listed_ = false;  // `to_` has the keys of the live ones, so empty means none
    bool is_sealed_ = false;
    Json about_ = Json::object();
    std::uint64_t size_ = 0;
    bool is_removal_ = false;
    PublishedOffer published_;
    std::string why_ended_;  // empty: the offer stands
    std::vector<std::uint64_t> versions_;
    std::map<std::string, Host> hosts_;  // by key
    std::vector<std::string> away_;  // some of them for so long that they are no members
};

}  // namespace hearsay::client
