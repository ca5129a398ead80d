#include "addons/files/store/store.h"

#include <fcntl.h>
#include <sys/resource.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "addons/files/store/draft.h"
#include "config/text/timestamp.h"
#include "os/clock.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::files {
namespace {

namespace fs = std::filesystem;
using Texts = std::map<std::string, std::string>;  // by path; "" is a single file

bool sees_all(const Offer&) { return true; }

std::string host_key(char letter) {
    std::string key(52, letter);
    return key;
}

std::string text_in(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}

// As an edit some time after the file has landed: the kernel stamps files with a coarse clock.
void edit(const std::string& path, const std::string& text) {
    const std::uint64_t began_ms = os::unix_ms();
    for (timespec now{}; unix_ms_of(now) <= began_ms;) clock_gettime(CLOCK_REALTIME_COARSE, &now);
    std::ofstream(path) << text;
}

// A store, and what its service does for it.
struct StoreHost {
    host::TemporaryFolder folder;
    std::optional<Store> store;
    std::set<std::string> withdrawn;
    std::set<std::string> expired;
    Store::Terms terms;
    int notices = 0;

    explicit StoreHost(char letter) {
        terms.own_key = host_key(letter);
        terms.room = std::uint64_t{1} << 52;
        terms.is_offered = [this](const Offer& offer) {
            return !withdrawn.contains(offer.envelope.id) && !expired.contains(offer.envelope.id);
        };
        terms.has_expired = [this](const Offer& offer) {
            return expired.contains(offer.envelope.id);
        };
        terms.refusal = [](const Offer&) { return std::string(); };
        restart();
    }

    Store* operator->() { return &store.value(); }
    void restart() { store.emplace(folder.path(), terms.room); }

    Offer new_offer(const std::string& name, Selection to = {}) const {
        static std::uint64_t serial = 0;
        Offer offer;
        offer.envelope = {std::to_string(++serial) + "/0", terms.own_key, "host",
                          config::time_text(static_cast<std::int64_t>(os::unix_ms())), 7200};
        offer.envelope.to = std::move(to);
        offer.name = name;
        offer.version = 1000 * serial;
        return offer;
    }

    Offer draft(Offer offer, const Texts& texts) {
        Draft copy((*this)->begin_draft(offer));
        if (!texts.contains("")) copy.add({Entry::Kind::folder, 0, "", ""});
        for (const auto& [path, text] : texts) {
            copy.add({Entry::Kind::file, text.size(), path, ""});
            copy.add(0, bytes_of(text));
        }
        offer.shape = copy.finish();
        (*this)->end_draft(offer.draft, 1min);
        return offer;
    }

    Offer share(Offer offer, const Texts& texts) {
        offer = draft(std::move(offer), texts);
        take(offer, *this);
        return offer;
    }

    // False: `source` does not have it.
    bool fetch(const Store::Wanted& wanted, StoreHost& source) const {
        Pieces& pieces = *wanted.pieces;
        const auto from = source->pieces_of(
            wanted.audience ? wanted.audience->transfer_id : pieces.shape().root, terms.own_key);
        Bytes bytes;
        while (!pieces.is_whole())
            for (const Piece end = pieces.prepare(); pieces.next_missing() < end;) {
                const Piece piece = pieces.next_missing();
                if (!from || !from->wait_for(piece, 0s) || !from->read(piece, bytes) ||
                    !pieces.add(piece, bytes))
                    return false;
            }
        return true;
    }

    void work(StoreHost& source) {
        (*this)->inspector().inspect(Inspector::Depth::thorough);
        for (const Store::Wanted& wanted : (*this)->settle(terms)) {
            try {
                if (fetch(wanted, source)) (*this)->land(wanted, terms);
            } catch (const Trouble& trouble) {
                (*this)->set_problem(wanted.id, trouble.what());
            }
        }
        (*this)->settle(terms);
        (*this)->inspector().inspect(Inspector::Depth::thorough);
        (*this)->tell_landed([&](const std::string&) { return std::to_string(++notices); });
        (*this)->work_folder().empty_trash();
    }

    // A refusal is tried again after a pause that grows with the work.
    void work_until(const Offer& offer, const std::string& state, StoreHost& source) {
        const auto deadline = Clock::now() + 1min;
        while (fact(offer, "state") != state && Clock::now() < deadline) work(source);
        REQUIRE(fact(offer, "state") == state);
    }

