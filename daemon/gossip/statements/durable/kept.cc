#include "daemon/gossip/statements/durable/kept.h"

#include "base/byte_io.h"
#include "config/validate.h"
#include "daemon/gossip/statements/clock.h"
#include "daemon/gossip/statements/durable/kept_summary.h"
#include "daemon/gossip/statements/durable/succession.h"
#include "daemon/gossip/types/sealed.h"

namespace hearsay::gossip {
namespace {

constexpr Refusal kTooManyWithdrawals{
    "kept_share_full",
    "this host has withdrawn too many messages that have not expired yet: give shorter "
    "lifetimes"};

}  // namespace

Kept::Kept(Core& core, Links& links, Membership& membership, VerifyDesk& desk, Keeping& keeping)
    : core_(core),
      links_(links),
      membership_(membership),
      keeping_(keeping),
      checks_(desk, VerifyDesk::Purpose::kept, kCheckedMax) {}

void Kept::begin(KeptRecords saved, Now now) {
    if (saved.empty()) return;
    shelf_.restore(std::move(saved));
    drop_summarised(nullptr, now.monotonic);
    catching_up_until_ = now.monotonic + kPatience;
    catching_up_since_ms_ = now.wall.ms;
    if (shelf_.bytes() > room()) drop_expired(now);
    judge(now);
    news_.clear();
    make_room(now.monotonic);
    sweep(now);
}

// ---- what this host says ------------------------------------------------------------------------

KeptMessage Kept::own_head(std::uint64_t seq, std::uint64_t lifetime_ms, Now now) const {
    KeptMessage head;
    head.publisher = core_.self_id;
    head.epoch = core_.epoch;
    head.seq = seq;
    head.created_ms = now.wall.ms;
    head.lifetime_ms = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(lifetime_ms, KeptMessage::kLifetimeMsMax));
    return head;
}

std::optional<Refusal> Kept::publish(std::string_view topic, ByteView payload,
                                     const PublishOptions& options, PublishTicket ticket, Now now) {
    // With its headers, so that it stays within the size that every host fetches.
    const std::size_t size = payload.size() + (options.letter ? options.letter->headers.size() : 0);
    if (size > KeptMessage::kPayloadSizeMax) return refusals::kKeptTooLarge;
    if (options.letter && encode_letter(*options.letter).size() > UINT16_MAX)
        return refusals::kKeptLetterTooLarge;
    // Which sweep() does not dare. Once a second is enough, as it goes through all that is held.
    const std::uint64_t second = now.wall.ms / 1000;
    if (links_.size() == 0 && std::exchange(dropped_second_, second) != second) drop_expired(now);
    const Shelf::Use own = shelf_.use_of(core_.self_id);
    if (own.messages >= KeptUse::kShareMessages) return refusals::kKeptShareFull;
    KeptMessage says = own_head(published_ + 1, whole_ms(*options.lifetime), now);
    const std::string& name = membership_.own().says().name;
    if (config::is_valid_node_name(name)) says.name = name;
    says.topic = topic;
    says.letter = options.letter.value_or(Letter{});
    says.payload = payload;
    KeptStatement statement = KeptStatement::message(says, *core_.signer, core_.network.id);
    const std::size_t cost = Shelf::cost_of(statement);
    if (own.bytes - own.withdrawn_bytes + cost > KeptUse::kShareBytes)
        return refusals::kKeptShareFull;
    if (own.bytes + cost > kOwnBytesMax) return kTooManyWithdrawals;
    if (!drop_receipts_for(cost, now.monotonic)) return refusals::kKeptFull;
    ++published_;
    Event& accepted = news_.emplace_back();
    accepted.kind = EventKind::accepted;
    accepted.member = core_.self_id;
    accepted.ticket = ticket;
    accepted.id.uid = statement.says.uid;
    take(std::move(statement), 0, now);
    return std::nullopt;
}

void Kept::take_back() {
    const crypto::Uid uid = news_.back().id.uid;
    news_.pop_back();
    due_.erase(shelf_.find(uid));
    shelf_.erase(uid);
}

