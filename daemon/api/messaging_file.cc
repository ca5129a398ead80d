#include "daemon/api/messaging_file.h"

#include "daemon/state/state_file.h"

namespace hearsay::host {

MessagingFile::MessagingFile(Loop& loop, Persistent& state, const std::string& folder,
                             const Kind& kind, const StateWriter::Warn& warn)
    : state_(state),
      kind_(kind.name),
      path_(folder + "/" + std::string(kind.name)),
      second_kind_(kind.second_kind),
      second_path_(path_ + std::string(kind.second_suffix)),
      writer_(loop, warn),
      timer_(loop, [this] { save_if_due(); }) {
    const auto content = read_state(path_, kind_, kind.size_max);
    if (content && state_.decode(*content)) {
        if (second_kind_.empty()) return;
        if (const auto second = read_state(second_path_, second_kind_, kind.size_max))
            state_.decode_second_file(*second);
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
    if (const auto second = state_.take_second_file())
        writer_.add({second_path_, state_content(second_kind_, *second)});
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
