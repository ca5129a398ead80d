#include "addons/files/transfer/stream.h"

#include <linux/pkt_sched.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

#include <system_error>

#include "os/socket_address.h"

namespace hearsay::files {
namespace {

constexpr int kConnectMs = 1500;  // a lost SYN is sent again after a second
constexpr auto kHandshakeTime = 5s;
constexpr int kPeerLookMs = 200;  // how often a stream that waits sees whether its peer is one
// A piece with the overhead of its TLS records. OpenSSL by itself makes a system call for each
// record of 16 KiB, which takes more CPU than encrypting it.
constexpr long kBufferSize = kPieceSize + 1024;
// An ALPN list (RFC 7301) of one name. A service of 0.6.0 uses delta_format.h only if both sides
// have agreed on that name.
constexpr std::string_view kDeltaProtocol =
    "\x0f"
    "hearsay-files/2";

using Cause = Stream::Broken::Cause;

// Empties this thread's queue of errors.
std::string openssl_reason() {
    const char* const reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason == nullptr ? "no reason given" : reason;
}

int select_protocol(SSL*, const unsigned char** chosen, unsigned char* chosen_size,
                    const unsigned char* offered, unsigned size, void*) {
    for (ByteReader reader({offered, size}); !reader.rest().empty();) {
        const ByteView name = reader.bytes(reader.u8());
        if (text_of(name) != kDeltaProtocol.substr(1)) continue;
        *chosen = name.data();
        *chosen_size = static_cast<unsigned char>(name.size());
        return SSL_TLSEXT_ERR_OK;
    }
    return SSL_TLSEXT_ERR_NOACK;
}

[[noreturn]] void fail_to_connect(int error) {
    if (SystemError("", error).is_shortage()) fail("cannot open a connection", error);
    throw Stream::Broken(std::generic_category().message(error),
                         error == ETIMEDOUT      ? Cause::dropped
                         : error == ECONNREFUSED ? Cause::refused
                         : error == ECONNRESET   ? Cause::ended
                                                 : Cause::no_route);
}

FileDescriptor connect_to(const Endpoint& address) {
    const int family = address.is_ipv4() ? AF_INET : AF_INET6;
    const os::SocketAddress to(address, family);
    FileDescriptor socket(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!socket.is_open() ||
        (connect(socket.get(), to.get(), to.size) != 0 && errno != EINPROGRESS))
        fail_to_connect(errno);
    pollfd ready{socket.get(), POLLOUT, 0};
    const int count = poll(&ready, 1, kConnectMs);
    if (count <= 0) fail_to_connect(count == 0 ? ETIMEDOUT : errno);
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error != 0) fail_to_connect(error);
    return socket;
}

// After an error of SSL_get_error() that is final.
[[noreturn]] void fail_in_session(int error) {
    const unsigned long first = ERR_peek_error();
    if (ERR_GET_REASON(first) == ERR_GET_REASON(ERR_R_MALLOC_FAILURE))
        fail("cannot use a connection", ENOMEM);
    if (error != SSL_ERROR_SSL || ERR_SYSTEM_ERROR(first) ||
        ERR_GET_REASON(first) == SSL_R_UNEXPECTED_EOF_WHILE_READING)
        throw Stream::Broken("it closed the connection");
    throw Stream::Broken(openssl_reason(), Cause::tls);
}

// These only tune, and those of the other IP version fail: a transfer works without them.
void set_option(const FileDescriptor& socket, int level, int option, int value) {
    setsockopt(socket.get(), level, option, &value, sizeof value);
}

PeerKey key_in(const X509* certificate) {
    PeerKey key;
    if (certificate == nullptr) throw Stream::Broken("it has no key");
    if (X509_digest(certificate, EVP_sha256(), key.bytes.data(), nullptr) != 1)
        throw Stream::Broken(openssl_reason(), Cause::tls);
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
        throw Trouble("OpenSSL cannot make an Ed25519 key for TLS 1.3 (" + openssl_reason() +
                      "): its policy in openssl.cnf has to allow both");
    SSL_CTX_set_alpn_select_cb(context, select_protocol, nullptr);
    if (SSL_CTX_set_alpn_protos(context, bytes_of(kDeltaProtocol).data(),
                                static_cast<unsigned>(kDeltaProtocol.size())) != 0)
        fail("cannot set up TLS", ENOMEM);
    // TLS proves that the other side has the key of its certificate; Stream judges whose that is.
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    SSL_CTX_set_cert_verify_callback(
        context, [](X509_STORE_CTX*, void*) { return 1; }, nullptr);
    SSL_CTX_set_max_cert_list(context, 4096);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    if (SSL_CTX_set_num_tickets(context, 0) != 1)
        throw Trouble("cannot set up TLS: " + openssl_reason());
    key_ = key_in(certificate.get());
}

Stream Stream::dial(const Tls& tls, const Peers& peers, const PeerKey& key,
                    const Endpoint& address) {
    Stream stream(tls, peers, connect_to(address));
    if (BIO_set_read_buffer_size(SSL_get_rbio(stream.session_.get()), kBufferSize) != 1)
        fail("cannot open a connection", ENOMEM);
    stream.peer_ = key;
    stream.shake_hands(SSL_connect);
    if (stream.peer() != key) throw Broken("a different host answered", Cause::other_peer);
    return stream;
}

Stream Stream::accept(const Tls& tls, const Peers& peers, FileDescriptor socket) {
    Stream stream(tls, peers, std::move(socket));
    stream.shake_hands(SSL_accept);
    return stream;
}

void Stream::give_way() {
    if (BIO_set_write_buffer_size(SSL_get_wbio(session_.get()), kBufferSize) != 1)
        fail("cannot use a connection", ENOMEM);
    set_option(socket_, IPPROTO_IP, IP_TOS, IPTOS_CLASS_CS1);
    set_option(socket_, IPPROTO_IPV6, IPV6_TCLASS, IPTOS_CLASS_CS1);
    set_option(socket_, SOL_SOCKET, SO_PRIORITY, TC_PRIO_BULK);
}

void Stream::send(ByteView bytes) {
    std::size_t put = 0;
    const auto deadline = Clock::now() + kPatience;
    repeat(deadline,
           [&] { return SSL_write_ex(session_.get(), bytes.data(), bytes.size(), &put); });
    for (BIO* const buffer = SSL_get_wbio(session_.get()); BIO_flush(buffer) != 1;) {
        if (!BIO_should_retry(buffer)) throw Broken("it closed the connection");
        await(POLLOUT, deadline);
        require_member();
    }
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
    if (!session_) throw Trouble("cannot set up TLS: " + openssl_reason());
    BIO* const buffer = BIO_new(BIO_f_buffer());
    if (buffer == nullptr) fail("cannot open a connection", ENOMEM);
    SSL_set_bio(session_.get(), buffer, buffer);  // which owns the chain from now on
    BIO* const wire = BIO_new_socket(socket_.get(), BIO_NOCLOSE);
    if (wire == nullptr) fail("cannot open a connection", ENOMEM);
    BIO_push(buffer, wire);
}

void Stream::shake_hands(int (*step)(SSL*)) {
    repeat(Clock::now() + kHandshakeTime, [&] { return step(session_.get()); });
    peer_ = key_in(SSL_get0_peer_certificate(session_.get()));
}

void Stream::repeat(Clock::time_point deadline, const std::function<int()>& step) {
    while (true) {
        require_member();
        ERR_clear_error();
        const int result = step();
        if (result == 1) return;
        const int error = SSL_get_error(session_.get(), result);
        if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) fail_in_session(error);
        await(error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, deadline);
    }
}

void Stream::require_member() const {
    if (peer_ && !peers_->has(*peer_)) throw Broken("it is not a member");
}

void Stream::await(short events, Clock::time_point deadline) const {
    if (Clock::now() >= deadline) throw Broken("it does not respond");
    pollfd ready{socket_.get(), events, 0};
    if (poll(&ready, 1, kPeerLookMs) < 0 && errno != EINTR) fail("cannot wait for a connection");
}

}  // namespace hearsay::files