    void take(const Offer& offer, StoreHost& source) {
        (*this)->hear(offer);
        work(source);
    }

    std::string fact(const Offer& offer, const char* key) {
        const Json shown = (*this)->shown(offer.envelope.id, sees_all);
        return shown.is_null() ? "unheard" : shown.at(key).get<std::string>();
    }

    std::string codes() {
        std::string all;
        for (const HealthProblem& problem : (*this)->problems()) all += problem.code;
        return all;
    }

    ino_t inode_of(const std::string& name) const {
        struct stat status {};
        REQUIRE(lstat((folder / name).c_str(), &status) == 0);
        return status.st_ino;
    }
};

// `sender` has shared the directory "site", and `receiver` has it.
struct TwoStores {
    StoreHost sender{'a'};
    StoreHost receiver{'b'};
    Texts texts{{"/index", "first"}, {"/style", "plain"}};
    Offer first = sender.share(sender.new_offer("site"), texts);

    TwoStores() { receiver.take(first, sender); }

    Offer send(const Offer& offer, const Texts& content) {
        Offer shared = sender.share(offer, content);
        receiver.take(shared, sender);
        return shared;
    }
};

TEST_CASE_METHOD(TwoStores, "an update waits while a foreign file is in the way") {
    const std::string added = receiver.folder / "site/local.conf";
    edit(added, "mine");
    const Offer next =
        send(sender.new_offer("site"), {{"/index", "second"}, {"/local.conf", "theirs"}});
    CHECK(receiver.fact(next, "problem") == added + " was not put there by hearsay: move it away");
    CHECK(receiver.codes() == "cannot_fetch");
    CHECK(text_in(added) == "mine");
    CHECK(text_in(receiver.folder / "site/index") == "first");

    fs::remove(added);
    receiver.work_until(next, "whole", sender);
    CHECK(text_in(receiver.folder / "site/index") == "second");
    CHECK(receiver.codes().empty());
}

TEST_CASE_METHOD(TwoStores, "a file that is added during the download is not deleted") {
    const Offer next = sender.share(sender.new_offer("site"), {{"/index", "second"}});
    receiver->hear(next);
    REQUIRE(receiver->settle(receiver.terms).size() == 1);
    fs::remove(receiver.folder / "site/style");
    fs::create_directory(receiver.folder / "site/style");  // our name, but not our kind
    receiver.work(sender);
    CHECK(receiver.fact(next, "state") == "whole");
    CHECK(fs::is_directory(receiver.folder / "site/style"));
}

TEST_CASE_METHOD(TwoStores, "an emptied or missing file is repaired beside a foreign one") {
    if (GENERATE(false, true))
        fs::resize_file(receiver.folder / "site/index", 0);
    else
        fs::remove(receiver.folder / "site/index");
    edit(receiver.folder / "site/notes", "mine");
    receiver->inspector().inspect(Inspector::Depth::quick);
    CHECK(receiver.fact(first, "state") == "coming");
    receiver.work(sender);
    CHECK(receiver.fact(first, "state") == "whole");
    CHECK(text_in(receiver.folder / "site/notes") == "mine");
    CHECK(text_in(receiver.folder / "site/index") == "first");
    CHECK(receiver.notices == 1);
}

TEST_CASE_METHOD(TwoStores, "an edit is reported and stays until the content is shared again") {
    const std::string text = GENERATE("FIRST", "longer than it was");
    edit(receiver.folder / "site/index", text);
    receiver.restart();
    receiver.work(sender);
    CHECK(receiver.fact(first, "state") == "changed");
    CHECK(receiver.codes() == "damaged");
    CHECK(text_in(receiver.folder / "site/index") == text);

    receiver.work_until(send(sender.new_offer("site"), texts), "whole", sender);
    CHECK(text_in(receiver.folder / "site/index") == "first");
    CHECK(receiver.codes().empty());
    CHECK(receiver.notices == 1);
}

TEST_CASE_METHOD(TwoStores, "an edit is found whatever the modification times say") {
    const std::string other = receiver.folder / "site/style";
    fs::last_write_time(other, fs::last_write_time(other) + 24h);
    receiver->inspector().inspect(Inspector::Depth::quick);
    receiver.work(sender);
    REQUIRE(receiver.fact(first, "state") == "whole");

    const std::string path = receiver.folder / "site/index";
    const auto modified = fs::last_write_time(path);
    edit(path, "FIRST");
    fs::last_write_time(path, modified);
    receiver->inspector().inspect(Inspector::Depth::quick);
    receiver.work(sender);
    CHECK(receiver.fact(first, "state") == "changed");
}

TEST_CASE_METHOD(TwoStores, "sharing again restores modes and bytes, also across a restart") {
    const std::string path = receiver.folder / "site/index";
    const fs::perms mode = fs::status(path).permissions();
    if (GENERATE(false, true)) {
        fs::permissions(path, fs::perms::owner_exec, fs::perm_options::add);
    } else {
        edit(path, "FIRST");
        // No time shows the edit, as after the clock was set back.
        const fs::path work = fs::directory_iterator(receiver.folder / ".hearsay/shares")->path();
        Json record = Json::parse(text_in(work / "record"));
        record["sound_ms"] = os::unix_ms() + 3'600'000;
        std::ofstream(work / "record") << line_for(record);
        receiver.restart();
    }
    const Offer again = sender.share(sender.new_offer("site"), texts);
    receiver->hear(again);
    receiver->settle(receiver.terms);
    if (GENERATE(false, true)) receiver.restart();
    CHECK(receiver.fact(again, "state") == "coming");
    receiver.work_until(again, "whole", sender);
    CHECK(text_in(path) == "first");
    CHECK(fs::status(path).permissions() == mode);
    CHECK(receiver.notices == 1);
}

TEST_CASE_METHOD(TwoStores, "a file that was only touched stays whole") {
    edit(receiver.folder / "site/index", "first");
    const ino_t inode = receiver.inode_of("site");
    receiver->inspector().inspect(Inspector::Depth::quick);
    receiver.work(sender);
    CHECK(receiver.fact(first, "state") == "whole");
    CHECK(receiver.inode_of("site") == inode);

    receiver.restart();
    receiver->inspector().inspect(Inspector::Depth::quick);
    CHECK(receiver.fact(first, "state") == "whole");  // without being read again
}

TEST_CASE_METHOD(TwoStores, "the same content is not written or announced again, unless forced") {
    const ino_t inode = receiver.inode_of("site/index");
    receiver.terms.room = 1;
    const Offer again = send(sender.new_offer("site"), texts);
    receiver.restart();
    receiver.take(first, sender);
    CHECK(receiver.fact(again, "state") == "whole");
    CHECK(receiver.fact(first, "state") == "unheard");
    CHECK(receiver.inode_of("site/index") == inode);
    CHECK(receiver.notices + sender.notices == 2);

    receiver.terms.room = sender.terms.room;
    Offer forced = sender.new_offer("site");
    forced.is_forced = true;
    send(forced, texts);
    CHECK(receiver.inode_of("site/index") != inode);
    CHECK(receiver.notices + sender.notices == 4);
}

TEST_CASE_METHOD(TwoStores, "the same content lands again if it has just been deleted by hand") {
    fs::remove_all(receiver.folder / "site");
    send(sender.new_offer("site"), texts);
    CHECK(text_in(receiver.folder / "site/index") == "first");
}

TEST_CASE_METHOD(TwoStores, "the sender holds a version that is the last for some hosts") {
    const Selection some{host_key('a'), host_key('b')};
    if (GENERATE(false, true)) send(sender.new_offer("site", some), texts);
    const Offer second = send(sender.new_offer("site", some), {{"/index", "second"}});
    CHECK(text_in(sender.folder / "site/index") == "second");
    CHECK_FALSE(receiver->pieces_of(first.shape.value_or(Shape()).root));
    sender.restart();
    sender.take(first, sender);
    CHECK_THAT(sender->own_offers(sees_all), Catch::Matchers::VectorContains(first.envelope.id));

    StoreHost late('c');
    late.take(first, sender);
    CHECK(text_in(late.folder / "site/index") == "first");
}

TEST_CASE_METHOD(TwoStores, "the sender holds no version that is replaced for all of its hosts") {
    send(sender.new_offer("site"), {{"/index", "second"}});
    CHECK(sender->list(sees_all).at("files").size() == 1);
}

TEST_CASE("a version that is replaced before it has landed on its sender is held too") {
    StoreHost sender('a');
    const Offer first = sender.draft(sender.new_offer("file"), {{"", "first"}});
    sender->hear(first);
    if (GENERATE(false, true)) sender->settle(sender.terms);
    sender.share(sender.new_offer("file", {host_key('a')}), {{"", "second"}});
    StoreHost late('c');
    late.take(first, sender);
    CHECK(text_in(late.folder / "file") == "first");
    CHECK(text_in(sender.folder / "file") == "second");
}

TEST_CASE("a sealed version stays available to its recipients after one for fewer hosts") {
    StoreHost sender('a');
    const auto sealed_for = [&](std::set<std::string> keys) {
        Offer offer = sender.new_offer("key");
        offer.seal_for(std::move(keys));
        return offer;
    };
    const Offer first = sender.share(sealed_for({host_key('a'), host_key('c')}), {{"", "first"}});
    const Offer second = sender.share(sealed_for({host_key('a')}), {{"", GENERATE("first", "2")}});
    StoreHost late('c');
    late.take(first, sender);
    CHECK(text_in(late.folder / "key") == "first");
    CHECK_FALSE(sender->pieces_of(first.transfer_id(), host_key('d')));
    CHECK_FALSE(sender->pieces_of(second.transfer_id(), host_key('c')));
}

TEST_CASE_METHOD(TwoStores, "a download that is under way outlasts expiry, but not withdrawal") {
    const bool is_withdrawn = GENERATE(false, true);
    const Offer running = sender.share(sender.new_offer("running"), {{"", "text"}});
    const Offer unheard = sender.share(sender.new_offer("unheard"), {{"", "text"}});
    receiver->hear(running);
    receiver->settle(receiver.terms);
    (is_withdrawn ? receiver.withdrawn : receiver.expired) = {running.envelope.id,
                                                              unheard.envelope.id};
    receiver.take(unheard, sender);
    CHECK(fs::exists(receiver.folder / "running") == !is_withdrawn);
    CHECK_FALSE(fs::exists(receiver.folder / "unheard"));
}

TEST_CASE("disk space is reserved for downloads and drafts that have yet to write") {
    StoreHost sender('a');
    StoreHost receiver('b');
    const std::uint64_t size = fs::space(receiver.folder.path()).available / 10 * 6;
    if (size > kSharedSizeMax || size < (std::uint64_t{1} << 30)) {
        WARN("not run: it needs 2 GB to 1.8 TB free in the temporary directory");
        return;
    }
    const auto hear_large = [&](const std::string& name) {
        Offer offer = sender.new_offer(name);
        offer.shape = Shape{hash_of(bytes_of(name)), size, size, 1, 13};
        receiver->hear(offer);
        return offer;
    };
    const Offer one = hear_large("one");
    const Offer two = hear_large("two");
    CHECK(receiver->settle(receiver.terms).size() == 1);
    CHECK(receiver.fact(two, "state") == "coming");
    CHECK_THAT(receiver.fact(one, "problem"), Catch::StartsWith("the disk is full"));
    CHECK(receiver.codes() == "no_room");
    Offer own = receiver.new_offer("own");
    receiver->begin_draft(own);
    CHECK_THROWS_WITH(receiver->reserve(own.draft, size), Catch::StartsWith("the disk is full"));

    receiver.withdrawn = {one.envelope.id};
    receiver.take(sender.new_offer("two"), sender);
    receiver->reserve(own.draft, size);
    CHECK(receiver.fact(hear_large("three"), "state") == "refused");
    CHECK(receiver->settle(receiver.terms).empty());
}

TEST_CASE_METHOD(TwoStores, "a record that cannot be opened at the start is not thrown away") {
    receiver.store.reset();
    const int lowest = FileDescriptor(open("/", O_RDONLY | O_CLOEXEC)).get();
    rlimit before{};
    REQUIRE(getrlimit(RLIMIT_NOFILE, &before) == 0);
    rlimit none = before;
    none.rlim_cur = static_cast<rlim_t>(lowest);
    const std::string work = fs::directory_iterator(receiver.folder / ".hearsay/shares")->path();
    REQUIRE(setrlimit(RLIMIT_NOFILE, &none) == 0);
    int error = 0;
    try {
        Share::load(work, receiver.folder.path());
    } catch (const std::exception& thrown) {
        REQUIRE(setrlimit(RLIMIT_NOFILE, &before) == 0);
        error = dynamic_cast<const SystemError&>(thrown).error;
    }
    REQUIRE(setrlimit(RLIMIT_NOFILE, &before) == 0);
    CHECK(error == EMFILE);

    fs::rename(work + "/record", work + "/saved");
    fs::create_symlink("saved", work + "/record");
    CHECK_THROWS_AS(receiver.restart(), SystemError);
    fs::rename(work + "/saved", work + "/record");
    receiver.restart();
    CHECK(receiver.fact(first, "state") == "whole");
}

TEST_CASE_METHOD(TwoStores,
                 "a record in the first stored format is read, and its files count as sound") {
    const fs::path work = fs::directory_iterator(receiver.folder / ".hearsay/shares")->path();
    Json record = Json::parse(text_in(work / "record"));
    REQUIRE(record.erase("landed_ms") + record.erase("sound_ms") == 2);
    std::ofstream(work / "record") << line_for(record);
    receiver.restart();
    receiver->inspector().inspect(Inspector::Depth::quick);
    CHECK(receiver.fact(first, "state") == "whole");
    send(sender.new_offer("site"), texts);
    CHECK(receiver.notices == 1);
}

TEST_CASE_METHOD(TwoStores, "offers that are never taken crowd out no other sender") {
    StoreHost stranger('c');
    receiver.terms.refusal = [](const Offer& offer) {
        return std::string(offer.envelope.publisher == host_key('c') ? "no sender" : "");
    };
    const Offer wanted = sender.share(sender.new_offer("wanted"), texts);
    receiver->hear(wanted);
    std::vector<Offer> offers;
    for (std::size_t day = 0; day <= kSharesMax; ++day) {
        offers.push_back(stranger.new_offer(std::to_string(day)));
        offers.back().shape = first.shape;
        receiver->hear(offers.back());
    }
    receiver.work(sender);
    CHECK(receiver.fact(wanted, "state") == "whole");
    CHECK(receiver.fact(offers[1], "state") == "unheard");
    CHECK(receiver.fact(offers[2], "state") == "refused");
}

// `receiver` has as many files as it may: "site", and others that are still coming.
struct FullStore : TwoStores {
    FullStore() {
        for (std::size_t day = 1; day < kSharesMax; ++day) {
            Offer offer = sender.new_offer(std::to_string(day));
            offer.shape = first.shape;
            offer.shape->root = {};  // the sender has no such content, so nothing is written
            receiver->hear(offer);
        }
        REQUIRE(receiver->settle(receiver.terms).size() == kSharesMax - 1);
    }
};

TEST_CASE_METHOD(FullStore, "a full table of files takes new versions of them") {
    send(sender.new_offer("site"), {{"/index", "second"}});
    CHECK(text_in(receiver.folder / "site/index") == "second");
    CHECK(receiver.fact(send(sender.new_offer("1"), texts), "state") == "whole");

    Offer own = receiver.new_offer("site");
    receiver->begin_draft(own);
    CHECK_NOTHROW(receiver->reserve(own.draft, 4096));
    Offer other = receiver.new_offer("other");
    CHECK_THROWS_WITH(receiver->begin_draft(other), Catch::Contains("hearsay files --remove"));
}

TEST_CASE_METHOD(FullStore, "a full table of files names the remedy, and a removal makes room") {
    const Offer next = sender.share(sender.new_offer("next"), texts);
    receiver->hear(next);
    receiver->settle(receiver.terms);
    CHECK_THAT(receiver.fact(next, "problem"), Catch::Contains("hearsay files --remove"));
    CHECK(text_in(receiver.folder / "site/index") == "first");
    receiver->hear(sender.new_offer("1"));  // without a shape it is a removal
    receiver.work_until(next, "whole", sender);
}

TEST_CASE("work directories get new numbers after the clock was set back") {
    const host::TemporaryFolder folder;
    const std::uint64_t later = (os::unix_ms() + 3'600'000) * 1000;
    fs::create_directories(folder / (".hearsay/shares/" + std::to_string(later)));
    CHECK(std::stoull(WorkFolder(folder.path()).new_number()) > later);
}

TEST_CASE("the health names nothing of a sealed share, and no offer of a refused sender") {
    StoreHost sender('a');
    StoreHost receiver('b');
    Offer offer = sender.new_offer("secret");
    offer.seal_for({host_key('a'), host_key('b')});
    offer = sender.share(offer, {{"", "text"}});
    edit(receiver.folder / "secret", "mine");
    receiver.take(offer, sender);
    REQUIRE(receiver->problems().size() == 1);
    CHECK_THAT(receiver->problems()[0].text, !Catch::Contains("secret"));
    receiver.terms.refusal = [](const Offer&) { return std::string("takes no files"); };
    receiver.work(sender);
    CHECK(receiver->problems().empty());
}

}  // namespace
}  // namespace hearsay::files