std::optional<Refusal> Kept::withdraw(const crypto::Uid& uid, Now now) {
    const KeptStatement* const known = shelf_.find(uid);
    if (known == nullptr || known->kind == KeptStatement::Kind::receipt)
        return refusals::kNoSuchKept;
    if (!known->is_message()) return std::nullopt;
    const crypto::Signer* const signer =
        known->says.publisher == core_.self_id ? core_.signer : keeping_.keeper_signer();
    if (signer == nullptr) return refusals::kNotYours;
    take(known->withdrawn(*signer, core_.network.id), 0, now);
    summarise_if_due(now);
    return std::nullopt;
}

void Kept::summarise_if_due(Now now) {
    const std::size_t count = shelf_.use_of(core_.self_id).withdrawals;
    const std::size_t count_max = shelf_.bytes() > room() / 2
                                      ? kWithdrawalsWhenShort
                                      : room() / kWithdrawalsPart / Shelf::kOverhead;
    if (count < count_max || count == 0) return;
    // One that was made under a wrong clock would get the whole summary refused.
    const std::uint64_t early_ms = clocks(now).early_ms;
    std::vector<const KeptMessage*> withdrawn;
    for (const auto& [place, held] : shelf_.all())
        if (held.is_withdrawal() && held.says.publisher == core_.self_id && held.says.seq != 0 &&
            held.says.ends_ms() > early_ms &&
            held.says.ends_ms() <= early_ms + KeptMessage::kLifetimeMsMax)
            withdrawn.push_back(&held.says);
    if (withdrawn.size() < kWithdrawalsWhenShort) return;
    const std::vector<SummaryDraft> drafts = draft_summaries(std::move(withdrawn));
    for (const SummaryDraft& draft : drafts) {
        KeptMessage head = own_head(
            0, std::max<std::uint64_t>(draft.ends_ms - early_ms, wire::kLifetimeMsMax + 1), now);
        head.created_ms = early_ms;
        take(sign_summary(std::move(head), draft, *core_.signer, core_.network.id), 0, now);
    }
}

void Kept::plan_receipt(Instant now) {
    if (receipt_at_) return;
    const auto hosts = static_cast<Duration::rep>(membership_.alive_count());
    receipt_at_ =
        now + core_.random.between(kReceiptPause, kReceiptPause + hosts * kReceiptPausePerHost);
}

// Only if the one that stands says too little.
void Kept::say_receipt(Now now) {
    receipt_at_.reset();
    const KeptStatement* const said = shelf_.find(KeptStatement::place_of_receipt(core_.self_id));
    KeptStatement::Got got;
    std::uint64_t ends_ms = 0;
    bool is_said = said != nullptr;
    for (const KeptStatement* message : shelf_.messages()) {
        const KeptMessage& says = message->says;
        if (says.publisher == core_.self_id || shelf_.mark_of(says.uid) == nullptr) continue;
        auto& last = got[first_bytes_of(says.publisher)];
        last = std::max(last, std::pair(says.epoch, says.seq));
        ends_ms = std::max(ends_ms, says.ends_ms());
        is_said = is_said && said->covers(says) && said->says.ends_ms() >= ends_ms;
    }
    if (is_said || ends_ms <= now.wall.ms) return;
    const std::uint64_t version = std::max(now.wall.ms, said == nullptr ? 0 : said->says.seq + 1);
    KeptMessage head = own_head(version, ends_ms - now.wall.ms, now);
    head.created_ms = ends_ms - head.lifetime_ms;  // it ends with them, whatever the time is here
    take(KeptStatement::receipt(head, got, *core_.signer, core_.network.id), 0, now);
}

// ---- between neighbours -------------------------------------------------------------------------

void Kept::handle_link_up(const Link& link, Now now) {
    if (sweep_at_ && links_.size() == 1) sweep_at_ = now.monotonic;
    comparison_.handle_link_up(link, now.monotonic);
}

bool Kept::is_compared_with(const Link& link) const {
    return link.is_negotiated() && link.service() == Link::Service::all;
}

bool Kept::has_decisions_of(const Link& link, Instant now) const {
    return keeping_.agrees_with(link) || now - link.opened_at >= kDecisionsFirst;
}

