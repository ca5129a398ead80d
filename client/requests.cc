#include "client/requests.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "base/utf8.h"

namespace hearsay::client {

bool is_transient(std::string_view reply) {
    return flag_at(json_member(reply, "error"), "retryable");
}

std::string refusal_text(std::string_view reply) {
    const std::string_view error = json_member(reply, "error");
    std::string text = json_text(json_member(error, "message")).value_or("refused");
    if (text_at(error, "code") == "unknown_op" ||
        text.find("is not a key of a request") != std::string::npos)
        text += "; the local hearsayd is older than this program, so upgrade and restart it";
    return text;
}

std::string seconds_text(std::uint64_t milliseconds) {
    const std::string ms = std::to_string(milliseconds % 1000);
    std::string text = std::to_string(milliseconds / 1000);
    if (ms != "0") text += "." + std::string(3 - ms.size(), '0') + ms;
    return text;
}

std::string request_line(std::uint64_t id, std::string_view members) {
    std::string line = "{\"id\":" + std::to_string(id);
    if (!members.empty()) line += ',';
    line += members;
    return line + "}\n";
}

std::string timeout_member(std::chrono::milliseconds timeout) {
    const auto ms = static_cast<std::uint64_t>(std::max(timeout, kAskTimeoutMin).count());
    return R"(,"timeout":)" + seconds_text(ms);
}

std::string publish_request(const char* topic, const hearsay_publish_options* options,
                            Secrecy secrecy) {
    std::string request = secrecy == Secrecy::sealed ? R"("op":"publish.sealed","topic":)"
                                                     : R"("op":"publish","topic":)";
    append_json_string(request, topic);
    if (options != nullptr && options->lifetime_ms > 0)
        request += R"(,"lifetime":)" + seconds_text(options->lifetime_ms);
    if (options != nullptr && options->no_wait != 0) request += R"(,"wait":false)";
    return request;
}

std::string job_members(const hearsay_job_options& options, const char* queue,
                        const char* job_key) {
    std::string members = R"(,"copies":)" + std::to_string(std::max(options.copies, 1U));
    if (options.delay_ms > 0) members += R"(,"delay":)" + seconds_text(options.delay_ms);
    if (options.job_id != nullptr) members += R"(,"job_id":)" + json_of(options.job_id);
    if (job_key != nullptr) members += R"(,"job_key":)" + json_of(job_key);
    if (queue != nullptr) members += R"(,"to_queue":)" + json_of(queue);
    return members;
}

std::string job_request(const char* op, const std::string& id) {
    return R"("op":)" + json_of(op) + R"(,"message":)" + json_of(id);
}

std::string topics_request(const char* op, const char* const* topics, std::size_t count) {
    return std::string(R"("op":")") + op + R"(",)" + list_member("topics", topics, count);
}

std::string list_member(const char* name, const char* const* texts, std::size_t count) {
    std::string member = std::string("\"") + name + R"(":[)";
    for (std::size_t i = 0; i < count; ++i) {
        if (i > 0) member += ',';
        append_json_string(member, texts[i]);
    }
    return member + "]";
}

// The daemon would read the payload of a line over 64 KiB as requests. 4 KiB are left for the rest.
std::optional<std::string> selection_members(const char* const* words, std::size_t count) {
    constexpr std::size_t kCountMax = 4096;
    constexpr std::size_t kWordBytesMax = 255;
    constexpr std::size_t kBytesMax = std::size_t{60} << 10;
    constexpr std::array<const char*, 3> kNames{"to", "where", "except"};
    if (count > kCountMax || (count > 0 && words == nullptr)) return std::nullopt;
    std::array<std::vector<const char*>, kNames.size()> lists;
    for (std::size_t i = 0; i < count; ++i) {
        const char* word = words[i];
        if (word == nullptr) return std::nullopt;
        const std::size_t list = *word == '&' ? 1 : *word == '!' ? 2 : 0;
        if (list != 0) ++word;
        if (strnlen(word, kWordBytesMax + 1) > kWordBytesMax || !is_utf8(word)) return std::nullopt;
        lists[list].push_back(word);
    }
    std::string members;
    for (std::size_t i = 0; i < lists.size(); ++i)
        if (!lists[i].empty())
            members += (members.empty() ? "" : ",") +
                       list_member(kNames[i], lists[i].data(), lists[i].size());
    if (members.size() > kBytesMax) return std::nullopt;
    return members;
}

std::string reply_request(const std::string& question, bool has_failed, std::size_t size) {
    return R"("op":"reply","question":)" + json_of(question) +
           (has_failed ? R"(,"failed":true)" : "") + R"(,"size":)" + std::to_string(size);
}

std::string confirm_request(const std::string& message_id, bool is_alone) {
    std::string request = R"("op":"confirm","message":)";
    append_json_string(request, message_id);
    return is_alone ? request + R"(,"alone":true)" : request;
}

bool add_subscribe_options(const hearsay_subscribe_options& options, std::string& request) {
    if (options.since_id != nullptr) {
        if (options.since_ms > 0 || std::strlen(options.since_id) >= HEARSAY_MESSAGE_ID_SIZE ||
            !is_utf8(options.since_id))
            return false;
        request += R"(,"since":)";
        append_json_string(request, options.since_id);
    } else if (options.since_ms > 0) {
        request += R"(,"since":)" + seconds_text(options.since_ms);
    }
    const bool is_unordered = options.ordered == HEARSAY_UNORDERED;
    if (options.ordered != 0)
        request += is_unordered ? R"(,"ordered":false)" : R"(,"ordered":true)";
    // Without an age, a daemon of 0.6.0 would drop what a slow reader has no room for.
    if (is_unordered && options.since_id == nullptr && options.since_ms == 0)
        request += R"(,"since":0)";
    return true;
}

}  // namespace hearsay::client
