//go:build (amd64 || arm64) && !race && !hearsay_portable

package hearsay

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// rawSocket spares a lone request two kinds of wake-ups. Its reads and direct writes never block,
// so they bypass Go's scheduler, which would wake the runtime's monitor thread. And Go's poller
// watches an epoll instance that reports only input, since the socket itself would wake the poller
// whenever the daemon has read something.
type rawSocket struct {
	// The socket is in blocking mode, so the poller does not know it, and Write waits in the kernel.
	*os.File
	input            *os.File // the epoll instance
	rawFile          syscall.RawConn
	rawInput         syscall.RawConn
	reading, writing rawCall
	event            syscall.EpollEvent // room for the result of hasInput
	tryRead          func(uintptr) (isDone bool)
}

// rawCall has the arguments and results of a system call, so that no call allocates a closure.
type rawCall struct {
	data  []byte
	count int // 0 after a failure
	errno syscall.Errno
	run   func(fd uintptr)
}

func (c *rawCall) prepare(number uintptr) {
	c.run = func(fd uintptr) {
		count, _, errno := syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&c.data[0])), uintptr(len(c.data)),
			syscall.MSG_DONTWAIT, 0, 0)
		if c.errno = errno; errno == 0 {
			c.count = int(count)
		}
	}
}

// withRawCalls returns the socket as it is if anything fails, as when no descriptors are left.
func withRawCalls(socket net.Conn) io.ReadWriteCloser {
	fd := duplicate(socket)
	input := watchInput(fd)
	if input == nil || syscall.SetNonblock(fd, false) != nil {
		input.Close()
		syscall.Close(fd)
		return socket
	}
	socket.Close()
	s := &rawSocket{File: os.NewFile(uintptr(fd), "hearsay"), input: input}
	s.rawFile, _ = s.File.SyscallConn() // this fails only for a nil file
	s.rawInput, _ = input.SyscallConn()
	s.reading.prepare(syscall.SYS_RECVFROM)
	s.writing.prepare(syscall.SYS_SENDTO)
	s.tryRead = func(epoll uintptr) bool {
		return s.hasInput(epoll) && (s.rawFile.Control(s.reading.run) != nil || s.reading.errno != syscall.EAGAIN)
	}
	return s
}

// hasInput asks the epoll instance, and not the socket. Go's poller is edge-triggered, so a reader may
// wait only once the instance itself has had nothing to report. Otherwise gVisor keeps the last event
// pending, and never wakes the poller again.
func (s *rawSocket) hasInput(epoll uintptr) bool {
	count, _, _ := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&s.event)), 1, 0, 0, 0)
	return count != 0 // after a failure, the read finds out
}

// duplicate returns -1 if it fails.
func duplicate(socket net.Conn) int {
	copied := ^uintptr(0)
	if raw, err := socket.(syscall.Conn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { copied, _, _ = syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_DUPFD_CLOEXEC, 0) })
	}
	return int(copied)
}

// watchInput returns an epoll instance that Go's poller has accepted, or nil.
func watchInput(fd int) *os.File {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	_ = syscall.SetNonblock(epoll, true) // SetDeadline notices a failure
	input := os.NewFile(uintptr(epoll), "hearsay input")
	if input.SetDeadline(time.Time{}) != nil ||
		syscall.EpollCtl(epoll, syscall.EPOLL_CTL_ADD, fd, &syscall.EpollEvent{Events: syscall.EPOLLIN}) != nil {
		input.Close()
		return nil
	}
	return input
}

// Read reports every failure as the end of the input, as its callers treat them alike.
func (s *rawSocket) Read(into []byte) (int, error) {
	if s.reading.data, s.reading.count = into, 0; len(into) == 0 {
		return 0, nil
	}
	_ = s.rawInput.Read(s.tryRead) // a failure leaves the count at 0
	if s.reading.data = nil; s.reading.count == 0 {
		return 0, io.EOF
	}
	return s.reading.count, nil
}

func (s *rawSocket) tryWrite(data []byte) int {
	s.writing.data, s.writing.count = data, 0
	_ = s.rawFile.Control(s.writing.run) // a failure leaves the count at 0
	s.writing.data = nil
	return s.writing.count
}

// Close shuts the socket down first, since only that ends a Write that waits.
func (s *rawSocket) Close() error {
	_ = s.rawFile.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	s.input.Close()
	return s.File.Close()
}