std::vector<CatalogEntry> Kept::offered(std::size_t bucket, Now /*now*/) const {
    std::vector<CatalogEntry> entries;
    for (const KeptStatement* const statement : shelf_.sums().list(bucket, UINT64_MAX)) {
        const KeptName name = statement->name();
        entries.push_back(CatalogEntry::of(bucket, kept_place_hash(name.place), name.version));
    }
    return entries;
}

std::vector<CatalogEntry> Kept::known(std::size_t bucket, Now now) const {
    std::vector<CatalogEntry> entries = offered(bucket, now);
    for (const KeptName& name : refused_) {
        const std::uint64_t place = kept_place_hash(name.place);
        if (SumTree<KeptStatement>::bucket_of(place) == bucket)
            entries.push_back(CatalogEntry::of(bucket, place, name.version));
    }
    return entries;
}

bool Kept::tell_digest(Link& link, bool wants_answer) {
    Bytes said;
    ByteWriter(said).u64(digest());
    ByteWriter(said).u8(wants_answer ? 1 : 0);
    return link.queue_extra(wire::Extra::kept_digest, std::move(said));
}

void Kept::handle_digest(Link& from, ByteView bytes, Instant now) {
    ByteReader reader(bytes);
    const std::uint64_t theirs = reader.u64();
    const bool wants_answer = reader.u8() != 0;
    if (!reader.ok()) return core_.count(Counter::refused_malformed_frames);
    comparison_.handle_digest(from, theirs, wants_answer, now);
    note_agreement();
}

void Kept::note_agreement() {
    if (passed_on_ == published_) return;
    links_.for_each([&](const Link& link) {
        if (comparison_.agrees_with(link)) passed_on_ = published_;
    });
}

// While others publish, two hosts seldom hold the same, so a receipt counts too.
std::vector<const KeptMessage*> Kept::unsent() const {
    std::vector<const KeptMessage*> messages;
    if (passed_on_ == published_) return messages;
    for (const KeptStatement* const statement : shelf_.messages()) {
        const KeptMessage& says = statement->says;
        const bool is_new = !passed_on_ || (says.epoch == core_.epoch && says.seq > *passed_on_);
        if (says.publisher == core_.self_id && is_new) messages.push_back(&says);
    }
    for (const auto& [id, member] : membership_.all())
        if (const KeptStatement* const receipt = shelf_.find(KeptStatement::place_of_receipt(id)))
            std::erase_if(messages,
                          [&](const KeptMessage* each) { return receipt->covers(*each); });
    return messages;
}

void Kept::send_differing(Link& link, std::size_t bucket, std::uint64_t parts) {
    Courier::offer(link, shelf_.sums().list(bucket, parts));
}

void Kept::offer_news(Instant now) {
    links_.for_each([&](Link& link) {
        if (!is_compared_with(link) || !has_decisions_of(link, now)) return;
        std::vector<const KeptStatement*> statements;
        for (const auto& [place, known_by] : unoffered_)
            if (const auto* held = shelf_.find(place); held && (known_by & link.mask()) == 0)
                statements.push_back(held);
        Courier::offer(link, statements);
    });
    unoffered_.clear();
}

void Kept::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    if (from.service() != Link::Service::all) return;
    // Sums would only find again what is on its way, and stand in the way of that.
    const bool is_fetching = !courier_.is_idle() && catching_up_until_ > now.monotonic;
    if (is_fetching && extra <= wire::Extra::kept_parts) return;
    if (extra == wire::Extra::kept_digest) handle_digest(from, bytes, now.monotonic);
    if (extra == wire::Extra::kept_piece)
        if (const auto arrival = courier_.handle_piece(from, bytes, now.monotonic))
            check(*arrival, now);
    if (!has_decisions_of(from, now.monotonic)) return;
    if (extra == wire::Extra::kept_buckets) comparison_.handle_buckets(from, bytes, now.monotonic);
    if (extra == wire::Extra::kept_parts) comparison_.handle_parts(from, bytes);
    if (extra == wire::Extra::kept_wants) courier_.handle_wants(from, bytes);
    if (extra != wire::Extra::kept_offers) return;
    const auto is_wanted = [&](const KeptName& name) {
        return !shelf_.has(name) && !refused_.contains(name) && !checks_.join(name, from.mask());
    };
    courier_.handle_offers(from, bytes, is_wanted, now.monotonic);
}

