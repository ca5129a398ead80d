#include "cli/shared/token_input.h"

#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iostream>

#include "cli/shared/visit.h"
#include "config/text/encoding.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

constexpr std::size_t kTokenTextMax = std::size_t{16} << 10;  // a token, and the mail around it
constexpr int kPastePauseMs = 300;                            // far slower than any paste

// A terminal on which a secret is pasted: unseen, and given as it comes, so that what is left of it
// is there to be read, not in the shell's next line.
class SecretInput {
public:
    SecretInput() {
        tcgetattr(STDIN_FILENO, &before_);
        termios secret = before_;
        secret.c_lflag &= ~static_cast<tcflag_t>(ECHO | ICANON);
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &secret);
    }
    ~SecretInput() { tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_); }
    SecretInput(const SecretInput&) = delete;
    SecretInput& operator=(const SecretInput&) = delete;

    // Until Enter or Ctrl-D. A line end with more close behind it was pasted, not typed.
    std::string read_all() {
        std::string text;
        pollfd more{STDIN_FILENO, POLLIN, 0};
        char c = 0;
        while (text.size() < kTokenTextMax && read(STDIN_FILENO, &c, 1) == 1 && c != '\x04') {
            if (c == '\x7f' && !text.empty())
                text.pop_back();
            else
                text += c;
            if (c == '\n' && poll(&more, 1, kPastePauseMs) == 0) break;
        }
        return text;
    }

private:
    termios before_{};
};

// What systemd hands a service with LoadCredential=hearsay.token:FILE.
std::string credential_file() {
    const char* folder = std::getenv("CREDENTIALS_DIRECTORY");
    const std::string file = std::string(folder == nullptr ? "" : folder) + "/hearsay.token";
    return folder != nullptr && access(file.c_str(), F_OK) == 0 ? file : "";
}

std::string read_token_file(const std::string& file) {
    std::ifstream input(file, std::ios::binary);
    if (!input)
        throw Stop{kExitRefused,
                   "cannot read the token file " + printable(file) + ": " + std::strerror(errno)};
    std::string text(kTokenTextMax, '\0');
    input.read(text.data(), kTokenTextMax);
    text.resize(static_cast<std::size_t>(input.gcount()));
    return text;
}

}  // namespace

std::string read_secret_line(const std::string& file, const char* what) {
    std::string text;
    if (!file.empty() && file != "-") {
        text = read_token_file(file);
    } else if (isatty(STDIN_FILENO) == 0) {
        text.resize(kTokenTextMax);
        std::cin.read(text.data(), kTokenTextMax);
        text.resize(static_cast<std::size_t>(std::cin.gcount()));
    } else {
        std::fprintf(stderr, "%s (input is hidden): ", what);
        text = SecretInput().read_all();
        std::fputc('\n', stderr);
    }
    std::string line = config::normalized_text(text);
    std::erase_if(line, [](char c) { return c == '\n' || c == '\r'; });
    // Only the letters and digits of a secret count. Other bytes must not make the request invalid
    // JSON, since that error would print the secret.
    std::ranges::replace_if(
        line, [](unsigned char c) { return c == 0 || c >= 0x80; }, '?');
    return line;
}

std::string read_token(const std::string& file) {
    std::string token = read_secret_line(file.empty() ? credential_file() : file, "Token");
    if (token.find_first_not_of(" \t") == std::string::npos)
        throw Stop{
            kExitRefused,
            "no token: paste it at the prompt, or give it on standard input. On any member, `" +
                config::hint::sudo() + "hearsay network token` prints it"};
    return token;
}

}  // namespace hearsay::client
