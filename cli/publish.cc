#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>
#include <span>
#include <sstream>
#include <thread>
#include <utility>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/status.h"
#include "base/utf8.h"
#include "cli/queue_views.h"
#include "cli/shared/arguments.h"
#include "cli/shared/lines.h"
#include "cli/shared/recipients.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "client/call.h"
#include "client/handle.h"
#include "client/reconnect.h"
#include "client/requests.h"

namespace hearsay::client {
namespace {

using Clock = std::chrono::steady_clock;

// Input is gathered up to here, and a pipe is to hold as much while a request is open. A socket
// takes that much at once, so a daemon that stops seldom gets half of a request.
constexpr std::size_t kGatheredMax = std::size_t{128} << 10;
// Key exchanges for one request. A line that cannot share a key takes one, and one more for each
// recipient. The daemon is silent until it has done all.
constexpr std::size_t kSealingsMax = 512;
// How long lines wait for a daemon that is restarted: longer than an upgrade takes.
constexpr auto kAwayMax = std::chrono::minutes(1);

struct PublishOptions {
    std::string topic;  // empty: the daemon chooses one for the queue
    std::optional<std::string> payload;
    std::vector<std::string> to;
    std::vector<std::string> headers;
    std::string lifetime;
    std::string delay;
    std::optional<std::string> job_id;
    std::optional<std::string> job_key;
    std::optional<std::string> queue;
    std::uint32_t copies = 0;
    bool is_sealed = false;
    bool is_lines = false;
    bool is_no_wait = false;
    bool is_json = false;
    bool is_dry_run = false;

