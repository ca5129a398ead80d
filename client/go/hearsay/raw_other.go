//go:build !linux || !(amd64 || arm64) || race || hearsay_portable

package hearsay

import (
	"io"
	"net"
)

// withRawCalls leaves the socket to package net. That is also for the race detector, which learns
// from the calls of package net that a message was sent before it was received.
func withRawCalls(socket net.Conn) io.ReadWriteCloser { return socket }
