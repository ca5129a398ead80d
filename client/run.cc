// A command on many hosts, from the side of who asks for it (docs/decisions/0034).
#include <algorithm>
#include <charconv>
#include <cstring>
#include <map>
#include <random>

#include "client/call.h"
#include "client/hearsay.hpp"
#include "client/json_scan.h"
#include "client/requests.h"
#include "client/run_protocol.h"

namespace hearsay::client {
namespace {

std::string text_at(std::string_view object, std::string_view key) {
    return json_text(json_member(object, key)).value_or("");
}

std::vector<std::string> texts_at(std::string_view object, std::string_view key) {
    std::vector<std::string> texts;
    ListScanner list(json_member(object, key));
    for (std::string_view one; list.next(one);) texts.push_back(json_text(one).value_or(""));
    return texts;
}

std::string new_run_id() {
    std::random_device random;
    std::string id(16, '0');
    for (char& digit : id) digit = "0123456789abcdef"[random() % 16];
    return id;
}

}  // namespace

// Takes each host from "asked" over "waiting" and "running" to an end. A host is first looked at,
// and told to start only when it has said that it would: so who is named as off, silent or refusing
// has not run it. Every question may be put again, which is all that restarts take. Throws Error.
//
// A sealed run resolves `to` once, to keys, and seals every question to some of those.
class RunCourse {
public:
    using Clock = std::chrono::steady_clock;

    RunCourse(const hearsay_client& owner, const hearsay_run_options& options, Secrecy secrecy)
        : to_(options.to, options.to + options.to_count),
          secrecy_(secrecy),
          at_once_(options.at_once),
          order_{"start", "", (std::uint64_t{options.timeout_ms} + 999) / 1000} {
        client_.get()->on_warning = owner.on_warning;
        client_.connect(owner.path);
        client_.set_reconnect();
        read_members();
    }

    void begin(std::vector<std::string> words, std::uint32_t later_ms) {
        order_.words = std::move(words);
        if (order_.text().size() > kOrderSizeMax)
            throw Error(HEARSAY_BAD_ARGUMENT, "a command has at most 64 KiB", "");
        // Both hosts log the program, so it must not be a whole command line or an assignment.
        if (secrecy_ == Secrecy::sealed &&
            order_.words[0].find_first_of(" \t\n=") != std::string::npos)
            throw Error(HEARSAY_BAD_ARGUMENT,
                        "the first word of a sealed command is logged, so it may have no space or "
                        "'='; begin with env, or with sh -c",
                        "");
        if (secrecy_ == Secrecy::sealed) resolve_recipients();
        if (later_ms == 0)
            order_.id = new_run_id();
        else
            keep_order(later_ms);
        secrecy_ == Secrecy::sealed ? ask_recipients() : ask_all();
    }

    void look_up(const std::string& id) {
        if (!is_run_id(id)) throw Error(HEARSAY_BAD_ARGUMENT, "that is not the id of a run", "");
        order_.id = id;
        only_looks_ = true;
        const bool has_selection = !to_.empty();
        read_kept();
        if (secrecy_ == Secrecy::plain) return ask_all();
        has_selection || !is_kept_ ? resolve_recipients() : find_kept_recipients();
        ask_recipients();
    }

    void stop() {
        if (is_kept_) client_.request(R"({"op":"withdraw","message":")" + order_.id + "\"}");
        is_stopped_ = true;
        for (auto& [id, host] : hosts_) {
            if (host.report.status == "later") set(host, {"skipped"});
            if (host.report.status != "running") continue;
            host.is_over = false;
            host.question.clear();
            host.until = Clock::now() + kLostAfter;
        }
    }

    // False: nothing has changed in that time.
    bool next(hearsay_run_host& out, int wait_ms) {
        const Deadline deadline = deadline_in(wait_ms);
        while (changed_.empty()) {
            if (Clock::now() >= next_turn_) take_turn();
            if (!changed_.empty()) break;
            if (is_over()) {
                out = {};
                return true;
            }
            const auto left = std::min(next_turn_, deadline.value_or(next_turn_)) - Clock::now();
            const auto left_ms = std::chrono::ceil<std::chrono::milliseconds>(left).count();
            if (const auto item = client_.next(std::max(0, static_cast<int>(left_ms))))
                take(*item);
            else if (deadline && Clock::now() >= *deadline)
                return false;
        }
        const Host& host = hosts_.at(changed_.extract(changed_.begin()).value());
        const RunReport& report = host.report;
        out = {host.id.c_str(),  host.label.c_str(), report.status.c_str(), host.is_over ? 1 : 0,
               report.exit_code, report.why.c_str(), report.output.c_str(), report.output.size()};
        return true;
    }

