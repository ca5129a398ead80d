// A command on many hosts: the C side, thin as that in hearsay.cc. client/run/ has the rest.
#include <algorithm>
#include <cstring>
#include <span>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/call.h"
#include "client/requests.h"
#include "client/run/course.h"

namespace hearsay::client {
namespace {

template <typename Work>
hearsay_code with_run(hearsay_client* handle, bool is_new, Work work) {
    return guarded(handle, [&] {
        if (!is_new && !handle->run)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "call hearsay_run() first");
        try {
            const hearsay_code code = work();
            if (handle->run) handle->warnings = json_list_of(handle->run->warnings());
            return code;
        } catch (const Error& error) {  // of the run's own connection
            handle->error_text = error.what();
            handle->error_code = error.name();
            return error.code();
        }
    });
}

std::vector<std::string> words_of(const char* const* words, std::size_t count, const char* lack) {
    if (count == 0) return {};
    if (words == nullptr || std::count(words, words + count, nullptr) > 0)
        throw Error(HEARSAY_BAD_ARGUMENT, lack, "");
    return {words, words + count};
}

std::string copy_of(const hearsay_bytes& bytes) {
    if (bytes.size == 0) return "";
    if (bytes.data == nullptr)
        throw Error(HEARSAY_BAD_ARGUMENT, "a script or an input has a size and no data", "");
    return {static_cast<const char*>(bytes.data), bytes.size};
}

hearsay_run_plan plan_with(const hearsay_run_options* options, Secrecy secrecy) {
    hearsay_run_plan plan{};
    plan.size = sizeof plan;
    if (options != nullptr) plan.options = *options;
    plan.sealed = secrecy == Secrecy::sealed ? 1 : 0;
    return plan;
}

RunOrder order_of(const hearsay_run_plan& given) {
    RunOrder order{RunStep::start, "", (std::uint64_t{given.options.timeout_ms} + 999) / 1000};
    order.input = copy_of(given.input);
    order.script = copy_of(given.script);
    order.directory = given.directory == nullptr ? "" : given.directory;
    for (const std::string& variable :
         words_of(given.environment, given.environment_count, "`environment` lacks a variable")) {
        const std::size_t equals = variable.find('=');
        if (equals == variable.npos)
            throw Error(HEARSAY_BAD_ARGUMENT, "a variable is written NAME=VALUE", "");
        order.environment[variable.substr(0, equals)] = variable.substr(equals + 1);
    }
    if (order.needs_exec()) order.step = RunStep::exec;
    order.is_live = given.on_output != nullptr;
    order.reboots = given.wait_reboot != 0;
    return order;
}

runs::Plan plan_of(const hearsay_run_plan& given) {
    if (given.options.to != nullptr && given.options.to_count == 0)
        throw Error(HEARSAY_BAD_ARGUMENT, kEmptySelection, "");
    runs::Plan plan;
    plan.to = words_of(given.options.to, given.options.to_count, "`to` lacks a word");
    plan.secrecy = given.sealed != 0 ? Secrecy::sealed : Secrecy::plain;
    plan.order = order_of(given);
    plan.later_ms = given.options.later_ms;
    plan.at_once = {given.options.at_once, given.at_once_percent};
    plan.max_failures = {given.max_failures, given.max_failures_percent};
    plan.pause = runs::Span(given.pause_ms);
    plan.waits_for_reboot = given.wait_reboot != 0;
    plan.service = given.wait_healthy == nullptr ? "" : given.wait_healthy;
    if (given.wait_timeout_ms != 0) plan.wait_timeout = runs::Span(given.wait_timeout_ms);
    if (given.on_output != nullptr)
        plan.on_output = [call = given.on_output, context = given.context](
                             const std::string& key, const std::string& label, int stream,
                             std::string_view bytes) {
            call(context, key.c_str(), label.c_str(), stream, bytes.data(), bytes.size());
        };
    return plan;
}

std::shared_ptr<RunCourse> new_course(hearsay_client& handle, runs::Plan plan) {
    handle.run.reset();
    if (!handle.is_connected) throw Error(HEARSAY_CLOSED, "not connected", "");
    return std::make_shared<RunCourse>(handle, std::move(plan));
}

hearsay_code begin_run(hearsay_client* handle, const char* const* words, std::size_t count,
                       const hearsay_run_plan* given, char* run_id,
                       const std::optional<std::span<const char* const>>& files = std::nullopt) {
    return with_run(handle, true, [&] {
        if (count == 0) return handle->fail(HEARSAY_BAD_ARGUMENT, "a command is needed");
        runs::Plan plan = plan_of(hearsay::client::whole_of(given, "plan"));
        plan.order.words = words_of(words, count, "a command is needed");
        if (files) plan.needs = words_of(files->data(), files->size(), "`files` lacks a name");
        auto course = new_course(*handle, std::move(plan));
        course->begin();
        if (run_id != nullptr)
            run_id[course->id().copy(run_id, HEARSAY_MESSAGE_ID_SIZE - 1)] = '\0';
        handle->run = std::move(course);
        return HEARSAY_OK;
    });
}

hearsay_code look_up_run(hearsay_client* handle, const char* run_id,
                         const hearsay_run_options* options, Secrecy secrecy) {
    return with_run(handle, true, [&] {
        const hearsay_run_options selection{options == nullptr ? nullptr : options->to,
                                            options == nullptr ? 0 : options->to_count, 0, 0, 0};
        auto course = new_course(*handle, plan_of(plan_with(&selection, secrecy)));
        course->look_up(run_id == nullptr ? "" : run_id);
        handle->run = std::move(course);
        return HEARSAY_OK;
    });
}

}  // namespace
}  // namespace hearsay::client