// Only what is genuine is remembered as refused, or a neighbour could bar any name.
void Kept::check(const Courier::Arrival& arrival, Now now) {
    auto statement = KeptStatement::parse(arrival.bytes);
    if (!statement || statement->name() != arrival.name) return core_.count(Counter::refused_kept);
    const auto signer = statement->kind == KeptStatement::Kind::keepers_withdrawal
                            ? keeping_.keeper()
                            : std::optional(statement->says.publisher);
    if (!signer) return core_.count(Counter::refused_kept);
    Bytes signed_bytes = statement->signed_bytes(core_.network.id);
    checks_.ask({arrival.name, std::move(*statement), arrival.known_by}, *signer,
                std::move(signed_bytes), now.monotonic);
}

void Kept::handle_verdict(std::uint64_t key, bool is_valid, Now now) {
    auto checked = checks_.take(key);
    if (!checked || shelf_.has(checked->name)) return;
    // No fault of the neighbour, which has yet to get the summary.
    if (is_valid && shelf_.is_summarised(checked->statement)) return refuse(checked->name);
    if (!is_valid || !may_take(checked->statement, now)) {
        if (is_valid) refuse(checked->name);
        return core_.count(Counter::refused_kept);
    }
    const KeptMessage& says = checked->statement.says;
    if (checked->statement.is_message()) note_if_missed(says, checked->known_by, now);
    if (says.publisher == core_.self_id) plan_receipt(now.monotonic);  // of a disk that was lost
    take(std::move(checked->statement), checked->known_by, now);
}

// What is published while this host catches up does not make that last longer.
void Kept::note_if_missed(const KeptMessage& message, LinkMask known_by, Now now) {
    if (catching_up_until_ <= now.monotonic) catching_up_since_ms_ = clocks(now).late_ms;
    const Link* const from = links_.at(static_cast<std::size_t>(std::countr_zero(known_by)));
    if ((from != nullptr && now.monotonic - from->opened_at < kMissedAfter) ||
        message.created_ms + whole_ms(kMissedAfter) < catching_up_since_ms_)
        catching_up_until_ = now.monotonic + kPatience;
}

void Kept::refuse(const KeptName& name) {
    if (refused_.size() >= kRefusedMax) refused_.clear();
    refused_.insert(name);
}

// ---- what is held -------------------------------------------------------------------------------

Kept::Clocks Kept::clocks(Now now) const {
    if (!is_clock_skewed(core_, links_)) return {now.wall.ms, now.wall.ms};
    const std::uint64_t theirs = neighbours_time(links_, now.wall).ms;
    return {std::min(now.wall.ms, theirs), std::max(now.wall.ms, theirs)};
}

std::size_t Kept::room() const {
    return static_cast<std::size_t>(
        std::min<std::uint64_t>(KeptUse::kBytesMax, core_.config.limits.store));
}

bool Kept::may_take(const KeptStatement& statement, Now now) const {
    const KeptMessage& says = statement.says;
    if (!keeping_.is_heard(says.publisher)) return false;
    if (shelf_.find(says.uid) != nullptr && statement.kind != KeptStatement::Kind::receipt)
        return true;  // a withdrawal of what is held
    const std::uint64_t late_ms = clocks(now).late_ms;
    const std::uint64_t ends_ms_max =
        late_ms + KeptMessage::kLifetimeMsMax + whole_ms(core_.config.flood.clock_skew_max);
    const Shelf::Use used = shelf_.use_of(says.publisher);
    const std::size_t slack = statement.is_summary() ? kSummarySlack : 0;
    return says.ends_ms() > late_ms && says.ends_ms() <= ends_ms_max &&
           used.bytes < 2 * KeptUse::kShareBytes + slack &&
           (!statement.is_message() || used.messages < 2 * KeptUse::kShareMessages) &&
           (!shelf_.messages().empty() || shelf_.bytes() < room() + slack);
}