    const std::string& id() const { return order_.id; }

private:
    static constexpr std::size_t kOrderSizeMax = 65536;     // that of a kept message
    static constexpr std::uint32_t kKeptMinMs = 3'601'000;  // what lives shorter is not kept
    static constexpr std::uint32_t kSilentAfterMs = 5000;   // a host holds an answer back for 2 s
    static constexpr std::size_t kHostsInQuestion = 16;     // words of `to`
    static constexpr std::size_t kQuestionsMax = 48;       // the daemon's 64, but one for each word
    static constexpr std::chrono::milliseconds kTurn{20};  // hosts of one turn share questions
    // Each question costs every member a signature check, so a large network gets fewer, fuller
    // ones.
    static constexpr std::chrono::milliseconds kTurnPerMember{2};
    static constexpr std::chrono::milliseconds kRetry{400};
    static constexpr std::chrono::milliseconds kServiceBack{1500};  // its unit has RestartSec=1
    static constexpr std::chrono::seconds kDaemonBack{5};           // an upgrade takes one or two
    static constexpr std::chrono::seconds kLostAfter{30};           // a guess: longer is no restart

    struct Host {
        std::string id;
        std::string label;
        RunReport report{"asked"};
        bool is_over = false;
        std::string question = {};  // that it has yet to answer
        Clock::time_point ask_at = {};
        Clock::time_point until = {};  // for so long it is asked again
        Secrecy secrecy = Secrecy::plain;
    };
    struct Member {
        std::string label;
        bool is_too_old;
        bool may_be_restarting;
        bool opens_sealed = false;
    };

    // ---- what this host knows

    void read_members() {
        members_read_at_ = Clock::now();
        const std::string reply = client_.request(R"({"op":"members"})");
        members_.clear();
        ListScanner list(json_member(reply, "members"));
        for (std::string_view one; list.next(one);) {
            const std::string state = text_at(one, "state");
            const std::string_view age = json_member(one, "age");
            long age_s = 0;
            std::from_chars(age.data(), age.data() + age.size(), age_s);
            members_[text_at(one, "id")] = {
                text_at(one, "label"), json_member(one, "keeps_messages") == "false",
                state != "failed" && (state != "left" || age_s < kDaemonBack.count()),
                json_member(one, "opens_sealed") == "true"};
        }
    }

    // Replaces the words of `to_` by keys, so that who gets a role meanwhile is sent nothing.
    void resolve_recipients() {
        if (to_.empty())
            throw Error(HEARSAY_BAD_ARGUMENT, "a sealed run needs its recipients in `to`", "");
        hearsay_client* const handle = client_.get();
        std::vector<const char*> words(to_.size());
        std::ranges::transform(to_, words.begin(), &std::string::c_str);
        const auto member = recipients_member(handle, words.data(), words.size());
        const hearsay_code code =
            member ? ask_sealing(handle, R"("op":"recipients",)" + *member) : HEARSAY_BAD_ARGUMENT;
        if (code != HEARSAY_OK) throw Error(code, handle->error_text.c_str(), handle->error_code);
        to_.clear();
        ListScanner list(json_member(handle->reply, "recipients"));
        for (std::string_view one; list.next(one);) {
            to_.push_back(text_at(one, "id"));
            Host& host = add_recipient(to_.back(), text_at(one, "label"));
            if (json_member(one, "too_old") == "true") set(host, {"too_old"});
        }
    }

    // Those of a kept order. Who has left the lists is known only from what is kept.
    void find_kept_recipients() {
        for (const std::string& key : to_)
            if (const auto found = members_.lower_bound(key);
                found != members_.end() && found->first.starts_with(key))
                add_recipient(found->first, found->second.label);
    }

