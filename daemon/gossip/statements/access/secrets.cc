#include "daemon/gossip/statements/access/secrets.h"

#include <algorithm>
#include <bitset>

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "crypto/keeping.h"

namespace hearsay::gossip {
namespace {

using SecretPrints = std::vector<crypto::Mac>;
using SecretMarks = std::bitset<256>;

// Hosts show two or three marks, so the first try nearly always does; liars may show all.
constexpr int kOfferTries = 64;

bool has_print(const SecretPrints& prints, const crypto::Mac& print) {
    return std::find(prints.begin(), prints.end(), print) != prints.end();
}

std::size_t count_shared(const SecretPrints& some, const SecretPrints& others) {
    return static_cast<std::size_t>(std::count_if(
        some.begin(), some.end(), [&](const auto& print) { return has_print(others, print); }));
}

void write_prints(Bytes& bytes, const SecretPrints& prints) {
    ByteWriter writer(bytes);
    writer.u8(static_cast<std::uint8_t>(prints.size()));
    for (const crypto::Mac& print : prints) writer.bytes(print.view());
}

SecretPrints read_prints(ByteReader& reader) {
    SecretPrints prints(reader.u8());
    for (crypto::Mac& print : prints) print = reader.fixed<crypto::Mac>();
    return prints;
}

// Never 0, which stands for an unknown mark.
std::uint8_t mark_of(const SecretPrints& prints) {
    Bytes bytes;
    write_prints(bytes, prints);
    return std::max<std::uint8_t>(1, crypto::blake2b({bytes}).bytes[0]);
}

// Of hosts that have `needed`, and any of the others, in any order.
SecretMarks marks_with(const crypto::Mac& needed, SecretPrints all) {
    SecretMarks marks;
    std::sort(all.begin(), all.end());
    do {
        for (SecretPrints some = all; has_print(some, needed); some.pop_back())
            marks.set(mark_of(some));
    } while (std::next_permutation(all.begin(), all.end()));
    return marks;
}

SecretMarks marks_in_use(const SecretPrints& held, const Membership& membership) {
    SecretMarks shown;
    shown.set(mark_of(held));
    for (const auto& [id, member] : membership.all()) shown.set(member.secrets_mark());
    return shown;
}

}  // namespace

Secrets::Secrets(Core& core, Links& links, Membership& membership, Keeping& keeping, Instant now)
    : core_(core), links_(links), membership_(membership), keeping_(keeping) {
    membership_.own().set_secrets_mark(mark_of(prints_of(core_.network)), now);
}

Secrets::Print Secrets::print_of(const crypto::Secret& secret) const {
    return crypto::network_mac(secret, crypto::kSecretPrintLabel, core_.network.id, {});
}

Secrets::Prints Secrets::prints_of(const crypto::Network& network) const {
    Prints prints;
    for (const crypto::Secret& secret : network.secrets) prints.push_back(print_of(secret));
    return prints;
}

const crypto::Secret* Secrets::find(const Print& print) const {
    for (const auto* secrets : {&std::as_const(core_.network.secrets), &received_})
        for (const crypto::Secret& secret : *secrets)
            if (print_of(secret) == print) return &secret;
    return nullptr;
}

std::optional<Secrets::Plan> Secrets::read_plan() const {
    const SignedDecision* decided = keeping_.decisions().find(About::secrets, "network");
    if (decided == nullptr || core_.network.is_open) return std::nullopt;
    ByteReader reader(decided->says.detail);
    Plan plan{ChangeSecret::Step{reader.u8()}, read_prints(reader), read_prints(reader),
              decided->says.limit};
    const std::size_t least = plan.step == ChangeSecret::Step::retire ? 1 : 2;
    if (!reader.ok() || plan.wanted.size() < least ||
        plan.wanted.size() > crypto::kNetworkSecretsMax)
        return std::nullopt;
    return plan;
}

// ---- where the network is kept ------------------------------------------------------------------

// Not if somebody was put out since the offer: that host may have the new secret.
bool Secrets::is_under_way() const {
    return plan_ && plan_->step != ChangeSecret::Step::retire &&
           plan_->wanted == prints_of(core_.network) &&
           plan_->standings == keeping_.decisions().standings();
}

std::optional<Refusal> Secrets::decide(const ChangeSecret& order, Now now, std::string_view user) {
    handle_timeout(now.monotonic);
    if (is_under_way() && order.step <= plan_->step) return std::nullopt;
    Plan next = plan_.value_or(Plan{});
    if (order.step == ChangeSecret::Step::offer) {
        next.wanted = make_offer();
        next.standings = keeping_.decisions().standings();
    } else {
        if (!is_under_way()) return refusals::kNoOffer;
        if (next.step == ChangeSecret::Step::offer) std::swap(next.wanted[0], next.wanted[1]);
        if (order.step == ChangeSecret::Step::retire) next.wanted.resize(1);
    }
    next.step = order.step;
    sign(std::move(next), now, user);
    return std::nullopt;
}

// A fresh secret in the second place, such that no mark of today says that a host has it. The last
// one stays: who is away may have no other.
Secrets::Prints Secrets::make_offer() {
    const Prints held = prints_of(core_.network);
    const SecretMarks shown = marks_in_use(held, membership_);
    Prints offer{held.front(), {}};
    if (held.size() > 1) offer.push_back(held.back());
    for (int tries = 0; tries < kOfferTries; ++tries) {
        received_.clear();
        offer[1] = print_of(received_.emplace_back(core_.random.secret()));
        Prints used = offer;
        std::swap(used[0], used[1]);
        const bool are_steps_apart =
            mark_of(used) != mark_of(offer) && mark_of(used) != mark_of({offer[1]});
        if (are_steps_apart && (marks_with(offer[1], with_last_retired(offer)) & shown).none())
            break;
    }
    return offer;
}

crypto::Secret Secrets::draw_secret() {
    Prints all = prints_of(core_.network);
    const SecretMarks shown = marks_in_use(all, membership_);
    all.emplace_back();
    for (int tries = 1;; ++tries) {
        crypto::Secret secret = core_.random.secret();
        all.back() = print_of(secret);
        if (tries == kOfferTries || (marks_with(all.back(), all) & shown).none()) return secret;
    }
}

// Which a host that is a step behind may still have.
Secrets::Prints Secrets::with_last_retired(Prints prints) const {
    for (const Print& print : plan_ ? plan_->retired : Prints())
        if (prints.size() < crypto::kNetworkSecretsMax) prints.push_back(print);
    return prints;
}

void Secrets::sign(Plan next, Now now, std::string_view user) {
    for (const Print& print : prints_of(core_.network))
        if (!has_print(next.retired, print)) next.retired.insert(next.retired.begin(), print);
    std::erase_if(next.retired, [&](const Print& print) { return has_print(next.wanted, print); });
    next.retired.resize(std::min(next.retired.size(), kRetiredMax));
    Decision decision =
        Deciding(keeping_.decisions(), {}, now.wall.ms).about(About::secrets, "network");
    decision.limit = next.standings;
    ByteWriter(decision.detail).u8(static_cast<std::uint8_t>(next.step));
    write_prints(decision.detail, next.wanted);
    write_prints(decision.detail, next.retired);
    keeping_.sign({decision}, now, user);
    handle_timeout(now.monotonic);
}

void Secrets::describe(KeepingSnapshot& snapshot) const {
    const Prints held = prints_of(core_.network);
    const bool is_planned = plan_ && plan_->wanted == held;
    const bool is_offered = is_planned && plan_->step == ChangeSecret::Step::offer;
    const SecretMarks having =
        marks_with(held[is_offered ? 1 : 0], is_planned ? with_last_retired(held) : held);
    const std::uint8_t same = mark_of(held);
    for (KeepingSnapshot::Host& host : snapshot.hosts) {
        const Member* member = membership_.find(host.id);
        std::uint8_t mark = member == nullptr ? 0 : member->secrets_mark();
        if (host.id == core_.self_id) mark = membership_.own().secrets_mark();
        if (mark == 0) continue;
        host.secret = having[mark] || host.id == core_.self_id ? HasSecret::yes : HasSecret::no;
        if (mark == same) host.secret = HasSecret::same;
    }
}

// ---- on every host ------------------------------------------------------------------------------

void Secrets::handle_timeout(Instant now) {
    if (std::exchange(digest_, keeping_.decisions().digest()) != keeping_.decisions().digest()) {
        if (auto plan = read_plan(); plan != plan_) {
            plan_ = std::move(plan);
            is_obeyed_ = shows_extra_secret_ = false;
            look_at_ = now;
            std::erase_if(received_, [&](const crypto::Secret& secret) {
                return !plan_ || !has_print(plan_->wanted, print_of(secret));
            });
        }
    }
    if (!look_at_ || *look_at_ > now) return;
    look_at_ = now + kLookAgain;
    if (must_obey()) return obey(now);
    is_obeyed_ = true;
    if (renew_sessions(now)) return;
    look_at_.reset();
    // The secrets of the plan are confirmed once they are synced. Others were set by hand, with a
    // reply that waits for the sync. They are shown at once, and so is the loss of one of them.
    const Prints held = prints_of(core_.network);
    const bool is_planned = plan_ && plan_->wanted == held;
    if (is_planned && !is_synced_ && !shows_extra_secret_) return;
    membership_.own().set_secrets_mark(mark_of(held), now);
    shows_extra_secret_ = plan_ && count_shared(held, plan_->wanted) < held.size();
}

void Secrets::set_synced(bool is_synced, Instant now) {
    is_synced_ = is_synced;
    if (is_synced && !look_at_) look_at_ = now;
}

// Secrets of which the plan knows nothing, beside all that it wants or alone, a person has brought
// since, by the three steps with tokens.
bool Secrets::must_obey() const {
    const Prints held = prints_of(core_.network);
    if (!plan_ || is_obeyed_ || held == plan_->wanted) return false;
    if (count_shared(held, plan_->retired) > 0) return true;
    const std::size_t shared = count_shared(held, plan_->wanted);
    return shared > 0 && (shared < plan_->wanted.size() || shared == held.size());
}

void Secrets::obey(Instant now) {
    crypto::Network network = core_.network.clone();
    network.secrets.clear();
    for (const Print& print : plan_->wanted) {
        const crypto::Secret* secret = find(print);
        if (secret == nullptr) return ask_for(print);
        network.secrets.push_back(secret->clone());
    }
    to_store_ = std::move(network);
    look_at_ = now + kStoreAgain;
}

void Secrets::ask_for(const Print& print) {
    Bytes asking;
    ByteWriter(asking).bytes(print.view());
    ByteWriter(asking).u64(keeping_.decisions().digest());
    links_.for_each([&](Link& link) { link.queue_extra(wire::Extra::secret_wanted, asking); });
}

void Secrets::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Instant now) {
    if (!plan_) return;
    if (extra == wire::Extra::secret) {
        if (bytes.size() != crypto::Secret::kSize)
            return core_.count(Counter::refused_malformed_frames);
        crypto::Secret secret(bytes);
        const Print print = print_of(secret);
        if (!has_print(plan_->wanted, print) || find(print) != nullptr) return;
        received_.push_back(std::move(secret));
        look_at_ = now;
        return;
    }
    ByteReader reader(bytes);
    const auto print = reader.fixed<Print>();
    const std::uint64_t digest = reader.u64();
    if (!reader.ok()) return core_.count(Counter::refused_malformed_frames);
    const Decisions& decisions = keeping_.decisions();
    // This host may have the secret from a token, and only a part of the list.
    const bool belongs = decisions.standings() >= plan_->standings &&
                         decisions.standing_of(from.id()) == Standing::in;
    if (!belongs || digest != decisions.digest() || !has_print(plan_->wanted, print)) return;
    if (const crypto::Secret* secret = find(print))
        from.queue_extra(wire::Extra::secret, Bytes(secret->view().begin(), secret->view().end()));
}

