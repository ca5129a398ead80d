#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hearsay::client {

// What a worker of a group or a queue carries from one connection to the next: how to join, and in
// a queue the jobs that it has, with the outcomes that the daemon has not answered.
//
// A program may let jobs time out without a word, so beyond kJobsMax the older half is forgotten.
class Work {
public:
    // Sends the members of a request, and returns its id.
    using Send = std::function<std::uint64_t(const std::string&)>;
    static constexpr std::size_t kIdsPerRequest = 1024;  // the daemon's most
    static constexpr std::size_t kJobsMax = 65536;       // eight times what a worker can hold

    std::string request;  // the members of `subscribe` that stay the same for each connection
    std::uint32_t limit = 0;
    bool is_queue = false;
    bool has_left = false;
    std::string at_hand;      // the job that the program has got last, until it answers for that
    std::string_view starts;  // how the program takes jobs (API.md); empty: the daemon's default

    // A connection has ended. False: the worker has left, and has no reason to join again.
    bool begin_anew();
    // It names jobs that have yet to be resumed, as many as fit.
    std::string join_request();
    // The program's loop asks for a job. Returns whether that has changed `starts`.
    bool note_asking();
    // It is a request of its own, since a daemon of 0.6.0 refuses it.
    std::string starts_request() const;
    // Takes a yes. False: another such request has to follow.
    bool note_joined(std::string_view reply);
    // A success counts on any connection, and a release only for a job that was resumed.
    void send_outcomes(const Send& send);
    // The daemon has dealt with this request.
    void note_answer(std::uint64_t request_id);

    void remove_job(const std::string& id) { jobs_.erase(id); }
    void remove_jobs() { jobs_.clear(); }
    // Keeps a confirmation or release. `request_id` has carried it; 0: none has. False: the
    // job is not known.
    bool owe(const std::string& id, std::string outcome, std::uint64_t request_id = 0);
    // That id; nullopt: nothing is owed for this job.
    std::optional<std::uint64_t> request_of_outcome(const std::string& id) const;
    bool owes_outcomes() const;
    // Returns them by the ids of their jobs.
    std::map<std::string, std::string> owed_outcomes() const;
    // Each event of the worker's connection, as it arrives.
    void note_event(std::string_view line);
    bool is_cancelled(const std::string& id) const;

private:
    enum class Lease : std::uint8_t { held, to_resume, resuming, lost };
    struct Job {
        std::uint64_t number = 0;
        Lease lease = Lease::held;
        bool is_cancelled = false;
        std::string outcome = {};  // empty: the program still has it
        std::uint64_t request_id = 0;
    };

    std::map<std::string, Job> jobs_;
    std::map<std::uint64_t, std::string> unanswered_;  // ids of jobs, by their `request_id`
    std::uint64_t last_number_ = 0;
};

}  // namespace hearsay::client