    bool needs_queue() const { return !delay.empty() || job_id || copies != 0; }
};

// Not a terminal, and not the nothing that cron gives.
bool is_input_given() {
    struct stat status {};
    return fstat(STDIN_FILENO, &status) == 0 &&
           (S_ISFIFO(status.st_mode) || S_ISREG(status.st_mode) || S_ISSOCK(status.st_mode));
}

std::string payload_of(const PublishOptions& options) {
    if (!options.payload && !is_input_given())
        throw Stop{kExitUsage,
                   "no payload: give it as an argument, or - to read it from standard input" +
                       std::string(options.queue && !options.topic.empty()
                                       ? ". A job without a topic is added by: hearsay enqueue "
                                         "QUEUE PAYLOAD"
                                       : "")};
    return typed_payload(options.payload.value_or("-"));
}

std::uint32_t lifetime_ms(const std::string& text) {
    const Milliseconds lifetime = duration_argument("--lifetime", text);
    if (lifetime < Milliseconds(1000) || lifetime > std::chrono::days(30))
        throw CLI::ValidationError("--lifetime", text + " is out of range; 1s to 30d");
    return static_cast<std::uint32_t>(lifetime.count());
}

hearsay_publish_options publish_options(const PublishOptions& options) {
    hearsay_publish_options chosen{};
    if (!options.lifetime.empty()) chosen.lifetime_ms = lifetime_ms(options.lifetime);
    chosen.no_wait = options.is_no_wait ? 1 : 0;
    return chosen;
}

// Views into `options`.
hearsay_job_options job_options(const PublishOptions& options) {
    hearsay_job_options chosen{};
    chosen.options = publish_options(options);
    chosen.copies = options.copies;
    chosen.job_id = options.job_id ? options.job_id->c_str() : nullptr;
    chosen.sealed = options.is_sealed ? 1 : 0;
    if (options.delay.empty()) return chosen;
    const Milliseconds delay = duration_argument("--delay", options.delay);
    if (delay > std::chrono::days(30))
        throw CLI::ValidationError("--delay", options.delay + " is out of range; at most 30d");
    chosen.delay_ms = static_cast<std::uint32_t>(delay.count());
    return chosen;
}

void tell_away(const Client& client, Json& sent) {
    std::vector<std::string> away;
    std::istringstream labels(client.away());
    for (std::string label; std::getline(labels >> std::ws, label, ',');) away.push_back(label);
    sent["away"] = away;
    if (!away.empty())
        std::fprintf(stderr, "hearsay: offline, will get it later: %s\n", some_of(away).c_str());
}

bool is_to_be_kept(const PublishOptions& options) {
    return publish_options(options).lifetime_ms > HEARSAY_KEPT_ABOVE_MS;
}

void tell_reach(Client& client, const PublishOptions& options, Json& sent) {
    const bool is_job = client.copies() > 0;
    if (is_job) {
        sent["queues"] = texts_in(json_member(client.get()->reply, "queues"));
        sent["copies"] = client.copies();
        if (flag_at(client.get()->reply, "unordered")) sent["unordered"] = true;
    }
    if (is_job && client.is_duplicate()) {
        sent["duplicate"] = true;
        if (!options.is_json)
            advise(
                "hearsay: dropped as a duplicate: a job with this id is open, has failed or was "
                "done lately\n"
                "`hearsay queue show NAME --job-id ID` finds that job.\n");
    }
    const bool is_kept = is_to_be_kept(options) && !is_job;
    if (options.to.empty() && !is_kept) return;
    sent["hosts"] = client.reached();
    sent["too_old"] = Json::array();  // a documented key
    if (is_kept) tell_away(client, sent);
    if (client.reached() == 0 && client.away().empty() && !options.to.empty() && !options.is_sealed)
        std::fprintf(
            stderr,
            "hearsay: no live host matches %s; hosts that return before it expires will get it\n",
            all_of(options.to).c_str());
}

// Returns the id of the message.
std::string publish_alone(Client& client, const PublishOptions& options, const std::string& topic,
                          std::string_view payload) {
    const HostSelection hosts = HostSelection::or_all(options.to);
    if (options.job_key)
        return client.enqueue_keyed(options.queue, topic, *options.job_key, payload,
                                    job_options(options), hosts);
    if (options.queue)
        return client.enqueue(*options.queue, topic, payload, job_options(options), hosts);
    if (options.needs_queue())
        return client.publish_job(topic, payload, job_options(options), hosts);
    if (options.to.empty()) return client.publish(topic, payload, publish_options(options));
    return options.is_sealed
               ? client.publish_sealed(options.to, topic, payload, publish_options(options))
               : client.publish_to(options.to, topic, payload, publish_options(options));
}

void warn_of_offline_recipients(const PublishOptions& options, const Recipients& recipients) {
    if (is_to_be_kept(options)) return;
    std::vector<std::string> offline;
    for (const Recipient& host : recipients)
        if (host.is_offline) offline.push_back(host.label);
    if (!offline.empty())
        advise("hearsay: offline, and may miss it: " + some_of(offline) +
               "; --lifetime 7d keeps it for them\n");
}

// A slow host delays messages and must not cost any, so these are offered again.
bool is_worth_retry(const Client& client, const PublishOptions& options) {
    return !options.is_no_wait && client.last_code() == "busy" && !client.slowed().empty();
}

void publish_one(const Globals& globals, const PublishOptions& options) {
    const std::string payload = payload_of(options);
    if (options.payload && *options.payload != "-" && !is_utf8(payload))
        std::fputs("hearsay: the payload is not UTF-8: programs get it in base64\n", stderr);
    Visit visit(globals);
    set_headers(visit, options.headers);
    const Recipients recipients =
        options.is_sealed ? resolve_recipients(visit, options.to) : Recipients();
    Json sent{{"schema", 1}};
    sent["message"] = visit.use([&](Client& client) {
        while (true) {
            try {
                return publish_alone(client, options, options.topic, payload);
            } catch (const Error&) {
                if (!is_worth_retry(client, options)) throw;
            }
        }
    });
    tell_slowed(visit.client().slowed());
    tell_reach(visit.client(), options, sent);
    if (options.is_json) print_json_line(sent);
    warn_of_offline_recipients(options, recipients);
}

// What is wrong with a stream is told while it runs: it may have no end.
class Doubts {
public:
    void look(const std::vector<std::string>& lines, std::size_t too_long) {
        if (too_long > too_long_)
            std::fputs("hearsay: skipped a line longer than 1048576 bytes (1 MiB)\n", stderr);
        too_long_ = too_long;
        if (is_told_ || std::all_of(lines.begin(), lines.end(), is_utf8)) return;
        is_told_ = true;
        std::fputs(
            "hearsay: lines that are not UTF-8 are sent unchanged, and programs get them in "
            "base64; `iconv -f latin1` turns Latin-1 into UTF-8\n",
            stderr);
    }
    void tell_waiting(const char* reason) {
        if (!std::exchange(has_waited_, true))
            std::fprintf(stderr, "hearsay: waiting: %s\n", reason);
    }

private:
    std::size_t too_long_ = 0;
    bool is_told_ = false;
    bool has_waited_ = false;
};

// All members of the request but its sizes. Throws Error.
std::string request_members(const PublishOptions& options, const std::vector<std::string>& to) {
    const hearsay_job_options job = job_options(options);
    std::vector<const char*> words;
    words.reserve(to.size());
    for (const std::string& word : to) words.push_back(word.c_str());
    hearsay_post_options all{};
    all.options = job.options;
    all.to = words.empty() ? nullptr : words.data();
    all.to_count = words.size();
    all.sealed = words.empty() ? 0 : job.sealed;
    all.queue = options.queue ? options.queue->c_str() : nullptr;
    all.job_key = options.job_key ? options.job_key->c_str() : nullptr;
    all.job_id = job.job_id;
    all.delay_ms = job.delay_ms;
    all.copies = options.needs_queue() ? std::max(job.copies, 1U) : 0;
    return publish_members(options.topic.c_str(), all);
}

std::size_t lines_per_request(const PublishOptions& options) {
    if (options.is_sealed) return std::max<std::size_t>(kSealingsMax / (options.to.size() + 1), 1);
    // A long selection leaves no room for the sizes.
    return json_list_of(options.to).size() > kRequestSizeMax / 2 ? 1 : kMessagesPerRequest;
}

// Throws unless all are accepted.
void publish_together(Client& client, const PublishOptions& options,
                      const std::vector<std::string>& lines) {
    std::vector<hearsay_bytes> payloads;
    payloads.reserve(lines.size());
    for (const std::string& line : lines) payloads.push_back({line.data(), line.size()});
    std::size_t accepted = 0;
    const hearsay_code code = guarded(client.get(), [&] {
        return publish_all(client.get(), request_members(options, options.to), payloads, &accepted,
                           options.job_key.has_value());
    });
    if (code != HEARSAY_OK)
        throw Error(code, client.last_error().c_str(), client.last_code(), accepted);
}

// Waits for input, and then takes all that has come, up to about `size_max`. False: it has ended.
bool gather_input(std::string& input, std::size_t size_max) {
    pollfd more{STDIN_FILENO, POLLIN, 0};
    while (read_input(input))
        if (input.size() >= size_max || poll(&more, 1, 0) != 1) return true;
    return false;
}

// The accepted lines need not be the first ones, since a short job may fit where a long one has
// not. So this goes by the ids in the daemon's `reply`.
void drop_accepted(std::vector<std::string>& lines, const std::string& reply) {
    const Json ids = Json::parse(reply).value("messages", Json::array());
    std::vector<std::string> refused;
    for (std::size_t i = 0; i < lines.size(); ++i)
        if (i >= ids.size() || ids[i].is_null()) refused.push_back(std::move(lines[i]));
    lines = std::move(refused);
}

// Whether a refusal with this code ends without anybody's help.
bool is_lack_of_room(const std::string& code) { return code == "busy" || code == "queue_full"; }

// Publishes `lines` in one request, and again until there is room for all. What a daemon that ends
// has not said yes to goes to the next one, so a line may come twice but none is lost. The lines
// that are refused for good stay in `lines`, and the result says why.
std::optional<Error> publish_some(Visit& visit, const PublishOptions& options,
                                  std::vector<std::string>& lines, Doubts& doubts) {
    std::optional<Clock::time_point> end;  // counts from when the daemon went away
    const auto may_come_back = [&] {
        if (!end) end = Clock::now() + kAwayMax;
        return Clock::now() < *end;
    };
    while (true) {
        try {
            publish_together(visit.client(), options, lines);
            tell_slowed(visit.client().slowed());
            lines.clear();
            return std::nullopt;
        } catch (const Error& error) {
            const bool is_away =
                error.code() == HEARSAY_CLOSED || error.code() == HEARSAY_NOT_RUNNING;
            if (is_away && may_come_back()) continue;
            if (error.code() != HEARSAY_REFUSED) {
                Stop stop = visit.stop_for(error);
                stop.text =
                    std::to_string(lines.size()) + " lines were not published: " + stop.text;
                throw stop;
            }
            tell_slowed(visit.client().slowed());
            if (error.accepted() > 0) drop_accepted(lines, visit.client().get()->reply);
            if (is_lack_of_room(error.name()) && !options.is_no_wait) {
                end.reset();
                if (is_worth_retry(visit.client(), options)) continue;
                doubts.tell_waiting(error.what());
            } else if (error.name() != "leaving" || !may_come_back()) {
                return error;
            }
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(Reconnect::kPauseMs));
    }
}

// Lines go out as they come, those that came together in one request. A refusal ends the stream,
// except that --no-wait skips the lines for which there is no room.
void publish_lines(const Globals& globals, PublishOptions options) {
    Visit visit(globals);
    set_headers(visit, options.headers);
    const Recipients recipients =
        options.is_sealed ? resolve_recipients(visit, options.to) : Recipients();
    // A host that gets the role while the stream runs is no recipient.
    if (options.is_sealed) options.to = keys_of(recipients);
    visit.client().set_reconnect();
    std::size_t published = 0;
    std::size_t refused = 0;
    std::string reason;
    std::string input;
    Lines text(kPayloadSizeMax);
    Doubts doubts;
    const std::size_t most = lines_per_request(options);
    // If this fails, the writer of the pipe only waits sooner.
    fcntl(STDIN_FILENO, F_SETPIPE_SZ, static_cast<int>(kGatheredMax));
    // The later jobs of a key must not run without one that was refused.
    const auto has_gap = [&] { return options.job_key && refused + text.too_long() > 0; };
    bool is_end = false;
    bool has_failed = false;
    while (!is_end && !has_failed && !has_gap()) {
        // Without waiting, a larger burst would be refused where smaller ones fit.
        is_end = !gather_input(input, options.is_no_wait ? 0 : kGatheredMax);
        const std::vector<std::string> lines = text.take(input, is_end);
        doubts.look(lines, text.too_long());
        std::span<const std::string> rest(lines);
        while (!rest.empty() && !has_failed && !has_gap()) {
            const auto some = rest.first(std::min(rest.size(), most));
            std::vector<std::string> left(some.begin(), some.end());
            const std::optional<Error> refusal = publish_some(visit, options, left, doubts);
            published += some.size() - left.size();
            refused += left.size();
            rest = rest.subspan(some.size());
            if (!refusal) continue;
            has_failed = !is_lack_of_room(refusal->name());
            if (reason.empty() && !has_failed && !has_gap())
                std::fprintf(stderr, "hearsay: a line was refused: %s\n", refusal->what());
            reason = refusal->what();
        }
        refused += rest.size();
    }
    if (has_gap() && published > 0)
        advise("hearsay: the lines after the first " + std::to_string(published) +
               " were not published, since one of that key was refused\n");
    else if (has_failed && published > 0)
        advise("hearsay: no further input was read, since a line was refused\n");
    refused += text.too_long();
    if (options.queue && published + refused == 0) find_queue(visit, *options.queue);
    if (reason.empty()) reason = "longer than 1048576 bytes (1 MiB)";
    Json sent{{"schema", 1}, {"accepted", published}, {"refused", refused}};
    if (published > 0) tell_reach(visit.client(), options, sent);
    if (options.is_json) print_json_line(sent);
    if (refused > 0)
        throw Stop{kExitRefused, std::to_string(refused) + " of " +
                                     std::to_string(published + refused) +
                                     " messages were refused: " + reason};
    warn_of_offline_recipients(options, recipients);
}

// Lets the daemon refuse the job as it would refuse the real one. A daemon of 0.6.0 refuses the key
// instead, which says nothing about the job.
void check_job(Visit& visit, const PublishOptions& options) {
    Client& client = visit.client();
    const hearsay_code code = guarded(client.get(), [&] {
        return client.get()->ask(request_members(options, {}) + R"(,"dry_run":true,"size":0)");
    });
    if (code != HEARSAY_OK && client.last_error().find("dry_run") == std::string::npos)
        throw visit.stop_for(Error(code, client.last_error().c_str(), client.last_code()));
}

void print_audience(const Globals& globals, const PublishOptions& options) {
    Visit visit(globals);
    if (options.queue) find_queue(visit, *options.queue);
    if (options.queue || options.job_key || options.needs_queue()) check_job(visit, options);
    print_selection(visit,
                    options.is_sealed ? keys_of(resolve_recipients(visit, options.to)) : options.to,
                    options.is_json, is_to_be_kept(options));
}

// Adds the payload and the options that `publish` and `enqueue` share.
void finish_verb(CLI::App& verb, Globals& globals, const std::shared_ptr<PublishOptions>& options,
                 const std::string& noun, const char* lifetime_help) {
    CLI::Option* const payload = verb.add_option(
        "PAYLOAD", options->payload,
        "Content of the " + noun + ", at most 1 MiB; - reads it from standard input");
    verb.add_flag("--lines", options->is_lines,
                  "Send each line of standard input as a " + noun +
                      "; wait while a queue is full or the daemon restarts")
        ->excludes(payload);
    add_to_option(verb, options->to);
    add_dry_run_flag(verb, options->is_dry_run);
    add_sealed_flag(verb, options->is_sealed);
    add_header_option(verb, options->headers);
    add_duration(verb, "--lifetime", options->lifetime, lifetime_help);
    add_duration(
        verb, "--delay", options->delay,
        "Give the job to no worker of its durable queue until this time has passed, at most 30d");
    verb.add_option(
            "--job-id", options->job_id,
            "Drop the job if its durable queue has taken one with this id in the last 24 hours")
        ->type_name("ID")
        ->excludes("--lines");
    verb.add_option("--job-key", options->job_key,
                    "In a keyed queue, run the jobs with this key one at a time and in order")
        ->type_name("KEY")
        ->excludes("--delay");
    verb.add_option("--copies", options->copies,
                    "Fail unless a durable queue stores the job on N disks")
        ->check(CLI::Range(1, 2))
        ->type_name("N");
    verb.add_flag("--no-wait", options->is_no_wait,
                  "Fail instead of waiting when the daemon's send buffer or a queue is full");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const PublishOptions& chosen) {
        job_options(chosen);  // says what is wrong with them before the daemon is needed
        check_recipients(chosen.is_sealed, chosen.to);
        refuse_host_as_operand(globals, chosen.topic, chosen.payload, chosen.to);
        if (chosen.is_dry_run) return print_audience(globals, chosen);
        chosen.is_lines ? publish_lines(globals, chosen) : publish_one(globals, chosen);
    });
}

}  // namespace

void add_publish(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<PublishOptions>();
    CLI::App& verb = *app.add_subcommand("publish", "Send a message to all hosts or some");
    verb.add_option("TOPIC", options->topic,
                    "Topic of the message, 1 to 255 bytes; it becomes a job of each queue that has "
                    "this topic")
        ->required();
    finish_verb(verb, globals, options, "message",
                "Let hosts that missed the message fetch it for this long, 1s to 30d; above 1h, "
                "every host stores it on disk (default: flood.lifetime)");
    verb.add_option("--queue", options->queue,
                    "Fail unless the durable queue NAME, and no other, stores the message as a job")
        ->type_name("NAME");
}

void add_enqueue(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<PublishOptions>();
    CLI::App& verb = *app.add_subcommand("enqueue", "Add a job to a durable queue");
    verb.add_option("QUEUE", options->queue, "Name of the queue, which has to exist")->required();
    finish_verb(verb, globals, options, "job",
                "Mark the job as failed unless it is done within this time, 1s to 30d (default: "
                "no limit)");
    verb.add_option("--topic", options->topic,
                    "Give the job this topic, which a pattern of the queue has to match")
        ->type_name("TOPIC");
}

}  // namespace hearsay::client
