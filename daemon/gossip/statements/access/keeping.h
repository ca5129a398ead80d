#pragma once

#include <map>

#include "daemon/gossip/statements/access/deciding.h"
#include "daemon/gossip/statements/access/seen_hosts.h"
#include "daemon/gossip/statements/access/topic_rules.h"
#include "daemon/gossip/statements/catalog.h"
#include "daemon/gossip/statements/checks.h"
#include "daemon/gossip/statements/comparison.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Who keeps the network, what it has decided, and what that means for neighbours and messages.
//
// The keeper is whoever's key the network's id was made from (crypto::kept_network_id): neighbours
// tell it each other, and nobody has to believe them. The id of a network from before proves none:
// there a person says whom to follow, and what neighbours claim is only shown.
//
// Decisions travel between neighbours that read extras and follow the same keeper. A new one is
// passed on at once; what was missed is found by a Comparison.
//
// A neighbour that is out is shown the decision that says so, and closed. One that knows the secret
// but was not let in stays linked, so that it can be let in by its name, and is sent no messages.
// Neither is sent the list. Each shows its own pass when a link opens: the other may have missed
// that it was let in.
//
// Where nothing was decided nobody is judged, and a message costs nothing more.
class Keeping final : public Catalog, private Compared {
public:
    static constexpr Comparison::Terms kTerms{.buckets = wire::Extra::hashes,
                                              .parts = std::nullopt,
                                              .tell_again = std::chrono::milliseconds(500),
                                              .tell_again_max = std::chrono::seconds(30),
                                              .answer_pause = std::chrono::milliseconds(100),
                                              .tells_of_nothing = true};
    static constexpr std::size_t kCheckedMax = 1024;  // decisions whose signature is being checked
    static constexpr std::size_t kClaimsMax = 4;
    static constexpr std::size_t kShortListMax = ExtraQueue::kBurstMax;  // sent in one round
    // Many decisions that come together are saved together.
    static constexpr Duration kSavePause = std::chrono::milliseconds(200);
    static constexpr Duration kLookAgain = std::chrono::seconds(10);  // who has come: the keeper
    // A change of a role and its list come together: so long a keeper waits before it compares
    // them.
    static constexpr Duration kMergePause = std::chrono::seconds(1);
    // Older news than this is history, and no event: who joins is told thousands of them.
    static constexpr std::uint64_t kNewsMs = 600'000;

    Keeping(Core& core, Links& links, Membership& membership, VerifyDesk& desk);
    void begin(KeepingSetup setup, Now now);

    // Whether this host can decide. Precondition of decide() and sign().
    bool is_keeper() const { return signer_ != nullptr; }
    std::optional<Refusal> decide(const Order& order, Now now, std::string_view user = {});
    void sign(const std::vector<Decision>& decided, Now now, std::string_view user = {});
    void set_keeper(const crypto::Signer& keeper, Now now);
    // False: another key keeps this network.
    bool follow(const crypto::NodeId& keeper, Now now);
    void set_pass(Bytes pass, Now now);

    const Decisions& decisions() const { return decisions_; }
    const std::optional<crypto::NodeId>& keeper() const { return keeper_; }
    const crypto::Signer* keeper_signer() const { return signer_; }  // null: not kept here
    // Neither has a decision that the other lacks, as far as this host can know.
    bool agrees_with(const Link& link) const { return !keeper_ || comparison_.agrees_with(link); }
    KeepingSnapshot snapshot() const;
    Standing own_standing() const;
    // Its messages are taken.
    bool is_heard(const crypto::NodeId& publisher) const {
        return decisions_.limits_nobody() || decisions_.standing_of(publisher) == Standing::in;
    }
    bool is_out(const crypto::NodeId& host) const {
        return !decisions_.limits_nobody() && decisions_.standing_of(host) == Standing::out;
    }
    // Its record is held, as on every host, but it is not listed.
    bool is_hidden(const Member& member) const;
    // Why this message is refused; none: it is taken.
    std::optional<Counter> refusal(const crypto::NodeId& publisher, std::string_view topic);
    // Whether a host without an admission may be a former member whose last roles allow the topic.
    bool allows_former(const crypto::NodeId& host, std::string_view topic, WallTime now);
    std::optional<Refusal> refuse_own(std::string_view topic);
    // The same for topics on which the same hosts may publish.
    std::uint64_t hash_of_rights(std::string_view topic) {
        return decisions_.limits_nobody() ? 0 : rules_.hash_of_needed(topic);
    }

