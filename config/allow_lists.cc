#include "config/allow_lists.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "config/keys.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"

namespace hearsay::config {
namespace {

constexpr std::size_t kAllowedMax = 256;  // entries of a list, as in the other lists of [api]

class AccountReader {
public:
    AccountReader(const std::string& file, std::vector<Problem>& problems)
        : file_(file), problems_(problems) {}

    std::vector<Api::Account> tables(const Value& value) {
        std::vector<Api::Account> accounts;
        if (value.type != ValueType::list)
            report(value, "", kTableForm);
        else
            for (const Value& item : value.items) accounts.push_back(table(item));
        return accounts;
    }

private:
    static constexpr const char* kTableForm =
        "each table begins with the line [[api.account]], in double brackets";

    Api::Account table(const Value& value) {
        Api::Account account;
        if (value.type != ValueType::table) {
            report(value, "", kTableForm);
            return account;
        }
        std::set<std::string> seen;
        for (const Value& item : value.items) {
            const std::string name = small_letters(item.name);
            const auto* const list = std::ranges::find(kAllowLists, name, &AllowList::name);
            if (!seen.insert(name).second)
                report(item, name, "given twice in this table");
            else if (name == "users")
                account.users = strings(item, name);
            else if (list != kAllowLists.end())
                account.*list->patterns = strings(item, name);
            else
                refuse_key(item);
        }
        if (account.users.empty() && problems_.size() == problems_before_)
            report(value, "", R"(this table names nobody; add users = ["alice", "@shop", 10001])");
        return account;
    }

    std::vector<std::string> strings(const Value& value, const std::string& name) {
        std::vector<std::string> texts;
        if (value.type != ValueType::list) {
            report(value, name,
                   "expected a list of strings, found " + describe(value) +
                       "; it is written like " + name + R"( = ["one", "other"])");
            return texts;
        }
        if (value.items.size() > kAllowedMax)
            report(value, name,
                   std::to_string(value.items.size()) + " entries are out of range; at most 256");
        for (const Value& item : value.items) {
            if (item.type != ValueType::string)
                report(item, name, "expected a string in the list, found " + describe(item));
            texts.push_back(item.text);
        }
        return texts;
    }

    void refuse_key(const Value& item) {
        std::vector<std::string_view> names{"users"};
        std::string listed = "users";
        for (const AllowList& list : kAllowLists) {
            names.push_back(list.name);
            listed.append(", ").append(list.name);
        }
        // In TOML a key belongs to the last header above it.
        const std::string advice = find_key("api", item.name) != nullptr
                                       ? "; move this key of [api] above the first [[api.account]]"
                                       : did_you_mean(item.name, names);
        report(item, "",
               "unknown key " + in_quotes(item.name) + "; [[api.account]] has " + listed + advice);
    }

    void report(const Value& at, const std::string& name, const std::string& what) {
        problems_.push_back({file_, at.line, at.column,
                             name.empty() ? "api.account" : "api.account." + name, what});
    }

    const std::string& file_;
    std::vector<Problem>& problems_;
    std::size_t problems_before_ = problems_.size();
};

}  // namespace

std::optional<std::uint32_t> account_number(std::string_view word) {
    std::uint32_t number = 0;
    const char* const end = word.data() + word.size();
    const auto [stop, error] = std::from_chars(word.data(), end, number);
    // The highest one means "none" to the kernel.
    if (error != std::errc() || stop != end || number == UINT32_MAX) return std::nullopt;
    return number;
}

std::optional<std::vector<Api::Account>> read_account_tables(const Value& value,
                                                             const std::string& file,
                                                             std::vector<Problem>& problems) {
    const std::size_t before = problems.size();
    std::vector<Api::Account> accounts = AccountReader(file, problems).tables(value);
    if (problems.size() != before) return std::nullopt;
    return accounts;
}

std::string account_table_text(const Api::Account& account, const std::string& separator) {
    std::string text = "users = " + names_text(account.users);
    for (const auto& [name, patterns] : kAllowLists)
        if (!(account.*patterns).empty())
            text.append(separator).append(name).append(" = ").append(names_text(account.*patterns));
    return text;
}

}  // namespace hearsay::config
