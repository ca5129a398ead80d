#pragma once

#include "addons/files/local/io.h"

// How the programs of this host reach hearsay-files: by a socket, beside the topics of the daemon.
namespace hearsay::files {

// In files.folder: all that is not a whole file, and the socket.
inline constexpr const char* kWorkFolder = ".hearsay";
// Of a sealed share. Each takes 143 of the 65,536 bytes of a kept message: its key in the offer,
// and its slot.
inline constexpr std::size_t kRecipientsMax = 400;

// A connection to that socket, in parcels. The first is a request in JSON, and so are all that come
// back. Both ends come in one package: this is no interface for others.
class Line {
public:
    // The first byte of the parcels that bring a file or folder.
    static constexpr std::uint8_t kEntry = 'e';
    static constexpr std::uint8_t kBytes = 'b';  // of the last entry: offset, bytes; ascending
    static constexpr std::uint8_t kEnd = '.';
    static constexpr std::uint8_t kNotPublished = '-';  // after the reply: the copy may go
    static constexpr std::size_t kBytesMax = 128 << 10;

    struct Closed : Trouble {
        using Trouble::Trouble;
    };

    static FileDescriptor listen_in(const std::string& folder);
    static Line to_service_in(const std::string& folder, std::chrono::seconds patience);
    Line(FileDescriptor socket, std::chrono::seconds patience);

    void send(ByteView parcel);
    // A parcel of `head` and `size` bytes of `file`, which the kernel hands over without a copy:
    // the other side gets them as they are when it reads them.
    void send(ByteView head, const FileDescriptor& file, std::uint64_t offset, std::size_t size);
    // Until the other side has read all that was sent.
    void drain();
    // Until the other side closes or sends something, however long that takes.
    void await_end();
    // Good until the next call.
    ByteView receive(std::size_t size_max = 16 << 20);

private:
    void write(ByteView bytes);
    void read(std::size_t size);

    FileDescriptor socket_;
    std::chrono::seconds patience_;
    Bytes received_;
};

}  // namespace hearsay::files
