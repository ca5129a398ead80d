#include "base/byte_io.h"
#include "crypto/keeping.h"
#include "daemon/gossip/statements/keeping.h"

// Decisions on their way between neighbours.
namespace hearsay::gossip {
namespace {

constexpr std::size_t kHashesSize = Decisions::kBuckets * sizeof(std::uint64_t);

}  // namespace

// Digests and hashes go to everybody: it may be this host that lacks the decision about the other.
bool Keeping::may_have_list(const Link& link) const {
    return link.reads_extras() && talks_[link.slot()].follows == keeper_ &&
           decisions_.standing_of(link.id()) == Standing::in;
}

// Where the id proves nothing a person may change their mind.
bool Keeping::follow(const crypto::NodeId& keeper, Now now) {
    const bool is_proven = keeper_ && crypto::kept_network_id(*keeper_) == core_.network.id;
    if (keeper_ != keeper && (is_proven || signer_ != nullptr)) return false;
    adopt(keeper, now);
    return true;
}

void Keeping::adopt(const crypto::NodeId& keeper, Now now) {
    if (keeper_ == keeper) return;
    keeper_ = keeper;
    if (signer_ != nullptr && signer_->id() != keeper) signer_ = nullptr;
    claims_.clear();
    decisions_ = {};  // of somebody else, as is what is being checked
    checked_.clear();
    note_change(now.monotonic);
    tell_at_ = now.monotonic;
}

void Keeping::set_pass(Bytes pass, Now now) {
    pass_ = SignedDecision::parse(pass);
    links_.for_each([&](Link& link) { show_own_pass(link); });
    tell_at_ = now.monotonic;
}

void Keeping::handle_link_up(Link& link, Now now) {
    talks_[link.slot()] = {};
    serve(link);
    if (!link.reads_extras()) return;
    show_own_pass(link);
    show_why_not(link);
    if (keeper_) tell_at_ = now.monotonic;
}

// It may have missed that this host was let in.
void Keeping::show_own_pass(Link& link) const {
    if (!link.reads_extras()) return;
    const SignedDecision* decided = decisions_.admission_of(core_.self_id);
    if (decided != nullptr) link.queue_extra(wire::Extra::decision, decided->encode());
    if (pass_ && decided == nullptr) link.queue_extra(wire::Extra::decision, pass_->encode());
}

// To who is out the ban, to who waits that the network is closed: no more of the list.
void Keeping::show_why_not(Link& link) const {
    if (decisions_.limits_nobody() || !link.reads_extras()) return;
    const Standing standing = decisions_.standing_of(link.id());
    if (standing == Standing::in) return;
    const SignedDecision* why = standing == Standing::out
                                    ? decisions_.admission_of(link.id())
                                    : decisions_.find(About::closing, "network");
    link.queue_extra(wire::Extra::decision, why->encode());
}

void Keeping::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    if (extra == wire::Extra::digest) handle_digest(from, bytes, now);
    if (!keeper_) return;
    if (extra == wire::Extra::hashes) handle_hashes(from, bytes, now.monotonic);
    if (extra == wire::Extra::decision) handle_decision(from, bytes, now);
}

void Keeping::tell(Link& link) {
    Talk& talk = talks_[link.slot()];
    Bytes said;
    ByteWriter writer(said);
    writer.bytes(keeper_->view());
    writer.u64(decisions_.digest());
    writer.u8(talk.theirs == decisions_.digest() ? 0 : 1);  // wants an answer
    if (link.queue_extra(wire::Extra::digest, std::move(said))) talk.told = decisions_.digest();
}

void Keeping::handle_digest(Link& from, ByteView bytes, Now now) {
    ByteReader reader(bytes);
    const auto keeper = reader.fixed<crypto::NodeId>();
    const std::uint64_t digest = reader.u64();
    const bool wants_answer = reader.u8() != 0;
    if (!reader.ok()) return core_.count(Counter::refused_malformed_frames);
    if (keeper != keeper_ && crypto::kept_network_id(keeper) == core_.network.id)
        adopt(keeper, now);  // whomever a person has named
    Talk& talk = talks_[from.slot()];
    talk.follows = keeper;
    if (keeper != keeper_) return note_claim(keeper, from.id());
    if (talk.theirs != digest) from.told = {};  // it may take now what it has refused
    talk.theirs = digest;
    if (talk.answer_at > now.monotonic) return;
    talk.answer_at = now.monotonic + kAnswerPause;
    if (wants_answer) tell(from);
    if (digest == decisions_.digest()) return;
    Bytes hashes;
    for (const std::uint64_t hash : decisions_.bucket_hashes()) ByteWriter(hashes).u64(hash);
    from.queue_extra(wire::Extra::hashes, std::move(hashes));
    if (talk.tell_at <= now.monotonic) talk.tell_at = now.monotonic + talk.pause;
    tell_at_ = earliest(talk.tell_at, tell_at_);
}

// Of a network whose id proves no keeper: for people.
void Keeping::note_claim(const crypto::NodeId& keeper, const crypto::NodeId& by) {
    if (keeper_ || (claims_.size() >= kClaimsMax && !claims_.contains(keeper))) return;
    auto& claimants = claims_[keeper];
    if (claimants.size() < kClaimsMax &&
        std::find(claimants.begin(), claimants.end(), by) == claimants.end())
        claimants.push_back(by);
}

