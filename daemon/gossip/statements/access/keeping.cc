#include "daemon/gossip/statements/access/keeping.h"

#include <algorithm>
#include <functional>
#include <set>

#include "base/byte_io.h"
#include "base/insist.h"
#include "config/text/typed.h"
#include "crypto/keeping.h"
#include "daemon/gossip/statements/access/revision.h"
#include "daemon/gossip/types/user_name.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

// What is saved: items of type u8 | size u16 | bytes.
enum class Item : std::uint8_t { keeper = 1, decision = 2, seen = 3, network = 4, last_seen = 5 };

void write_item(ByteWriter& writer, Item item, ByteView bytes) {
    writer.u8(static_cast<std::uint8_t>(item));
    writer.u16(static_cast<std::uint16_t>(bytes.size()));
    writer.bytes(bytes);
}

DecidedBy by_whom(const SignedDecision* decided) {
    if (decided == nullptr) return DecidedBy::nobody;
    if (decided->says.about == About::admission) return DecidedBy::invitation;
    return decided->says.number == 0 ? DecidedBy::keeper : DecidedBy::person;
}

std::string roles_text(const std::vector<std::string>& roles) {
    std::string text;
    for (const std::string& role : roles) text += (text.empty() ? "" : ", ") + role;
    return text.empty() ? "none" : text;
}

std::string rotation_text(ChangeSecret::Step step) {
    if (step == ChangeSecret::Step::offer) return "new secret offered";
    return step == ChangeSecret::Step::use ? "new secret in use" : "old secrets retired";
}

}  // namespace

Keeping::Keeping(Core& core, Links& links, Membership& membership, VerifyDesk& desk)
    : core_(core),
      links_(links),
      membership_(membership),
      checks_(desk, VerifyDesk::Purpose::decision, kCheckedMax) {}

void Keeping::begin(KeepingSetup setup, Now now) {
    if (setup.followed) follow(*setup.followed, now);
    if (setup.keeper != nullptr) set_keeper(*setup.keeper, now);
    restore(setup.saved, now);
    pass_ = SignedDecision::parse(setup.pass);
    save_at_.reset();
}

Bytes Keeping::save() const {
    Bytes saved;
    ByteWriter writer(saved);
    write_item(writer, Item::network, core_.network.id.view());
    if (keeper_) write_item(writer, Item::keeper, keeper_->view());
    decisions_.for_each([&](const SignedDecision& decision) {
        write_item(writer, Item::decision, decision.encode());
    });
    for (const auto& [id, host] : seen_.all()) {
        Bytes item;
        ByteWriter(item).bytes(id.view());
        ByteWriter(item).u64(host.since_ms);
        ByteWriter(item).bytes(bytes_of(host.name));
        write_item(writer, Item::seen, item);
        if (host.last_ms == 0) continue;
        item.resize(crypto::NodeId::kSize);
        ByteWriter(item).u64(host.last_ms);
        write_item(writer, Item::last_seen, item);
    }
    return saved;
}

// What this host has checked before; others check it again. Nothing of another network, whose token
// may have been put in the place of this one's, and no decisions of a keeper that is followed no
// more. Items of later versions are skipped.
void Keeping::restore(ByteView saved, Now now) {
    ByteReader reader(saved);
    bool is_of_here = false;
    bool is_of_keeper = false;
    while (!reader.at_end() && reader.ok()) {
        const Item item{reader.u8()};
        const ByteView bytes = reader.bytes(reader.u16());
        ByteReader fields(bytes);
        if (item == Item::network) is_of_here = std::ranges::equal(bytes, core_.network.id.view());
        if (!is_of_here) continue;
        if (item == Item::keeper && bytes.size() == crypto::NodeId::kSize) {
            if (!keeper_) adopt(crypto::NodeId::from(bytes), now);
            is_of_keeper = keeper_ == crypto::NodeId::from(bytes);
        }
        if ((item == Item::seen || item == Item::last_seen) && signer_ != nullptr) {
            const auto id = fields.fixed<crypto::NodeId>();
            const std::uint64_t at_ms = fields.u64();
            if (fields.ok() && item == Item::seen)
                seen_.restore(id, {std::string(text_of(fields.rest())), at_ms, 0});
            if (fields.ok() && item == Item::last_seen) seen_.restore_last(id, at_ms);
        }
        if (item != Item::decision || !is_of_keeper) continue;
        if (auto decision = SignedDecision::parse(bytes)) decisions_.add(std::move(*decision));
    }
    decisions_.for_each(About::host, [&](const SignedDecision& decision) {
        if (decision.says.is_out) verdicts_.push_back({key_of(decision.says), false});
    });
    has_history_ = is_of_keeper || signer_ != nullptr;
    is_unjudged_ = true;
}

