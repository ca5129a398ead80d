// Each file of the state folder, and what can be wrong with it.
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <map>

#include "crypto/hash.h"
#include "crypto/ids.h"
#include "crypto/labels.h"
#include "daemon/loop/startup_error.h"
#include "daemon/state/state_folder.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

using namespace hearsay;
using namespace hearsay::host;

namespace {

constexpr uid_t kNobody = 65534;

std::string content_of(const std::string& path) {
    std::ifstream file(path);
    return {std::istreambuf_iterator<char>(file), {}};
}

void write(const std::string& path, std::string_view content) { std::ofstream(path) << content; }

// The folder of a host that has run.
struct UsedFolder {
    UsedFolder() {
        REQUIRE(crypto::initialise());
        config.node.state_dir = folder / "state";
        StateFolder state(loop, config, log);
        (void)state.identity();
        REQUIRE(state.save_network(crypto::Network::open("fair")));
        REQUIRE(state.next_epoch({1000}) == 1000);
        state.save_members(bytes_of("members"));
        REQUIRE(state.save_settled(bytes_of("settled")));
        REQUIRE(state.save_deliveries(bytes_of("deliveries"), bytes_of("topics")));
        REQUIRE(state.save_progress(bytes_of("progress")));
        state.save_seeds({{"alpha", 4327}});
    }

    std::string path(const std::string& name) const { return config.node.state_dir + "/" + name; }

    std::map<std::string, std::string> files() const {
        std::map<std::string, std::string> result;
        for (const auto& entry : std::filesystem::directory_iterator(config.node.state_dir))
            result[entry.path().filename()] = content_of(entry.path());
        return result;
    }

    // In the order of the daemon; nullopt: it starts.
    std::optional<StartupError> refusal() {
        try {
            StateFolder state(loop, config, log);
            (void)state.identity();
            is_in_network = state.network().has_value();
            saved = text_of(state.take_saved().bytes);
            epoch = state.next_epoch({500});
            seeds = state.seeds().size();
            return std::nullopt;
        } catch (const StartupError& error) {
            return error;
        }
    }

    Loop loop;
    TemporaryFolder folder;
    config::Config config;
    std::vector<std::string> lines;
    os::Log log{config::LogLevel::warning, false, [] { return Instant{}; },
                [this](std::string_view line) { return lines.emplace_back(line), true; }};
    bool is_in_network = false;
    std::string saved;
    std::uint64_t epoch = 0;
    std::size_t seeds = 0;
};

// A user who may not read everything, which root always may; for as long as it lives.
class OrdinaryUser {
public:
    explicit OrdinaryUser(const UsedFolder& f) : is_root_(geteuid() == 0) {
        if (!is_root_) return;
        REQUIRE(chmod(f.folder.path().c_str(), 0711) == 0);
        REQUIRE(chown(f.config.node.state_dir.c_str(), kNobody, kNobody) == 0);
        for (const auto& entry : std::filesystem::directory_iterator(f.config.node.state_dir))
            REQUIRE(chown(entry.path().c_str(), kNobody, kNobody) == 0);
        REQUIRE(seteuid(kNobody) == 0);
    }
    ~OrdinaryUser() {
        if (is_root_ && seteuid(0) != 0) std::abort();
    }
    OrdinaryUser(const OrdinaryUser&) = delete;
    OrdinaryUser& operator=(const OrdinaryUser&) = delete;

private:
    bool is_root_;
};

struct Damage {
    std::string said;
    void (*apply)(const std::string& path);
};

const Damage kDamages[] = {
    {"is empty", [](const std::string& path) { write(path, ""); }},
    {"is damaged", [](const std::string& path) { write(path, "rubbish"); }},
    {"is damaged",  // torn
     [](const std::string& path) {
         std::filesystem::resize_file(path, content_of(path).size() / 2);
     }},
    {"is damaged",  // a flipped bit
     [](const std::string& path) {
         std::string content = content_of(path);
         content.at(content.size() - 2) ^= 1;
         write(path, content);
     }},
    {"is a directory",
     [](const std::string& path) {
         std::filesystem::remove(path);
         std::filesystem::create_directory(path);
     }},
    {"is empty",  // a pipe, for which nothing must wait
     [](const std::string& path) {
         std::filesystem::remove(path);
         REQUIRE(mkfifo(path.c_str(), 0600) == 0);
     }},
    {"is missing", [](const std::string& path) { std::filesystem::remove(path); }},
    {"may not be read by this user",
     [](const std::string& path) { REQUIRE(chmod(path.c_str(), 0) == 0); }},
};

}  // namespace

