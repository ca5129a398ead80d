// A worker, a responder and an asker with the C++ header, for service_verbs_test.py.
#include <hearsay.hpp>
#include <iostream>

using hearsay::client::Client;

namespace {

std::string text_of(const hearsay_item& item) {
    return {static_cast<const char*>(item.payload), item.payload_size};
}

hearsay_item next_of(Client& client, hearsay_kind kind) {
    while (true)
        if (const hearsay_item item = client.next(10'000).value(); item.kind == kind) return item;
}

void talk(const char* path) {
    Client asker, responder;
    asker.connect(path);
    responder.connect(path);
    try {
        asker.ask_one("price");
    } catch (const hearsay::client::Error& error) {
        std::cout << error.name() << '\n';
    }
    responder.answer({"price"});
    asker.set_headers({"TraceParent=00-ab", "size=a=\"b\""});
    asker.ask_one("price", "A-17", {}, 0, HEARSAY_ASK_RETRY);
    const std::string question = next_of(responder, HEARSAY_QUESTION).id;
    std::cout << *responder.header("TRACEPARENT") << ' ' << *responder.header("size") << ' '
              << responder.header("other").has_value() << '\n';
    responder.set_headers({"content-type=text/plain"});
    responder.reply(question, "7");
    const std::string answer = text_of(next_of(asker, HEARSAY_ANSWER));
    std::cout << answer << ' ' << asker.headers() << '\n';
    next_of(asker, HEARSAY_ASKED);
    std::cout << asker.headers() << '\n';
}

void work(const char* path) {
    Client publisher, first, second;
    for (Client* client : {&publisher, &first, &second}) client->connect(path);
    const auto take = [](Client& worker) {
        const hearsay_item job = next_of(worker, HEARSAY_MESSAGE);
        std::cout << text_of(job) << " attempt " << worker.attempt() << " repeat " << job.repeat
                  << '\n';
        return std::string(job.id);
    };
    first.join_group("workers", {"jobs"}, {3, 0, 0, 0});
    publisher.publish("jobs", "a");
    first.release(take(first), 0, true);
    const std::string again = take(first);
    publisher.publish("jobs", "b");
    std::cout << first.extend(again) << '\n';
    second.join_group("workers", {"jobs"});
    first.leave_group();  // hands back b, which it has not given out
    first.confirm(again);
    std::cout << first.extend(again) << '\n';
    second.confirm(take(second));
    hearsay_close(first.get());
    std::cout << second.next(300).has_value() << '\n';
}

void queue(const char* path) {
    Client publisher, worker;
    for (Client* client : {&publisher, &worker}) client->connect(path);
    try {
        publisher.publish_job("mail", "early");
    } catch (const hearsay::client::Error& error) {
        std::cout << error.name() << '\n';
    }
    worker.request(R"({"op":"queue.create","queue":"mail","topics":["mail"]})");
    worker.join_queue("mail", {"mail"}, {1, 0, 1, 0});
    hearsay_job_options options{};
    options.job_id = "order-17";
    for (const char* payload : {"a", "again"}) publisher.publish_job("mail", payload, options);
    std::cout << publisher.publish_jobs("mail", {"b"}) << ' ' << publisher.copies() << '\n';
    const hearsay_item job = next_of(worker, HEARSAY_MESSAGE);
    const std::string first = job.id;
    std::cout << text_of(job) << '\n';
    std::cout << worker.next(300).has_value() << '\n';
    worker.set_job_limit(2);
    const hearsay_item second = next_of(worker, HEARSAY_MESSAGE);
    std::cout << text_of(second) << '\n';
    worker.confirm(second.id);
    std::cout << worker.fail_job(first, "caf\xe9\n" + std::string(100'000, 'x')) << '\n';
}

void keys(const char* path) {
    Client client;
    client.connect(path);
    client.request(R"({"op":"queue.create","queue":"orders","topics":["orders"],"keyed":true})");
    client.enqueue_keyed("orders", "orders", "account 17", "a");
    std::cout << client.enqueue_keyed_many({}, "orders", "account 17", {"b"}) << '\n';
    client.join_queue("orders", {"orders"}, {2, 0, 1, 0});
    for (int count = 0; count < 2; ++count) {
        const hearsay_item job = next_of(client, HEARSAY_MESSAGE);
        const std::string id = job.id;
        std::cout << text_of(job) << ' ' << hearsay_header(client.get(), "hearsay-job-key") << '\n';
        client.confirm(id);
    }
}

}  // namespace

int main(int, char** words) try {
    const std::string_view word = words[2];
    (word == "talk" ? talk : word == "queue" ? queue : word == "keys" ? keys : work)(words[1]);
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
