#include "daemon/api/runs/history.h"

#include <algorithm>
#include <initializer_list>

#include "base/byte_io.h"

namespace hearsay::host {
namespace {

enum class RunRecordKind : std::uint8_t { head = 1, host = 2 };
constexpr std::uint16_t kNoExitCode = 0xffff;
// In memory, about. That of a run has its command and selection at their limits.
constexpr std::size_t kRunOverhead = 512 + 2 * RunHistory::kWordsSizeMax;
constexpr std::size_t kHostOverhead = 320;
// Charged for each word, so that empty ones fill the limit too.
constexpr std::size_t kWordOverhead = 8;

using State = api::RunState;

// The word is stored as the client gave it, also if this release does not know it.
bool is_one_of(std::string_view state, std::initializer_list<State> states) {
    return std::ranges::find(states, api::from_word<State>(state)) != states.end();
}

// None of these says that the command has ended on the host.
bool says_little(std::string_view state) {
    return state.empty() || is_one_of(state, {State::asked, State::waiting, State::running,
                                              State::later, State::off, State::silent, State::lost,
                                              State::skipped, State::refused, State::too_old});
}

// Between two characters of UTF-8.
std::string cut_text(std::string_view text, std::size_t size_max) {
    std::size_t size = std::min(text.size(), size_max);
    while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
    return std::string(text.substr(0, size));
}

std::vector<std::string> cut_words(const std::vector<std::string>& words) {
    std::vector<std::string> kept;
    std::size_t room = RunHistory::kWordsSizeMax;
    for (const std::string& word : words) {
        if (room <= kWordOverhead) break;
        kept.push_back(cut_text(word, room - kWordOverhead));
        room -= std::min(room, word.size() + kWordOverhead);
    }
    return kept;
}

std::size_t size_of_report(const RecordedHost& host) {
    return host.report.letter.size() + host.report.payload.size();
}

std::size_t cost_of_host(const RecordedHost& host) {
    return kHostOverhead + host.label.size() + host.known.why.size() + size_of_report(host);
}

std::size_t promised_count(const RecordedRun& run) {
    return static_cast<std::size_t>(
        std::ranges::count_if(run.hosts, [](const auto& one) { return one.second.is_promised; }));
}

std::uint8_t three_flags(bool first, bool second, bool third) {
    return static_cast<std::uint8_t>((first ? 1 : 0) | (second ? 2 : 0) | (third ? 4 : 0));
}

void read_three_flags(ByteReader& reader, bool& first, bool& second, bool& third) {
    const std::uint8_t flags = reader.u8();
    first = (flags & 1) != 0;
    second = (flags & 2) != 0;
    third = (flags & 4) != 0;
}

void write_sized(ByteWriter& writer, ByteView bytes) {
    writer.u32(static_cast<std::uint32_t>(bytes.size()));
    writer.bytes(bytes);
}

ByteView read_sized(ByteReader& reader) { return reader.bytes(reader.u32()); }

void write_words(ByteWriter& writer, const std::vector<std::string>& words) {
    writer.u16(static_cast<std::uint16_t>(words.size()));
    for (const std::string& word : words) write_sized(writer, bytes_of(word));
}

std::vector<std::string> read_words(ByteReader& reader) {
    std::vector<std::string> words;
    for (std::size_t left = reader.u16(); left > 0 && reader.ok(); --left)
        words.emplace_back(text_of(read_sized(reader)));
    return words;
}

Bytes head_record(const RecordedRun& run, std::size_t promised) {
    Bytes record;
    ByteWriter writer(record);
    writer.u8(static_cast<std::uint8_t>(RunRecordKind::head));
    write_sized(writer, bytes_of(run.id));
    write_sized(writer, bytes_of(run.user));
    writer.u64(run.created_ms);
    writer.u64(run.until_ms);
    writer.u8(three_flags(run.is_sealed, run.is_command_cut, run.is_closed));
    writer.u32(static_cast<std::uint32_t>(promised));
    write_words(writer, run.to);
    write_words(writer, run.command);
    if (run.conditions.is_set() || run.needs) {
        writer.u8(run.conditions.reboot ? 1 : 0);
        write_sized(writer, bytes_of(run.conditions.service));
        writer.u64(run.conditions.timeout_s);
    }
    if (run.needs) write_words(writer, *run.needs);
    return record;
}

// After the id. Returns how many hosts were promised.
std::size_t read_head_record(ByteReader& reader, RecordedRun& run) {
    run.user = text_of(read_sized(reader));
    run.created_ms = reader.u64();
    run.until_ms = reader.u64();
    read_three_flags(reader, run.is_sealed, run.is_command_cut, run.is_closed);
    const std::size_t promised = reader.u32();
    run.to = read_words(reader);
    run.command = read_words(reader);
    if (!reader.rest().empty())
        run.conditions = {reader.u8() != 0, std::string(text_of(read_sized(reader))), reader.u64()};
    if (!reader.rest().empty()) run.needs = read_words(reader);
    return promised;
}

Bytes host_record(const RecordedRun& run, const crypto::NodeId& key, const RecordedHost& host) {
    Bytes record;
    ByteWriter writer(record);
    writer.u8(static_cast<std::uint8_t>(RunRecordKind::host));
    write_sized(writer, bytes_of(run.id));
    writer.bytes(key.view());
    const HostState& known = host.known;
    for (const std::string* const text : {&host.label, &known.state, &known.cause, &known.why})
        write_sized(writer, bytes_of(*text));
    writer.u16(known.exit_code ? *known.exit_code : kNoExitCode);
    writer.u64(known.at_ms);
    writer.u8(three_flags(host.is_promised, host.is_direct, host.has_reported));
    write_sized(writer, host.report.letter);
    write_sized(writer, host.report.payload);
    return record;
}

// After the key.
RecordedHost read_host_record(ByteReader& reader) {
    RecordedHost host;
    HostState& known = host.known;
    for (std::string* const text : {&host.label, &known.state, &known.cause, &known.why})
        *text = text_of(read_sized(reader));
    if (const std::uint16_t code = reader.u16(); code != kNoExitCode)
        known.exit_code = static_cast<std::uint8_t>(code);
    known.at_ms = reader.u64();
    read_three_flags(reader, host.is_promised, host.is_direct, host.has_reported);
    for (Bytes* const bytes : {&host.report.letter, &host.report.payload}) {
        const ByteView read = read_sized(reader);
        bytes->assign(read.begin(), read.end());
    }
    return host;
}

}  // namespace

HostState RecordedRun::shown(const RecordedHost& host, std::uint64_t now_ms) const {
    const auto as = [&](State state, const char* cause, const char* why) {
        return HostState{name_of(state), cause, why, std::nullopt, host.known.at_ms};
    };
    const std::string& state = host.known.state;
    const bool has_not_begun = is_one_of(state, {State::asked, State::waiting});
    const bool is_queued = until_ms != 0 && !host.is_direct && !host.has_reported;
    const bool is_left_to_order =
        is_queued && !is_driven && (has_not_begun || state == name_of(State::running));
    if (state == name_of(State::later) || is_left_to_order) {
        if (has_order)
            return state == name_of(State::later) ? host.known : as(State::later, "", "");
        if (state == name_of(State::running))
            return as(State::lost, "no_report", "it began, and never reported");
        if (now_ms >= until_ms)
            return as(State::off, "expired", "the order expired without a report");
        return as(State::lost, "withdrawn", "the order was withdrawn before this host reported");
    }
    // With the conditions, any later client can end a wait for them.
    const bool needs_client =
        has_not_begun || state == name_of(State::running) ||
        (!conditions.is_set() && is_one_of(state, {State::rebooting, State::checking}));
    if (is_driven || !needs_client) return host.known;
    if (has_not_begun && is_closed)
        return as(State::skipped, "client_gone", "the client ended before this host's turn");
    return as(State::lost, "client_gone", "the client ended before it had this host's result");
}

RecordedRun* RunHistory::find(std::string_view id) {
    const auto found = runs_.find(id);
    return found == runs_.end() ? nullptr : &found->second;
}

std::vector<RecordedRun*> RunHistory::list() {
    std::vector<RecordedRun*> all;
    all.reserve(runs_.size());
    for (auto& [id, run] : runs_) all.push_back(&run);
    std::ranges::sort(all, std::greater(), &RecordedRun::number);
    return all;
}

RecordedRun& RunHistory::add(const std::string& id, const std::string& user,
                             std::uint64_t created_ms) {
    const auto [place, is_new] = runs_.try_emplace(id);
    RecordedRun& run = place->second;
    if (!is_new) return run;
    run.id = id;
    run.user = user;
    run.created_ms = created_ms;
    run.number = ++last_number_;
    bytes_ += kRunOverhead;
    return run;
}

void RunHistory::describe(RecordedRun& run, const std::vector<std::string>& command,
                          const std::vector<std::string>& to) {
    run.to = cut_words(to);
    if (run.needs) run.needs = cut_words(*run.needs);
    run.command = cut_words(command);
    if (run.is_sealed && run.command.size() > 1) run.command.resize(1);
    run.is_command_cut = !run.is_sealed && run.command != command;
}

void RunHistory::save_head(const RecordedRun& run, std::size_t promised_more) {
    new_records_.push_back(head_record(run, promised_count(run) + promised_more));
}

void RunHistory::put_host(RecordedRun& run, const crypto::NodeId& key, RecordedHost host) {
    host.label = cut_text(host.label, kTextSizeMax);
    // A reason may quote the command.
    host.known.why = run.is_sealed ? "" : cut_text(host.known.why, kTextSizeMax);
    if (const auto old = run.hosts.find(key); old != run.hosts.end())
        bytes_ -= cost_of_host(old->second);
    bytes_ += cost_of_host(host);
    new_records_.push_back(host_record(run, key, host));
    run.hosts[key] = std::move(host);
}

void RunHistory::set_state(RecordedRun& run, const crypto::NodeId& key, const std::string& label,
                           HostState next) {
    const auto old = run.hosts.find(key);
    RecordedHost host = old == run.hosts.end() ? RecordedHost{} : old->second;
    const bool is_outranked =
        says_little(next.state) &&
        (is_one_of(host.known.state, {State::ok, State::failed}) ||
         (host.has_reported && !is_one_of(host.known.state, {State::rebooting, State::checking})));
    if (is_outranked && host.is_promised) return;
    if (!label.empty()) host.label = label;
    host.is_promised = true;
    host.is_direct = host.is_direct || next.cause == "rolling";
    if (!is_outranked) host.known = std::move(next);
    put_host(run, key, std::move(host));
}

void RunHistory::take_report(RecordedRun& run, const crypto::NodeId& key, std::string_view label,
                             HostState said, StoredReport report) {
    const auto old = run.hosts.find(key);
    if (old == run.hosts.end() ? run.hosts.size() >= kHostsMax : old->second.has_reported) return;
    RecordedHost host = old == run.hosts.end() ? RecordedHost{} : old->second;
    if (host.label.empty()) host.label = label;
    if (says_little(host.known.state)) host.known = std::move(said);
    host.has_reported = true;
    if (report.payload.size() <= kReportSizeMax) host.report = std::move(report);
    put_host(run, key, std::move(host));
}

void RunHistory::erase(const RecordedRun& run) {
    bytes_ -= kRunOverhead;
    for (const auto& [key, host] : run.hosts) bytes_ -= cost_of_host(host);
    runs_.erase(runs_.find(run.id));
}

void RunHistory::drop_outputs(std::size_t size_kept) {
    std::vector<RecordedRun*> oldest_first = list();
    std::ranges::reverse(oldest_first);
    std::size_t size = 0;
    for (const RecordedRun* const run : oldest_first)
        for (const auto& [key, host] : run->hosts) size += size_of_report(host);
    for (RecordedRun* const run : oldest_first)
        for (auto& [key, host] : run->hosts) {
            if (bytes_ <= kBytesMax || size <= size_kept) return;
            size -= size_of_report(host);
            bytes_ -= size_of_report(host);
            host.report = {};
        }
}

void RunHistory::drop_runs(bool only_if_over) {
    const std::vector<RecordedRun*> newest_first = list();
    for (auto run = newest_first.rbegin(); run != newest_first.rend() && !fits(); ++run)
        if (!only_if_over || !((*run)->is_driven || (*run)->has_order)) erase(**run);
}

void RunHistory::make_room() {
    if (fits()) return;
    drop_outputs(kBytesMax / 2);  // or old runs would leave no room for any new output
    drop_runs(true);
    drop_outputs(0);
    drop_runs(false);
}

void RunHistory::restore(const Records& records) {
    std::map<std::string, std::size_t> promised;
    for (const Bytes& record : records) {
        ByteReader reader(record);
        const RunRecordKind kind{reader.u8()};
        const std::string id(text_of(read_sized(reader)));
        if (kind == RunRecordKind::head) {
            RecordedRun& run = add(id, "", 0);
            const std::size_t count = read_head_record(reader, run);
            promised[id] = reader.ok() ? count : SIZE_MAX;
        } else if (RecordedRun* const run = find(id); run && kind == RunRecordKind::host) {
            const auto key = reader.fixed<crypto::NodeId>();
            RecordedHost host = read_host_record(reader);
            if (reader.ok()) put_host(*run, key, std::move(host));
            new_records_.clear();
        }
    }
    for (const auto& [id, count] : promised)
        if (const RecordedRun& run = runs_.at(id); promised_count(run) < count) erase(run);
}

RunHistory::Records RunHistory::records() const {
    std::map<std::uint64_t, const RecordedRun*> in_order;
    for (const auto& [id, run] : runs_) in_order[run.number] = &run;
    Records all;
    for (const auto& [number, run] : in_order) {
        all.push_back(head_record(*run, promised_count(*run)));
        for (const auto& [key, host] : run->hosts) all.push_back(host_record(*run, key, host));
    }
    return all;
}

}  // namespace hearsay::host
