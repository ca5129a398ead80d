#pragma once

#include "daemon/gossip/statements/access/keeping.h"

namespace hearsay::gossip {

// Changes the secret of the network on all hosts that belong to it.
//
// The keeper decides which secrets count, and names them by their prints. A host that lacks one
// asks its neighbours, and is answered only if it belongs and holds the same decisions: so each
// host that gets a secret knows of every ban that the keeper knew. Once the host has stored them,
// its presence shows a mark of its secrets, by which the keeper sees when the next step cuts off
// nobody. docs/decisions/access-control.md#secret-rotation.
class Secrets {
public:
    static constexpr Duration kLookAgain = std::chrono::milliseconds(250);
    static constexpr Duration kStoreAgain = std::chrono::seconds(10);  // the disk was full
    // A neighbour that has no session under the new secret by then lacks it.
    static constexpr Duration kRenewTime = std::chrono::seconds(3);
    static constexpr std::size_t kRetiredMax = 40;  // 640 of a decision's 900 bytes

    Secrets(Core& core, Links& links, Membership& membership, Keeping& keeping, Instant now);

    // Precondition: this host keeps the network, which is no open one.
    std::optional<Refusal> decide(const ChangeSecret& order, Now now, std::string_view user = {});
    // The network as it shall be: to be stored, and then set.
    std::optional<crypto::Network> take_network() { return std::exchange(to_store_, {}); }
    void handle_network_set(Instant now);
    // While false, the presence does not show that a step of the keeper was followed.
    void set_synced(bool is_synced, Instant now);
    // Whether the keeper has replaced the secrets of this token by those that are held here.
    bool is_outdated(const crypto::Network& token) const;
    // One to add by hand, such that no mark of today says that a host has it. A mark has 8 bits.
    crypto::Secret draw_secret();
    // Adds who has which.
    void describe(KeepingSnapshot& snapshot) const;

    void handle_extra(Link& from, wire::Extra extra, ByteView bytes, Instant now);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const { return look_at_; }

private:
    using Print = crypto::Mac;
    using Prints = std::vector<Print>;
    // The detail of the decision: step u8 | count u8 | wanted | count u8 | retired
    struct Plan {
        ChangeSecret::Step step{};
        Prints wanted;                // in the order of use
        Prints retired;               // newest first
        std::uint64_t standings = 0;  // Decisions::standings() of the keeper at the offer
        bool operator==(const Plan&) const = default;
    };

    std::optional<Plan> read_plan() const;
    void sign(Plan next, Now now, std::string_view user);
    bool is_under_way() const;
    Prints make_offer();
    Prints with_last_retired(Prints prints) const;
    bool must_obey() const;
    void obey(Instant now);
    void ask_for(const Print& print);
    bool renew_sessions(Instant now);
    Print print_of(const crypto::Secret& secret) const;
    Prints prints_of(const crypto::Network& network) const;
    const crypto::Secret* find(const Print& print) const;

    Core& core_;
    Links& links_;
    Membership& membership_;
    Keeping& keeping_;
    std::uint64_t digest_ = 0;  // of the decisions, when the plan was read
    std::optional<Plan> plan_;
    bool is_obeyed_ = false;                // from then on a person may change the secrets here
    bool shows_extra_secret_ = false;       // the mark has one that the plan does not want
    bool is_synced_ = true;                 // the secrets in use are on disk
    std::vector<crypto::Secret> received_;  // that the plan wants and are not stored yet
    std::optional<crypto::Network> to_store_;
    std::optional<Instant> look_at_;
    Instant renew_until_{};
};

}  // namespace hearsay::gossip
