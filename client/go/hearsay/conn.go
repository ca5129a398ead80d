package hearsay

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// The daemon reads no longer line, and would take its payload for further requests.
const lineMax = 64 << 10

// request has the keys of one operation of docs/reference/API.md.
type request map[string]any

func (r request) encode(payload []byte) ([]byte, error) {
	for key, value := range r {
		if !isUTF8(value) { // encoding/json would change such text without a word
			return nil, &Error{"bad_request", fmt.Sprintf("%q is not UTF-8", key)}
		}
	}
	line, err := r.marshal()
	if err != nil {
		return nil, err
	}
	if len(line) > lineMax {
		return nil, &Error{"line_too_long", "a request has at most 64 KiB without its payload"}
	}
	return append(append(line, '\n'), payload...), nil
}

// marshal puts "op" first. A daemon reports the first thing that it does not know, and an older one
// has to say "unknown_op" of a new operation, not "bad_request" of one of its keys.
func (r request) marshal() ([]byte, error) {
	op := r["op"]
	delete(r, "op")
	defer func() { r["op"] = op }()
	head, err := json.Marshal(request{"op": op})
	if err != nil || len(r) == 0 {
		return head, err
	}
	rest, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	head[len(head)-1] = ','
	return append(head, rest[1:]...), nil
}

func isUTF8(value any) bool {
	var texts []string
	switch value := value.(type) {
	case string:
		return utf8.ValidString(value)
	case []string:
		texts = value
	case Headers:
		for _, text := range value {
			texts = append(texts, text)
		}
	}
	return utf8.ValidString(strings.Join(texts, " "))
}

// namingID is the id of the request that names a connection. Nobody waits for its reply, which is
// "unknown_op" from an old daemon.
const namingID = `"client.name"`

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
	line     []byte
	payload  []byte
}

func (f *frame) decode(into any) error { return json.Unmarshal(f.line, into) }

// conn is one connection. One goroutine may read, and any number may send.
type conn struct {
	socket  io.ReadWriteCloser
	channel int // its number, if the socket is one
	reader  *bufio.Reader
	out     chan []byte
	ctx     context.Context // ends with the connection
	close   context.CancelFunc
}

// newConn takes over the socket, and closes it when ctx ends.
func newConn(ctx context.Context, socket io.ReadWriteCloser, bufferSize int) *conn {
	c := &conn{socket: socket, reader: bufio.NewReaderSize(socket, bufferSize), out: make(chan []byte)}
	c.ctx, c.close = context.WithCancel(ctx)
	go func() {
		<-c.ctx.Done()
		socket.Close()
	}()
	go c.write()
	return c
}

// write has its own goroutine, so that a caller who gives up leaves no half request behind.
func (c *conn) write() {
	for {
		select {
		case data := <-c.out:
			// The reader meets the same failure, after any reason that the daemon has sent.
			_, _ = c.socket.Write(data)
		case <-c.ctx.Done():
			return
		}
	}
}

// send blocks while the daemon applies backpressure.
func (c *conn) send(ctx context.Context, r request, payload []byte) error {
	setNonZero(r, "channel", c.channel)
	data, err := r.encode(payload)
	if err != nil {
		return err
	}
	return c.sendBytes(ctx, data)
}

func (c *conn) sendBytes(ctx context.Context, data []byte) error {
	select {
	case c.out <- data:
		return nil
	case <-c.ctx.Done():
		return ErrDisconnected
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *conn) read() (*frame, error) {
	line, err := c.reader.ReadBytes('\n')
	if err != nil {
		return nil, ErrDisconnected
	}
	f := &frame{line: line}
	if err := f.decode(f); err != nil || f.Size < 0 {
		return nil, fmt.Errorf("hearsay: the socket does not speak the local API: %.80q", line)
	}
	if string(f.ID) == namingID {
		return c.read()
	}
	f.payload = make([]byte, f.Size)
	if _, err := io.ReadFull(c.reader, f.payload); err != nil {
		return nil, ErrDisconnected
	}
	return f, nil
}
