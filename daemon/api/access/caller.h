#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "api/queues.h"
#include "crypto/ids.h"
#include "daemon/api/access/audit.h"
#include "daemon/api/access/console_links.h"
#include "daemon/api/access/rights.h"
#include "daemon/messaging/port/gate.h"

namespace hearsay::host {

// The rights and the audit trail that all connections share.
class LocalAccess {
public:
    // `api` is the configuration in force, and outlives this.
    LocalAccess(const config::Api& api, uid_t own_user, AccountNames names, AuditTrail audit);

    // By the configuration as it is now: a reload counts at once.
    const LocalRights& rights();
    // Looks all names up again: an account may have been created or deleted since.
    void renew();
    // An account that is created after its allow list, or whose directory server was not yet up,
    // must not be free until the next reload. So each new one has missing names looked up again.
    void meet(const Peer& peer);
    AuditTrail& audit() { return audit_; }
    ConsoleLinks& console_links() { return console_links_; }

private:
    static constexpr std::size_t kMetMax = 1024;  // beyond it, names are looked up once more

    const config::Api& api_;
    uid_t own_user_;
    AccountNames names_;
    config::Api rights_of_;  // what they were made from
    LocalRights rights_;
    std::set<std::tuple<uid_t, gid_t, std::vector<gid_t>>> met_;  // since renew()
    AuditTrail audit_;
    ConsoleLinks console_links_;
};

// The account behind one connection: what it may do, and the record of what it does.
class Caller {
public:
    // Orders and hosts that are remembered as logged; beyond it some are logged again.
    static constexpr std::size_t kLoggedMax = 4096;

    Caller(LocalAccess& access, Peer peer) : access_(access), peer_(std::move(peer)) {
        access_.meet(peer_);
        error_reader = peer_;
    }

    std::string program_name;  // see `client.name`
    // The account whose rights decide which errors of workers it sees: see `console.view`.
    std::optional<Peer> error_reader;

    const Peer& peer() const { return peer_; }
    // "ann", or "1000" while that is not known.
    std::string user() const { return access_.audit().name_of(peer_.uid); }

    bool may(ApiRight right, std::string_view topic = {}) const {
        return !access_.rights().denial(peer_, right, topic);
    }
    bool is_restricted() const { return !may(ApiRight::crowd); }
    LocalAccessVerdict access_to(ApiRight right, std::string_view topic, bool is_sealed) const {
        return local_access([this](ApiRight one, std::string_view on) { return may(one, on); },
                            right, topic, is_sealed);
    }
    // Patterns of the topics within this one that tables reserve for other users.
    std::vector<std::string> hidden_within(ApiRight right, std::string_view pattern) const {
        return access_.rights().hidden_within(peer_, right, pattern);
    }
    // Whether it may see the errors of all jobs on a topic or pattern. An error may quote its job,
    // so it is for those who may read the job.
    bool may_see_errors(std::string_view pattern) const;
    // Removes the errors of each queue that has a topic whose errors it may not see.
    void hide_errors(std::vector<api::Queue>& queues) const;
    LocalAccess& access() const { return access_; }
    bool is_service(std::string_view topic) const {
        return access_.rights().is_service(peer_, topic);
    }
    // nullopt: it may. Else the attempt is logged, and this is the sentence for the reply.
    std::optional<std::string> refuse(const ApiRequest& request, ApiRight right,
                                      std::string_view topic = {}) const;
    // A sentence for each part of these patterns that it is not going to get, because it is
    // reserved for others.
    std::vector<std::string> warn_of_missed(ApiRight right,
                                            const std::vector<std::string>& patterns) const;

    void record(const AuditEntry& entry) const { access_.audit().record(peer_, entry); }
    void record_refusal(const AuditEntry& entry) const {
        access_.audit().record_refusal(peer_, entry);
    }
    bool is_user_or_root(const std::string& name) const {
        return access_.rights().is_service(peer_, "") || user() == name;
    }
    // A record() that works also when the connection has gone.
    std::function<void(const AuditEntry&)> recorder() const {
        return [&audit = access_.audit(), peer = peer_](const AuditEntry& entry) {
            audit.record(peer, entry);
        };
    }
    // Of a run or a share. A run repeats its order until it has ended, so an order that has been
    // sent is logged only with the words of `to` that are new for it.
    void record_order(AuditEntry entry, ByteView order, std::vector<std::string> to,
                      bool is_repeated);

private:
    LocalAccess& access_;
    Peer peer_;
    std::set<crypto::Hash> logged_;
};

}  // namespace hearsay::host
