#include "daemon/api/groups/groups_file.h"

#include "daemon/state/state_file.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kGroupsKind = "groups";
constexpr std::size_t kGroupsFileMax = std::size_t{1} << 30;

}  // namespace

GroupsFile::GroupsFile(Loop& loop, QueueGroups& groups, std::string path,
                       const StateWriter::Warn& warn)
    : groups_(groups),
      path_(std::move(path)),
      writer_(loop, warn),
      timer_(loop, [this] { save_if_due(); }) {
    const auto content = read_state(path_, kGroupsKind, kGroupsFileMax);
    if (content ? groups_.decode(*content) : content.error() == StateFileError::not_there) return;
    warn(path_ + " " + std::string(explain(content ? StateFileError::damaged : content.error())) +
         ": queue groups may repeat jobs that they have done");
}

void GroupsFile::save_if_due() {
    const bool is_awaited = !groups_.awaiting_disk().empty();
    const bool is_changed = groups_.revision() != saved_revision_;
    if (is_saving_ || (!is_awaited && !is_changed && !has_saved_)) return;
    const Instant due = is_changed ? save_from_ : save_from_ + kPauseMax;
    if (is_awaited || Loop::now() >= due)
        save();
    else if (timer_.due() != due)
        timer_.start_at(due);
}

void GroupsFile::save() {
    const Bytes content = groups_.encode();
    saved_revision_ = groups_.revision();
    save_from_ = Loop::now() + kPauseMin + std::chrono::seconds(content.size() / kBytesPerSecond);
    has_saved_ = !content.empty();
    is_saving_ = true;
    groups_.awaiting_disk().begin_saving();
    writer_.add({path_, state_content(kGroupsKind, content)});
    writer_.when_written(path_, [this](const std::string& problem) {
        is_saving_ = false;
        groups_.awaiting_disk().answer(problem);
    });
}

void GroupsFile::save_now() {
    writer_.flush();
    if (!has_saved_ && groups_.revision() == saved_revision_) return;
    save();
    writer_.flush();
}

}  // namespace hearsay::host
