#pragma once

#include "addons/files/desk_access.h"
#include "addons/files/health.h"
#include "addons/files/transfer/feeder.h"
#include "addons/files/transfer/fetches.h"
#include "addons/files/view.h"

namespace hearsay::files {

// hearsay-files: hears offers from the daemon, has them fetched, and says how far they are.
//
// It has no orderly end: a signal ends the process, and the next start is one after a crash. So it
// is never destroyed, and its threads are never joined.
class Service {
public:
    Service(std::string socket, const config::Config& config, Health& health);

    // Returns when the configuration or a mount over its folder asks for a new start.
    void run();

private:
    static constexpr std::size_t kOfferSizeMax = 2048;
    static constexpr std::size_t kSealedOfferSizeMax = std::size_t{32} << 10;  // it lists keys
    static constexpr std::size_t kQuestionsMax = 32;  // the daemon gives 64 that are unanswered
    // While a file is coming an answer waits so long for its end: few messages, and none late.
    static constexpr auto kAnswerAfter = 1s;
    // Unless an event comes, which is the rule.
    static constexpr auto kViewKept = 30s;
    static constexpr auto kCheckEvery = 500ms;

    struct Question {
        std::string id;
        Json about;
        std::string asker;
        bool is_sealed = false;
        Clock::time_point answer_at;
    };

    void listen_for_peers();
    void connect();
    void disconnect();
    bool turn();
    void hear(const hearsay_item& item);
    void hear_question(const hearsay_item& item, Json about);
    void hear_offer(const hearsay_item& item, const Json& payload);
    void look();
    Store::Terms terms() const;
    void land(const Store::Wanted& whole);
    void start_chores();
    void report_health();
    void answer_questions();
    Json progress(const Question& question) const;
    void complain(const std::string& problem);

    const std::string socket_;
    const config::Config first_config_;
    Health& health_;
    client::Client daemon_;
    Store store_;
    Tickets tickets_;
    Cable cable_;
    Feeder feeder_;
    Fetches fetches_;
    std::uint16_t port_;
    std::optional<View> view_;
    Clock::time_point next_look_;
    Clock::time_point next_check_;
    std::vector<Question> questions_;
    std::future<void> emptying_;
    std::future<void> inspecting_;
    std::string senders_warning_;  // that was logged last
    std::string readers_warning_;
    std::string complaint_;
};

}  // namespace hearsay::files