// New, and checked or our own.
void Kept::take(KeptStatement statement, LinkMask known_by, Now now) {
    if (const KeptStatement* const known = shelf_.find(statement.says.uid)) {
        tell_withdrawn(*known);
        if (known->is_message()) refused_.clear();  // there is room again
        drop(*known, now.monotonic);
    }
    const KeptStatement& held = shelf_.put(std::move(statement));
    if (held.is_summary()) drop_summarised(&held, now.monotonic);
    unoffered_.emplace_back(held.says.uid, known_by);
    comparison_.note_change(now.monotonic);
    if (due_.empty()) deliver_by_ = now.monotonic + kTerms.tell_again;
    if (held.is_message() && is_due(held)) due_.insert(&held);
    sweep_at_ = sweep_at_.value_or(now.monotonic + kClockPause);
    make_room(now.monotonic);
}

void Kept::drop(const KeptStatement& statement, Instant now) {
    due_.erase(&statement);
    unopened_.erase(statement.says.uid);
    shelf_.erase(statement.name().place);
    comparison_.note_change(now);
}

// By this summary; null: by any.
void Kept::drop_summarised(const KeptStatement* summary, Instant now) {
    for (auto next = shelf_.all().begin(); next != shelf_.all().end();) {
        const KeptStatement& statement = next++->second;
        if (!(summary ? summary_covers(*summary, statement) : shelf_.is_summarised(statement)))
            continue;
        tell_withdrawn(statement);
        drop(statement, now);
        refused_.clear();  // there is room again
    }
}

void Kept::tell_withdrawn(const KeptStatement& statement) {
    if (!statement.is_message()) return;
    Event& event = news_.emplace_back();
    event.kind = EventKind::withdrawn;
    event.member = statement.says.publisher;
    event.id.uid = statement.says.uid;
    event.text = statement.says.topic;
}

// Each host that passes leaves a receipt for up to a month, so these alone could take all room.
// Without its receipt a host only counts as not reached. But a message that names it would be
// delivered again after a reinstall (inherits()), so that receipt stays.
bool Kept::drop_receipts_for(std::size_t cost, Instant now) {
    const auto fits = [&] { return shelf_.bytes() + cost <= room(); };
    if (fits()) return true;
    std::vector<const KeptStatement*> of_gone;
    for (const KeptStatement* const receipt : shelf_.receipts()) {
        const Member* const member = membership_.find(receipt->says.publisher);
        if (receipt->says.publisher != core_.self_id && (member == nullptr || member->is_gone()))
            of_gone.push_back(receipt);
    }
    if (of_gone.empty()) return false;
    std::set<crypto::NodeId> named;
    for (const KeptStatement* const message : shelf_.messages())
        for (const auto& host : message->says.letter.named) named.insert(host.key);
    for (const KeptStatement* const receipt : of_gone) {
        if (named.contains(receipt->says.publisher)) continue;
        refuse(receipt->name());
        drop(*receipt, now);
        if (fits()) return true;
    }
    return false;
}

// Withdrawals stay: without them their messages would come back.
void Kept::make_room(Instant now) {
    if (drop_receipts_for(0, now)) return;
    while (shelf_.bytes() > room() && !shelf_.messages().empty()) {
        const KeptStatement& oldest = **shelf_.messages().begin();
        short_of_room_until_ms_ = std::max(short_of_room_until_ms_, oldest.says.ends_ms());
        core_.count(Counter::kept_dropped);
        refuse(oldest.name());
        drop(oldest, now);
    }
}

void Kept::drop_expired(Now now) {
    const std::uint64_t early_ms = clocks(now).early_ms;
    for (auto next = shelf_.all().begin(); next != shelf_.all().end();) {
        const KeptStatement& statement = next++->second;
        if (statement.says.ends_ms() > early_ms) continue;
        if (statement.is_message()) refused_.clear();
        drop(statement, now.monotonic);
    }
    shelf_.erase_marks_before(early_ms - std::min(early_ms, kMarkOutlivesMs));
}

