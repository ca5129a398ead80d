#include "addons/files/service.h"

#include <sys/socket.h>

#include "addons/files/desk.h"
#include "addons/files/transfer/detached.h"
#include "addons/files/transfer/door.h"
#include "api/names.h"
#include "config/text/acl.h"
#include "config/text/endpoint.h"
#include "os/listen.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/fields.h"

namespace hearsay::files {

static_assert(config::kAclFilesKey == api::kFilesKey &&
              config::kAclWholeFileTopic == api::kWholeFileTopic);
namespace {

bool is_sealed(const hearsay_item& item) { return flag_at(item.line, "sealed"); }

// Throws what ended its last run.
bool is_free(std::future<void>& chore) {
    if (chore.valid() && chore.wait_for(0s) == std::future_status::ready) chore.get();
    return !chore.valid();
}

}  // namespace

Service::Service(std::string socket, const config::Config& config, Health& health)
    : socket_(std::move(socket)),
      first_config_(config),
      health_(health),
      store_(config.files.folder, config.files.room),
      feeder_(store_, cable_),
      fetches_(store_, cable_, [this] { daemon_.interrupt(); }),
      port_(config.files.port) {}

void Service::run() {
    listen_for_peers();
    open_door(Line::listen_in(first_config_.files.folder), 0, {96, 32},
              [this](FileDescriptor socket) {
                  serve_desk(store_, feeder_, tickets_, std::move(socket));
              });
    os::log_info("files are stored in " + first_config_.files.folder + "; TCP port " +
                 std::to_string(port_));
    client::Reconnect reconnect;
    while (true) {
        platform::wait_for_daemon([this] { connect(); }, reconnect);
        try {
            while (turn()) continue;
            return;
        } catch (const client::Error& error) {
            complain(std::string("lost hearsayd: ") + error.what());
        }
        disconnect();
    }
}

void Service::disconnect() {
    cable_.peers.replace({});  // a ban would not be heard of
    hearsay_close(daemon_.get());
}

void Service::listen_for_peers() {
    for (const std::string& text : first_config_.listen.addresses) {
        auto [socket, address] =
            os::listen_at(config::parse_address(text)->with_port(port_), {"files.port"});
        // About 100 KiB each. All hosts knock at the publisher's door at once, each for a moment.
        open_door(std::move(socket), SOCK_NONBLOCK, {96, 16},
                  [this](FileDescriptor peer) { feeder_.serve(std::move(peer)); });
        port_ = address.port;
    }
}

void Service::connect() try {
    questions_.clear();
    daemon_.set_timeout(15'000);
    daemon_.connect(socket_);
    platform::pin_network(daemon_);
    daemon_.events();
    daemon_.watch({api::kFilesKey});
    look();
    // All offers that stand, every time: the store knows which ones it has.
    hearsay_subscribe_options all{};
    all.since_ms = static_cast<std::uint32_t>(30 * 24h / 1ms);
    all.ordered = HEARSAY_UNORDERED;
    daemon_.subscribe({api::kOffersTopic}, all);
    daemon_.answer({api::kOffersTopic});
    complaint_.clear();
} catch (const client::Error&) {
    disconnect();
    throw;
}

bool Service::turn() {
    int wait_ms = fetches_.is_idle() && questions_.empty() ? 1000 : 100;
    for (std::size_t count = 0; count < kSharesMax / 2; ++count) {
        const auto item = daemon_.next(std::exchange(wait_ms, 0));
        if (!item) break;
        hear(*item);
        next_check_ = {};
    }
    // Before anything is judged by what another disk has.
    if (store_.work_folder().is_replaced()) return false;
    // Permission is checked afresh before a file lands and before a transfer starts.
    const std::vector<Store::Wanted> whole = fetches_.collect();
    if (Clock::now() >= next_check_ || !whole.empty() || fetches_.has_due()) {
        next_check_ = Clock::now() + kCheckEvery;
        if (view_->is_outdated(daemon_)) next_look_ = {};
    }
    if (Clock::now() >= next_look_) look();
    const config::Config& config = view_->config();
    for (const Store::Wanted& each : whole) land(each);
    fetches_.start(store_.settle(terms()));
    answer_questions();
    try {
        store_.tell_landed([&](const std::string& number) {
            return daemon_.publish_to({view_->own_key()}, api::kWholeFileTopic, number,
                                      {1h / 1ms, 1});
        });
    } catch (const std::runtime_error& error) {
        complain(std::string("cannot tell handlers: ") + error.what());
    }
    start_chores();
    report_health();
    return config.files.folder == first_config_.files.folder &&
           config.files.port == first_config_.files.port &&
           config.listen.addresses == first_config_.listen.addresses;
}

Store::Terms Service::terms() const {
    const View& view = view_.value();
    return {view.own_key(),
            view.config().files.room,
            [&view](const Offer& offer) { return view.is_offered(offer); },
            [&view](const Offer& offer) { return view.refusal(offer); },
            [&view](const Offer& offer) { return view.is_undecided(offer); },
            view.readers(),
            [&view](const Offer& offer) { return view.has_expired(offer); }};
}

// What may take minutes.
void Service::start_chores() try {
    if (is_free(emptying_) && store_.work_folder().is_emptying_due())
        emptying_ = run_detached([this] { store_.work_folder().empty_trash(); });
    if (is_free(inspecting_) && store_.inspector().is_due())
        inspecting_ = run_detached([this] {
            store_.inspector().inspect(Inspector::Depth::thorough);
            daemon_.interrupt();  // a sender may be waiting for the verdict
        });
} catch (const std::exception& error) {
    complain(std::string("cannot delete or check files: ") + error.what());
}

void Service::report_health() {
    std::vector<platform::HealthReport::Problem> problems;
    for (HealthProblem& each : store_.problems())
        problems.push_back({std::move(each.code), std::move(each.text)});
    health_.report(std::move(problems));
}

void Service::land(const Store::Wanted& whole) try {
    store_.land(whole, terms());
} catch (const std::exception& why) {
    store_.set_problem(whole.id, why.what());
}

void Service::hear(const hearsay_item& item) {
    const auto payload = [&] {
        const std::size_t size_max = is_sealed(item) ? kSealedOfferSizeMax : kOfferSizeMax;
        if (item.payload_size == 0 || item.payload_size > size_max) return Json();
        // Json copies itself recursively, so deep nesting would overflow the stack.
        return Json::parse(
            std::string(static_cast<const char*>(item.payload), item.payload_size),
            [](int depth, Json::parse_event_t, Json&) { return depth <= 2; }, false);
    };
    if (item.kind == HEARSAY_QUESTION) return hear_question(item, payload());
    // Links come and go all day: the cheap check does for them.
    if (item.kind == HEARSAY_EVENT && std::strstr(item.event, "link") != nullptr) return;
    next_look_ = {};
    if (item.kind == HEARSAY_MESSAGE) hear_offer(item, payload());
}

void Service::hear_question(const hearsay_item& item, Json about) {
    if (item.publisher == view_->own_key() && about.contains("ticket") &&
        about.at("ticket").is_string())
        tickets_.add(about.at("ticket"));
    const auto patience = questions_.size() < kQuestionsMax ? kAnswerAfter : 0s;
    questions_.push_back(
        {item.id, std::move(about), item.publisher, is_sealed(item), Clock::now() + patience});
}

void Service::hear_offer(const hearsay_item& item, const Json& payload) {
    const std::string label = *item.label != '\0' ? item.label : std::string(item.publisher, 16);
    Offer offer;
    offer.envelope = {item.id,      item.publisher, label,
                      item.created, item.lifetime,  text_at(item.line, "user")};
    try {
        offer = Offer::read(offer.envelope, payload);
    } catch (const std::exception&) {
        return complain(offer.sender_text() + " has published something on " + api::kOffersTopic +
                        " that is not an offer");
    }
    // Taken as it claims, a plain one would pass for secret; the reverse would be served to all.
    if (offer.is_sealed() != is_sealed(item) || !offer.is_visible_to(view_->own_key()))
        return complain("refused an offer from " + offer.sender_text() +
                        ": it is not sealed as it claims to be");
    const std::vector<std::string> to = texts_at(item.line, "to");
    if (!offer.is_sealed() && (to.empty() || item.publisher == view_->own_key()))
        offer.envelope.to.emplace(to.begin(), to.end());
    store_.hear(offer);
}

void Service::look() {
    view_ = View(daemon_);
    os::log_new_warning(senders_warning_, view_->senders_warning());
    os::log_new_warning(readers_warning_, view_->readers().problem);
    next_look_ = Clock::now() + kViewKept;
    if (cable_.peers.replace(view_->peers())) fetches_.retry_now();
    cable_.in.set_rate(view_->config().files.rate);
    cable_.out.set_rate(view_->config().files.rate);
    const std::string value = std::to_string(port_) + " " + hex_of(cable_.tls.key());
    if (view_->own_value() != value) daemon_.set(api::kFilesKey, value, {0, 1});
}

void Service::answer_questions() {
    std::erase_if(questions_, [&](const Question& question) {
        const Json answer = progress(question);
        const std::string state = answer.at("state");
        const bool may_change = state == "coming" || state == "unheard" || state == "waiting";
        if (may_change && Clock::now() < question.answer_at) return false;
        daemon_.reply(question.id, line_for(answer));
        return true;
    });
}

Json Service::progress(const Question& question) const {
    const Json& about = question.about;
    // Relays can read the answer to a plain question.
    const auto is_visible = [&](const Offer& offer) {
        return offer.is_visible_to(question.is_sealed ? question.asker : "");
    };
    Json answer;
    if (question.is_sealed) answer["sealed"] = true;  // the command of 0.6.0 tests it
    try {
        // Before a share: its version has to be above this one, whatever the sender's clock says.
        if (about.contains("name") && !about.contains("message"))
            if (const auto newest = store_.offer_for(landing_name(about.at("name")), is_visible))
                answer["version"] = newest->version;
        const Json shown = store_.shown(about.at("message"), is_visible);
        if (shown.is_null()) {
            const auto newest = store_.offer_for(about.at("name"), is_visible);
            const bool is_replaced = newest && newest->version >= about.at("version");
            answer["state"] = is_replaced ? "replaced" : "unheard";
        } else {
            for (const char* const key :
                 {"state", "bytes_here", "problem", "found_nothing", "unchanged", "swapped"})
                if (shown.contains(key)) answer[key] = shown.at(key);
            // Who asks about an offer has published it.
            if ((answer["state"] == "refused" || answer["state"] == "waiting") &&
                question.asker != view_->own_key() && view_->lacks_grant(question.asker))
                answer["cause"] = "not_in_senders";
        }
    } catch (const Json::exception&) {
        answer["state"] = "ready";  // it is about no offer
    } catch (const Trouble&) {
        answer["state"] = "ready";  // or about a name that none can have
    }
    return answer;
}

void Service::complain(const std::string& problem) { os::log_new_warning(complaint_, problem); }

}  // namespace hearsay::files