    Host& add_recipient(const std::string& id, const std::string& label) {
        Host& host = hosts_[id] = {id, label.empty() ? id.substr(0, 16) : label};
        host.until = Clock::now() + kServiceBack;
        host.secrecy = Secrecy::sealed;
        changed_.insert(id);
        return host;
    }

    void keep_order(std::uint32_t later_ms) {
        if (later_ms < kKeptMinMs - 1000 || at_once_ != 0)
            throw Error(HEARSAY_BAD_ARGUMENT,
                        "a run for later waits 1 hour to 30 days, and is not rolling", "");
        const hearsay_publish_options options{std::max(later_ms, kKeptMinMs), 0};
        if (secrecy_ == Secrecy::sealed)
            order_.id = client_.publish_sealed(to_, kRunTopic, order_.text(), options);
        else if (to_.empty())
            order_.id = client_.publish(kRunTopic, order_.text(), options);
        else
            order_.id = client_.publish_to(to_, kRunTopic, order_.text(), options);
        is_kept_ = true;
        note_away(client_.get()->reply, "away");
    }

    void note_away(std::string_view object, const std::string& key) {
        const auto labels = texts_at(object, key);
        const auto ids = texts_at(object, key + "_ids");
        for (std::size_t i = 0; i < std::min(ids.size(), labels.size()); ++i)
            if_away_[ids[i]] = {ids[i], labels[i], {"later"}};
    }

