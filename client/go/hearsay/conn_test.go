package hearsay

import (
	"bytes"
	"context"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// recorder is a socket that takes up to `room` bytes without waiting, and all others in Write.
type recorder struct {
	io.ReadCloser
	room    int
	entered chan struct{} // unless it is nil, Write begins by sending to it, twice
	mutex   sync.Mutex
	data    bytes.Buffer
	writes  int
}

func (r *recorder) Write(data []byte) (int, error) {
	if r.entered != nil {
		r.entered <- struct{}{}
		r.entered <- struct{}{}
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.writes++
	return r.data.Write(data)
}

func (r *recorder) tryWrite(data []byte) int {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if len(data) > r.room {
		data = data[:r.room]
	}
	count, _ := r.data.Write(data)
	return count
}

func (r *recorder) connect(t *testing.T) *conn {
	r.ReadCloser = io.NopCloser(nil)
	c := newConn(context.Background(), r, 16)
	t.Cleanup(c.close)
	return c
}

// check waits until so many bytes have come as are wanted, and returns the number of calls to Write.
func (r *recorder) check(t *testing.T, c *conn, want string) int {
	t.Helper()
	for size := 0; size < len(want); runtime.Gosched() {
		r.mutex.Lock()
		size = r.data.Len()
		r.mutex.Unlock()
	}
	c.close()
	if written := c.bytesWritten(); r.data.String() != want || written != int64(len(want)) {
		t.Fatalf("%q is written, and counted as %d bytes", r.data.String(), written)
	}
	return r.writes
}

func sendText(c *conn, text string, isAlone bool) {
	_ = c.sendBytes(c.ctx, []byte(text), nil, isAlone) // recorder.check notices a failure
}

func TestSendersThatAreReadyShareAWrite(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	socket := &recorder{}
	c := socket.connect(t)
	for i := 0; i < 200; i++ {
		go sendText(c, "x", false)
	}
	if writes := socket.check(t, c, strings.Repeat("x", 200)); writes > 10 {
		t.Fatal(writes, "writes")
	}
}

func TestALoneRequestWakesTheWriterOnlyForWhatTheSocketLeaves(t *testing.T) {
	for room, want := range map[int]int{0: 1, 2: 1, 5: 0} {
		socket := &recorder{room: room}
		c := socket.connect(t)
		sendText(c, "first", true)
		if writes := socket.check(t, c, "first"); writes != want {
			t.Error(writes, "writes with room for", room)
		}
	}
}

func TestALoneRequestDoesNotOvertakeTheWriter(t *testing.T) {
	socket := &recorder{room: 100, entered: make(chan struct{})}
	c := socket.connect(t)
	sendText(c, "first,", false)
	<-socket.entered
	sendText(c, "second,", true)
	sendText(c, "third", true)
	go func() {
		for i := 0; i < 3; i++ {
			<-socket.entered
		}
	}()
	socket.check(t, c, "first,second,third")
}
