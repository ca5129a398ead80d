#include "api/run.h"
#include "api/json/reader.h"
#include "api/json/writer.h"

#include <algorithm>

#include "base/utf8.h"

namespace hearsay::api {
namespace {

constexpr std::string_view kNameCharacters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789";

constexpr std::uint64_t kWaitMaxSeconds = UINT32_MAX / 1000;  // what a plan can ask for

// Another host wrote it.
std::optional<std::string> utf8_of(std::string_view value) {
    auto text = json_text(value);
    return text && is_utf8(*text) ? text : std::nullopt;
}

std::string text_in(std::string_view head, std::string_view key) {
    return utf8_of(json_member(head, key)).value_or("");
}

std::uint64_t number_in(std::string_view head, std::string_view key) {
    return json_number(json_member(head, key)).value_or(0);
}

// An optional key is left out while it has its default.
void add(std::string& head, std::string_view key, const std::string& value, bool is_set) {
    if (is_set) head += "," + json_of(key) + ":" + value;
}

void add_text(std::string& head, std::string_view key, const std::string& text) {
    add(head, key, json_of(text), !text.empty());
}

void add_number(std::string& head, std::string_view key, std::uint64_t number) {
    add(head, key, std::to_string(number), number != 0);
}

using hearsay::json_of;

std::string json_of(const RunOffsets& offsets) {
    return "[" + std::to_string(offsets.out) + "," + std::to_string(offsets.err) + "]";
}

std::optional<RunOffsets> offsets_in(std::string_view value) {
    ListScanner list(value);
    std::string_view first;
    std::string_view second;
    if (!list.next(first) || !list.next(second)) return std::nullopt;
    const auto out = json_number(first);
    const auto err = json_number(second);
    return out && err ? std::optional(RunOffsets{*out, *err}) : std::nullopt;
}

template <typename Value>
void add_map(std::string& head, std::string_view key, const std::map<std::string, Value>& map) {
    std::string members;
    for (const auto& [name, value] : map) add(members, name, json_of(value), true);
    if (!map.empty()) add(head, key, "{" + members.substr(1) + "}", true);
}

// False: it is there and damaged. Names are keys and variables, which need no escapes.
template <typename Value, typename Read>
bool read_map(std::string_view object, std::map<std::string, Value>& map, Read read) {
    if (object.empty()) return true;
    ObjectScanner scanner(object);
    for (std::string_view name, text; scanner.next(name, text);) {
        const std::optional<Value> value = read(text);
        if (!value || name.find_first_not_of(kNameCharacters) != name.npos) return false;
        map[std::string(name)] = *value;
    }
    return scanner.is_whole();
}

void add_conditions(std::string& head, const RunConditions& conditions) {
    add(head, "wait",
        R"({"reboot":)" + std::string(conditions.reboot ? "true" : "false") + R"(,"healthy":)" +
            json_of(conditions.service) + R"(,"timeout":)" + std::to_string(conditions.timeout_s) +
            "}",
        conditions.is_set());
}

RunConditions conditions_in(std::string_view head) {
    const std::string_view wait = json_member(head, "wait");
    const RunConditions found{flag_at(wait, "reboot"), text_in(wait, "healthy"),
                              std::min(number_in(wait, "timeout"), kWaitMaxSeconds)};
    return found.is_set() ? found : RunConditions{};
}

void add_files(std::string& head, const std::vector<RunFile>& files) {
    std::string list;
    for (const RunFile& file : files) {
        list += (list.empty() ? R"([{"id":)" : R"(,{"id":)") + json_of(file.id);
        add_text(list, "name", file.name);
        add_text(list, "created", file.created);
        add(list, "to", json_list_of(file.to), !file.to.empty());
        add_text(list, "hash", file.hash);
        add_number(list, "need", file.need);
        list += '}';
    }
    add(head, "files", list + "]", !files.empty());
}

std::vector<std::string> utf8_list_in(std::string_view head, std::string_view key) {
    std::vector<std::string> texts;
    ListScanner list(json_member(head, key));
    for (std::string_view text; list.next(text);) texts.push_back(utf8_of(text).value_or(""));
    return texts;
}

std::vector<RunFile> files_in(std::string_view head) {
    std::vector<RunFile> files;
    ListScanner list(json_member(head, "files"));
    for (std::string_view file; list.next(file);)
        files.push_back({text_in(file, "id"), text_in(file, "name"), text_in(file, "created"),
                         utf8_list_in(file, "to"), text_in(file, "hash"), number_in(file, "need")});
    return files;
}

// Moves the last bytes of `body` to `part`: as many as `size` says, if it is there.
bool take_tail(std::string_view& body, std::string_view size, std::string& part) {
    if (size.empty()) return true;
    const auto count = json_number(size);
    if (!count || *count > body.size()) return false;
    part = body.substr(body.size() - *count);
    body.remove_suffix(*count);
    return true;
}

// False: the command would run with less than was asked for.
bool read_exec_parts(std::string_view head, std::string_view& body, RunOrder& order) {
    const auto is_settable = [](const auto& variable) {
        return is_run_variable(variable.first) && variable.second.find('\0') == std::string::npos;
    };
    order.directory = text_in(head, "chdir");
    return take_tail(body, json_member(head, "stdin"), order.input) &&
           take_tail(body, json_member(head, "script"), order.script) &&
           order.directory.empty() == json_member(head, "chdir").empty() &&
           order.directory.find('\0') == std::string::npos &&
           read_map(json_member(head, "env"), order.environment, utf8_of) &&
           std::ranges::all_of(order.environment, is_settable);
}

RunOrder order_in(std::string_view head) {
    return {from_word<RunStep>(text_in(head, "step")), text_in(head, "run"),
            number_in(head, "timeout")};
}

std::string_view take_head(std::string_view& text) {
    const std::string_view head = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(head.size() + 1, text.size()));
    return head;
}

}  // namespace

