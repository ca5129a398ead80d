#pragma once

#include <string>

#include "cli/drop_in.h"
#include "cli/setup/report.h"

namespace hearsay::client::setup {

// A drop-in that `hearsay setup` is about to write. Its first line has a checksum of the rest,
// which tells setup's own files from those that somebody has written or edited.
class GeneratedFile {
public:
    // `summary` is for the report. Throws Stop if the file exists and is not setup's own.
    GeneratedFile(DropIn file, const std::string& body, std::string summary);

    void write() const { file_.write(text_); }
    [[nodiscard]] std::string take_back() const { return file_.take_back(); }
    void add_to(Report& report) const { report.add_change("write", file_.path(), summary_); }

private:
    DropIn file_;
    std::string text_;
    std::string summary_;
};

}  // namespace hearsay::client::setup
