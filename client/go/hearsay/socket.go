package hearsay

import (
	"fmt"
	"os"
	"path/filepath"
)

// DefaultSocket is where the system's daemon listens.
const DefaultSocket = "/run/hearsay/hearsay.sock"

// usualSocket follows base/installation.h. The system's socket counts also while its service
// restarts, so that nothing meant for one network goes to another.
func usualSocket() string {
	if named := os.Getenv("HEARSAY_SOCKET"); named != "" {
		return named
	}
	if mayExist(DefaultSocket) || mayExist("/run/systemd/system") &&
		mayExist("/etc/systemd/system/multi-user.target.wants/hearsay.service") {
		return DefaultSocket
	}
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		state = filepath.Join(os.Getenv("HOME"), ".local/state")
	}
	var sockets []string
	for _, run := range []string{os.Getenv("XDG_RUNTIME_DIR"), fmt.Sprint("/run/user/", os.Geteuid())} {
		if isPrivate(run) {
			sockets = append(sockets, run+"/hearsay/hearsay.sock")
		}
	}
	sockets = append(sockets, state+"/hearsay-run/hearsay/hearsay.sock")
	for _, socket := range sockets {
		if isPrivate(filepath.Dir(socket)) && mayExist(socket) {
			return socket
		}
	}
	if isPrivate(state + "/hearsay") {
		return sockets[0]
	}
	return DefaultSocket
}

func mayExist(path string) bool {
	_, err := os.Lstat(path)
	return !os.IsNotExist(err)
}
