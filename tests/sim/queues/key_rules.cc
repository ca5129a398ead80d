#include "tests/sim/queues/key_rules.h"

#include "tests/catch.h"

namespace hearsay::sim {

void judge_alone(const QueueHosts& hosts, const LeaseWorkers& workers) {
    std::map<std::string_view, std::size_t> seen;
    const auto note = [&](std::size_t number) {
        const std::string& key = hosts.jobs.at(number).job_key;
        if (const auto [other, is_new] = seen.emplace(key, number); !is_new && !key.empty())
            FAIL_CHECK("alone: the jobs " << other->second << " and " << number << " overlap");
    };
    for (const LeaseWorkers::Worker& worker : workers.all) {
        if (worker.is_dead) continue;
        for (const auto& [id, running] : worker.jobs) note(running.number);
        for (const Connection::Item& item : worker.prefetched) note(item.number);
    }
}

std::size_t judge_order(const QueueHosts& hosts) {
    std::map<std::string_view, std::vector<std::size_t>> lines;
    std::size_t pairs = 0;
    for (std::size_t number = 0; number < hosts.jobs.size(); ++number) {
        const QueueHosts::Job& job = hosts.jobs[number];
        if (job.job_key.empty() || (job.starts.empty() && (job.copies == 0 || !job.key.empty())))
            continue;
        std::vector<std::size_t>& line = lines[job.job_key];
        for (std::size_t i = 0; i < line.size() && !job.starts.empty(); ++i) {
            const QueueHosts::Job& earlier = hosts.jobs[line[i]];
            const bool was_answered = earlier.answered && earlier.answered <= job.published &&
                                      !earlier.is_unordered && job.answered && !job.is_unordered;
            if (earlier.connection != job.connection && !was_answered) continue;
            pairs += earlier.connection != job.connection ? 1 : 0;
            if (earlier.confirmed && *earlier.confirmed <= job.starts.front()) continue;
            FAIL_CHECK("order: job " << number << " has started before " << line[i] << " ended");
            break;
        }
        line.push_back(number);
    }
    return pairs;
}

}  // namespace hearsay::sim