hearsay_code hearsay_run(hearsay_client* handle, const char* const* words, std::size_t count,
                         const hearsay_run_options* options, char* run_id) {
    const auto plan = hearsay::client::plan_with(options, hearsay::client::Secrecy::plain);
    return hearsay::client::begin_run(handle, words, count, &plan, run_id);
}

hearsay_code hearsay_run_sealed(hearsay_client* handle, const char* const* words, std::size_t count,
                                const hearsay_run_options* options, char* run_id) {
    const auto plan = hearsay::client::plan_with(options, hearsay::client::Secrecy::sealed);
    return hearsay::client::begin_run(handle, words, count, &plan, run_id);
}

hearsay_code hearsay_run_planned(hearsay_client* handle, const char* const* words,
                                 std::size_t count, const hearsay_run_plan* plan, char* run_id) {
    return hearsay::client::begin_run(handle, words, count, plan, run_id);
}

hearsay_code hearsay_run_with_files(hearsay_client* handle, const char* const* words,
                                    std::size_t count, const hearsay_run_plan* plan,
                                    const char* const* files, std::size_t file_count,
                                    char* run_id) {
    return hearsay::client::begin_run(handle, words, count, plan, run_id, {{files, file_count}});
}

hearsay_code hearsay_run_results(hearsay_client* handle, const char* run_id,
                                 const hearsay_run_options* options) {
    return hearsay::client::look_up_run(handle, run_id, options, hearsay::client::Secrecy::plain);
}

hearsay_code hearsay_run_results_sealed(hearsay_client* handle, const char* run_id,
                                        const hearsay_run_options* options) {
    return hearsay::client::look_up_run(handle, run_id, options, hearsay::client::Secrecy::sealed);
}

hearsay_code hearsay_run_next(hearsay_client* handle, hearsay_run_host* host, int wait_ms) {
    return hearsay::client::with_run(handle, false, [&] {
        if (host == nullptr)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a place for the host is needed");
        return handle->run->next(*host, wait_ms)
                   ? HEARSAY_OK
                   : handle->fail(HEARSAY_TIMEOUT, "nothing has changed");
    });
}

hearsay_code hearsay_run_stop(hearsay_client* handle) {
    return hearsay::client::with_run(handle, false, [&] {
        handle->run->stop();
        return HEARSAY_OK;
    });
}

const char* hearsay_run_details(const hearsay_client* handle) {
    return handle == nullptr || !handle->run ? "{}" : handle->run->details().c_str();
}
