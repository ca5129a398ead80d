#pragma once

#include "daemon/messaging/queues/queue_order.h"

namespace hearsay::host {

// Programs declare their queues at each start, so `queue.create` accepts a queue that exists as it
// is asked for. This returns the error for an order that would change the queue from `before` to
// `after`, with the `queue set` command that makes the change on purpose.
//
// Celery is the exception, since AMQP binds a queue to its topics one by one, after declaring it.
std::optional<ApiError> refuse_redeclaration(const QueueOrder& order,
                                             const api::QueueRecord& before,
                                             const api::QueueRecord& after);

// Returns `hearsay queue VERB NAME PATTERN...`, quoted for a shell.
std::string queue_command(std::string_view verb, const std::string& name,
                          const api::Texts& patterns);

}  // namespace hearsay::host