TEST_CASE("a damaged state file takes only what it held, and the log says so", "[host][state]") {
    UsedFolder f;
    const std::string name =
        GENERATE("epoch", "members", "settled", "deliveries", "progress", "seeds");
    const Damage& damage = kDamages[GENERATE(range(std::size_t{0}, std::size(kDamages)))];
    INFO(name << " " << damage.said);
    damage.apply(f.path(name));
    {
        const OrdinaryUser user(f);
        REQUIRE_FALSE(f.refusal().has_value());
    }
    REQUIRE(f.is_in_network);
    REQUIRE(f.epoch == (name == "epoch" ? 500 : 1001));
    REQUIRE(f.saved == (name == "settled" ? "members" : "settled"));
    REQUIRE(f.seeds == (name == "seeds" ? 0 : 1));
    // Without seeds given there is no such file, after a clean stop members are in settled, and
    // earlier releases wrote no deliveries.
    const bool is_usual = damage.said == "is missing" && name != "epoch" && name != "settled";
    if (is_usual) return;
    REQUIRE_FALSE(f.lines.empty());
    REQUIRE_THAT(f.lines.front(), Catch::Contains(f.path(name) + " " + damage.said));
}

TEST_CASE("a network file that cannot be used stops the start for good", "[host][state]") {
    UsedFolder f;
    const Damage& damage = kDamages[GENERATE(range(std::size_t{0}, std::size(kDamages)))];
    if (damage.said == "is missing") return;
    INFO(damage.said);
    damage.apply(f.path("network"));
    const OrdinaryUser user(f);
    const auto refusal = f.refusal();
    REQUIRE(refusal.has_value());
    REQUIRE(refusal->exit_code() == kExitConfig);  // the one systemd does not try again
    REQUIRE_THAT(refusal->what(), Catch::Contains(f.path("network")));
}

TEST_CASE("a lost identity or network of a host that has run is told", "[host][state]") {
    UsedFolder f;
    const std::string name = GENERATE("identity", "network");
    std::filesystem::remove(f.path(name));
    REQUIRE_FALSE(f.refusal().has_value());
    REQUIRE_THAT(f.lines.at(0), Catch::Contains(f.path(name) + " is missing"));
}

TEST_CASE("a state folder of a newer version is refused and left as it is", "[host][state]") {
    UsedFolder f;
    const std::string name =
        GENERATE("identity", "network", "epoch", "members", "settled", "deliveries",
                 "seeds", "values", "progress");
    const Bytes token = [] {
        Bytes bytes{3, 0, 4};
        const auto hash = crypto::blake2b({crypto::kTokenLabel.view(), bytes});
        bytes.insert(bytes.end(), hash.bytes.begin(), hash.bytes.begin() + 4);
        return bytes;
    }();
    write(f.path(name), name == "identity"  ? "hearsay-identity-3 something else\n"
                        : name == "network" ? "hearsay1-" + crypto::base32(token) + "\n"
                                            : "hearsay-state-3 something else");
    const auto before = f.files();
    const auto refusal = f.refusal();
    REQUIRE(refusal.has_value());
    REQUIRE(refusal->exit_code() == kExitConfig);
    REQUIRE_THAT(refusal->what(), Catch::Contains(f.path(name) + " is of version 3"));
    REQUIRE_THAT(refusal->what(), Catch::Contains("reads version 1"));
    REQUIRE(f.files() == before);
}

TEST_CASE("a state folder of somebody else stops the start for good", "[host][state]") {
    UsedFolder f;
    const OrdinaryUser user(f);
    REQUIRE(chmod(f.config.node.state_dir.c_str(), 0) == 0);
    const auto refusal = f.refusal();
    REQUIRE(chmod(f.config.node.state_dir.c_str(), 0700) == 0);
    REQUIRE(refusal.has_value());
    REQUIRE(refusal->exit_code() == kExitConfig);
    // Whoever types hearsayd must not be led to take the folder of the service.
    REQUIRE_THAT(refusal->what(),
                 Catch::Contains("`hearsayd --user`") &&
                     Catch::Contains("set node.state_dir to a directory of this") &&
                     !Catch::Contains("owner"));
}

TEST_CASE("a first start on a full disk is tried again", "[host][state]") {
    UsedFolder f;
    std::filesystem::remove(f.path("identity"));
    // A file that may not grow is as near to a full disk as a test can come without one.
    struct rlimit usual {};
    REQUIRE(getrlimit(RLIMIT_FSIZE, &usual) == 0);
    const struct rlimit none { 0, usual.rlim_max };
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    REQUIRE(setrlimit(RLIMIT_FSIZE, &none) == 0);
    const auto refusal = f.refusal();
    REQUIRE(setrlimit(RLIMIT_FSIZE, &usual) == 0);
    std::signal(SIGXFSZ, handler);
    REQUIRE(refusal.has_value());
    REQUIRE(refusal->exit_code() == kExitCannotCreate);
}
