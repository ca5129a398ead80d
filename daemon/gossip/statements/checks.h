#pragma once

#include <map>

#include "daemon/gossip/core/verify_desk.h"

namespace hearsay::gossip {

// Statements whose signature is being checked: each once, though every neighbour brings what is
// new. What finds no room is not lost: the next Comparison says that it is missing.
template <typename Name, typename Statement>
class Checks {
public:
    struct Checked {
        Name name;
        Statement statement;
        LinkMask known_by = 0;
    };

    Checks(VerifyDesk& desk, VerifyDesk::Purpose purpose, std::size_t count_max)
        : desk_(desk), purpose_(purpose), count_max_(count_max) {}

    // True: it is being checked already, and those neighbours are noted to have it.
    bool join(const Name& name, LinkMask known_by) {
        const auto key = keys_.find(name);
        if (key != keys_.end()) open_.at(key->second).known_by |= known_by;
        return key != keys_.end();
    }
    // Precondition: join() has said false. NOLINTNEXTLINE(*-value-param): the bytes are moved.
    void ask(Checked checked, const crypto::NodeId& signer, Bytes signed_bytes, Instant now) {
        if (is_full() || !desk_.ask(purpose_, ++last_key_, signer, std::move(signed_bytes),
                                    checked.statement.signature, now))
            return;
        keys_.emplace(checked.name, last_key_);
        open_.emplace(last_key_, std::move(checked));
    }
    // What a verdict is about; nullopt: it was asked before clear().
    std::optional<Checked> take(std::uint64_t key) {
        auto taken = open_.extract(key);
        if (taken.empty()) return std::nullopt;
        keys_.erase(taken.mapped().name);
        return std::move(taken.mapped());
    }
    void clear() {
        open_.clear();
        keys_.clear();
    }
    std::size_t size() const { return open_.size(); }
    bool is_full() const { return open_.size() >= count_max_; }

private:
    VerifyDesk& desk_;
    VerifyDesk::Purpose purpose_;
    std::size_t count_max_;
    std::map<std::uint64_t, Checked> open_;
    std::map<Name, std::uint64_t> keys_;
    std::uint64_t last_key_ = 0;
};

}  // namespace hearsay::gossip
