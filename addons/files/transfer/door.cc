#include "addons/files/transfer/door.h"

#include <netdb.h>
#include <sys/socket.h>

#include <future>
#include <map>
#include <thread>

#include "addons/files/transfer/detached.h"
#include "os/service_log.h"

namespace hearsay::files {
namespace {

std::string origin_of(const FileDescriptor& guest, const sockaddr* from, socklen_t size) {
    if (from->sa_family == AF_UNIX) {
        ucred credentials{};
        size = sizeof credentials;
        if (getsockopt(guest.get(), SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0)
            fail("cannot tell who is calling");
        return std::to_string(credentials.uid);
    }
    char address[NI_MAXHOST] = "";
    if (const int error =
            getnameinfo(from, size, address, sizeof address, nullptr, 0, NI_NUMERICHOST))
        throw Trouble(std::string("cannot tell who is calling: ") + gai_strerror(error));
    return address;
}

[[noreturn]] void keep_door(const FileDescriptor& door, int flags, DoorLimits limits,
                            const std::function<void(FileDescriptor)>& serve) {
    std::multimap<std::string, std::future<void>> guests;  // by address
    std::string complaint;
    while (true) {
        sockaddr_storage storage{};
        auto* const from = reinterpret_cast<sockaddr*>(&storage);
        socklen_t size = sizeof storage;
        FileDescriptor guest(accept4(door.get(), from, &size, flags | SOCK_CLOEXEC));
        const int error = errno;
        if (!guest.is_open() && (error == EINTR || error == ECONNABORTED)) continue;
        std::erase_if(guests, [](const auto& each) {
            return each.second.wait_for(0s) == std::future_status::ready;
        });
        try {
            if (!guest.is_open()) fail("cannot accept a connection", error);
            const std::string address = origin_of(guest, from, size);
            if (guests.size() < limits.in_all && guests.count(address) < limits.of_one_address)
                guests.emplace(address, run_detached(serve, std::move(guest)));
            else
                os::log_new_warning(complaint, "too many connections at once: closing new ones");
        } catch (const std::exception& why) {
            os::log_new_warning(complaint, why.what());
            std::this_thread::sleep_for(100ms);  // out of descriptors or threads
        }
    }
}

}  // namespace

void open_door(FileDescriptor door, int flags, DoorLimits limits,
               std::function<void(FileDescriptor)> serve) {
    std::thread(keep_door, std::move(door), flags, limits, std::move(serve)).detach();
}

}  // namespace hearsay::files
