// The publisher in C and C++ of enqueue_test.py. Its arguments are what it does, and a name.
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "hearsay.hpp"

namespace {

using hearsay::client::Client;
using hearsay::client::Error;

constexpr int kPosts = 30;

void end_after_posts(Client& client, const std::string& ending) {
    if (ending == "close") hearsay_close(client.get());
    if (ending == "flush") hearsay_flush(client.get(), nullptr);
    if (ending == "exit") std::exit(0);  // the handle is never freed
    if (ending != "fork") return;
    if (fork() == 0) std::exit(0);
    int status = -1;
    wait(&status);
    std::cout << "child " << status << '\n';
}

}  // namespace

int main(int count, char** words) try {
    if (count != 3) return 2;
    const std::string verb = words[1];
    Client client;
    client.connect();
    if (verb == "c++") {
        client.enqueue(words[2], "1");
    } else if (verb == "c") {
        if (hearsay_enqueue(client.get(), words[2], nullptr, "1", 1, nullptr, nullptr) ==
            HEARSAY_OK)
            return 0;
        std::cerr << client.last_error();
        return 1;
    } else if (verb == "many") {
        client.enqueue_many(words[2], "", std::vector<std::string>(kPosts, "1"));
    } else {
        std::atexit([] { std::cout << "exit handler\n"; });
        for (int post = 0; post < kPosts; ++post) client.post(words[2], "1");
        end_after_posts(client, verb);
    }
    return 0;
} catch (const Error& error) {
    std::cerr << error.what() << "; accepted " << error.accepted();
    return 1;
}
