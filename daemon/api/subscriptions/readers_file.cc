#include "daemon/api/subscriptions/readers_file.h"

#include <utility>

#include "daemon/state/state_file.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kReadersKind = "readers";
constexpr std::string_view kPatternsKind = "patterns";
constexpr const char* kPatternsSuffix = ".topics";
constexpr std::size_t kReadersFileMax = std::size_t{128} << 20;  // half of it is there at worst

}  // namespace

ReadersFile::ReadersFile(Loop& loop, Feed& feed, std::string path, const StateWriter::Warn& warn)
    : feed_(feed),
      path_(std::move(path)),
      writer_(loop, warn),
      timer_(loop, [this] { save_if_due(); }) {
    const auto content = read_state(path_, kReadersKind, kReadersFileMax);
    if (content && feed_.readers().decode(*content, Loop::wall())) {
        if (const auto patterns =
                read_state(path_ + kPatternsSuffix, kPatternsKind, kReadersFileMax))
            feed_.readers().decode_patterns(*patterns);
        return;
    }
    if (!content && content.error() == StateFileError::not_there) return;
    feed_.readers().note_loss(Loop::wall());
    warn(path_ + " " + std::string(explain(content ? StateFileError::damaged : content.error())) +
         ": durable subscriptions get a gap, and receive all stored messages again");
}

void ReadersFile::save_if_due() {
    const bool is_urgent = feed_.confirmations().is_saving_urgent();
    if ((!is_urgent && feed_.confirmations().empty()) || is_saving_) return;
    const Instant due = saved_at_ + (is_urgent ? kUrgentSaveInterval : NamedReaders::kSaveInterval);
    if (Loop::now() >= due)
        save();
    else if (timer_.due() != due)
        timer_.start_at(due);
}

void ReadersFile::save() {
    saved_at_ = Loop::now();
    is_saving_ = true;
    feed_.confirmations().begin_saving();
    writer_.add({path_, state_content(kReadersKind, feed_.readers().encode(Loop::wall()))});
    if (Bytes patterns = feed_.readers().encode_patterns(); patterns != saved_patterns_) {
        saved_patterns_ = std::move(patterns);
        writer_.add({path_ + kPatternsSuffix, state_content(kPatternsKind, saved_patterns_)});
    }
    writer_.when_written(path_, [this](const std::string& problem) {
        is_saving_ = false;
        feed_.confirmations().answer(problem);
    });
}

void ReadersFile::save_now() {
    writer_.flush();
    if (feed_.readers().size() == 0) return;
    save();
    writer_.flush();
}

}  // namespace hearsay::host