void Keeping::note_change(Instant now) {
    is_unjudged_ = true;
    rules_.forget();
    refused_topic_.reset();
    save_at_ = save_at_.value_or(now + kSavePause);
}

std::optional<Counter> Keeping::refusal(const crypto::NodeId& publisher, std::string_view topic) {
    if (decisions_.limits_nobody()) return std::nullopt;
    if (decisions_.standing_of(publisher) != Standing::in) return Counter::refused_not_in;
    if (topic == config::kAclWholeFileTopic && publisher == core_.self_id) return std::nullopt;
    if (!rules_.allows(decisions_.roles_of(publisher), topic)) return Counter::refused_no_role;
    return std::nullopt;
}

// Its admission has gone with its invitation, so nothing says which invitation that was. Or it
// never had one, and no roles: it was away when the network was closed.
bool Keeping::allows_former(const crypto::NodeId& host, std::string_view topic, WallTime now) {
    // Stored ends of invitations may lack the roles that the invitation gave. That is not
    // held against a job for its longest delay, and as long again for a backlog.
    constexpr std::uint64_t kRolesUnknownForMs = std::uint64_t{60} * 24 * 3'600'000;
    if (decisions_.standing_of(host) != Standing::waiting) return false;
    if (decisions_.about_roles(subject_of(host)).list() != nullptr)
        return rules_.allows(decisions_.roles_of(host), topic);
    bool is_allowed = rules_.allows({}, topic);
    decisions_.for_each(About::invitation, [&](const SignedDecision& invitation) {
        const Decision& says = invitation.says;
        is_allowed |= says.is_passing
                          ? rules_.allows(says.roles, topic)
                          : says.is_out && now.ms < says.decided_ms + kRolesUnknownForMs;
    });
    return is_allowed;
}

std::optional<Refusal> Keeping::refuse_own(std::string_view topic) {
    if (decisions_.limits_nobody()) return std::nullopt;
    if (own_standing() != Standing::in) return refusals::kNotIn;
    // Its roles come with its admission. Until then the neighbours judge.
    if (pass_ && decisions_.admission_of(core_.self_id) == nullptr &&
        (is_pass_returned_ || checks_.size() > 0))
        return std::nullopt;
    if (!refusal(core_.self_id, topic)) return std::nullopt;
    refused_topic_ = std::string(topic);
    return refusals::kNoRole;
}

void Keeping::serve(Link& link) const {
    switch (decisions_.limits_nobody() ? Standing::in : decisions_.standing_of(link.id())) {
        case Standing::in:
            return link.set_service(Link::Service::all);
        case Standing::waiting:
            return link.set_service(Link::Service::records);
        case Standing::out:
            return link.set_service(Link::Service::nothing);
    }
}

std::vector<crypto::NodeId> Keeping::take_outcasts() {
    std::vector<crypto::NodeId> outcasts;
    if (!std::exchange(is_unjudged_, false)) return outcasts;
    links_.for_each([&](Link& link) {
        serve(link);
        show_why_not(link);
        if (is_out(link.id())) outcasts.push_back(link.id());
    });
    return outcasts;
}

// ---- between neighbours -------------------------------------------------------------------------
// Decisions on their way between neighbours.

// Digests and hashes go to everybody: it may be this host that lacks the decision about the other.
bool Keeping::may_have_list(const Link& link) const {
    return follows_[link.slot()] == keeper_ && decisions_.standing_of(link.id()) == Standing::in;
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
    checks_.clear();
    note_change(now.monotonic);
    comparison_.tell_at_once(now.monotonic);
}

