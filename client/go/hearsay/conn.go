package hearsay

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"
)

const (
	// Senders wait while so many bytes are waiting to be written. The daemon reads as many at a time.
	unsentMax = 64 << 10
	// The id of the request that names a connection. Nobody waits for its reply.
	namingID = `"client.name"`
)

// namingRequest returns nil for no name.
func namingRequest(name string) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	if len(name) > 64 || !utf8.ValidString(name) || strings.IndexFunc(name, isControl) >= 0 {
		return nil, &Error{"bad_name", "Name has at most 64 bytes of UTF-8 without control characters"}
	}
	text, err := json.Marshal(name)
	return []byte(`{"id":` + namingID + `,"op":"client.name","name":` + string(text) + "}\n"), err
}

// frame is a reply or an event, with the payload that follows it.
type frame struct {
	ID       json.RawMessage // of the request, or of the message
	Event    string          // empty in a reply
	Question string
	Channel  int
	Error    *errorReply
	Warnings []string
	Size     int
	number   json.RawMessage // of its peer, in a short line
	peer     peer
	line     []byte
	payload  []byte

	// These three are for the event "messages".
	entries  json.RawMessage
	sizes    []int
	payloads [][]byte
}

// peer is the host that a short line names by a number.
type peer struct {
	ID string `json:"host"`
	Host
	Roles []string
}

func (f *frame) target(key []byte) any {
	switch string(key) {
	case "id":
		return &f.ID
	case "event":
		return &f.Event
	case "question":
		return &f.Question
	case "channel":
		return &f.Channel
	case "error":
		return &f.Error
	case "warnings":
		return &f.Warnings
	case "size":
		return &f.Size
	case "peer":
		return &f.number
	case "messages":
		return &f.entries
	case "sizes":
		return &f.sizes
	}
	return nil
}

func (f *frame) decode(into any) error { return json.Unmarshal(f.line, into) }

// Linux takes a write of this size whole or not at all (unix_stream_sendmsg), so a daemon that
// stops never gets half of such a request.
const wholeWriteMax = 32 << 10

// directWriter is a socket that can also be written without waiting.
type directWriter interface {
	// tryWrite returns the number of bytes that the socket has taken.
	tryWrite(data []byte) int
}

// conn is one connection. One goroutine may read, and any number may send.
type conn struct {
	socket  io.ReadWriteCloser
	channel int             // its number, if the socket is one
	ctx     context.Context // ends with the connection
	close   context.CancelFunc

	reader *bufio.Reader
	peers  map[string]peer // by their numbers in short lines

	mutex             sync.Mutex
	unsent            []byte
	cuts              []int // where one write of unsent ends and the next begins
	isWriting         bool  // the writer has taken bytes that it has yet to write
	written           int64 // bytes that the socket has taken
	hasUnsent, isRoom signal
	first             chan struct{} // held by the sender that is next, while there is no room

	added      atomic.Int64 // bytes, to unsent
	writerDone chan struct{}
}

// signal wakes one goroutine, now or when it next waits.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// newConn takes over the socket, and closes it when ctx ends.
func newConn(ctx context.Context, socket io.ReadWriteCloser, bufferSize int) *conn {
	c := &conn{socket: socket, reader: bufio.NewReaderSize(socket, bufferSize), peers: map[string]peer{},
		hasUnsent: make(signal, 1), isRoom: make(signal, 1), first: make(chan struct{}, 1),
		writerDone: make(chan struct{})}
	c.ctx, c.close = context.WithCancel(ctx)
	go func() {
		<-c.ctx.Done()
		socket.Close()
	}()
	go c.write()
	return c
}

// write has its own goroutine, so that a caller who gives up leaves no half request behind, and
// all that has been sent meanwhile shares system calls.
func (c *conn) write() {
	defer close(c.writerDone)
	var data []byte
	var cuts []int
	for {
		select {
		case <-c.hasUnsent:
		case <-c.ctx.Done():
			return
		}
		runtime.Gosched() // senders that are ready to run add their requests to this write
		c.mutex.Lock()
		data, c.unsent, c.isWriting = c.unsent, data[:0], true
		cuts, c.cuts = append(c.cuts, len(data)), cuts[:0]
		c.mutex.Unlock()
		c.isRoom.raise()
		begin, written := 0, 0
		for _, end := range cuts {
			// The reader meets the same failure, after any reason that the daemon has sent.
			count, _ := c.socket.Write(data[begin:end])
			written, begin = written+count, end
		}
		c.mutex.Lock()
		c.written, c.isWriting = c.written+int64(written), false
		c.mutex.Unlock()
		if cap(data) > 4*unsentMax { // a large payload does not stay for good
			data = nil
		}
	}
}

