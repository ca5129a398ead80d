#include "daemon/gossip/statements/membership/record_repair.h"

#include <set>

namespace hearsay::gossip {

RecordRepair::RecordRepair(Core& core, Links& links, ChunkStore& store, Records& records,
                           Membership& membership, AnswerBudget& answers)
    : core_(core),
      links_(links),
      store_(store),
      records_(records),
      membership_(membership),
      answers_(answers) {}

void RecordRepair::handle_link_up(Link& link, Instant now) {
    Peer& peer = peers_[link.slot()];
    peer = {};
    peer.lists.emplace(kListRate, kListRate);
    tell(link, now);
    peer.again_at = now + kHashesAgainAfter;
    again_at_ = std::min(again_at_, *peer.again_at);
    young_until_ = now + kYoungFor;
}

void RecordRepair::handle_have(Link& from, const wire::Have& have, Instant now) {
    if (!have.bucket_hashes.empty()) compare_hashes(from, have, now);
    if (!have.records.empty() || have.expanded != 0) compare_versions(from, have, now);
}

void RecordRepair::answer(Link& to, std::span<const crypto::NodeId> members, Instant now) {
    for (const crypto::NodeId& member : members) {
        const Record* const record = records_.find(member);
        if (!(record != nullptr ? offer(to, *record, now) : answers_.take(to, now))) return;
    }
}

void RecordRepair::handle_timeout(Instant now) {
    if (again_at_ <= now) {
        again_at_ = Instant::max();
        links_.for_each([&](Link& link) {
            Peer& peer = peers_[link.slot()];
            if (peer.again_at && *peer.again_at <= now) {
                peer.again_at.reset();
                tell(link, now);
            }
            again_at_ = earliest(again_at_, peer.again_at);
        });
    }
    if (next_at_ > now) return;
    const Duration interval = now < young_until_ ? kIntervalYoung : kInterval;
    next_at_ = now + core_.random.between(interval * 9 / 10, interval * 11 / 10);
    if (Link* link = links_.random(); link != nullptr) tell(*link, now);
}

void RecordRepair::tell(Link& link, Instant now) {
    peers_[link.slot()].told_at = now;
    wire::Have have;
    have.bucket_hashes = records_.bucket_hashes();
    link.queue_control(have);
}

void RecordRepair::compare_hashes(Link& from, const wire::Have& have, Instant now) {
    Peer& peer = peers_[from.slot()];
    if (!peer.lists || !peer.lists->take(1, now)) return core_.count(Counter::refused_want_rate);
    std::uint64_t unclear = 0;
    int apart = 0;  // of those, which are to be listed whole
    for (std::size_t i = 0; i < wire::kRecordBuckets; ++i) {
        const auto lacked = records_.lacked_by(have.bucket_hashes[i], i);
        if (!lacked) {
            unclear |= std::uint64_t{1} << i;
            apart += is_to_be_listed_whole(peer, i) ? 1 : 0;
            continue;
        }
        peer.holds_until[i] = std::max(peer.holds_until[i], lacked->holds_until);
        for (const Record* record : lacked->records) offer(from, *record, now);
    }
    if (unclear == 0) return;
    const bool is_torn = apart >= kTornApart;
    // It may be the neighbour that has more, and then knows by our hashes what to send.
    if (!is_torn && now - peer.told_at >= kHashesAnsweredAfter) return tell(from, now);
    if (is_torn && !peer.lists->take(kListsWhenTorn - 1, now))
        return core_.count(Counter::refused_want_rate);
    list(from, unclear, is_torn ? kListsWhenTorn * kListFrames : kListFrames);
    // As after joining: do not wait for the next turn.
    if (apart > kFarApart) next_at_ = std::min(next_at_, now + kIntervalYoung / 5);
}

// Else it is enough to list what has changed since the neighbour had all of it. A bucket that fits
// a frame is always listed whole: then the neighbour sees what we lack, too.
bool RecordRepair::is_to_be_listed_whole(const Peer& peer, std::size_t bucket) const {
    const Records& records = records_;
    return records.size_of(bucket) <= wire::kRecordsPerFrameMax || peer.holds_until[bucket] == 0 ||
           !records.remembers_after(peer.holds_until[bucket], bucket);
}

// In about `frames_max` frames, beginning where the last ones to that neighbour ended.
void RecordRepair::list(Link& to, std::uint64_t buckets, std::size_t frames_max) {
    Peer& peer = peers_[to.slot()];
    std::vector<wire::RecordVersion> records;
    std::uint64_t expanded = 0;
    std::size_t frames = 0;
    const auto send = [&] {
        wire::Have have;
        have.expanded = expanded;
        have.records = records;
        to.queue_control(have);
        records.clear();
        expanded = 0;
        ++frames;
    };
    const std::size_t start = peer.list_from;
    for (std::size_t i = 0; i < wire::kRecordBuckets; ++i) {
        const std::size_t bucket = (start + i) % wire::kRecordBuckets;
        if ((buckets >> bucket & 1) == 0) continue;
        const bool is_whole = is_to_be_listed_whole(peer, bucket);
        const auto listed = is_whole
                                ? records_.list(bucket)
                                : records_.changed_after(peer.holds_until[bucket], bucket);
        if (records.size() + listed.size() > wire::kRecordsPerFrameMax && !records.empty()) send();
        if (frames >= frames_max) return;
        for (const wire::RecordVersion& record : listed) {
            if (records.size() == wire::kRecordsPerFrameMax) send();
            records.push_back(record);
        }
        peer.list_from = (bucket + 1) % wire::kRecordBuckets;
        // A bucket too long for one frame is never `expanded`: both sides then only pull.
        if (is_whole && listed.size() <= wire::kRecordsPerFrameMax)
            expanded |= std::uint64_t{1} << bucket;
    }
    if (!records.empty() || expanded != 0) send();
}

void RecordRepair::compare_versions(Link& from, const wire::Have& have, Instant now) {
    std::vector<crypto::NodeId> wanted;
    std::set<crypto::NodeId> listed;
    for (const wire::RecordVersion& theirs : have.records) {
        listed.insert(theirs.member);
        const Record* mine = records_.find(theirs.member);
        if (mine == nullptr ||
            is_newer(theirs.epoch, theirs.version, mine->epoch(), mine->version())) {
            if (!membership_.has_expired(theirs)) wanted.push_back(theirs.member);
        } else if (is_newer(mine->epoch(), mine->version(), theirs.epoch, theirs.version)) {
            offer(from, *mine, now);
        }
    }
    if (!wanted.empty()) want(from, wanted);
    for (std::size_t bucket = 0; bucket < wire::kRecordBuckets; ++bucket) {
        if ((have.expanded >> bucket & 1) == 0) continue;
        for (const wire::RecordVersion& record : records_.list(bucket)) {
            if (listed.contains(record.member)) continue;
            if (!offer(from, *records_.find(record.member), now)) return;
        }
    }
}

void RecordRepair::handle_known_of_us(Link& from, std::uint64_t epoch, std::uint64_t version,
                                      Instant now) {
    if (is_newer(epoch, version, core_.epoch, membership_.own().version()))
        return want(from, {&core_.self_id, 1});
    // A neighbour that has missed what we say of ourselves hears it now: nobody else may have it.
    const Record* own = records_.find(core_.self_id);
    if (own != nullptr && is_newer(own->epoch(), own->version(), epoch, version))
        send_record(from, *own, now);
}

void RecordRepair::want(Link& from, std::span<const crypto::NodeId> members) {
    wire::Want frame;
    frame.records = members;
    from.queue_control(frame);
}

bool RecordRepair::offer(Link& to, const Record& record, Instant now) {
    const Member* const member = membership_.find(record.header.publisher);
    if (member == nullptr || member->id == to.id() || Membership::vouches_for(*member, now)) {
        if (!answers_.take(to, now)) return false;
        send_record(to, record, now);
    } else if (member->is_gone()) {
        send_past(to, record, *member, now);
    }
    return true;
}

// With a leave goes the presence before it, which has the name.
void RecordRepair::send_past(Link& to, const Record& record, const Member& member, Instant now) {
    const Duration age = now - member.signed_at;
    const bool has_presence = record.header.kind == wire::Kind::leave && member.spoken != nullptr &&
                              member.spoken->epoch() == record.epoch();
    if (age >= Membership::kReapAfter || !peers_[to.slot()].past.take(has_presence ? 2 : 1, now))
        return;
    if (has_presence)
        to.queue_extra(wire::Extra::past_record, encode_past_record(*member.spoken, age));
    to.queue_extra(wire::Extra::past_record, encode_past_record(record, age));
}

void RecordRepair::send_record(Link& to, const Record& record, Instant now) {
    StoredBatch* batch = store_.find(record.uid);
    if (batch == nullptr) {
        batch = &store_.add(record.header, record.uid, record.signature, record.root,
                                  now + kSendTime);
        store_.add_chunk(*batch, record.frame());
    }
    to.queue_chunk(*batch, 0);
}

}  // namespace hearsay::gossip