void Keeping::set_pass(Bytes pass, Now now) {
    pass_ = SignedDecision::parse(pass);
    is_pass_returned_ = false;
    links_.for_each([&](Link& link) { show_own_pass(link); });
    comparison_.tell_at_once(now.monotonic);
}

void Keeping::handle_link_up(Link& link, Now now) {
    follows_[link.slot()].reset();
    comparison_.handle_link_up(link, now.monotonic);
    serve(link);
    show_own_pass(link);
    show_why_not(link);
}

// It may have missed that this host was let in.
void Keeping::show_own_pass(Link& link) const {
    const SignedDecision* decided = decisions_.admission_of(core_.self_id);
    if (decided != nullptr) link.queue_extra(wire::Extra::decision, decided->encode());
    if (pass_ && decided == nullptr) link.queue_extra(wire::Extra::decision, pass_->encode());
}

// To who is out the ban, to who waits that the network is closed: no more of the list. A pass comes
// ahead of its host's first digest, so only then and after its check is it known that a host waits.
void Keeping::show_why_not(Link& link) const {
    if (decisions_.limits_nobody()) return;
    const Standing standing = decisions_.standing_of(link.id());
    if (standing == Standing::in) return;
    if (standing == Standing::waiting && (!follows_[link.slot()] || checks_.size() > 0)) return;
    const SignedDecision* why = standing == Standing::out
                                    ? decisions_.admission_of(link.id())
                                    : decisions_.find(About::closing, "network");
    link.queue_extra(wire::Extra::decision, why->encode());
}

void Keeping::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    if (extra == wire::Extra::digest) handle_digest(from, bytes, now);
    if (!keeper_) return;
    if (extra == wire::Extra::hashes) comparison_.handle_buckets(from, bytes, now.monotonic);
    if (extra == wire::Extra::decision) handle_decision(from, bytes, now);
}

// No number says which of two decisions wins, so each is a subject of its own. A neighbour that
// lists the loser gets the winner from this host, and lists that the next time.
std::vector<CatalogEntry> Keeping::offered(std::size_t bucket, Now /*now*/) const {
    std::vector<CatalogEntry> entries;
    for (const SignedDecision* const decision : decisions_.list(std::uint64_t{1} << bucket))
        entries.push_back(
            CatalogEntry::of(bucket, ByteReader(decision->signature.view()).u64(), 0));
    return entries;
}

bool Keeping::ignores(const Link& link) const {
    return follows_[link.slot()] && follows_[link.slot()] != keeper_;
}

bool Keeping::tell_digest(Link& link, bool wants_answer) {
    Bytes said;
    ByteWriter writer(said);
    writer.bytes(keeper_->view());
    writer.u64(digest());
    writer.u8(wants_answer ? 1 : 0);
    if (!link.queue_extra(wire::Extra::digest, std::move(said))) return false;
    // It may have known no keeper until now, or not the invitation.
    if (wants_answer) show_own_pass(link);
    show_why_not(link);
    return true;
}

