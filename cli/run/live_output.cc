#include "cli/run/live_output.h"

#include <algorithm>
#include <cstdio>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "base/utf8.h"
#include "cli/shared/text.h"
#include "crypto/ids.h"

namespace hearsay::client {

void append_shown_line(std::string& to, std::string_view line) {
    line = line.substr(0, line.find_last_not_of('\r') + 1);
    if (std::ranges::all_of(line, [](char byte) { return byte >= ' ' && byte <= '~'; })) {
        to += line;
        return;
    }
    for (std::size_t tab = 0; (tab = line.find('\t')) != line.npos; line.remove_prefix(tab + 1))
        to.append(printable(line.substr(0, tab))).push_back('\t');
    to += printable(line);
}

void LiveOutput::on_output(void* context, const char* host, const char* label, int stream,
                           const void* data, std::size_t size) {
    static_cast<LiveOutput*>(context)->take(host, label, stream,
                                            {static_cast<const char*>(data), size});
}

void LiveOutput::take(const std::string& key, const char* label, int stream,
                      std::string_view bytes) {
    Source& source = sources_[key];
    source.label = printable(label);
    std::string& unfinished = source.unfinished.at(stream == 2 ? 1 : 0);
    unfinished += bytes;
    std::string_view rest = unfinished;
    std::string text;
    while (true) {
        std::size_t size = rest.substr(0, kLineMax + 1).find('\n');
        const bool is_whole = size != rest.npos;
        if (!is_whole && rest.size() <= kLineMax) break;
        if (!is_whole)  // between two characters
            for (size = kLineMax; size > kLineMax - 3 && (rest[size] & 0xc0) == 0x80;) --size;
        add_line(text, key, stream, rest.substr(0, size));
        rest.remove_prefix(size + (is_whole ? 1 : 0));
        if (text.size() >= kLineMax) print(stream, std::exchange(text, {}));
    }
    unfinished = std::string(rest);
    print(stream, text);
}

void LiveOutput::finish(const std::string& key) {
    const auto source = sources_.find(key);
    if (source == sources_.end()) return;
    for (const int stream : {1, 2}) {
        const std::string& line = source->second.unfinished.at(stream == 2 ? 1 : 0);
        std::string text;
        if (!line.empty()) add_line(text, key, stream, line);
        print(stream, text);
    }
    sources_.erase(source);
}

void LiveOutput::finish() {
    while (!sources_.empty()) finish(std::string(sources_.begin()->first));
}

void LiveOutput::add_line(std::string& text, const std::string& key, int stream,
                          std::string_view line) const {
    const std::string& label = sources_.at(key).label;
    if (!is_json_) {
        append_shown_line(text.append(label).append(": "), line);
        text += '\n';
        return;
    }
    append_json_string(text += R"({"schema":1,"event":"output","run":)", run_);
    append_json_string(text += R"(,"host":)", key);
    append_json_string(text += R"(,"label":)", label);
    text += stream == 2 ? R"(,"stream":"stderr")" : R"(,"stream":"stdout")";
    if (is_utf8(line))
        append_json_string(text += R"(,"line":)", line);
    else
        append_json_string(text += R"(,"line_base64":)", crypto::base64(bytes_of(line)));
    text += "}\n";
}

void LiveOutput::print(int stream, const std::string& text) const {
    std::FILE* const file = stream == 2 && !is_json_ ? stderr : stdout;
    std::fwrite(text.data(), 1, text.size(), file);
    std::fflush(file);
}

}  // namespace hearsay::client
