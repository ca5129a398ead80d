#include "daemon/messaging/groups/local_member.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {

bool knows_host(const NodePort& node, const Rosters& rosters, const crypto::NodeId& host) {
    return rosters.member(host) != nullptr ||
           std::ranges::any_of(node.remembered_hosts(),
                               [&](const RememberedHost& one) { return one.member.id == host; });
}

LocalMember::LocalMember(NodePort& node, GroupName name, JobBudget& budget, std::uint64_t left)
    : node_(node),
      name_(std::move(name)),
      left_(left),
      group_([this](const auto& to, ByteView update) { return send(to, update); }, budget,
             name_.is_queue) {}

bool LocalMember::follow(const Rosters& rosters, Others others, Now now) {
    epoch_ = rosters.snapshot.epoch;
    self_ = member_id(rosters.snapshot.self, epoch_, left_);
    members_ = rosters.of(name_).members;
    const bool is_listed = std::ranges::count(members_, self_, &GroupMember::id) > 0;
    if (!is_listed) {
        // This host has no network or no role, or somebody has unset its value.
        members_.clear();
        listed_since_.reset();
        active_at_.reset();
    } else if (!is_active_) {
        listed_since_ = listed_since_.value_or(now.monotonic);
        const bool has_company = std::ranges::count_if(members_, &GroupMember::is_alive) > 1;
        if (has_company || others == Others::none)
            active_at_ = now.monotonic;
        else if (others == Others::known)
            active_at_ = *listed_since_ + kSettleTime;
        else
            active_at_.reset();
    }
    group_.set_members(self_, is_active_ ? members_ : std::vector<GroupMember>(), now);
    const auto is_known = [&](const crypto::NodeId& host) {
        return knows_host(node_, rosters, host);
    };
    // The jobs of a queue group would expire during the wait.
    if (is_listed && name_.is_queue)
        group_.cut_off().follow(rosters.snapshot, members_, is_known, now);
    return is_listed;
}

void LocalMember::count_held(std::vector<api::GroupHost>& hosts) const {
    for (api::GroupHost& host : hosts) {
        host.held = 0;
        for (const GroupMember& member : members_)
            if (crypto::to_text(member.host) == host.id)
                host.held = group_.jobs().held_by(member.id);
    }
}

void LocalMember::activate(Now now) {
    active_at_.reset();
    is_active_ = true;
    group_.set_members(self_, members_, now);
}

void LocalMember::handle_update(const gossip::Delivery& update, Now now) {
    // Nothing tells any more who was in the group then, and without it finished jobs would repeat.
    const bool is_old_farewell =
        std::chrono::milliseconds(now.wall.ms - std::min(update.created, now.wall).ms) >=
        kValueOutlastsMin;
    if (is_old_farewell || node_.has_used_key(update.publisher, key_))
        return group_.handle_update(update.payload, now, update.created);
    const bool is_farewell = update.letter == nullptr || update.letter->to.empty();
    if (is_farewell) patient_until_ = patient_until_.value_or(now.monotonic + kFarewellPatience);
    early_.push_back(
        {update.publisher, Bytes(update.payload.begin(), update.payload.end()), is_farewell});
    early_bytes_ += update.payload.size();
    for (; early_.size() > kEarlyMax || early_bytes_ > kEarlyBytesMax; early_.pop_front())
        early_bytes_ -= early_.front().bytes.size();
}

void LocalMember::handle_event(const gossip::Event& event, Now now) {
    if (event.kind == gossip::EventKind::value_changed && event.name == key_)
        handle_value_of(event.member, now);
    // Updates are requests, and a farewell is a message.
    if (event.kind == gossip::EventKind::requests_missed ||
        event.kind == gossip::EventKind::messages_missed)
        group_.note_loss(event.member);
}

std::optional<Instant> LocalMember::awaits_farewell(Instant now) const {
    const bool awaits =
        patient_until_ > now && std::ranges::any_of(early_, &EarlyUpdate::is_farewell);
    return awaits ? patient_until_ : std::nullopt;
}

// That host has set or unset its value for this group, so its early updates count.
void LocalMember::handle_value_of(const crypto::NodeId& host, Now now) {
    for (EarlyUpdate& update : std::exchange(early_, {})) {
        if (update.publisher != host) {
            early_.push_back(std::move(update));
            continue;
        }
        early_bytes_ -= update.bytes.size();
        group_.handle_update(update.bytes, now);
    }
}

bool LocalMember::send(const std::vector<crypto::NodeId>& to, ByteView update) {
    gossip::PublishOptions options{to.empty() ? kFarewellLifetime : kUpdateLifetime};
    if (!to.empty()) {
        // A question is not kept for readers of the store, to whom it would be a gap once it has
        // expired.
        gossip::Letter& letter = options.letter.emplace();
        letter.kind = gossip::Letter::Kind::question;
        letter.to = {crypto::to_text(to.front())};
        for (std::size_t i = 1; i < to.size() && i <= gossip::Letter::kMoreHostsMax; ++i)
            letter.more_hosts.push_back(gossip::first_bytes_of(to[i]));
        std::ranges::sort(letter.more_hosts);
        // A letter with patience waits for its direct links, where another would be flooded. That
        // is also worth it for the markers of a mesh in a large network, which go to new hosts.
        const GroupView& view = group_.view();
        if (view.is_star() ? to.size() == 1
                           : !has_left_ && !view.is_agreed() &&
                                 node_.snapshot().members.size() > GroupView::kMeshMax)
            letter.patience_ms = static_cast<std::uint32_t>(whole_ms(kUpdateLifetime));
        options.recipients = to;
    } else if (is_stopping_ && node_.snapshot().links.empty()) {
        return true;  // there is nobody to keep it
    }
    gossip::PublishTicket ticket = 0;
    return !node_.publish(key_, update, options, ticket);
}

void LocalMember::leave(bool is_stopping, Now now) {
    is_stopping_ = is_stopping;
    if (!std::exchange(has_left_, true)) group_.leave(now);
}

}  // namespace hearsay::host