void Keeping::handle_digest(Link& from, ByteView bytes, Now now) {
    ByteReader reader(bytes);
    const auto keeper = reader.fixed<crypto::NodeId>();
    const std::uint64_t theirs = reader.u64();
    const bool wants_answer = reader.u8() != 0;
    if (!reader.ok()) return core_.count(Counter::refused_malformed_frames);
    if (keeper != keeper_ && crypto::kept_network_id(keeper) == core_.network.id)
        adopt(keeper, now);  // whomever a person has named
    follows_[from.slot()] = keeper;
    if (keeper != keeper_) return note_claim(keeper, from.id());
    if (comparison_.handle_digest(from, theirs, wants_answer, now.monotonic))
        from.told = {};  // it may take now what it has refused
    has_history_ |= comparison_.agrees_with(from);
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
void Keeping::send_differing(Link& link, std::size_t, std::uint64_t buckets) {
    if (!may_have_list(link)) return;
    const bool may_close = lead_with_admission(link);
    for (const SignedDecision* decision : decisions_.list(buckets)) {
        if (decision->says.about == About::closing && !may_close) continue;
        if (!link.queue_extra(wire::Extra::decision, decision->encode())) return;
    }
}

// A host that has the closing and not its own admission takes itself for shut out, and refuses to
// publish. The list comes in any order, and in rounds if it is long. So the admission goes ahead of
// each round, and of the closing. False: there is no room, or a long list has none yet.
bool Keeping::lead_with_admission(Link& link) const {
    const SignedDecision* const closing = decisions_.find(About::closing, "network");
    const std::uint64_t listed = closing != nullptr ? closing->says.limit : 0;
    const SignedDecision* const admission = decisions_.admission_of(link.id());
    if (admission == nullptr)
        return std::max<std::uint64_t>(listed, decisions_.count(About::host)) <= kShortListMax;
    if (admission->says.about == About::admission) {  // it counts only with its invitation
        const std::string invitation = subject_of(invitation_of(admission->says));
        link.queue_extra(wire::Extra::decision,
                         decisions_.find(About::invitation, invitation)->encode());
    }
    return link.queue_extra(wire::Extra::decision, admission->encode());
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
        if (pass_ && pass_->body == decision->body) is_pass_returned_ = invitation == nullptr;
        if (invitation == nullptr) return;  // the rest of the list is on its way
        const bool is_at_door = key_of(says) == from.id();
        // Without the end, a neighbour that has missed it could make the host believe it is in.
        if (is_at_door && invitation->says.is_out &&
            decisions_.standing_of(from.id()) == Standing::waiting)
            from.queue_extra(wire::Extra::decision, invitation->encode());
        // The time counts at the door: whoever was let in stays. So does this host's own ban,
        // which has ended every invitation, although a banned host is not told of that.
        const bool has_expired =
            invitation->says.limit != 0 && invitation->says.limit <= now.wall.ms;
        if (invitation->says.is_out || (is_at_door && (has_expired || is_out(core_.self_id))))
            return core_.count(Counter::refused_admission);
    }
    std::string body(text_of(decision->body));
    if (checks_.join(body, from.mask())) return;
    checks_.ask({std::move(body), *decision, from.mask()}, signer,
                signed_bytes_of(decision->body, core_.network.id), now.monotonic);
}

void Keeping::handle_verdict(std::uint64_t key, bool is_valid, Now now) {
    auto checked = checks_.take(key);
    if (!checked) return;
    if (!is_valid) return core_.count(Counter::refused_bad_decision);
    take(std::move(checked->statement), checked->known_by, now);
}

void Keeping::take(SignedDecision decision, LinkMask known_by, Now now) {
    const Bytes bytes = decision.encode();
    const Decision says = decision.says;
    const RolesBefore before = roles_before(says);
    const Rights had = rights_given_by(says);
    if (!decisions_.add(std::move(decision))) return;
    if (says.about == About::roles) {
        tell_overruled(says, before, now);
        if (signer_ != nullptr && known_by != 0) merge_at_ = now.monotonic + kMergePause;
    }
    if (signer_ != nullptr && says.about == About::closing) look_at_ = now.monotonic;
    note_change(now.monotonic);
    if (is_pass_returned_ && says.about == About::invitation &&
        says.subject == subject_of(invitation_of(pass_->says))) {
        is_pass_returned_ = false;
        std::string body(text_of(pass_->body));
        if (!says.is_out && !checks_.join(body, known_by))
            checks_.ask({std::move(body), *pass_, known_by}, invitation_of(pass_->says),
                        signed_bytes_of(pass_->body, core_.network.id), now.monotonic);
    }
    if (says.about == About::host || says.about == About::admission)
        verdicts_.push_back({key_of(says), !says.is_out});
    if (is_news(says, had, now)) tell_event(says);
    comparison_.note_change(now.monotonic);
    if (signer_ != nullptr && says.about == About::admission) look_at_ = now.monotonic;
    links_.for_each([&](Link& link) {
        link.told = {};
        if ((known_by & link.mask()) != 0 || !may_have_list(link)) return;
        if (says.about != About::closing || lead_with_admission(link))
            link.queue_extra(wire::Extra::decision, bytes);
    });
}