    void read_kept() {
        const std::string orders =
            client_.request(R"({"op":"kept","message":")" + order_.id + "\"}");
        std::string_view one;
        if (ListScanner(json_member(orders, "kept")).next(one) &&
            text_at(one, "topic") == kRunTopic) {
            is_kept_ = true;
            order_.id = text_at(one, "id");
            if (json_member(one, "sealed") == "true") secrecy_ = Secrecy::sealed;
            if (to_.empty()) note_away(one, "waiting");
        }
        if (!to_.empty()) return;  // what is kept cannot be sorted by tags
        if (is_kept_) to_ = texts_at(one, "to");
        const std::string reports = client_.request(R"({"op":"kept","payloads":true,"topics":[")" +
                                                    (kRanTopic + order_.id) + "\"]}");
        for (ListScanner list(json_member(reports, "kept")); list.next(one);) {
            const std::string id = text_at(one, "publisher");
            const auto report = RunReport::read(bytes_of_base64(text_at(one, "payload_base64")));
            if_away_[id] = {id, text_at(one, "label"), report.value_or(RunReport{"off"})};
        }
    }

    // ---- asking

    // Finds out who is meant. What is kept may be for a host that has left the lists long ago: its
    // name must not cost the question to the others.
    void ask_all() {
        if (!is_kept_ || to_.empty()) return ask_whoever(to_);
        for (const std::string& word : to_) try {
                ask_whoever({word});
            } catch (const Error& error) {
                if (error.name() != "no_such_member") throw;
            }
    }

    void ask_whoever(const std::vector<std::string>& to) {
        to_all_.insert(
            client_.ask(kRunTopic, RunOrder{"look", order_.id}.text(), to, kSilentAfterMs));
        for (const std::string& label : texts_at(client_.get()->reply, "too_old"))
            for (const auto& [id, member] : members_)
                if (member.label == label && !hosts_.contains(id))
                    set(hosts_[id] = {id, label}, {"too_old"});
    }

    void ask_recipients() {
        for (auto& [id, host] : hosts_)
            if (!host.is_over && !members_.contains(id)) give_up(host, {"off"});
        ask_those("asked", {"look", order_.id});
    }

    void take_turn() {
        const auto members = static_cast<int>(at_once_ == 0 ? members_.size() : 0);
        next_turn_ = Clock::now() + std::clamp(members * kTurnPerMember, kTurn, kRetry);
        // The time to meet the others counts from the daemon's return.
        if (ask_all_at_ && client_.fd() < 0 && Clock::now() < daemon_lost_at_ + kLostAfter)
            ask_all_at_ = Clock::now() + kDaemonBack;
        if (ask_all_at_ && Clock::now() >= *ask_all_at_) {
            ask_all();
            ask_all_at_.reset();
        }
        if (knows_all())
            for (const auto& [id, host] : if_away_)
                if (!hosts_.contains(id)) give_up(hosts_[id] = {id, host.label}, {"off"});
        let_start();
        ask_those("asked", {"look", order_.id});
        ask_those("running", is_stopped_ ? RunOrder{"stop", order_.id}
                             : is_kept_  ? RunOrder{"wait", order_.id}
                                         : order_);
    }

    // A rolling run goes by name, so it waits until it knows all.
    void let_start() {
        std::vector<Host*> waiting;
        std::size_t running = 0;
        bool is_halted = is_stopped_;
        for (auto& [id, host] : hosts_) {
            const std::string& status = host.report.status;
            if (status == "waiting") waiting.push_back(&host);
            running += status == "running" ? 1U : 0U;
            is_halted |= at_once_ != 0 && (status == "failed" || status == "lost");
        }
        std::ranges::sort(waiting, [](const Host* a, const Host* b) {
            return strverscmp(a->label.c_str(), b->label.c_str()) < 0;
        });
        for (Host* const host : waiting)
            if (is_halted)
                set(*host, {"skipped"});
            else if (at_once_ == 0 || (knows_all() && running++ < at_once_))
                set(*host, {"running"});
    }

    void ask_those(std::string_view status, const RunOrder& order) {
        std::map<Secrecy, std::vector<std::string>> due;
        for (auto& [id, host] : hosts_) {
            if (host.is_over || host.report.status != status || !host.question.empty() ||
                host.ask_at > Clock::now())
                continue;
            std::vector<std::string>& ids = due[host.secrecy];
            members_.contains(id) ? ids.push_back(id) : miss(host, "gone", "");
            if (ids.size() == kHostsInQuestion) ask(std::exchange(ids, {}), order);
        }
        for (const auto& [secrecy, ids] : due)
            if (!ids.empty()) ask(ids, order);
    }

    // Precondition: all have the same secrecy.
    void ask(const std::vector<std::string>& ids, const RunOrder& order) {
        if (client_.get()->questions.size() >= kQuestionsMax) return;
        const bool is_sealed = hosts_.at(ids.front()).secrecy == Secrecy::sealed;
        try {
            if (client_.fd() < 0) throw Error(HEARSAY_CLOSED, "hearsayd of this host is away", "");
            const std::string question =
                is_sealed ? client_.ask_sealed(kRunTopic, order.text(), ids, kSilentAfterMs)
                          : client_.ask(kRunTopic, order.text(), ids, kSilentAfterMs);
            for (const std::string& id : ids) hosts_.at(id).question = question;
            if (is_sealed) note_too_old(ids);
        } catch (const Error& error) {
            if (is_denial(error.name()) || error.name() == "unknown_op") throw;
            // One host that can no longer be a recipient must not cost the question to the others.
            if (is_sealed && error.name() == "no_such_member" && ids.size() > 1)
                return ask_each(ids, order);
            for (const std::string& id : ids) miss(hosts_.at(id), "gone", error.what());
        }
    }

    void ask_each(const std::vector<std::string>& ids, const RunOrder& order) {
        for (const std::string& id : ids) ask({id}, order);
    }

    // Of those that the last question was for. Who was told to start is not known to have failed.
    void note_too_old(const std::vector<std::string>& ids) {
        const auto labels = texts_at(client_.get()->reply, "too_old");
        for (const std::string& id : ids) {
            Host& host = hosts_.at(id);
            if (host.report.status != "asked" || std::ranges::count(labels, host.label) == 0)
                continue;
            host.question.clear();
            set(host, {"too_old"});
        }
    }

    // ---- what hosts say

    void take(const hearsay_item& item) {
        const std::string question = item.id;
        if (item.kind == HEARSAY_ASKED) {
            // Our own daemon was restarted, and has to meet the others first.
            if (to_all_.erase(question) > 0 && std::string_view(item.event) == "lost") {
                daemon_lost_at_ = Clock::now();
                ask_all_at_ = daemon_lost_at_ + kDaemonBack;
            }
            for (auto& [id, host] : hosts_)
                if (host.question == question) miss(host, "gone", "");
        }
        if (item.kind != HEARSAY_ANSWER) return;
        const std::string id = item.publisher;
        if (to_all_.contains(question) && !hosts_.contains(id)) {
            hosts_[id] = {id,
                          *item.label == '\0' ? id.substr(0, 16) : item.label,
                          {"asked"},
                          false,
                          question,
                          {},
                          Clock::now() + kServiceBack};
            changed_.insert(id);
        }
        const auto host = hosts_.find(id);
        if (host == hosts_.end() || host->second.question != question) return;
        const std::string said(static_cast<const char*>(item.payload), item.payload_size);
        const std::string how = item.event;
        const auto report = how == "ok" ? RunReport::read(said) : std::nullopt;
        report ? hear(host->second, *report) : miss(host->second, how, how == "error" ? said : "");
    }

    void hear(Host& host, const RunReport& report) {
        host.question.clear();
        // A host tells of a sealed run only when it is asked sealed.
        if (only_looks_ && report.status == "refused" && host.secrecy == Secrecy::plain &&
            member_now(host.id).opens_sealed) {
            host.secrecy = Secrecy::sealed;
            return;
        }
        if (report.status != "new") return set(host, report);
        if (host.report.status == "running") {  // what is kept is on its way there
            host.ask_at = Clock::now() + kRetry;
            if (Clock::now() >= host.until) set(host, {"later"});
        } else if (only_looks_ && !(is_kept_ && is_stopped_)) {
            give_up(host, {"skipped"});
        } else {
            set(host, {is_kept_ ? "running" : "waiting"});
        }
    }

    // It has said nothing of the run. `how` is the status of an answer.
    void miss(Host& host, const std::string& how, const std::string& why) {
        host.question.clear();
        host.ask_at = Clock::now() + kRetry;
        const Member member = member_now(host.id);
        if (host.report.status == "running") {
            if (Clock::now() >= host.until) set(host, {"lost", why});
        } else if (how == "silent") {
            give_up(host, {"silent"});
        } else if (how == "gone") {
            const bool is_awaited = member.may_be_restarting && Clock::now() < began_ + kLostAfter;
            if (!is_awaited) give_up(host, {member.is_too_old && is_kept_ ? "too_old" : "off"});
            host.until = Clock::now() + kRetry + kServiceBack;
        } else if (member.is_too_old) {
            set(host, {"too_old"});
        } else if (Clock::now() >= host.until) {
            give_up(host, {"refused", why});
        }
    }

    Member member_now(const std::string& id) {
        try {
            if (client_.fd() >= 0 && Clock::now() - members_read_at_ > kTurn) read_members();
        } catch (const Error&) {
            return {"", false, true};
        }
        const auto found = members_.find(id);
        return found == members_.end() ? Member{"", false, true} : found->second;
    }

    // What is kept here may know better.
    void give_up(Host& host, RunReport report) {
        const auto known = if_away_.find(host.id);
        if (known != if_away_.end() && known->second.report.status != "later")
            report = known->second.report;
        else if (is_kept_ && (report.status == "off" || report.status == "silent") &&
                 (!only_looks_ || known != if_away_.end()))
            report = {is_stopped_ ? "skipped" : "later"};
        set(host, std::move(report));
        host.is_over = true;
    }

    void set(Host& host, RunReport report) {
        if (host.report.status != report.status) changed_.insert(host.id);
        host.is_over =
            report.status == "running" ? only_looks_ && !is_stopped_ : report.status != "waiting";
        host.report = std::move(report);
        host.until = Clock::now() + kLostAfter;
    }

    bool knows_all() const { return to_all_.empty() && !ask_all_at_; }

    bool is_over() const {
        return knows_all() &&
               std::ranges::all_of(hosts_,
                                   [](const auto& entry) { return entry.second.is_over; }) &&
               std::ranges::all_of(if_away_,
                                   [&](const auto& entry) { return hosts_.contains(entry.first); });
    }

    Client client_;
    std::vector<std::string> to_;
    Secrecy secrecy_;
    std::size_t at_once_;
    RunOrder order_;
    bool is_kept_ = false;
    bool only_looks_ = false;
    bool is_stopped_ = false;
    std::map<std::string, Host> hosts_;    // by key, as the next three
    std::map<std::string, Host> if_away_;  // what kept messages say of them
    std::map<std::string, Member> members_;
    std::set<std::string> changed_;
    std::set<std::string> to_all_;  // open questions that find out who is meant
    std::optional<Clock::time_point> ask_all_at_;
    Clock::time_point daemon_lost_at_;
    Clock::time_point began_ = Clock::now();
    Clock::time_point members_read_at_;
    Clock::time_point next_turn_;
};

