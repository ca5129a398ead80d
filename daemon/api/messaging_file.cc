#include "daemon/api/messaging_file.h"

#include "daemon/state/state_file.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kPatternsKind = "patterns";
constexpr const char* kPatternsSuffix = ".topics";

}  // namespace

MessagingFile::MessagingFile(Loop& loop, Persistent& state, const std::string& folder,
                             const Kind& kind, const StateWriter::Warn& warn)
    : state_(state),
      kind_(kind.name),
      path_(folder + "/" + std::string(kind.name)),
      writer_(loop, warn),
      timer_(loop, [this] { save_if_due(); }) {
    const auto content = read_state(path_, kind_, kind.size_max);
    if (content && state_.decode(*content)) {
        if (const auto patterns = read_state(path_ + kPatternsSuffix, kPatternsKind, kind.size_max))
            state_.decode_patterns(*patterns);
        return;
    }
    if (!content && content.error() == StateFileError::not_there) return;
    state_.note_loss();
    warn(path_ + " " + std::string(explain(content ? StateFileError::damaged : content.error())) +
         ": " + std::string(kind.if_lost));
}

void MessagingFile::save_if_due() {
    const auto due = is_saving_ ? std::nullopt : state_.save_due();
    if (!due) return;
    if (Loop::now() >= *due)
        save();
    else if (timer_.due() != due)
        timer_.start_at(*due);
}

void MessagingFile::save() {
    is_saving_ = true;
    writer_.add({path_, state_content(kind_, state_.begin_saving())});
    if (const auto patterns = state_.take_patterns())
        writer_.add({path_ + kPatternsSuffix, state_content(kPatternsKind, *patterns)});
    writer_.when_written(path_, [this](const std::string& problem) {
        is_saving_ = false;
        state_.end_saving(problem);
    });
}

void MessagingFile::save_now() {
    writer_.flush();
    if (!state_.saves_at_end()) return;
    save();
    writer_.flush();
}

}  // namespace hearsay::host