Keeping::RolesBefore Keeping::roles_before(const Decision& says) const {
    if (says.about != About::roles) return {};
    const HostRoles roles = decisions_.about_roles(says.subject);
    if (roles.list() == nullptr) return {};
    return {roles.list()->roles, roles.overruled()};
}

void Keeping::tell_overruled(const Decision& says, const RolesBefore& before, Now now) const {
    const HostRoles roles = decisions_.about_roles(says.subject);
    if (roles.list() == nullptr) return;
    const auto tell_text = [&](std::string text) {
        Event event;
        event.kind = EventKind::overruled;
        event.member = key_of(*roles.list());
        event.name = roles.list()->name;
        event.text = std::move(text);
        core_.outbox.tell(std::move(event));
    };
    for (const std::string& role : roles.overruled())
        if (std::ranges::count(before.overruled, role) == 0)
            tell_text("giving the role " + role + " is overruled by taking it away");
    if (says.is_merged && says.roles != before.listed && says.decided_ms + kNewsMs > now.wall.ms)
        tell_text("its roles on one side (" + roles_text(before.listed) +
                  ") are overruled, and it has " + roles_text(says.roles));
}

Keeping::Rights Keeping::rights_given_by(const Decision& says) const {
    if (says.about != About::host && (says.about != About::roles || HostRoles::is_change(says)))
        return {};
    return {decisions_.standing_of(key_of(says)), decisions_.roles_of(key_of(says))};
}

// A stolen key can sign any date and number, so neither alone keeps a decision out of the log. Only
// the history that a new host fetches is left out, and what a keeper's daemon lists without
// changing anything.
bool Keeping::is_news(const Decision& says, const Rights& before, Now now) const {
    if (!has_history_ && says.decided_ms + kNewsMs <= now.wall.ms) return false;
    if (says.about == About::roles && HostRoles::is_change(says)) return false;  // its list follows
    const bool is_listing =
        says.about == About::host || says.about == About::roles || says.about == About::keeper;
    if (says.number > 0 && (!says.name.empty() || !is_listing || says.about == About::keeper))
        return true;
    return !is_listing || ((has_history_ || says.number > 0) && rights_given_by(says) != before);
}

void Keeping::tell_event(const Decision& says) const {
    Event event;
    event.kind = EventKind::decided;
    event.name = says.name;
    if (says.about != About::admission) event.user = says.user;  // that one the host signs itself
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
        if (!says.name.empty()) event.text += ": " + std::exchange(event.name, "");
        if (!says.is_out && !says.roles.empty()) event.text += ", roles: " + roles_text(says.roles);
        event.other = key_of(says);
    } else if (says.about == About::keeper) {
        event.member = key_of(says);
        event.text = "keeper key exported";
    } else if (says.about == About::secrets) {
        event.text = rotation_text(ChangeSecret::Step{ByteReader(says.detail).u8()});
    } else {
        return;
    }
    core_.outbox.tell(std::move(event));
}

void Keeping::handle_timeout(Now now) {
    if (signer_ == nullptr) look_at_ = merge_at_ = std::nullopt;
    if (look_at_ && *look_at_ <= now.monotonic) look_who_has_come(now);
    if (merge_at_ && *merge_at_ <= now.monotonic) {
        merge_at_.reset();
        sign(Deciding(decisions_, {}, now.wall.ms).merge_roles(), now);
    }
    if (save_at_ && *save_at_ <= now.monotonic) {
        save_at_.reset();
        is_save_due_ = true;
    }
    comparison_.handle_timeout(now.monotonic);
}

std::optional<Instant> Keeping::next_deadline() const {
    return earliest(earliest(comparison_.next_deadline(), save_at_), earliest(look_at_, merge_at_));
}

// ---- deciding -----------------------------------------------------------------------------------
// What a person decides where the network is kept, and what the keeper's daemon lists by itself.

// As the one that it joined with: add() takes no admission without its invitation.
bool Keeping::is_passing(const Decision& admission) const {
    return decisions_.find(About::invitation, subject_of(invitation_of(admission)))
        ->says.is_passing;
}