// A host that is alone may have any time, and the only copy: it hides what is over, and keeps it.
void Kept::sweep(Now now) {
    constexpr std::uint64_t kPauseMsMin = 1000;
    if (links_.clock_offset_ms()) drop_expired(now);
    if (links_.size() > 0) summarise_if_due(now);
    swept_ms_ = clocks(now).early_ms;
    std::uint64_t pause_ms = whole_ms(kSweepPause);
    for (const auto& [place, statement] : shelf_.all())
        if (statement.says.ends_ms() > swept_ms_)
            pause_ms = std::min(pause_ms, statement.says.ends_ms() - swept_ms_);
    sweep_at_.reset();
    if (shelf_.record_bytes() > 0)
        sweep_at_ = now.monotonic + std::chrono::milliseconds(std::max(pause_ms, kPauseMsMin));
}

void Kept::handle_clock_change(Now now) {
    if (sweep_at_) sweep_at_ = now.monotonic + kClockPause;
    swept_ms_ = std::min(swept_ms_, now.wall.ms);
    judge_again(now);
}

void Kept::judge(Now now) {
    judge_at_.reset();
    if (shelf_.all().empty() && refused_.empty()) return;
    refused_.clear();
    due_.clear();
    for (auto next = shelf_.all().begin(); next != shelf_.all().end();) {
        const KeptStatement& statement = next++->second;
        if (!keeping_.is_heard(statement.says.publisher)) {
            tell_withdrawn(statement);
            drop(statement, now.monotonic);
        } else if (statement.is_message() && is_due(statement)) {
            due_.insert(&statement);
        }
    }
    comparison_.note_change(now.monotonic);
    plan_receipt(now.monotonic);
}

void Kept::handle_timeout(Now now) {
    const auto has_come = [&](std::optional<Instant> at) { return at && *at <= now.monotonic; };
    if (has_come(judge_at_)) judge(now);
    if (has_come(sweep_at_)) sweep(now);
    if (has_come(receipt_at_)) say_receipt(now);
    if (!unoffered_.empty()) offer_news(now.monotonic);
    for (Event& event : std::exchange(news_, {})) {
        if (event.kind == EventKind::accepted) core_.count(Counter::messages_published);
        core_.outbox.tell(std::move(event));
    }
    courier_.handle_timeout(now.monotonic);
    comparison_.handle_timeout(now.monotonic);
    note_agreement();
}

std::optional<Instant> Kept::next_deadline() const {
    if (!unoffered_.empty()) return Instant{};
    std::optional<Instant> next = earliest(comparison_.next_deadline(), courier_.next_deadline());
    if (!due_.empty()) next = earliest(deliver_at(), next);
    return earliest(earliest(next, judge_at_), earliest(sweep_at_, receipt_at_));
}

// ---- to programs --------------------------------------------------------------------------------

bool Kept::is_for_here(const KeptMessage& message) const {
    const auto& roles = keeping_.decisions().roles_of(core_.self_id);
    return (is_for({core_.self_id, membership_.own().says().tags, roles}, message.letter) ||
            inherits(keeping_.decisions(), core_.self_id, message, shelf_)) &&
           !unopened_.contains(message.uid);
}

std::optional<Bytes> Kept::open(const KeptMessage& message, Bytes* headers) const {
    if (!message.letter.is_sealed) return std::nullopt;
    return open_sealed({core_.network.id, message.publisher, message.topic, message.letter},
                       message.payload, core_.opener, headers);
}

std::optional<crypto::Uid> Kept::order_reported_on(std::string_view topic) {
    constexpr std::string_view kIndex = "/0";
    crypto::Uid uid;
    const std::size_t digits = 2 * uid.bytes.size();
    if (!topic.starts_with(config::kAclReportPrefix)) return std::nullopt;
    topic.remove_prefix(config::kAclReportPrefix.size());
    const auto bytes = crypto::from_hex(topic.substr(0, digits));
    if (!bytes || topic.size() < digits || topic.substr(digits) != kIndex) return std::nullopt;
    std::ranges::copy(*bytes, uid.bytes.begin());
    return uid;
}

bool Kept::is_allowed(const KeptMessage& message) const {
    return !keeping_.refusal(message.publisher, is_reply(message) ? "" : message.topic);
}

