#pragma once

#include "daemon/api/lines/request.h"

namespace hearsay::host {

// The base of each operation's own request, a struct with one line for each key:
//
//   struct RoleRequest : TypedRequest {
//       std::string member = needed_text("member");
//       bool on = flag("on", true);
//   };
//
// Constructing it reads the keys from a request. Constructed once from an empty request, it lists
// them for the parser. So a key's name, type and need stand in one place, and a handler has no
// member for a key that its operation does not take. One struct can contain another, as
// `JobsRequest jobs{*this}`.
class TypedRequest {
public:
    // `request` outlives this. If there is `listed`, the keys are appended to it.
    explicit TypedRequest(const ApiRequest& request, std::vector<ApiKey>* listed = nullptr)
        : id(request.id), request_(request), listed_(listed) {}
    operator const ApiRequest&() const { return request_; }
    const ApiOperation& op() const { return *request_.op; }

    const std::string& id;

protected:
    using Texts = std::vector<std::string>;
    using Text = std::optional<std::string>;
    using List = std::optional<Texts>;
    using Time = std::optional<Duration>;
    using Number = std::optional<std::uint64_t>;
    using Choice = std::optional<bool>;
    using Decimal = std::optional<double>;

    Text text(std::string_view key) const { return given<std::string>(key); }
    List list(std::string_view key) const { return given<Texts>(key); }
    Time time(std::string_view key) const { return given<Duration>(key); }
    Number number(std::string_view key) const { return given<std::uint64_t>(key); }
    // The parser reads every number that may have a fraction as seconds, to nine places.
    Decimal decimal(std::string_view key) const {
        const Time read = time(key);
        return read ? Decimal(std::chrono::duration<double>(*read).count()) : std::nullopt;
    }
    Choice choice(std::string_view key) const { return given<bool>(key); }
    bool flag(std::string_view key, bool fallback = false) const {
        if (listed_ != nullptr) listed_->push_back({key, fallback});
        return request_.value_or(key, fallback);
    }
    // A request without these never gets to its handler.
    std::string needed_text(std::string_view key) const { return needed<std::string>(key); }
    // Without a copy, so only for as long as the request lasts.
    std::string_view needed_view(std::string_view key) const {
        if (listed_ != nullptr) listed_->push_back({key, std::string(), true});
        const auto* const value = request_.find<std::string>(key);
        return value == nullptr ? std::string_view() : *value;
    }
    Texts needed_list(std::string_view key) const { return needed<Texts>(key); }
    std::uint64_t needed_number(std::string_view key) const { return needed<std::uint64_t>(key); }

private:
    template <typename T>
    std::optional<T> given(std::string_view key) const {
        if (listed_ != nullptr) listed_->push_back({key, T{}});
        const T* const value = request_.find<T>(key);
        return value == nullptr ? std::nullopt : std::optional(*value);
    }
    template <typename T>
    T needed(std::string_view key) const {
        if (listed_ != nullptr) listed_->push_back({key, T{}, true});
        return request_.value_or(key, T{});
    }

    const ApiRequest& request_;
    std::vector<ApiKey>* listed_;
};

}  // namespace hearsay::host