void Keeping::set_keeper(const crypto::Signer& keeper, Now now) {
    signer_ = &keeper;
    adopt(keeper.id(), now);
    merge_at_ = now.monotonic + kMergePause;
    look_at_ = now.monotonic;
}

// So that the others can name who decides.
void Keeping::tell_who_keeps(Now now) {
    if (decisions_.find(About::keeper, subject_of(core_.self_id)) != nullptr) return;
    Decision here;
    here.about = About::keeper;
    here.subject = subject_of(core_.self_id);
    here.name = core_.self.name;
    here.decided_ms = now.wall.ms;
    sign({here}, now);
}

bool Keeping::is_here(const crypto::NodeId& host) const {
    const Member* const member = membership_.find(host);
    return host == core_.self_id || (member != nullptr && !member->is_gone());
}

SeenHost Keeping::seen(const crypto::NodeId& host) const {
    const auto known = seen_.all().find(host);
    const bool is_known = known != seen_.all().end();
    SeenHost result{host, {}, is_known ? known->second.since_ms : 0, is_here(host)};
    if (host == core_.self_id) result.name = core_.self.name;
    const Member* member = membership_.find(host);
    if (member != nullptr) result.name = member->presence().name;
    if (!result.name.empty()) return result;
    if (is_known) result.name = known->second.name;
    const SignedDecision* decided = decisions_.admission_of(host);
    if (result.name.empty() && decided != nullptr) result.name = decided->says.name;
    if (result.name.empty()) result.name = decisions_.listed_name(host);
    return result;
}

// Once the network is closed, who is here may have been let in by nobody: but an invitation may
// have, and it is going to end.
std::vector<SeenHost> Keeping::belonging() const {
    std::vector<SeenHost> hosts;
    if (!decisions_.is_closed()) {
        hosts.push_back(seen(core_.self_id));
        for (const auto& [id, host] : seen_.all())
            if (id != core_.self_id) hosts.push_back(seen(id));
    }
    decisions_.for_each(About::admission, [&](const SignedDecision& admission) {
        const crypto::NodeId host = key_of(admission.says);
        if (!is_passing(admission.says) || is_here(host))
            hosts.push_back({host, admission.says.name, admission.says.decided_ms, is_here(host)});
    });
    std::stable_partition(hosts.begin(), hosts.end(), std::mem_fn(&SeenHost::is_here));
    return hosts;
}

std::optional<Refusal> Keeping::decide(const Order& order, Now now, std::string_view user) {
    INSIST(signer_ != nullptr);
    look_who_has_come(now);
    const Deciding deciding(decisions_, belonging(), now.wall.ms);
    if (const auto* revision = std::get_if<Revision>(&order))
        return revise(deciding, *revision, now, user);
    const auto decided = std::visit(
        [&]<typename Kind>(const Kind& what) -> Deciding::Result {
            if constexpr (std::is_same_v<Kind, BanHost>)
                return deciding.ban(seen(what.host));
            else if constexpr (std::is_same_v<Kind, AcceptHost>)
                return deciding.accept(
                    {what.host, what.name.value_or(seen(what.host).name), 0, is_here(what.host)});
            else if constexpr (std::is_same_v<Kind, SetRole>)
                return deciding.set_role(seen(what.host), what.role, what.has_it, core_.self_id);
            else if constexpr (std::is_same_v<Kind, LimitTopics>)
                return deciding.set_topics(what);
            else if constexpr (std::is_same_v<Kind, Invite>)
                return deciding.invite(what);
            else if constexpr (std::is_same_v<Kind, EndInvitation>)
                return deciding.end_invitation(what.name);
            else if constexpr (std::is_same_v<Kind, NoteKeyPutAway>)
                return std::vector{deciding.about(About::keeper, subject_of(core_.self_id))};
            else
                return std::vector<Decision>{};  // ChangeSecret is for Secrets
        },
        order);
    if (!decided) return decided.error();
    sign(*decided, now, user);
    return std::nullopt;
}

