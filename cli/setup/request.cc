#include "cli/setup/request.h"

#include <algorithm>
#include <array>
#include <map>
#include <sstream>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "config/handlers/handlers.h"
#include "config/text/endpoint.h"
#include "config/text/problem.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"

namespace hearsay::client::setup {
namespace {

constexpr std::array<std::string_view, 5> kComponentNames{"files", "services", "dns", "web",
                                                          "hosts"};
constexpr const char* kRoleLetters = "abcdefghijklmnopqrstuvwxyz0123456789-";

[[noreturn]] void refuse_option(const std::string& option, const std::string& word,
                                const std::string& why) {
    throw Stop{kExitUsage, option + " " + config::in_quotes(word) + ": " + why};
}

std::vector<std::string> sorted_once(std::vector<std::string> words) {
    std::ranges::sort(words);
    words.erase(std::unique(words.begin(), words.end()), words.end());
    return words;
}

// A value may be a list: "ops,dev" or "ops dev".
std::vector<std::string> listed_words(const std::string& option,
                                      const std::vector<std::string>& values) {
    std::vector<std::string> words;
    for (const std::string& value : values) {
        std::string text = config::as_typed(value);
        std::ranges::replace(text, ',', ' ');
        const std::size_t before = words.size();
        std::istringstream parts(text);
        for (std::string word; parts >> word;) words.push_back(word);
        if (words.size() == before) refuse_option(option, value, "the value is empty");
    }
    return words;
}

std::vector<std::string> read_grantees(const std::string& option,
                                       const std::vector<std::string>& values, bool may_be_all) {
    std::vector<std::string> words = listed_words(option, values);
    for (std::string& word : words) {
        word = config::small_letters(word);
        if (word == "*" && may_be_all) continue;
        if (word == "*") refuse_option(option, word, "name a role, such as @ops, or a host's key");
        const std::string name = word.substr(word.starts_with('@') ? 1 : 0);
        if (name.empty() || name.find_first_not_of(kRoleLetters) != std::string::npos)
            refuse_option(option, word,
                          "this is neither a role, such as @ops, nor a host's key; tags and names "
                          "grant nothing, because each host chooses its own");
    }
    return canonical_grantees(std::move(words));
}

std::vector<config::Tag> read_tags(const std::vector<std::string>& values) {
    std::map<std::string, std::string> by_key;
    for (const std::string& text : values) {
        const std::size_t sign = text.find('=');
        if (sign == 0 || sign == std::string::npos)
            refuse_option("--tag", text, "a tag is KEY=VALUE");
        if (text.find('=', text.find(',')) != std::string::npos)
            refuse_option("--tag", text, "give each tag its own --tag");
        const auto entry = by_key.emplace(text.substr(0, sign), text.substr(sign + 1)).first;
        if (entry->second != text.substr(sign + 1))
            refuse_option("--tag", text, "this key is given twice, and a tag has one value");
    }
    std::vector<config::Tag> tags;
    tags.reserve(by_key.size());
    for (const auto& [key, value] : by_key) tags.push_back({key, value});
    return tags;
}

std::vector<config::HostPort> read_seeds(const std::vector<std::string>& values) {
    std::map<std::string, config::HostPort> by_text;
    for (const std::string& word : listed_words("--seed", values)) {
        tell_port_doubt(word);
        const auto seed = config::parse_host_port(word);
        if (!seed)
            refuse_option("--seed", word, "it " + std::string(config::to_text(seed.error())));
        by_text.emplace(config::to_text(*seed), *seed);
    }
    std::vector<config::HostPort> seeds;
    seeds.reserve(by_text.size());
    for (const auto& [text, seed] : by_text) seeds.push_back(seed);
    return seeds;
}

std::vector<std::string> read_components(const Options& options) {
    std::vector<std::string> names = listed_words("--enable", options.components);
    for (std::string& name : names) {
        name = config::small_letters(name);
        if (name.starts_with("hearsay-")) name.erase(0, name.find('-') + 1);
        if (std::ranges::count(kComponentNames, name) == 0)
            refuse_option("--enable", name,
                          "the components are files, services, dns, web and hosts" +
                              config::did_you_mean(name, kComponentNames));
    }
    if (!options.run_from.empty()) names.emplace_back("handlers");
    if (!options.files_from.empty()) names.emplace_back("files");
    return sorted_once(std::move(names));
}

}  // namespace

std::vector<std::string> canonical_grantees(std::vector<std::string> words) {
    for (std::string& word : words)
        if (word != "*" && !word.starts_with('@') && !config::is_key_word(word))
            word.insert(0, "@");
    return sorted_once(std::move(words));
}

Request::Request(const Options& options)
    : seeds(read_seeds(options.seeds)),
      tags(read_tags(options.tags)),
      run_from(read_grantees("--allow-run", options.run_from, false)),
      run_user(options.run_user),
      files_from(read_grantees("--allow-files", options.files_from, true)),
      components(read_components(options)) {}

}  // namespace hearsay::client::setup
