#pragma once

#include "addons/files/store/catalog.h"
#include "addons/files/store/inspector.h"
#include "addons/files/store/names.h"
#include "addons/files/store/space.h"

namespace hearsay::files {

// files.folder: which offers are taken, which is the newest of a name, and when each ends. Any
// thread may call it.
class Store {
public:
    struct Terms {
        std::string own_key;
        std::uint64_t room = 0;
        std::function<bool(const Offer&)> is_offered;      // not withdrawn, not over
        std::function<std::string(const Offer&)> refusal;  // of its publisher; empty: none
        // Of one with a refusal: it may turn out to be allowed, so what has come is kept.
        std::function<bool(const Offer&)> is_undecided{};
        ReaderGroup readers{};
        // Of one that is not offered: it was not withdrawn, so a transfer under way may finish.
        std::function<bool(const Offer&)> has_expired{};
    };
    struct Wanted {
        std::string id;
        std::string publisher;
        std::shared_ptr<Pieces> pieces;
        std::optional<Audience> audience;  // of a sealed one
    };
    using Filter = OfferFilter;

    Store(std::string folder, std::uint64_t room);

    void hear(const Offer& offer);
    // Takes and drops what has to be. Returns what is to be fetched.
    std::vector<Wanted> settle(const Terms& terms);
    // Unless `terms` no longer allow it. Precondition: its pieces are whole and flushed.
    void land(const Wanted& wanted, const Terms& terms);
    void set_problem(const std::string& id, const std::string& problem);
    // Calls `tell` with the number of each that has landed, until it has returned a message's id.
    void tell_landed(const std::function<std::string(const std::string&)>& tell);
    Inspector& inspector() { return inspector_; }
    WorkFolder& work_folder() { return work_; }

    // By its root, or the transfer id of a sealed share. Null: nothing is here of it that `host`
    // may have.
    std::shared_ptr<Pieces> pieces_of(const Hash& id, const std::string& host = {}) const;
    // In these three an offer that `is_visible` rejects is as if it were not here.
    Json list(const Filter& is_visible) const;
    // Null: not heard of.
    Json shown(const std::string& id, const Filter& is_visible) const;
    // Whether that offer, or a newer one of its name, has been carried out: as arrival_of(), or
    // "unheard". `name` and `created_ms` are for one that `is_offered` no more.
    Json arrival(const std::string& id, const std::string& name, std::uint64_t created_ms,
                 bool is_offered) const;
    // For a command that needs the files of these offers: no other version lands until the result
    // is destroyed. It is null if one of them is not intact under its name, and `refusal` is then
    // as arrival_of().
    std::shared_ptr<const void> lock_files(const std::vector<std::string>& ids, Json& refusal);
    // The newest that was taken.
    std::optional<Offer> offer_for(const std::string& name, const Filter& is_visible) const;
    // The message ids of this host's offers that still stand.
    std::vector<std::string> own_offers(const Filter& is_wanted) const;
    // Whether the last that was taken for that name is a sealed share.
    bool is_sealed(const std::string& name) const;
    // The hosts that may have a sealed file of that name. Empty: the name is no secret.
    std::set<std::string> sealed_hosts(const std::string& name) const;
    std::optional<gid_t> reader_group() const;
    std::vector<HealthProblem> problems() const;

    // Gives `offer` a draft, which becomes the copy when the offer is heard.
    Places begin_draft(Offer& offer);
    void reserve(const std::string& draft, std::uint64_t room, std::uint64_t written = 0);
    // `offer` has its shape now. Throws Trouble if it does not fit after all.
    void finish_draft(const Offer& offer);
    void end_draft(const std::string& draft, Clock::duration after);

private:
    void follow_offer(Share& share, const Terms& terms);
    void hold_if_needed(Share& share);
    bool is_locked_out(const Share& share) const;
    bool is_spent(const Share& share) const;
    bool check_permission(Share& share, const Terms& terms);
    void look_after(Share& share, const Terms& terms);
    void repair(Share& share);
    void take(Share& share);
    void take_removal(Share& removal);

    const std::string folder_;
    WorkFolder work_;

    mutable std::mutex mutex_;
    Shares shares_;
    Space space_;
    ReplacedOffers replaced_;
    ReplacedOffers dropped_;  // the same of all senders, only for arrival()
    Names names_;
    Inspector inspector_;
    SealedNames sealed_names_;
    std::vector<std::weak_ptr<const std::set<std::string>>>
        locks_;  // names; one for each connection
};

}  // namespace hearsay::files
