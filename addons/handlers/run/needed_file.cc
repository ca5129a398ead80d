#include "addons/handlers/run/needed_file.h"

#include <algorithm>
#include <cctype>
#include <optional>

#include "config/text/timestamp.h"

namespace hearsay::handlers {
namespace {

using api::FileOffer;
using FileState = FileStatus::State;

// The needed offer itself or, for a sealed one, another that has replaced it. Null: neither is
// known.
const FileOffer* find_trace_of(const std::string& id, const HostFiles& host) {
    const FileOffer* found = nullptr;
    const auto note = [&](const FileOffer& offer, const std::string& origin) {
        if (offer.id == id || origin == id ||
            (found == nullptr && offer.is_sealed && std::ranges::count(offer.earlier, id) > 0))
            found = &offer;
    };
    for (const FileOffer& offer : host.offers) note(offer, "");
    for (const FileRecord& record : host.records) note(record.offer, record.origin);
    return found;
}

// The newest of a name that hearsay-files has finished. Null: there is none.
const FileRecord* last_finished(const std::string& name, const HostFiles& host) {
    const FileRecord* last = nullptr;
    for (const FileRecord& record : host.records)
        if (record.offer.name == name &&
            (record.state == FileRecord::State::landed ||
             record.state == FileRecord::State::removed) &&
            (last == nullptr || record.offer.is_newer_than(last->offer)))
            last = &record;
    return last;
}

// What may still take the place of `last`, newest first.
std::vector<FileOffer> pending_offers(const std::string& name, const FileRecord* last,
                                      const HostFiles& host) {
    std::vector<FileOffer> pending = host.offers;
    for (const FileRecord& record : host.records)
        if (record.state == FileRecord::State::coming) pending.push_back(record.offer);
    std::erase_if(pending, [&](const FileOffer& offer) {
        return offer.name != name || offer.is_only_for_others ||
               (last != nullptr && !offer.is_newer_than(last->offer));
    });
    std::ranges::sort(pending, &FileOffer::is_newer_than);
    return pending;
}

std::uint64_t ms_of(const std::string& time) { return config::parse_timestamp(time).value_or(0); }

bool is_needed_version(const NeededFile& need, const FileRecord& version) {
    const FileOffer& offer = version.offer;
    const auto place = std::ranges::find(offer.earlier, need.file.id);
    // Another sender may have replaced the share before the order was made.
    const bool was_current = !need.is_stated && ms_of(offer.created) <= need.ordered_ms &&
                             ms_of(offer.created) >= ms_of(need.file.created);
    return offer.id == need.file.id || version.origin == need.file.id ||
           (!need.file.hash.empty() && offer.hash == need.file.hash) ||
           (place != offer.earlier.end() && place - offer.earlier.begin() < offer.same_earlier) ||
           was_current;
}

// A stored order may list a file without its hash, and nothing may tell any more whether the
// replacement of its offer has other content. The order then takes the replacement, unless that
// would apply one version twice: a later order was queued for it, and its content is new here.
bool takes_replacement(const NeededFile& need, const FileOffer& replacement, const FileRecord* last,
                       const HostFiles& host) {
    const bool is_known_to_differ =
        !need.file.hash.empty() ||
        (replacement.counts_same && replacement.same_earlier < std::ssize(replacement.earlier));
    if (need.is_stated || is_known_to_differ ||
        ms_of(replacement.created) < ms_of(need.file.created))
        return false;
    const bool had_content =
        last != nullptr && last->offer.hash == replacement.hash &&
        ms_of(last->origin.empty() ? last->offer.created : last->origin_created) <
            ms_of(need.file.created);
    return had_content || !host.has_order_without(need.file.id);
}

// Not as part of a longer word: "data" is in "data.tar", and not in "database" or "www-data".
bool contains_name(std::string_view text, std::string_view name) {
    const auto is_in_word = [&](std::size_t at) {
        return at < text.size() && std::isalnum(static_cast<unsigned char>(text[at])) != 0;
    };
    const auto begins_word = [&](std::size_t at) {
        if (at > 0 && (text[at - 1] == '-' || text[at - 1] == '_')) --at;
        return at == 0 || !is_in_word(at - 1);
    };
    for (std::size_t at = text.find(name); at != text.npos; at = text.find(name, at + 1))
        if (begins_word(at) && !is_in_word(at + name.size())) return true;
    return false;
}

// The input counts because it may be the script of a shell.
bool names_file(const api::RunOrder& order, std::string_view name) {
    const auto names_it = [&](std::string_view text) { return contains_name(text, name); };
    return std::ranges::any_of(order.words, names_it) || names_it(order.script) ||
           names_it(order.input) || names_it(order.directory) ||
           std::ranges::any_of(order.environment,
                               [&](const auto& variable) { return names_it(variable.second); });
}

FileStatus failure_of(const NeededFile& need, std::string why, bool is_offered = false) {
    if (need.is_stated) return {FileState::missing, std::move(why)};
    why += "; if the command does not use it, add --needs-nothing or --needs";
    return {FileState::missing, why + (is_offered ? ", or: hearsay withdraw " + need.file.id : "")};
}

std::string ended_text(const NeededFile& need) {
    const std::string& name = need.file.name.empty() ? need.file.id : need.file.name;
    return need.is_offered_here
               ? "the offer of " + name + " has expired or was withdrawn"
               : name + " is not shared with this host, or it takes no files from the sender";
}

// Of a sealed file whose name this service does not know. Any other file may be a version of it.
FileStatus check_nameless(const NeededFile& need, const HostFiles& host,
                          const std::vector<NeededFile>& all) {
    const auto offer = std::ranges::find(host.offers, need.file.id, &FileOffer::id);
    const bool is_offered = offer != host.offers.end();
    FileStatus status =
        is_offered ? host.status_of(*offer) : FileStatus{FileState::missing, ended_text(need)};
    if (status.state != FileState::missing) return status;
    const auto is_other = [&](const FileOffer& other) {
        return !other.is_removal && std::ranges::none_of(all, [&](const NeededFile& listed) {
            return listed.file.id == other.id;
        });
    };
    const bool may_have_version =
        std::ranges::any_of(host.offers,
                            [&](const FileOffer& it) { return it.is_sealed && is_other(it); }) ||
        std::ranges::any_of(host.records, [&](const FileRecord& record) {
            return record.state == FileRecord::State::landed && is_other(record.offer);
        });
    return need.is_stated || may_have_version ? failure_of(need, status.why, is_offered)
                                              : FileStatus{};
}

}  // namespace

std::string title_of(const FileOffer& offer) {
    if (offer.is_sealed || offer.name.empty()) return "sealed share " + offer.id;
    return (offer.is_removal ? "removal of " : "share ") + offer.name;
}

FileStatus NeededFile::check(const HostFiles& host, const std::vector<NeededFile>& all) const {
    const FileOffer* const trace = find_trace_of(file.id, host);
    if (trace != nullptr && trace->is_only_for_others && !is_stated) return {};
    const std::string name = file.name.empty() && trace != nullptr ? trace->name : file.name;
    if (name.empty()) return check_nameless(*this, host, all);
    const bool is_traced = trace != nullptr && trace->id == file.id;
    NeededFile need = *this;
    if (file.hash.empty() && is_traced) need.file.hash = trace->hash;

    const FileRecord* const last = last_finished(name, host);
    std::optional<FileRecord> here = last == nullptr ? std::nullopt : std::optional(*last);
    const auto is_here = [&] {
        return here && here->state == FileRecord::State::landed && is_needed_version(need, *here);
    };
    std::string obstacle;  // why the needed version cannot come, if its offer stands
    for (const FileOffer& offer : pending_offers(name, last, host)) {
        if (is_here() && offer.hash == here->offer.hash) break;
        FileStatus status = host.status_of(offer);
        if (status.state == FileState::missing) {
            if (is_needed_version(need, {offer})) obstacle = std::move(status.why);
            continue;  // an older one can still come
        }
        if (status.state != FileState::arrived) return status;
        here = {offer, offer.is_removal ? FileRecord::State::removed : FileRecord::State::landed};
        break;
    }

    if (is_here()) return {FileState::arrived, "", here->offer.id};
    const bool is_removed = here && here->state == FileRecord::State::removed;
    const bool has_version = here ? !is_removed : host.is_there(name);
    const bool is_superseded =
        obstacle.empty() && here && ms_of(here->offer.created) >= ms_of(file.created);
    if (!is_stated && is_traced && trace->is_removal) return {};
    if (!is_stated && !has_version) {
        // A file that somebody has removed since is not missing.
        if (is_superseded || order == nullptr || !names_file(*order, name)) return {};
        return failure_of(need, (obstacle.empty() ? ended_text(need) : obstacle) +
                                    ", and the command names that file");
    }
    if (here && has_version && obstacle.empty() && takes_replacement(need, here->offer, last, host))
        return {};
    const std::string title = title_of({file.id, "", file.name});
    if (is_superseded)
        return failure_of(need, "the " + title +
                                    (is_removed ? " has been removed on this host"
                                                : " has been replaced by another version"));
    return failure_of(need,
                      (obstacle.empty() ? ended_text(need) : obstacle) +
                          (has_version ? ", and this host has another version" : ""),
                      !obstacle.empty());
}

}  // namespace hearsay::handlers