namespace {

template <typename Work>
hearsay_code with_run(hearsay_client* handle, bool is_new, Work work) {
    return guarded(handle, [&] {
        if (!is_new && !handle->run)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_run() comes before");
        try {
            return work();
        } catch (const Error& error) {  // of the run's own connection
            handle->error_text = error.what();
            handle->error_code = error.name();
            return error.code();
        }
    });
}

bool are_there(const char* const* words, std::size_t count) {
    return count == 0 || (words != nullptr && std::count(words, words + count, nullptr) == 0);
}

std::shared_ptr<RunCourse> new_course(hearsay_client& handle, const hearsay_run_options* options,
                                      Secrecy secrecy) {
    handle.run.reset();
    if (!handle.is_connected) throw Error(HEARSAY_CLOSED, "not connected", "");
    const hearsay_run_options chosen = options == nullptr ? hearsay_run_options{} : *options;
    if (!are_there(chosen.to, chosen.to_count))
        throw Error(HEARSAY_BAD_ARGUMENT, "`to` lacks a word", "");
    return std::make_shared<RunCourse>(handle, chosen, secrecy);
}

hearsay_code begin_run(hearsay_client* handle, const char* const* words, std::size_t count,
                       const hearsay_run_options* options, char* run_id, Secrecy secrecy) {
    return with_run(handle, true, [&] {
        if (count == 0 || !are_there(words, count))
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a command is needed");
        auto course = new_course(*handle, options, secrecy);
        course->begin({words, words + count}, options == nullptr ? 0 : options->later_ms);
        if (run_id != nullptr)
            run_id[course->id().copy(run_id, HEARSAY_MESSAGE_ID_SIZE - 1)] = '\0';
        handle->run = std::move(course);
        return HEARSAY_OK;
    });
}

hearsay_code look_up_run(hearsay_client* handle, const char* run_id,
                         const hearsay_run_options* options, Secrecy secrecy) {
    return with_run(handle, true, [&] {
        auto course = new_course(*handle, options, secrecy);
        course->look_up(run_id == nullptr ? "" : run_id);
        handle->run = std::move(course);
        return HEARSAY_OK;
    });
}

}  // namespace
}  // namespace hearsay::client