// Sessions are not renewed at once: the neighbours are setting the network too, which ends their
// handshakes.
void Secrets::handle_network_set(Instant now) {
    received_.clear();
    const bool is_planned = plan_ && plan_->wanted == prints_of(core_.network);
    const bool renews = is_planned && plan_->step == ChangeSecret::Step::use;
    is_obeyed_ |= is_planned;
    renew_until_ = renews ? now + kRenewTime : now;
    look_at_ = renews ? now + 2 * kLookAgain : now;
}

// So that no link closes when the old secret goes. False: there is nothing more to wait for.
bool Secrets::renew_sessions(Instant now) {
    bool is_waiting = false;
    links_.for_each([&](Link& link) {
        const Established& session = link.current().facts();
        if (now >= renew_until_ || session.network_secret.equals(core_.secret(0))) return;
        is_waiting = true;
        if (session.is_initiator) link.postpone_rekey(now);
    });
    return is_waiting;
}

bool Secrets::is_outdated(const crypto::Network& token) const {
    if (!plan_ || plan_->wanted != prints_of(core_.network)) return false;
    const Prints prints = prints_of(token);
    const Print& newest = plan_->wanted[plan_->step == ChangeSecret::Step::offer ? 1 : 0];
    const std::size_t retired = count_shared(prints, plan_->retired);
    const bool are_all_known = retired + count_shared(prints, plan_->wanted) == prints.size();
    return are_all_known && (retired > 0 || !has_print(prints, newest));
}

}  // namespace hearsay::gossip
