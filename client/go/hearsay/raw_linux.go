//go:build !race && !hearsay_portable

package hearsay

import (
	"io"
	"net"
	"syscall"
	"unsafe"
)

// rawSocket reads and writes without telling Go's scheduler, which is safe since the socket never
// blocks. An ordinary system call in an idle program wakes the runtime's monitor thread, and that
// doubles the context switches of a lone request.
type rawSocket struct {
	net.Conn
	raw              syscall.RawConn
	reading, writing rawCall
}

// rawCall has the arguments and the result of a system call, so that no call allocates a closure.
type rawCall struct {
	data  []byte
	count int // 0 after a failure
	run   func(fd uintptr) (isDone bool)
}

func (c *rawCall) prepare(number uintptr, waits bool) {
	c.run = func(fd uintptr) bool {
		count, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&c.data[0])), uintptr(len(c.data)))
		if errno == 0 {
			c.count = int(count)
		}
		return errno != syscall.EAGAIN || !waits
	}
}

func withRawCalls(socket net.Conn) io.ReadWriteCloser {
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err != nil {
		return socket
	}
	s := &rawSocket{Conn: socket, raw: raw}
	s.reading.prepare(syscall.SYS_READ, true)
	s.writing.prepare(syscall.SYS_WRITE, false)
	return s
}

func (s *rawSocket) Read(into []byte) (int, error) {
	if s.reading.data, s.reading.count = into, 0; len(into) > 0 {
		_ = s.raw.Read(s.reading.run) // it leaves the count at 0
	}
	if s.reading.data = nil; s.reading.count == 0 {
		return s.Conn.Read(into) // for the error
	}
	return s.reading.count, nil
}

func (s *rawSocket) tryWrite(data []byte) int {
	s.writing.data, s.writing.count = data, 0
	_ = s.raw.Write(s.writing.run) // it leaves the count at 0
	s.writing.data = nil
	return s.writing.count
}
