#include "config/toml_value.h"

namespace hearsay::config {
namespace {

// The deepest values are the names in a list of [[api.topic]]; deeper ones are not looked at.
constexpr unsigned kDepthMax = 3;

}  // namespace

Value value_of(const toml::node& node, unsigned depth) {
    Value value;
    value.line = node.source().begin.line;
    value.column = node.source().begin.column;
    if (const auto* text = node.as_string()) {
        value.type = ValueType::string;
        value.text = text->get();
    } else if (const auto* integer = node.as_integer()) {
        value.type = ValueType::integer;
        value.integer = integer->get();
    } else if (const auto* flag = node.as_boolean()) {
        value.type = ValueType::boolean;
        value.flag = flag->get();
    } else if (node.is_floating_point()) {
        value.type = ValueType::decimal;
    } else if (const auto* list = node.as_array()) {
        value.type = ValueType::list;
        if (depth == kDepthMax) return value;
        for (const toml::node& item : *list) value.items.push_back(value_of(item, depth + 1));
    } else if (const auto* table = node.as_table()) {
        value.type = ValueType::table;
        if (depth == kDepthMax) return value;
        for (const auto& [key, item] : *table) {
            value.items.push_back(value_of(item, depth + 1));
            value.items.back().name = key.str();
        }
    }
    return value;
}

}  // namespace hearsay::config
