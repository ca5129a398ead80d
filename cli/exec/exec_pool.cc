#include "cli/exec/exec_pool.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "cli/shared/visit.h"
#include "os/process/program.h"
#include "platform/message_job.h"

namespace hearsay::client {
namespace {

using namespace std::chrono_literals;

constexpr auto kTellInterval = 1s;

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\n'; }

// As in `sh -c` and `bash -ec`: the next word is for a shell.
bool introduces_script(const std::string& word) {
    return word.starts_with('-') && !word.starts_with("--") && word.ends_with('c');
}

[[noreturn]] void refuse_shell_syntax(const std::string& option, const std::string& text,
                                      char sign) {
    std::string script;
    for (const char c : text) {
        if (c == '"' || c == '\\') script += '\\';
        script += c;
    }
    throw CLI::ValidationError(printable(
        option + " does not use a shell, so " + sign + " would be passed to the program. If that " +
        "is meant, write \\" + sign + "; for a shell, write: " + option + " " +
        shell_word("sh -c \"" + script + "\"")));
}

}  // namespace

std::vector<std::string> split_words(const std::string& option, const std::string& text) {
    std::vector<std::string> words;
    std::optional<std::string> word;
    char quote = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (quote == 0 && is_blank(c)) {
            if (word) words.push_back(*std::exchange(word, std::nullopt));
            continue;
        }
        if (!word) word.emplace();
        if (c == '\\' && quote != '\'' && i + 1 < text.size()) {
            *word += text[++i];
        } else if (quote != 0 ? c == quote : c == '\'' || c == '"') {
            quote = quote == 0 ? c : char{0};
        } else {
            const bool is_operator = quote == 0 && std::strchr("|&;<>", c) != nullptr;
            const bool is_substitution = quote != '\'' && (c == '$' || c == '`');
            if (is_operator ||
                (is_substitution && (words.empty() || !introduces_script(words.back()))))
                refuse_shell_syntax(option, text, c);
            *word += c;
        }
    }
    if (quote != 0) throw CLI::ValidationError(option, "a closing quote is missing");
    if (word) words.push_back(*word);
    if (words.empty()) throw CLI::ValidationError(option, "a command is needed");
    return words;
}

// This program may itself run for a message, whose headers are not those of its own commands.
ExecPool::ExecPool(ExecOptions options) : options_(std::move(options)), pool_(options_.jobs) {
    std::vector<std::string> inherited;
    for (char** variable = environ; *variable != nullptr; ++variable)
        if (std::string_view(*variable).starts_with(platform::kHeaderVariablePrefix))
            inherited.emplace_back(*variable, std::strcspn(*variable, "="));
    for (const std::string& name : inherited) unsetenv(name.c_str());
}

bool ExecPool::add(os::Job job) {
    if (has_room()) {
        start(std::move(job));
        return true;
    }
    if (waiting_.size() >= kWaitingMax || waiting_bytes_ + job.input.size() > kWaitingBytesMax)
        return false;
    waiting_bytes_ += job.input.size();
    waiting_.push_back(std::move(job));
    return true;
}

void ExecPool::cancel(const std::string& id, const std::string& failure) {
    const std::string suffix = " " + id;
    for (os::Job& job : waiting_)
        if (job.about.ends_with(suffix)) job.until = Clock::now();
    for (auto& [about, cancellation] : cancellations_) {
        if (!about.ends_with(suffix)) continue;
        cancellation = failure;
        pool_.stop(about);
    }
}

bool ExecPool::withdraw(const std::string& id) {
    const auto job = std::ranges::find_if(
        waiting_, [&](const os::Job& one) { return one.about.ends_with(" " + id); });
    if (job == waiting_.end()) return false;
    waiting_bytes_ -= job->input.size();
    waiting_.erase(job);
    return true;
}

void ExecPool::start(os::Job job) {
    cancellations_[job.about] = "";
    job.on_end = [this, on_end = std::move(job.on_end), about = job.about](os::JobEnd end) {
        if (!cancellations_[about].empty() && end.is_stopped) end.failure = cancellations_[about];
        cancellations_.erase(about);
        const int error = end.exit ? end.exit->exec_error : 0;
        // Without on_end, which would confirm a message that nothing has run for.
        if (error == ENOENT || error == EACCES || error == ENOEXEC || error == ENOTDIR) {
            fatal_error_ = error;
            return;
        }
        if (error != 0) end.failure = std::string("could not be run: ") + std::strerror(error);
        if (end.exit && end.exit->signal != 0)
            end.failure = "was killed by signal " + std::to_string(end.exit->signal);
        if (!end.failure.empty()) {
            ++failed_;
            tell(printable(options_.words[0]) + " " + end.failure + ", for " + about);
        }
        if (on_end) on_end(end);
    };
    const os::ChildOptions child{.scope = os::Scope::job,
                                 .words = options_.words,
                                 .inherits_descriptors = true,
                                 .explains_exec_error = false};
    pool_.start(std::move(job), child, options_.timeout);
}

void ExecPool::advance() {
    try {
        pool_.advance();
    } catch (const os::JobPool::Terminated& by) {
        throw Stop{os::kExitBySignal + by.signal, ""};
    }
    if (fatal_error_ != 0)
        throw Stop{kExitRefused, os::explain_exec_error(options_.words[0], fatal_error_)};
    while (!waiting_.empty() && pool_.has_room()) {
        os::Job job = std::move(waiting_.front());
        waiting_.pop_front();
        waiting_bytes_ -= job.input.size();
        if (Clock::now() < job.until)
            start(std::move(job));
        else if (job.on_end)
            job.on_end({"was not started in time", std::nullopt, true});
    }
}

void ExecPool::finish() {
    while (!is_idle()) {
        advance();
        pool_.wait();
    }
    tell("");
}

// `text` is of one command that failed; it is empty at the end.
void ExecPool::tell(const std::string& text) {
    const auto now = Clock::now();
    if (!text.empty() && told_at_ && now - *told_at_ < kTellInterval) {
        ++untold_;
        return;
    }
    if (!text.empty()) std::fprintf(stderr, "hearsay: %s\n", text.c_str());
    if (untold_ > 0) std::fprintf(stderr, "hearsay: %zu more commands failed\n", untold_);
    told_at_ = now;
    untold_ = 0;
}

}  // namespace hearsay::client
