#include "addons/files/transfer/stream.h"

#include <linux/pkt_sched.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

#include "os/socket_address.h"

namespace hearsay::files {
namespace {

constexpr int kConnectMs = 1500;  // a lost SYN is sent again after a second
constexpr auto kHandshakeTime = 5s;
constexpr int kPeerLookMs = 200;  // how often a stream that waits sees whether its peer is one

void set_option(const FileDescriptor& socket, int level, int option, int value) {
    setsockopt(socket.get(), level, option, &value, sizeof value);
}

PeerKey key_in(const X509* certificate) {
    PeerKey key;
    if (certificate == nullptr ||
        X509_digest(certificate, EVP_sha256(), key.bytes.data(), nullptr) != 1)
        throw Stream::Broken("it has no key");
    return key;
}

}  // namespace

Tls::Tls() : context_(SSL_CTX_new(TLS_method()), SSL_CTX_free) {
    const std::shared_ptr<EVP_PKEY> pair(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"),
                                         EVP_PKEY_free);
    const std::shared_ptr<X509> certificate(X509_new(), X509_free);
    SSL_CTX* const context = context_.get();
    if (!context_ || !pair || !certificate ||
        X509_gmtime_adj(X509_getm_notBefore(certificate.get()), 0) == nullptr ||
        X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 0) == nullptr ||
        X509_set_pubkey(certificate.get(), pair.get()) != 1 ||
        X509_sign(certificate.get(), pair.get(), nullptr) <= 0 ||
        SSL_CTX_use_certificate(context, certificate.get()) != 1 ||
        SSL_CTX_use_PrivateKey(context, pair.get()) != 1 ||
        SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1)
        throw Trouble("OpenSSL cannot make an Ed25519 key for TLS 1.3");
    // TLS proves that the other side has the key of its certificate; Stream judges whose that is.
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    SSL_CTX_set_cert_verify_callback(
        context, [](X509_STORE_CTX*, void*) { return 1; }, nullptr);
    SSL_CTX_set_max_cert_list(context, 4096);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_read_ahead(context, 1);
    key_ = key_in(certificate.get());
}

Stream Stream::dial(const Tls& tls, const Peers& peers, const PeerKey& key,
                    const Endpoint& address) {
    const int family = address.is_ipv4() ? AF_INET : AF_INET6;
    const os::SocketAddress to(address, family);
    FileDescriptor socket(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    pollfd ready{socket.get(), POLLOUT, 0};
    if ((connect(socket.get(), to.get(), to.size) != 0 && errno != EINPROGRESS) ||
        poll(&ready, 1, kConnectMs) != 1 || ready.revents != POLLOUT)
        throw Broken("it cannot be reached");
    Stream stream(tls, peers, std::move(socket));
    stream.peer_ = key;
    stream.shake_hands(SSL_connect);
    if (stream.peer() != key) throw Broken("somebody else is there");
    return stream;
}

Stream Stream::accept(const Tls& tls, const Peers& peers, FileDescriptor socket) {
    Stream stream(tls, peers, std::move(socket));
    stream.shake_hands(SSL_accept);
    return stream;
}

void Stream::give_way() {
    set_option(socket_, IPPROTO_IP, IP_TOS, IPTOS_CLASS_CS1);
    set_option(socket_, IPPROTO_IPV6, IPV6_TCLASS, IPTOS_CLASS_CS1);
    set_option(socket_, SOL_SOCKET, SO_PRIORITY, TC_PRIO_BULK);
}

void Stream::send(ByteView bytes) {
    std::size_t put = 0;
    repeat(Clock::now() + kPatience,
           [&] { return SSL_write_ex(session_.get(), bytes.data(), bytes.size(), &put); });
}

void Stream::receive(MutableBytes into, Clock::duration patience) {
    const auto deadline = Clock::now() + patience;
    for (std::size_t got = 0; !into.empty(); into = into.subspan(got))
        repeat(deadline,
               [&] { return SSL_read_ex(session_.get(), into.data(), into.size(), &got); });
}

Stream::Stream(const Tls& tls, const Peers& peers, FileDescriptor socket)
    : peers_(&peers), socket_(std::move(socket)), session_(SSL_new(tls.context_.get()), SSL_free) {
    set_option(socket_, IPPROTO_TCP, TCP_NODELAY, 1);
    if (!session_ || SSL_set_fd(session_.get(), socket_.get()) != 1) throw std::bad_alloc();
}

void Stream::shake_hands(int (*step)(SSL*)) {
    repeat(Clock::now() + kHandshakeTime, [&] { return step(session_.get()); });
    peer_ = key_in(SSL_get0_peer_certificate(session_.get()));
}

void Stream::repeat(Clock::time_point deadline, const std::function<int()>& step) {
    while (!peer_ || peers_->has(*peer_)) {
        ERR_clear_error();
        const int result = step();
        if (result == 1) return;
        const int error = SSL_get_error(session_.get(), result);
        if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE)
            throw Broken("it has hung up");
        if (Clock::now() >= deadline) throw Broken("it is silent");
        pollfd ready{socket_.get(), POLLIN, 0};
        if (error == SSL_ERROR_WANT_WRITE) ready.events = POLLOUT;
        poll(&ready, 1, kPeerLookMs);
    }
    throw Broken("it is no member");
}

}  // namespace hearsay::files
