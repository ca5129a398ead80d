#include "daemon/api/runs/runs_file.h"

namespace hearsay::host {

RunsFile::RunsFile(Loop& loop, RunRecorder& recorder, std::string path,
                   std::function<void(std::string_view)> warn)
    : recorder_(recorder),
      file_(loop, [warn = std::move(warn)](std::string_view, std::string_view text) { warn(text); },
            std::move(path), {"runs", "`hearsay run --list` may lack some runs or results"}),
      read_timer_(loop, [this] { recorder_.read_kept(); }),
      maintenance_timer_(loop, [this] { maintain(); }),
      turn_end_(loop, [this] {
          if (recorder_.has_unread_kept() && !read_timer_.due()) read_timer_.start_in(kReadPause);
      }) {
    file_.needed = [this] { return recorder_.history().records(); };
    const KeptFile::Found found = file_.read();
    recorder_.history().restore(found.records);
    recorder_.save = [this](const RunHistory::Records& records, OnSaved on_saved) {
        save(records, std::move(on_saved));
    };
    if (found.is_damaged) maintain();
}

RunsFile::~RunsFile() {
    recorder_.save = nullptr;
    file_.save_now();
}

void RunsFile::save(const RunHistory::Records& records, OnSaved on_saved) {
    if (!records.empty()) {
        file_.append(records);
        if (!maintenance_timer_.due()) maintenance_timer_.start_in(kMaintenancePause);
    }
    if (on_saved) file_.sync_now(std::move(on_saved));
}

void RunsFile::maintain() {
    file_.keep_house(recorder_.history().bytes());
    if (!file_.problem().empty()) maintenance_timer_.start_in(kMaintenancePause);
}

}  // namespace hearsay::host
