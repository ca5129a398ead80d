#include "daemon/api/runs/sealed_orders.h"

#include <algorithm>

#include "api/names.h"
#include "api/run.h"
#include "daemon/api/lines/message.h"
#include "daemon/gossip/types/sealed.h"

namespace hearsay::host {

static_assert(api::kRunSealOverhead == gossip::sealed_overhead(1));

void SealedOrders::note(const gossip::MessageId& id) {
    constexpr std::size_t kRememberedMax = 1024;
    std::string topic = std::string(api::kReportPrefix) + message_id_text(id);
    if (must_seal(topic)) return;
    if (sealed_reports_.size() == kRememberedMax) sealed_reports_.pop_front();
    sealed_reports_.push_back(std::move(topic));
}

bool SealedOrders::must_seal(std::string_view topic) const {
    return topic.starts_with(api::kReportPrefix) && std::ranges::count(sealed_reports_, topic) > 0;
}

}  // namespace hearsay::host
