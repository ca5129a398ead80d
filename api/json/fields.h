#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "api/job_rate.h"
#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/words.h"

// Reads and writes a struct by its one list of fields; api/reply.h says what that list looks like.
// Only api/reply.cc includes this, so that each reader is compiled once.
namespace hearsay::api {

// The first key that is missing or has a value of the wrong type.
struct FieldProblem {
    std::string path;  // as ".members[].state"
    bool is_missing = false;
};
using FieldResult = std::optional<FieldProblem>;

// Each leaves `value` as it was if the type is wrong.
FieldResult read_field(std::string_view json, std::string& value);
FieldResult read_field(std::string_view json, bool& value);
FieldResult read_field(std::string_view json, std::uint64_t& value);
FieldResult read_field(std::string_view json, double& value);
FieldResult read_field(std::string_view json, Duration& value);
FieldResult read_field(std::string_view json, JobRate& value);

// Goes on after a problem, so that a record from another host yields all that can be read.
class FieldReader {
public:
    template <typename T>
    static FieldResult read(std::string_view json, T& value) {
        if constexpr (requires { read_field(json, value); }) {
            return read_field(json, value);
        } else if constexpr (std::is_enum_v<T>) {
            std::string word;
            FieldResult problem = read_field(json, word);
            value = from_word<T>(word);
            return problem;
        } else {
            FieldReader fields(json);
            T::fields(fields, value);
            return std::move(fields.problem_);
        }
    }

    template <typename T>
    static FieldResult read(std::string_view json, std::optional<T>& value) {
        value.reset();
        return json == "null" ? std::nullopt : read(json, value.emplace());
    }

    template <typename T>
    static FieldResult read(std::string_view json, std::vector<T>& values) {
        if (!json.starts_with('[')) return FieldProblem{};
        FieldResult problem;
        ListScanner list(json);
        for (std::string_view item; list.next(item);)
            keep_first(problem, "[]", read(item, values.emplace_back()));
        return problem;
    }

    template <typename T>
    static FieldResult read(std::string_view json, std::vector<std::pair<std::string, T>>& map) {
        FieldReader fields(json);
        for (const auto& [key, item] : fields.members_) {
            const std::string name = json_text('"' + std::string(key) + '"').value_or("");
            keep_first(fields.problem_, "." + name, read(item, map.emplace_back(name, T{}).second));
        }
        return std::move(fields.problem_);
    }

    template <typename T>
    void required(std::string_view key, T& value) {
        const std::string_view json = find(key);
        note(key, json.empty() ? FieldProblem{"", true} : read(json, value));
    }
    template <typename T>
    void sparse(std::string_view key, T& value) {
        if (const std::string_view json = find(key); !json.empty()) note(key, read(json, value));
    }
    void source(std::string& json) const { json = object_; }

private:
    explicit FieldReader(std::string_view object);
    // Empty: there is none. Of two with one name the first counts, as with json_member().
    std::string_view find(std::string_view key) const;
    void note(std::string_view key, FieldResult problem);
    static void keep_first(FieldResult& first, const std::string& step, FieldResult next);

    std::string_view object_;
    std::vector<std::pair<std::string_view, std::string_view>> members_;
    FieldResult problem_;
};

class FieldWriter {
public:
    explicit FieldWriter(JsonWriter& json) : json_(json) {}

    template <typename T>
    void required(std::string_view key, const T& value) {
        json_.key(key);
        write(value);
    }
    template <typename T>
    void sparse(std::string_view key, const T& value) {
        if (value != T{}) required(key, value);
    }
    template <typename T>
    void sparse(std::string_view key, const std::optional<T>& value) {
        if (value) required(key, *value);
    }
    void source(const std::string&) const {}

private:
    void write(const std::string& value) { json_.text(value); }
    void write(bool value) { json_.flag(value); }
    void write(std::uint64_t value) { json_.number(value); }
    void write(Duration value) { json_.seconds(value); }
    void write(double value);
    void write(JobRate value);

    template <typename T>
    void write(const T& value) {
        if constexpr (std::is_enum_v<T>) {
            json_.text(name_of(value));
        } else {
            json_.begin_object();
            T::fields(*this, value);
            json_.end_object();
        }
    }
    template <typename T>
    void write(const std::optional<T>& value) {
        value ? write(*value) : void(json_.null());
    }
    template <typename T>
    void write(const std::vector<T>& values) {
        json_.begin_array();
        for (const T& value : values) write(value);
        json_.end_array();
    }
    template <typename T>
    void write(const std::vector<std::pair<std::string, T>>& map) {
        json_.begin_object();
        for (const auto& [key, value] : map) required(key, value);
        json_.end_object();
    }

    JsonWriter& json_;
};

}  // namespace hearsay::api
