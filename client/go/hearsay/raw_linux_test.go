//go:build (amd64 || arm64) && !race && !hearsay_portable

package hearsay

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func socketPair(t *testing.T) (net.Conn, *os.File) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	near, far := os.NewFile(uintptr(fds[0]), "near"), os.NewFile(uintptr(fds[1]), "far")
	defer near.Close()
	socket, err := net.FileConn(near)
	if err != nil {
		t.Fatal(err)
	}
	return socket, far
}

func rawPair(t *testing.T) (*rawSocket, *os.File) {
	socket, far := socketPair(t)
	return withRawCalls(socket).(*rawSocket), far
}

func TestWithoutSpareDescriptorsTheSocketServesAsItIs(t *testing.T) {
	socket, far := socketPair(t)
	defer socket.Close()
	defer far.Close()
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil ||
		syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 1, Max: limit.Max}) != nil {
		t.Skip("the limit cannot be set")
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	if _, err := withRawCalls(socket).(net.Conn).Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
}

func TestClosingARawSocketEndsItsCallsAndFreesItsDescriptors(t *testing.T) {
	descriptors := func() int {
		open, _ := os.ReadDir("/proc/self/fd")
		return len(open)
	}
	before := descriptors() // which has also started Go's poller
	for i := 0; i < 20; i++ {
		socket, far := rawPair(t)
		ended := make(chan error)
		go func() {
			_, err := socket.Read(make([]byte, 1))
			ended <- err
		}()
		go func() {
			_, err := socket.Write(make([]byte, 16<<20))
			ended <- err
		}()
		if _, err := far.Read(make([]byte, 1)); err != nil { // so the Write has begun
			t.Fatal(err)
		}
		if socket.Close(); <-ended == nil || <-ended == nil || socket.tryWrite([]byte("x")) != 0 {
			t.Fatal("a call has succeeded")
		}
		far.Close()
	}
	if after := descriptors(); after > before {
		t.Fatal(after-before, "descriptors are left")
	}
}

// Only gVisor has failed this test, so tests/libraries/native_test.py also runs it there.
func TestARawSocketWakesForEachInput(t *testing.T) {
	socket, far := rawPair(t)
	defer far.Close()
	defer socket.Close()
	defer time.AfterFunc(time.Minute, func() { socket.Close() }).Stop()
	for i := 0; i < 20; i++ {
		// The pause lets the reader wait first. The reader notices a failure.
		time.AfterFunc(2*time.Millisecond, func() { _, _ = far.WriteString("x") })
		if _, err := socket.Read(make([]byte, 8)); err != nil {
			t.Fatal("input", i, "has not woken the reader")
		}
	}
}

func TestARawSocketWritesWithoutWaitingAndReadsToTheEnd(t *testing.T) {
	socket, far := rawPair(t)
	defer socket.Close()
	for socket.tryWrite(make([]byte, wholeWriteMax)) > 0 { // until it is full
	}
	go func() {
		defer far.Close()
		_, _ = far.WriteString("last words") // the reader notices a failure
	}()
	if text, err := io.ReadAll(socket); string(text) != "last words" {
		t.Fatalf("%q, %v", text, err)
	}
}