std::optional<Refusal> Keeping::revise(const Deciding& deciding, const Revision& revision, Now now,
                                       std::string_view user) {
    if (const auto refusal = refuse_revision(revision, decisions_, core_.self_id)) return refusal;
    const auto owners = decisions_.confirmed_names();
    const auto decide_step = [&](const RevisionStep& step) -> Deciding::Result {
        if (const auto* ban = std::get_if<BanHost>(&step)) return deciding.ban(seen(ban->host));
        if (const auto* rule = std::get_if<LimitTopics>(&step)) return deciding.set_topics(*rule);
        // Without the name that the host has chosen, which a grant would confirm.
        if (const auto* role = std::get_if<SetRole>(&step))
            return deciding.set_role({role->host, ""}, role->role, role->has_it, core_.self_id);
        const auto& [id, name] = std::get<AcceptHost>(step);
        const SeenHost host{id, name.value_or(""), 0, true};
        if (owners.contains(config::small_letters(host.name))) return deciding.accept(host);
        return deciding.admit(host);
    };
    for (const RevisionStep& step : steps_of(revision, decisions_)) {
        const Deciding::Result decided = decide_step(step);
        if (!decided) return decided.error();
        sign(*decided, now, user);
    }
    if (revision.closes) sign(deciding.list_and_close(), now, user);
    return std::nullopt;
}

void Keeping::sign(const std::vector<Decision>& decided, Now now, std::string_view user) {
    for (Decision decision : decided) {
        if (decision.number > 0) decision.user = fit_user_name(user);
        // A presence may hold a name that is no UTF-8. With it no host would accept the decision.
        if (!wire::is_valid_topic(decision.name)) decision.name.clear();
        take(SignedDecision::make(decision, *signer_, core_.network.id), 0, now);
    }
}

// Of those with a passing invitation, who is still here when half the table of admissions is newer.
std::vector<SeenHost> Keeping::admitted_to_list() const {
    std::vector<const Decision*> admissions;
    decisions_.for_each(About::admission,
                        [&](const SignedDecision& each) { admissions.push_back(&each.says); });
    std::stable_sort(admissions.begin(), admissions.end(),
                     [](const auto* a, const auto* b) { return a->decided_ms > b->decided_ms; });
    std::vector<SeenHost> hosts;
    for (std::size_t newer = 0; newer < admissions.size(); ++newer) {
        const Decision& says = *admissions[newer];
        const bool stays = newer >= Decisions::kAdmissionsMax / 2 && is_here(key_of(says));
        if (stays || !is_passing(says))
            hosts.push_back({key_of(says), says.name, says.decided_ms, stays});
    }
    return hosts;
}

// In an open network everybody who was ever here stays in when it is closed, also who is away then.
// In a closed one whoever has come by an invitation is listed, so that it can end.
void Keeping::look_who_has_come(Now now) {
    look_at_ = now.monotonic + kLookAgain;
    tell_who_keeps(now);
    // A new host with the recovery line: nobody else is left to let it in.
    if (own_standing() == Standing::waiting)
        sign(Deciding(decisions_, {seen(core_.self_id)}, now.wall.ms).list_seen(), now);
    if (decisions_.is_closed())
        return sign(Deciding(decisions_, admitted_to_list(), now.wall.ms).list_seen(), now);
    bool has_changed = seen_.note(membership_, now.wall);
    // Until this host knows the members, the oldest servers are as absent as the oldest pods.
    if (core_.sync.members == SyncStage::current && links_.size() > 0)
        has_changed |= seen_.evict(membership_, now.wall);
    if (has_changed) save_at_ = save_at_.value_or(now.monotonic + kSavePause);
}

// ---- showing ------------------------------------------------------------------------------------
// What people are told of it.

Bytes make_pass(const crypto::Signer& invitation, const crypto::NetworkId& network,
                const crypto::NodeId& host, const std::string& name, std::uint64_t now_ms) {
    Decision pass;
    pass.about = About::admission;
    pass.subject = subject_of_admission(host, invitation.id());
    pass.name = name;
    pass.decided_ms = now_ms;
    return SignedDecision::make(pass, invitation, network).encode();
}

// A host that was not let in is shown that the network is closed, and no more.
Standing Keeping::own_standing() const {
    if (decisions_.admission_of(core_.self_id) != nullptr ||
        decisions_.find(About::closing, "network") == nullptr)
        return decisions_.standing_of(core_.self_id);
    const bool is_joining = pass_ && (is_pass_returned_ || checks_.size() > 0);
    return is_joining ? Standing::in : Standing::waiting;
}