hearsay_code hearsay_run(hearsay_client* handle, const char* const* words, std::size_t count,
                         const hearsay_run_options* options, char* run_id) {
    return hearsay::client::begin_run(handle, words, count, options, run_id,
                                      hearsay::client::Secrecy::plain);
}

hearsay_code hearsay_run_sealed(hearsay_client* handle, const char* const* words, std::size_t count,
                                const hearsay_run_options* options, char* run_id) {
    return hearsay::client::begin_run(handle, words, count, options, run_id,
                                      hearsay::client::Secrecy::sealed);
}

hearsay_code hearsay_run_results(hearsay_client* handle, const char* run_id,
                                 const hearsay_run_options* options) {
    return hearsay::client::look_up_run(handle, run_id, options, hearsay::client::Secrecy::plain);
}

hearsay_code hearsay_run_results_sealed(hearsay_client* handle, const char* run_id,
                                        const hearsay_run_options* options) {
    return hearsay::client::look_up_run(handle, run_id, options, hearsay::client::Secrecy::sealed);
}

hearsay_code hearsay_run_next(hearsay_client* handle, hearsay_run_host* host, int wait_ms) {
    return hearsay::client::with_run(handle, false, [&] {
        if (host == nullptr)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a place for the host is needed");
        return handle->run->next(*host, wait_ms)
                   ? HEARSAY_OK
                   : handle->fail(HEARSAY_TIMEOUT, "nothing has changed");
    });
}

hearsay_code hearsay_run_stop(hearsay_client* handle) {
    return hearsay::client::with_run(handle, false, [&] {
        handle->run->stop();
        return HEARSAY_OK;
    });
}
