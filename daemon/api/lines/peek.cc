#include "daemon/api/lines/peek.h"

#include <nlohmann/json.hpp>

namespace hearsay::host {
namespace {

// Builds no document, so its memory is bounded by the longest string.
class MemberFinder final : public nlohmann::json_sax<nlohmann::json> {
public:
    explicit MemberFinder(std::string_view wanted) : wanted_(wanted) {}

    std::string found;

    bool key(string_t& name) override {
        is_wanted_ = depth_ == 1 && name == wanted_;
        return true;
    }
    bool string(string_t& value) override { return take(value); }
    bool boolean(bool value) override { return take(value ? "true" : "false"); }
    bool null() override { return take(""); }
    bool number_integer(number_integer_t) override { return take(""); }
    bool number_unsigned(number_unsigned_t value) override { return take(std::to_string(value)); }
    bool number_float(number_float_t, const string_t&) override { return take(""); }
    bool binary(binary_t&) override { return take(""); }
    bool start_object(std::size_t) override { return step(1); }
    bool start_array(std::size_t) override { return step(1); }
    bool end_object() override { return step(-1); }
    bool end_array() override { return step(-1); }
    bool parse_error(std::size_t, const std::string&, const nlohmann::detail::exception&) override {
        return false;
    }

private:
    bool take(std::string_view value) {
        if (is_wanted_) found = value;
        is_wanted_ = false;
        return true;
    }
    bool step(int change) {
        depth_ += change;
        return take("");
    }

    std::string_view wanted_;
    int depth_ = 0;
    bool is_wanted_ = false;
};

}  // namespace

std::string peek_json(std::string_view object, std::string_view key) {
    MemberFinder finder(key);
    return nlohmann::json::sax_parse(object.begin(), object.end(), &finder) ? finder.found : "";
}

}  // namespace hearsay::host