// A report on a queued run, for the host whose order stands and has passed the ACLs.
bool Kept::is_reply(const KeptMessage& message) const {
    const auto uid = order_reported_on(message.topic);
    const KeptStatement* const order = uid ? shelf_.find(*uid) : nullptr;
    if (order == nullptr || !order->is_message() ||
        keeping_.refusal(order->says.publisher, order->says.topic))
        return false;
    const crypto::NodeId& asker = order->says.publisher;
    const Letter& letter = message.letter;
    return letter.is_sealed ? letter.recipients == std::vector{first_bytes_of(asker)}
                            : letter.to == std::vector{crypto::to_text(asker)} &&
                                  letter.more_hosts.empty() && letter.named.empty();
}

bool Kept::is_due(const KeptStatement& message) const {
    return shelf_.mark_of(message.says.uid) == nullptr && is_for_here(message.says) &&
           is_allowed(message.says);
}

// At once, unless something that belongs before it may still come.
Instant Kept::deliver_at() const {
    constexpr Duration kPatienceForOffered = std::chrono::seconds(30);  // it is known to exist
    if (!courier_.is_idle() || checks_.size() > 0)
        return catching_up_until_ == Instant{}
                   ? deliver_by_
                   : std::max(deliver_by_, catching_up_until_ + kPatienceForOffered);
    bool agrees = links_.size() > 0;
    links_.for_each([&](const Link& link) {
        // One that has yet to say what it reads may hold the withdrawal.
        if (!link.is_negotiated() || (is_compared_with(link) && !comparison_.agrees_with(link)))
            agrees = false;
    });
    return agrees ? Instant{} : catching_up_until_;
}

std::vector<const KeptMessage*> Kept::take_due(Now now) {
    std::vector<const KeptMessage*> taken;
    if (due_.empty() || deliver_at() > now.monotonic) return taken;
    deliver_by_ = catching_up_until_ = {};
    const std::uint64_t late_ms = clocks(now).late_ms;
    std::size_t refused = 0;
    while (!due_.empty() && taken.size() + refused < kDueTogether) {
        const KeptMessage& message = due_.extract(due_.begin()).value()->says;
        // The receipt of this host's former key may have come since it fell due.
        if (message.ends_ms() <= late_ms || !is_allowed(message) || !is_for_here(message)) continue;
        if (message.letter.is_sealed && !open(message)) {  // no mark, and so no receipt
            unopened_.insert(message.uid);
            core_.count(Counter::refused_sealed);
            ++refused;
            continue;
        }
        shelf_.mark({message.uid, core_.epoch, ++delivered_, now.wall.ms, message.ends_ms()});
        taken.push_back(&message);
    }
    plan_receipt(now.monotonic);
    return taken;
}

const KeptMessage* Kept::find_delivered(const crypto::Uid& uid) const {
    const KeptStatement* const held = shelf_.find(uid);
    const bool stands = held != nullptr && held->is_message() && held->says.ends_ms() > swept_ms_;
    return stands && shelf_.mark_of(uid) != nullptr ? &held->says : nullptr;
}

std::vector<ListedKept> Kept::list(Now now) const {
    const std::uint64_t early_ms = clocks(now).early_ms;
    std::vector<ListedKept> result;
    for (const KeptStatement* held : shelf_.messages())
        if (held->says.ends_ms() > early_ms)
            result.push_back(
                {&held->says, false, !is_allowed(held->says), is_for_here(held->says)});
    for (const auto& [place, held] : shelf_.all())
        if (held.is_withdrawal()) result.push_back({&held.says, true});
    return result;
}

KeptReceipt Kept::receipt_of(const crypto::NodeId& host) const {
    const KeptStatement* const receipt = shelf_.find(KeptStatement::place_of_receipt(host));
    return [receipt, host, is_here = host == core_.self_id](const KeptMessage& message) {
        return is_here || host == message.publisher ||
               (receipt != nullptr && receipt->covers(message));
    };
}

KeptUse Kept::use(Now now) const {
    const Shelf::Use own = shelf_.use_of(core_.self_id);
    return {.messages = shelf_.messages().size(),
            .bytes = shelf_.bytes(),
            .bytes_max = room(),
            .own_messages = own.messages,
            .own_bytes = own.bytes - own.withdrawn_bytes,
            .is_short_of_room = !refused_.empty() && short_of_room_until_ms_ > now.wall.ms};
}

}  // namespace hearsay::gossip
