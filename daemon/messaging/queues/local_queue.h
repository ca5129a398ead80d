#pragma once

#include "daemon/messaging/groups/groups.h"
#include "daemon/messaging/queues/arbitration.h"
#include "daemon/messaging/queues/commands.h"
#include "daemon/messaging/queues/handover.h"
#include "daemon/messaging/queues/intake.h"
#include "daemon/messaging/queues/queue_report.h"
#include "daemon/messaging/queues/queue_timers.h"
#include "daemon/messaging/queues/stamps.h"
#include "daemon/messaging/queues/window.h"

namespace hearsay::host {

// What all queues of a host use.
struct QueueServices {
    NodePort& node;
    const ApiClock& now;
    QueueDisk* disk;
    Dispatch& dispatch;
    MemberNames& names;
    QueueMail mail{node};
    FloodWatch flood{node};
    QueueTimers to_serve{};
    std::shared_ptr<WindowBytes> window_bytes = std::make_shared<WindowBytes>();
    std::uint64_t left = 0;  // see api::GroupRecord
    // Older jobs may have been started without a record of it, as before a crash. That stays so
    // over clean restarts.
    WallTime doubt_until{};
    // The file still says that the daemon has stopped. A crash would leave no doubt about the jobs
    // that were handed out, so none is.
    bool seems_stopped = false;
    std::uint64_t moment = 0;

    // See JobStamps. It rises with the clock, so no answer to an earlier run is taken.
    std::uint64_t next_moment() { return moment = std::max(moment + 1, now().wall.ms << 10); }
};

// One queue on this host, which may publish its jobs, hold them, work on them, or only know of it.
class LocalQueue {
public:
    static constexpr Duration kStatePause = QueueReport::kStatePause;
    // A host that is no holder stays a member for so long after its last worker.
    static constexpr Duration kIdleMemberFor = std::chrono::seconds(10);
    // Between two looks at the processes for which jobs are parked.
    static constexpr Duration kProcessPause = std::chrono::seconds(1);
    // A host that boots waits so long to hear what was done meanwhile. Its network may come late.
    static constexpr Duration kBootWaitMax = std::chrono::seconds(30);
    // A transaction that takes longer counts as stalled. Publishers have stopped waiting for it by
    // then.
    static constexpr Duration kStalledAfter = OwnJobs::kSecondCopyWaitMax;

    // This host's part in handing out jobs. Holders have one too, to learn how the jobs end.
    struct Seat {
        Seat(QueueServices& services, const GroupName& name, SendToHost send)
            : member(services.node, name, services.dispatch.budget, services.left),
              window(services.node, member.group(), services.window_bytes, std::move(send)) {}

        LocalMember member;
        JobWindow window;
    };

    // `record` outlives this.
    LocalQueue(QueueServices& services, const std::string& name, api::QueueRecord& record);
    LocalQueue(const LocalQueue&) = delete;
    LocalQueue& operator=(const LocalQueue&) = delete;

    // The daemon has just started. `last_stop`: when it stopped, if it was the last holder to.
    // `last_grant`: as last_grant() has returned it before.
    void boot(WallTime last_stop, WallTime last_grant);
    // When a job was last granted, as long as the queue's rate holds back the next; otherwise zero.
    WallTime last_grant() const;
    // An operator wants the backlog to run, whatever other holders may have done.
    void stop_withholding();

    // It may change the holders in the record. Returns when it has to be called again.
    std::optional<Instant> follow(const Rosters& rosters, Others others);
    const std::string& name() const { return name_.name; }
    const Holders& holders() const { return holders_; }
    const api::QueueRecord& record() const { return record_; }
    QueueDatabase& database() { return database_; }
    std::uint64_t last_batch_at(const crypto::NodeId& holder) const {
        return replicator_.last_batch_at(holder);
    }
    bool has_candidates(const Rosters& rosters) const;
    bool may_have_jobs() const;
    // Whether its database may have a job in a batch with a higher number.
    bool may_have_jobs_after(std::uint64_t batch) const;
    // Whether all holders have seen it empty and unused for as long as its record allows.
    bool has_expired() const;

    Seat& join();
    // Null: this host is no member.
    Seat* seat() { return seat_ ? &*seat_ : nullptr; }

    // Why a job of this size is not taken. `copies`: on so many disks it has to be.
    std::optional<ApiError> refuse(std::size_t size, std::uint64_t copies);
    // Why a job with a key is not taken.
    std::optional<ApiError> refuse_key() const;
    OwnJobs& own_jobs() { return own_jobs_; }
    JobStamps& stamps() { return stamps_; }
    // See Completeness.
    void note_import(bool goes_on) {
        replicator_.completeness().note_import(goes_on, services_.now().monotonic);
    }
    // Whether any other host could have a copy.
    bool has_company() const { return has_company_; }

