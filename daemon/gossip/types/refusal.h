#pragma once

#include <string>
#include <string_view>

namespace hearsay::gossip {

// Why a command is not carried out. It goes unchanged from the part that refuses to who asked.
struct Refusal {
    std::string_view code;      // for programs: docs/reference/API.md lists them
    std::string_view sentence;  // for people: the cause, and what to do

    // The sentence with `sudo` in place of each "{sudo}": the core does not know how it is
    // installed.
    std::string text(std::string_view sudo) const {
        constexpr std::string_view kSlot = "{sudo}";
        std::string result(sentence);
        for (std::size_t at = 0; (at = result.find(kSlot, at)) != std::string::npos;)
            result.replace(at, kSlot.size(), sudo);
        return result;
    }
    bool operator==(const Refusal&) const = default;
};

namespace refusals {

// ---- messages
inline constexpr Refusal kPayloadTooLarge{"payload_too_large",
                                          "the payload is larger than 1048576 bytes (1 MiB)"};
inline constexpr Refusal kBadTopic{
    "bad_topic", "a topic has 1 to 255 bytes of UTF-8 without control characters"};
inline constexpr Refusal kBadLifetime{"bad_lifetime", "a lifetime is from 1 second to 30 days"};
inline constexpr Refusal kBusy{"busy",
                               "the send queue is full: messages are published faster than the "
                               "network accepts them; try again"};
inline constexpr Refusal kClockSkewed{"clock_skewed",
                                      "this host's clock is too far from its neighbours': they "
                                      "would refuse the message; see `hearsay status`"};
inline constexpr Refusal kLeaving{"leaving", "the daemon is stopping"};
inline constexpr Refusal kNotIn{"not_in",
                                "this host is not admitted to the network, so no host would accept "
                                "the message: see `hearsay status`"};
inline constexpr Refusal kNoRole{
    "no_role", "an ACL restricts this topic to other roles: see `hearsay network rules`"};

// ---- kept messages
inline constexpr Refusal kKeptLetterTooLarge{
    "bad_headers", "the headers of a durable message do not fit beside so many recipients"};
inline constexpr Refusal kKeptTooLarge{
    "payload_too_large",
    "a durable message (lifetime over an hour) has at most 65536 bytes (64 KiB) with its headers: "
    "give it a shorter lifetime, or use `hearsay share`"};
inline constexpr Refusal kKeptShareFull{
    "kept_share_full",
    "this host has reached its quota of durable messages, 1024 or 8 MiB: give a lifetime of an "
    "hour or less, or see `hearsay kept` and `hearsay withdraw`"};
inline constexpr Refusal kKeptFull{"kept_full",
                                   "the storage for durable messages is full: give a lifetime of "
                                   "an hour or less, or see `hearsay kept` and `hearsay withdraw`"};
inline constexpr Refusal kNoSuchKept{
    "no_such_message",
    "no durable message has that id prefix (6 characters or more); see `hearsay kept`"};
inline constexpr Refusal kSeveralKept{
    "no_such_message",
    "several durable messages match: give more of the id, as `hearsay kept --json` shows it"};
inline constexpr Refusal kNotYours{"not_yours",
                                   "another host published that message: withdraw it there, or "
                                   "with sudo on a host with the admin key"};

// ---- sealed messages
inline constexpr Refusal kSealedTooLarge{
    "payload_too_large",
    "a sealed message has at most 1048576 bytes (1 MiB), of which sealing takes 49, and 88 for "
    "each recipient"};
inline constexpr Refusal kSealedKeptTooLarge{
    "payload_too_large",
    "a sealed durable message (lifetime over an hour) has at most 65536 bytes (64 KiB), of which "
    "sealing takes 49, and 88 for each recipient: give it a shorter lifetime or fewer recipients"};
inline constexpr Refusal kBadRecipientCount{"bad_recipient",
                                            "a sealed message has 1 to 700 recipients"};
inline constexpr Refusal kBadRecipientKey{
    "bad_recipient",
    "a recipient's key is not a valid public key, so nothing was sent: see `hearsay members`"};
inline constexpr Refusal kRecipientsAlike{
    "bad_recipient",
    "the keys of more than 8 recipients begin with the same 8 bytes: send to them separately"};
inline constexpr Refusal kNotSealed{"bad_request",
                                    "the message should be sealed but is not, so it was not sent"};

// ---- values
inline constexpr Refusal kBadKey{"bad_topic",
                                 "a key has 1 to 255 bytes of UTF-8 without control characters"};
inline constexpr Refusal kBadValue{"bad_value", "a value is UTF-8 text; write bytes as base64"};
inline constexpr Refusal kBadValueLifetime{"bad_lifetime",
                                           "a value's lifetime is at least 1 second"};
inline constexpr Refusal kValueTooLarge{"bad_value",
                                        "key and value exceed 900 bytes together: publish large "
                                        "data as a message, or store a reference to it"};
inline constexpr Refusal kTooManyValues{
    "too_many_values", "this host has set 256 keys already, or set and unset 1,024 within an hour"};
inline constexpr Refusal kNotSet{"no_such_value",
                                 "this host has not set that key, and only the host that set it "
                                 "can unset it: see `hearsay get`"};
inline constexpr Refusal kClockSkewedForValue{"clock_skewed",
                                              "this host's clock is too far from its neighbours': "
                                              "they would refuse the change; see `hearsay status`"};
inline constexpr Refusal kClockSkewedForReading{"clock_skewed",
                                                "this host's clock is too far from its neighbours' "
                                                "to know what they have set; see `hearsay status`"};
inline constexpr Refusal kNoRoleForKey{
    "no_role", "an ACL restricts this key to other roles: see `hearsay network rules`"};

// ---- networks, addresses, tags
inline constexpr Refusal kNoNetwork{"no_network",
                                    "this host is in no network yet: run `{sudo}hearsay network "
                                    "create NAME` or `{sudo}hearsay network join`"};
inline constexpr Refusal kAlreadyInNetwork{
    "already_in_network",
    "this host is in another network: leave it first with `{sudo}hearsay network leave`"};
inline constexpr Refusal kBadToken{"bad_token",
                                   "the token is invalid or incomplete: copy the whole line that "
                                   "`{sudo}hearsay network token` prints"};
inline constexpr Refusal kBadName{"bad_name",
                                  "a network's name has 1 to 32 of the characters a-z, 0-9 and -"};
inline constexpr Refusal kCannotWriteState{
    "cannot_write_state",
    "the daemon cannot write its state files, nothing was changed: see its log"};
inline constexpr Refusal kNotLinked{"not_linked", "no neighbour has that identity"};
inline constexpr Refusal kTooManySecrets{
    "too_many_secrets", "a network has at most 3 secrets: finish the current rotation first"};
inline constexpr Refusal kNoSecondSecret{
    "no_second_secret",
    "the network has only one secret: add one with `{sudo}hearsay network rotate add`"};
inline constexpr Refusal kNetworkIsOpen{
    "network_is_open",
    "the secret of an open network is derived from its name, so it cannot be changed"};
inline constexpr Refusal kBadAddress{"bad_address", "that is not an address or a host name"};
inline constexpr Refusal kNoScope{"bad_address",
                                  "a link-local address needs its interface: fe80::1%eth0"};
inline constexpr Refusal kOwnAddress{"bad_address", "that is this host itself"};
inline constexpr Refusal kLeavingNetwork{"leaving", "the daemon is leaving the network"};
inline constexpr Refusal kTagsTooLarge{
    "bad_tag",
    "a host's tags take at most 600 bytes in all, including 2 for each tag: give shorter values"};

// ---- who belongs
inline constexpr Refusal kNoKeeper{
    "no_keeper",
    "this network has no admin key yet: run `{sudo}hearsay network keeper create` on one host, and "
    "the command that it prints on the others"};
inline constexpr Refusal kNotKeeper{
    "not_keeper", "this host does not have the admin key: run this on a host that has it"};
inline constexpr Refusal kHasKeeper{
    "has_keeper", "this network already has an admin key: see `{sudo}hearsay network keeper`"};
inline constexpr Refusal kOtherKeeper{
    "other_keeper",
    "that is not the admin key of this network: see `{sudo}hearsay network keeper`"};
inline constexpr Refusal kBadKeeperKey{"bad_keeper_key",
                                       "the admin key is invalid or incomplete: copy the whole "
                                       "line that `{sudo}hearsay network keeper export` prints"};
inline constexpr Refusal kOwnBan{
    "own_ban",
    "this host has the admin key: once it is banned, only another host with that key can unban it. "
    "To ban it anyway: `{sudo}hearsay network ban HOST --yes`"};
inline constexpr Refusal kTooManyHosts{"too_many_hosts",
                                       "a network has at most 4096 admitted hosts: ban some first"};
inline constexpr Refusal kNoSuchInvitation{
    "bad_name", "no invitation with this name is valid; `hearsay network rules` lists them"};
inline constexpr Refusal kInvitationTooOld{
    "bad_request",
    "hosts remember only the last 1024 invitations, so another would end the oldest one that is "
    "valid: replace or revoke that first. `hearsay network rules` lists them"};
inline constexpr Refusal kTooManyRoles{"bad_role",
                                       "a host, a topic or an invitation has at most 8 roles"};
inline constexpr Refusal kBadRole{"bad_role",
                                  "a role has 1 to 32 of the characters a-z, 0-9 and -"};
inline constexpr Refusal kTooManyRules{"too_many_rules",
                                       "a network has at most 256 topic ACLs: remove one first "
                                       "with `{sudo}hearsay network allow TOPIC --everyone`"};
inline constexpr Refusal kListFull{"too_many_hosts",
                                   "the list of hosts that were ever admitted, banned or given a "
                                   "role is full, so nothing was changed: create a new network"};
inline constexpr Refusal kJoinToRecover{
    "no_network",
    "this host is in no network yet: run `{sudo}hearsay network join` first, with the token that "
    "`{sudo}hearsay network token` prints on any member"};
inline constexpr Refusal kBadRecoveryLine{"bad_keeper_key",
                                          "the recovery key is invalid or incomplete: it begins "
                                          "with hearsay-keeper1- and has 74 characters"};
inline constexpr Refusal kRotateByHand{
    "no_keeper",
    "this network has no admin key, so rotate its secret manually: `{sudo}hearsay network rotate "
    "add`, then promote, then finish, giving each token to all hosts before the next step"};
inline constexpr Refusal kNoOffer{"no_offer",
                                  "no rotation is in progress, or the admitted hosts have changed "
                                  "since it began: run `{sudo}hearsay network rotate` again"};
inline constexpr Refusal kStillThere{"still_there",
                                     "only a host that has left or failed can be forgotten: "
                                     "revoke a live one with `{sudo}hearsay network ban`"};

}  // namespace refusals
}  // namespace hearsay::gossip