// Part by part: what finds no room on the link waits for the next round, when fewer parts differ.
void Keeping::handle_hashes(Link& from, ByteView bytes, Instant now) {
    if (bytes.size() != kHashesSize) return core_.count(Counter::refused_malformed_frames);
    Talk& talk = talks_[from.slot()];
    if (!may_have_list(from) || talk.answer_hashes_at > now) return;
    talk.answer_hashes_at = now + kAnswerPause;
    ByteReader reader(bytes);
    std::uint64_t differing = 0;
    for (std::size_t i = 0; i < Decisions::kBuckets; ++i)
        if (reader.u64() != decisions_.bucket_hashes()[i]) differing |= std::uint64_t{1} << i;
    for (const SignedDecision* decision : decisions_.list(differing))
        if (!from.queue_extra(wire::Extra::decision, decision->encode())) return;
}

// What is known, outweighed or nobody's is refused before its signature costs anything.
void Keeping::handle_decision(Link& from, ByteView bytes, Now now) {
    auto decision = SignedDecision::parse(bytes);
    if (!decision) return core_.count(Counter::refused_malformed_frames);
    const Decision& says = decision->says;
    const SignedDecision* known = decisions_.find(says.about, says.subject);
    if (known != nullptr && !outweighs(*decision, *known)) return;
    crypto::NodeId signer = *keeper_;
    if (says.about == About::admission) {
        signer = invitation_of(says);
        const SignedDecision* invitation = decisions_.find(About::invitation, subject_of(signer));
        if (invitation == nullptr) return;  // the rest of the list is on its way
        // The time counts at the door: whoever was let in stays.
        const bool is_over = invitation->says.limit != 0 && invitation->says.limit <= now.wall.ms &&
                             key_of(says) == from.id();
        if (invitation->says.is_out || is_over) return core_.count(Counter::refused_admission);
    }
    for (auto& [key, checked] : checked_)  // each neighbour brings what is new
        if (checked.decision.body == decision->body) {
            checked.known_by |= from.mask();
            return;
        }
    if (checked_.size() >= kCheckedMax) return;  // the digest says later that it is missing
    const std::uint64_t key = ++last_key_;
    if (desk_.ask(VerifyDesk::Purpose::decision, key, signer,
                  signed_bytes_of(decision->body, core_.network.id), decision->signature,
                  now.monotonic))
        checked_.emplace(key, Checked{std::move(*decision), from.mask()});
}

void Keeping::handle_verdict(std::uint64_t key, bool is_valid, Now now) {
    auto checked = checked_.extract(key);
    if (checked.empty()) return;
    if (!is_valid) return core_.count(Counter::refused_bad_decision);
    take(std::move(checked.mapped().decision), checked.mapped().known_by, now);
}

void Keeping::take(SignedDecision decision, LinkMask known_by, Now now) {
    const Bytes bytes = decision.encode();
    const Decision says = decision.says;
    if (!decisions_.add(std::move(decision))) return;
    note_change(now.monotonic);
    if (says.about == About::host || says.about == About::admission)
        verdicts_.push_back({key_of(says), !says.is_out});
    tell_event(says, now);
    tell_at_ = earliest(now.monotonic + kTellAgain, tell_at_);
    if (signer_ != nullptr && says.about == About::admission) look_at_ = now.monotonic;
    links_.for_each([&](Link& link) {
        link.told = {};
        talks_[link.slot()].pause = kTellAgain;
        talks_[link.slot()].tell_at = {};
        if ((known_by & link.mask()) == 0 && may_have_list(link))
            link.queue_extra(wire::Extra::decision, bytes);
    });
}

// What the keeper's daemon lists by itself is no news.
void Keeping::tell_event(const Decision& says, Now now) const {
    const bool is_news = says.decided_ms + kNewsMs > now.wall.ms;
    if (!is_news || (says.number == 0 && says.about != About::admission)) return;
    Event event;
    event.kind = EventKind::decided;
    event.name = says.name;
    if (says.about == About::host || says.about == About::admission) {
        event.kind = says.is_out ? EventKind::banned : EventKind::admitted;
        event.member = key_of(says);
    } else if (says.about == About::roles) {
        event.member = key_of(says);
        event.text = "roles:";
        for (const std::string& role : says.roles) event.text += " " + role;
    } else if (says.about == About::topics) {
        event.text = "topic " + says.subject + ":";
        for (const std::string& role : says.roles) event.text += " " + role;
        if (says.is_out) event.text += " everyone";
    } else if (says.about == About::invitation) {
        event.text = says.is_out ? "invitation ended" : "invitation opened";
    } else {
        return;
    }
    core_.outbox.tell(std::move(event));
}

void Keeping::handle_timeout(Now now) {
    if (look_at_ && *look_at_ <= now.monotonic) look_who_has_come(now);
    if (save_at_ && *save_at_ <= now.monotonic) {
        save_at_.reset();
        is_save_due_ = true;
    }
    if (!tell_at_ || *tell_at_ > now.monotonic) return;
    tell_at_.reset();
    if (!keeper_) return;
    links_.for_each([&](Link& link) {
        Talk& talk = talks_[link.slot()];
        if (!link.reads_extras() || agrees(talk)) return;
        if (talk.tell_at <= now.monotonic) {
            tell(link);
            if (!may_have_list(link)) {
                show_own_pass(link);
                show_why_not(link);  // it may have heard of no keeper until now
            }
            talk.tell_at = now.monotonic + talk.pause;
            talk.pause = std::min(2 * talk.pause, kTellAgainMax);
        }
        tell_at_ = earliest(talk.tell_at, tell_at_);
    });
}

std::optional<Instant> Keeping::next_deadline() const {
    return earliest(earliest(tell_at_, save_at_), look_at_);
}

}  // namespace hearsay::gossip