    std::optional<ApiError> ask(JobCommand command, JobCommands::OnResult on_result);
    void handle_mail(QueueMail::Incoming mail);
    // Something has happened to it. serve() is called only after this, and at its alarm.
    void wake() { services_.to_serve.wake(name_.name); }
    // Returns whether follow() is due.
    bool serve(Alarm& alarm);
    // Whether it has no job, and so nothing that the passing of time could change.
    bool is_idle() const;

    api::Queue describe(const Rosters& rosters) const;
    // The jobs that this host still has to hand over; at least 1 until it may go.
    std::uint64_t count_to_hand_over() const;

    // The daemon stops.
    void leave(Duration spent);
    bool is_handing_over() const { return has_stopped_ && !handover_.is_over(); }
    // Whether no other holder is known to go on, or to know more.
    bool is_last_holder() const {
        return !boot_ && !holders_.has_living_other() && !arbitration_.awaits_choice();
    }
    void flush();
    // The queue has been deleted, or this host has left its network. Nothing else may follow.
    void close(const std::string& why);

private:
    SendToHost sender();
    void judge_holders();
    void follow_members(const Rosters& rosters, Others others, Now now);
    std::optional<Instant> follow_use(const Rosters& rosters, Instant now);
    std::optional<crypto::NodeId> choose_source() const;
    QueueReport::Condition condition() const;
    void note_refused(std::uint64_t size);
    void watch_disk(Instant now, Alarm& alarm);
    std::string disk_problem() const;
    std::string order_problem() const;
    void serve_boot(Now now, Alarm& alarm);
    void end_boot(bool is_informed);
    bool is_full(std::uint64_t more) const;
    bool may_serve_jobs() const;
    void serve_seat(Now now, Alarm& alarm);
    void watch_absent_workers(Now now, Alarm& alarm);
    void save_changes();
    // A new holder's database is still being made, and work for it waits behind that.
    bool has_database() const { return database_.exists() || holders_.has_self; }
    void give_up_seat(Now now);
    void warn(const std::string& sentence) const;
    void warn_of_loss(const std::string& sentence) const;

    QueueServices& services_;
    GroupName name_;
    api::QueueRecord& record_;
    HolderChoice choice_{name_};
    Holders holders_;
    bool has_company_ = false;

    QueueDatabase database_;
    Replicator replicator_;
    Arbitration arbitration_{database_, replicator_, holders_};
    OwnJobs own_jobs_{database_, replicator_, holders_, sender()};
    JobStamps stamps_{database_, replicator_, holders_, [this] { return services_.next_moment(); },
                      sender()};
    FloodedJobs flooded_jobs_{services_.node, services_.flood, name_.name,        database_,
                              replicator_,    own_jobs_,       [this] { wake(); }};
    JobServer server_{services_.node, database_, sender()};
    JobCommands commands_{services_.now, database_, replicator_, holders_, sender()};
    Handover handover_{database_, replicator_, record_, holders_};
    QueueReport report_{services_.node, services_.now, services_.names,
                        name_,          record_,       holders_,
                        database_,      replicator_,   [this] { return condition(); }};
    std::optional<Seat> seat_;
    Instant needed_at_{};  // when the seat last was
    Instant watch_workers_at_{};
    bool has_stopped_ = false;
    std::optional<Now> boot_;            // while the backlog is withheld
    bool goes_on_alone_ = false;         // the boot has ended, and no other holder has come since
    Now served_at_ = services_.now();
    std::optional<Instant> granted_at_;  // as far as the last run of the daemon knew
    bool is_disk_stalled_ = false;
    std::multimap<crypto::NodeId, crypto::NodeId> releases_;  // see releases_in()
    JobImports imports_;
    std::optional<Instant> unused_since_;
    std::tuple<std::uint64_t, std::uint64_t, std::uint64_t> uses_{};  // any use changes them
    // The queue counts as full until a job of this size fits.
    std::uint64_t refused_size_ = 0;
    Instant refused_at_ = Instant::min();

    // What a holder has last said in its value or in an acknowledgement: its jobs and its bytes.
    std::pair<std::uint64_t, std::uint64_t> load_{};
    api::QueueCounts told_counts_;
    std::string problem_;  // that the log has
};

}  // namespace hearsay::host