// bytesWritten waits until the connection has ended.
func (c *conn) bytesWritten() int64 {
	<-c.writerDone
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.written
}

// send blocks while the daemon applies backpressure.
func (c *conn) send(ctx context.Context, r request, payload []byte) error {
	return c.sendDraft(ctx, r.draft(), payload, false)
}

// sendDraft frees the draft. A request is alone if no other is likely to share its write. The
// caller then tries to write it, which saves waking the writer.
func (c *conn) sendDraft(ctx context.Context, d *draft, payload []byte, isAlone bool) error {
	defer d.free()
	if c.channel != 0 {
		d.addInt("channel", c.channel)
	}
	line, err := d.finish()
	if err != nil {
		return err
	}
	return c.sendBytes(ctx, line, payload, isAlone)
}

func (c *conn) sendBytes(ctx context.Context, line, payload []byte, isAlone bool) error {
	if c.ctx.Err() != nil {
		return ErrDisconnected
	}
	// The first round waits for its turn, and the later ones for room.
	for turn, room := c.first, signal(nil); !c.add(line, payload, isAlone); turn, room = nil, c.isRoom {
		select {
		case turn <- struct{}{}:
			defer func() { <-c.first }()
		case <-room:
		case <-c.ctx.Done():
			return ErrDisconnected
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// add reports whether there was room.
func (c *conn) add(line, payload []byte, isAlone bool) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	before, size := len(c.unsent), len(line)+len(payload)
	if before >= unsentMax {
		return false
	}
	lastCut := 0
	if len(c.cuts) > 0 {
		lastCut = c.cuts[len(c.cuts)-1]
	}
	if before > lastCut && before-lastCut+size > wholeWriteMax {
		c.cuts = append(c.cuts, before)
	}
	c.unsent = append(append(c.unsent, line...), payload...)
	c.added.Add(int64(size))
	if before > 0 { // the writer has been woken
		return true
	}
	if socket, can := c.socket.(directWriter); can && isAlone && !c.isWriting && size <= wholeWriteMax {
		count := socket.tryWrite(c.unsent)
		c.written, c.unsent = c.written+int64(count), append(c.unsent[:0], c.unsent[count:]...)
	}
	if len(c.unsent) > 0 {
		c.hasUnsent.raise()
	}
	return true
}

func (c *conn) read() (*frame, error) {
	for {
		f, err := c.readFrame()
		switch {
		case err != nil:
			return nil, err
		case string(f.ID) == namingID:
		case f.Event == "peer":
			if err := f.decode(&f.peer); err != nil {
				return nil, err
			}
			c.peers[string(f.number)] = f.peer
		default:
			f.peer = c.peers[string(f.number)]
			return f, nil
		}
	}
}

func (c *conn) readFrame() (*frame, error) {
	line, err := c.reader.ReadBytes('\n')
	if err != nil {
		return nil, ErrDisconnected
	}
	f := &frame{line: line}
	if err := readMembers(line, f.target); err != nil {
		return nil, errNotAPI(line)
	}
	if f.payload, err = c.readPayload(f, f.Size); err != nil {
		return nil, err
	}
	f.payloads = make([][]byte, len(f.sizes))
	for i, size := range f.sizes {
		if f.payloads[i], err = c.readPayload(f, size); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// readPayload gives each its own memory, so that one which the program keeps pins no other.
func (c *conn) readPayload(f *frame, size int) ([]byte, error) {
	if size < 0 {
		return nil, errNotAPI(f.line)
	}
	payload := make([]byte, size)
	if _, err := io.ReadFull(c.reader, payload); err != nil {
		return nil, ErrDisconnected
	}
	return payload, nil
}

func errNotAPI(line []byte) error {
	return fmt.Errorf("hearsay: the socket does not speak the local API: %.80q", line)
}