    // The keeper and all decisions: what a restart needs.
    Bytes save() const;
    // True once after changes, when it is time to save them: at once, if somebody waits for that.
    bool take_changed(bool is_awaited) {
        if (is_awaited && std::exchange(save_at_, std::nullopt)) is_save_due_ = true;
        return std::exchange(is_save_due_, false);
    }

    void handle_link_up(Link& link, Now now);
    void handle_link_down(std::size_t slot) { follows_[slot].reset(); }
    void handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now);
    void handle_verdict(std::uint64_t key, bool is_valid, Now now);
    void forget_check(std::uint64_t key) { checks_.take(key); }

    // Judges all neighbours anew if anything has changed: those that are out, told so, to be
    // closed.
    std::vector<crypto::NodeId> take_outcasts();
    // Hosts about which it was decided since: that they belong, or not.
    struct Verdict {
        crypto::NodeId host;
        bool is_in = false;
    };
    std::vector<Verdict> take_verdicts() { return std::exchange(verdicts_, {}); }

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;

private:
    bool is_compared_with(const Link&) const override { return keeper_.has_value(); }
    std::uint64_t digest() const override { return decisions_.digest(); }
    Sums bucket_sums() const override { return decisions_.bucket_hashes(); }
    bool tell_digest(Link& link, bool wants_answer) override;
    void send_differing(Link& link, std::size_t, std::uint64_t buckets) override;
    std::vector<CatalogEntry> offered(std::size_t bucket, Now now) const override;
    bool ignores(const Link& link) const override;
    bool may_have_list(const Link& link) const;
    bool lead_with_admission(Link& link) const;
    void serve(Link& link) const;
    void show_own_pass(Link& link) const;
    void show_why_not(Link& link) const;
    void handle_digest(Link& from, ByteView bytes, Now now);
    void handle_decision(Link& from, ByteView bytes, Now now);
    void note_claim(const crypto::NodeId& keeper, const crypto::NodeId& by);
    void adopt(const crypto::NodeId& keeper, Now now);
    void take(SignedDecision decision, LinkMask known_by, Now now);
    using Rights = std::pair<Standing, std::vector<std::string>>;
    Rights rights_given_by(const Decision& says) const;
    bool is_news(const Decision& says, const Rights& before, Now now) const;
    void tell_event(const Decision& says) const;
    struct RolesBefore {
        std::vector<std::string> listed;
        std::vector<std::string> overruled;
    };
    RolesBefore roles_before(const Decision& says) const;
    void tell_overruled(const Decision& says, const RolesBefore& before, Now now) const;
    void note_change(Instant now);
    void restore(ByteView saved, Now now);
    SeenHost seen(const crypto::NodeId& host) const;
    std::vector<SeenHost> belonging() const;
    std::optional<Refusal> revise(const Deciding& deciding, const Revision& revision, Now now,
                                  std::string_view user);
    void look_who_has_come(Now now);
    bool is_here(const crypto::NodeId& host) const;
    void tell_who_keeps(Now now);
    std::vector<SeenHost> admitted_to_list() const;
    bool is_passing(const Decision& admission) const;
    KeepingSnapshot::Host describe(const crypto::NodeId& id) const;

    Core& core_;
    Links& links_;
    Membership& membership_;
    const crypto::Signer* signer_ = nullptr;
    std::optional<crypto::NodeId> keeper_;
    std::optional<SignedDecision> pass_;
    bool is_pass_returned_ = false;  // a neighbour has accepted it; here its invitation is missing
    Decisions decisions_;
    TopicRules rules_{decisions_};
    SeenHosts seen_;
    std::array<std::optional<crypto::NodeId>, kLinksMax> follows_;  // as each has told last
    Comparison comparison_{core_, links_, *this, kTerms};
    Checks<std::string, SignedDecision> checks_;  // by their bodies
    std::map<crypto::NodeId, std::vector<crypto::NodeId>> claims_;
    bool is_unjudged_ = false;  // somebody's standing may have changed
    std::vector<Verdict> verdicts_;
    std::optional<std::string> refused_topic_;
    std::optional<Instant> save_at_;
    bool is_save_due_ = false;
    bool has_history_ = false;         // it has once held all decisions of this network
    std::optional<Instant> look_at_;   // a keeper's
    std::optional<Instant> merge_at_;  // likewise
};

}  // namespace hearsay::gossip