// Who was put out or forgotten; and once it has gone, who came with a passing invitation.
bool Keeping::is_hidden(const Member& member) const {
    if (member.is_forgotten) return true;
    if (decisions_.limits_nobody()) return false;
    const SignedDecision* decided = decisions_.admission_of(member.id);
    if (decided == nullptr) return false;
    if (decided->says.about != About::admission) return decided->says.is_out;
    return member.is_gone() && is_passing(decided->says);
}

KeepingSnapshot::Host Keeping::describe(const crypto::NodeId& id) const {
    const SignedDecision* decided = decisions_.admission_of(id);
    const SeenHost known = seen(id);
    KeepingSnapshot::Host host;
    host.id = id;
    host.name = known.name;
    host.listed_name = decisions_.listed_name(id);
    host.standing = id == core_.self_id ? own_standing() : decisions_.standing_of(id);
    host.by = by_whom(decided);
    host.since_ms = decided != nullptr ? decided->says.decided_ms : known.since_ms;
    host.roles = decisions_.roles_of(id);
    const SignedDecision* const list = decisions_.find(About::roles, subject_of(id));
    host.has_invited_roles = !host.roles.empty() && (list == nullptr || list->says.number == 0);
    host.is_keeper = decisions_.find(About::keeper, subject_of(id)) != nullptr;
    host.is_here = is_here(id);
    host.is_passing =
        decided != nullptr && decided->says.about == About::admission && is_passing(decided->says);
    return host;
}

KeepingSnapshot Keeping::snapshot() const {
    KeepingSnapshot result;
    result.keeper = keeper_;
    result.is_proven = keeper_ && crypto::kept_network_id(*keeper_) == core_.network.id;
    result.is_keeper = is_keeper();
    result.is_closed = decisions_.find(About::closing, "network") != nullptr;
    result.own = own_standing();
    result.refused_topic = refused_topic_;
    std::set<crypto::NodeId> hosts{core_.self_id};
    for (const auto& [id, host] : seen_.all()) hosts.insert(id);
    for (const auto& [id, member] : membership_.all())
        if (!is_hidden(member)) hosts.insert(id);
    std::size_t keepers = 0;
    bool is_put_away = false;
    decisions_.for_each([&](const SignedDecision& decision) {
        const Decision& says = decision.says;
        if (says.about == About::keeper) {
            keepers += is_out(key_of(says)) ? 0U : 1U;
            is_put_away |= says.number > 0;
        }
        if (says.about == About::invitation)
            result.invited_ms = std::max(result.invited_ms, says.decided_ms);
        if (says.about == About::host || (says.about == About::admission && !is_passing(says)))
            hosts.insert(key_of(says));
        // In an open network nothing else lists a host that has a role and has long been offline.
        if (says.about == About::roles && !HostRoles::is_change(says) && !decisions_.is_closed() &&
            !says.roles.empty() && membership_.find(key_of(says)) == nullptr)
            hosts.insert(key_of(says));
        if (says.about == About::topics && !says.is_out)
            result.rules.push_back({says.subject, says.roles});
        if (says.about == About::invitation && !says.is_out)
            result.invitations.push_back({key_of(says), says.roles, says.decided_ms, says.limit,
                                          says.is_passing, says.name});
    });
    result.needs_recovery_line = keepers == 1 && !is_put_away;
    std::set<crypto::NodeId> confirmed;
    for (const auto& [name, id] : decisions_.confirmed_names()) confirmed.insert(id);
    hosts.insert(confirmed.begin(), confirmed.end());
    for (const crypto::NodeId& id : hosts)
        result.hosts.emplace_back(describe(id)).is_confirmed = confirmed.contains(id);
    std::stable_sort(result.hosts.begin(), result.hosts.end(),
                     [](const auto& a, const auto& b) { return a.name < b.name; });
    for (const auto& [keeper, by] : claims_) result.claims.push_back({keeper, by});
    return result;
}

}  // namespace hearsay::gossip