bool is_run_id(std::string_view id) {
    return id.size() >= 6 && id.size() <= 40 &&
           id.find_first_not_of("0123456789abcdef/") == id.npos;
}

bool is_run_variable(std::string_view name) {
    return !name.empty() && name.find_first_not_of(kNameCharacters) == name.npos &&
           (name[0] < '0' || name[0] > '9') && !name.starts_with("HEARSAY_");
}

RunOffsets RunOrder::offsets_of(std::string_view key) const {
    for (const auto& [prefix, found] : offsets)
        if (prefix.size() >= kRunKeyPrefixMin && key.starts_with(prefix)) return found;
    return {};
}

std::string RunOrder::text() const {
    std::string all = R"({"step":)" + json_of(name_of(step)) + R"(,"run":)" + json_of(id) +
                      R"(,"timeout":)" + std::to_string(timeout_s);
    add_number(all, "script", script.size());
    add_number(all, "stdin", input.size());
    add_text(all, "chdir", directory);
    add_map(all, "env", environment);
    add(all, "live", "true", is_live);
    add(all, "reboots", "true", reboots);
    add(all, "recorded", "true", is_recorded);
    add(all, "sealed_by_default", "true", is_sealed_by_default);
    add_map(all, "hosts", hosts);
    add_conditions(all, conditions);
    add_files(all, files);
    if (needs) add(all, "needs", std::to_string(*needs), true);
    add_map(all, "offsets", offsets);
    add_number(all, "max", read_max);
    all += "}\n";
    for (const std::string& word : words) all += word + '\0';
    return all + script + input;
}

RunOrder RunOrder::outline(std::string_view text) {
    RunOrder order = order_in(take_head(text));
    if (!text.empty()) order.words.emplace_back(text.substr(0, text.find('\0')));
    return order;
}

std::optional<RunOrder> RunOrder::read(std::string_view text) {
    const std::string_view head = take_head(text);
    RunOrder order = order_in(head);
    order.is_live = json_member(head, "live") == "true";
    order.reboots = json_member(head, "reboots") == "true";
    order.is_recorded = json_member(head, "recorded") == "true";
    order.is_sealed_by_default = json_member(head, "sealed_by_default") == "true";
    order.conditions = conditions_in(head);
    order.files = files_in(head);
    order.needs = json_number(json_member(head, "needs"));
    order.read_max = number_in(head, "max");
    if (!read_exec_parts(head, text, order) ||
        !read_map(json_member(head, "hosts"), order.hosts, utf8_of) ||
        !read_map(json_member(head, "offsets"), order.offsets, offsets_in))
        return std::nullopt;
    for (std::size_t end = 0; (end = text.find('\0')) != text.npos; text.remove_prefix(end + 1))
        order.words.emplace_back(text.substr(0, end));
    const bool is_good =
        text.empty() && order.step != RunStep::unknown &&
        (order.id.empty() || is_run_id(order.id)) && (!order.starts() || !order.words.empty()) &&
        (order.step == RunStep::needs) == order.needs_files() &&
        order.needs.value_or(0) <= order.files.size() &&
        (order.step == RunStep::exec || order.needs_files() || !order.needs_exec());
    return is_good ? std::optional(std::move(order)) : std::nullopt;
}

std::string RunReport::text() const {
    std::string head = R"({"status":)" + json_of(name_of(status)) + R"(,"why":)" + json_of(why) +
                       R"(,"exit":)" + (exit_code < 0 ? "null" : std::to_string(exit_code)) +
                       R"(,"user":)" + json_of(user);
    add_text(head, "cause", cause);
    add(head, "features", json_list_of(features), !features.empty());
    add_text(head, "boot", boot);
    add_text(head, "began_boot", began_boot);
    if (size) add(head, "size", std::to_string(*size), true);
    add_number(head, "capped_timeout", capped_timeout_s);
    add(head, "receipt", "true", is_receipt);
    add_conditions(head, conditions);
    add(head, "own_shutdown", "true", is_own_shutdown);
    add(head, "poweroff", "true", powers_off);
    if (!chunk) return head + "}\n" + output;
    add(head, "at", json_of(chunk->at), true);
    add_number(head, "stderr", chunk->err.size());
    return head + "}\n" + chunk->out + chunk->err;
}

std::optional<RunReport> RunReport::read(std::string_view text) {
    const std::string_view head = take_head(text);
    const std::uint64_t code = json_number(json_member(head, "exit")).value_or(UINT64_MAX);
    RunReport report{from_word<RunState>(text_in(head, "status")), text_in(head, "why"),
                     code <= 255 ? static_cast<int>(code) : -1, text_in(head, "user")};
    if (report.status > RunState::skipped) return std::nullopt;
    report.cause = text_in(head, "cause");
    report.features = utf8_list_in(head, "features");
    report.conditions = conditions_in(head);
    report.is_own_shutdown = flag_at(head, "own_shutdown");
    report.powers_off = flag_at(head, "poweroff");
    report.boot = text_in(head, "boot");
    report.began_boot = text_in(head, "began_boot");
    report.size = json_number(json_member(head, "size"));
    report.capped_timeout_s = number_in(head, "capped_timeout");
    report.is_receipt = json_member(head, "receipt") == "true";
    if (const auto at = offsets_in(json_member(head, "at"))) {
        RunChunk& chunk = report.chunk.emplace(RunChunk{*at});
        if (!take_tail(text, json_member(head, "stderr"), chunk.err)) return std::nullopt;
        chunk.out = text;
    } else {
        report.output = text;
    }
    return report;
}

}  // namespace hearsay::api
