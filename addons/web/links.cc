#include "addons/web/links.h"

#include <string_view>

#include "api/names.h"

namespace hearsay::web {
namespace {

constexpr std::chrono::seconds kPause{10};    // between two questions
constexpr std::chrono::seconds kGoodFor{30};  // after that, hosts have other neighbours
constexpr int kAnswerMs = 500;

}  // namespace

const Links::Answers& Links::look() {
    const auto now = Clock::now();
    try {
        if (!asked_at_ || now - *asked_at_ >= kPause) {
            asked_at_ = now;  // also if it fails: who refuses is not asked without a pause
            ask();
        } else if (asking_) {
            read();
        }
    } catch (const client::Error&) {  // refused, or gone: the page has what there is without it
        asking_.reset();
    }
    if (now - answered_at_ > kGoodFor) answers_.clear();
    return answers_;
}

void Links::ask() {
    coming_.clear();
    asking_.emplace();
    asking_->set_timeout(kAnswerMs);
    asking_->connect(socket_);
    asking_->ask(api::kLinksTopic, {}, {}, kAnswerMs);
}

void Links::read() {
    while (const auto item = asking_->next(0)) {
        if (item->kind == HEARSAY_ANSWER && std::string_view(item->event) == "ok") {
            coming_.insert_or_assign(
                item->publisher,
                std::string(static_cast<const char*>(item->payload), item->payload_size));
        } else if (item->kind == HEARSAY_ASKED) {
            asking_.reset();
            answers_ = std::move(coming_);
            answered_at_ = Clock::now();
            return;
        }
    }
}

}  // namespace hearsay::web
