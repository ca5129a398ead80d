package hearsay

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"
)

// mux matches the replies and answers of one connection, which come in any order, to concurrent
// requests. Its reader never waits for a caller, so a slow one holds up no other.
type mux struct {
	*conn
	mutex    sync.Mutex
	lastID   int
	open     map[string]*exchange
	channels map[int]*channel
	done     chan struct{}
	err      error // set before done is closed
}

// exchange is one request and what has come for it. The mutex of its mux guards it.
type exchange struct {
	key        string // the id of the request, and after the reply that of its question
	isQuestion bool   // events follow its reply
	isComplete bool
	offset     int64 // its request begins here in the connection, or later
	frames     []*frame
	first      [1]*frame     // holds frames while there is only one
	replied    chan struct{} // of a question
	ended      chan struct{} // is closed when the exchange is complete, or its connection has ended
}

func newMux(c *conn) *mux {
	m := &mux{conn: c, open: map[string]*exchange{}, channels: map[int]*channel{}, done: make(chan struct{})}
	go func() {
		m.err = m.dispatch()
		m.close()
		m.mutex.Lock()
		defer m.mutex.Unlock()
		close(m.done)
		for _, x := range m.open {
			close(x.ended)
		}
		for _, ch := range m.channels {
			ch.deliver(nil)
		}
	}()
	return m
}

func (m *mux) dispatch() error {
	for {
		f, err := m.read()
		if err != nil {
			return err
		}
		// A refusal of the whole connection, such as too_many_clients.
		if f.ID == nil && f.Error != nil && f.Error.Code != "no_such_channel" {
			return f.Error.err()
		}
		m.route(f)
	}
}

func (m *mux) route(f *frame) {
	isReply, key := f.Event == "", f.Question
	if isReply {
		key = string(f.ID)
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if ch := m.channels[f.Channel]; ch != nil && f.Event == "data" {
		ch.deliver(f.payload)
	} else if ch != nil && f.Event == "closed" {
		ch.deliver(nil)
	}
	x := m.open[key]
	if x == nil {
		return
	}
	x.frames = append(x.frames, f)
	if isReply && x.isQuestion {
		close(x.replied)
	}
	if isReply && x.isQuestion && f.Error == nil {
		delete(m.open, key)
		x.key, m.open[f.Question] = f.Question, x
	} else if isReply || f.Event == "asked" {
		delete(m.open, key)
		x.isComplete = true
		close(x.ended)
	}
}

// begin sends a request. Unless the exchange completes, the caller must forget or cancel it.
func (m *mux) begin(ctx context.Context, d *draft, payload []byte, isQuestion bool) (*exchange, error) {
	x := &exchange{isQuestion: isQuestion, offset: m.added.Load(), ended: make(chan struct{})}
	if x.frames = x.first[:0]; isQuestion {
		x.replied = make(chan struct{})
	}
	m.mutex.Lock()
	m.lastID++
	id, isAlone := m.lastID, len(m.open) == 0
	x.key = strconv.Itoa(id)
	m.open[x.key] = x
	select {
	case <-m.done:
		close(x.ended)
	default:
	}
	m.mutex.Unlock()
	d.addInt("id", id)
	if err := m.sendDraft(ctx, d, payload, isAlone); err != nil && err != ErrDisconnected { // wait has the reason
		m.forget(x)
		return nil, err
	}
	return x, nil
}

// wait returns the frames of an exchange; with an error, those so far.
func (m *mux) wait(ctx context.Context, x *exchange) (frames []*frame, err error) {
	select {
	case <-x.ended: // so it no longer changes
		if !x.isComplete {
			err = m.err
		}
	case <-ctx.Done():
		m.mutex.Lock()
		defer m.mutex.Unlock()
		if !x.isComplete {
			err = ctx.Err()
		}
	}
	return x.frames, err
}

// isForNextDaemon reports whether wait has failed because the daemon stopped to read before the
// first byte of this request. That is never so for the first of a connection, or a daemon that
// closes each would be dialled for ever.
func (m *mux) isForNextDaemon(x *exchange, err error) bool {
	return err == ErrDisconnected && x.offset > 0 && x.offset >= m.bytesWritten()
}

// isCutOff reports whether the daemon has stopped in the middle of the request's payload.
func isCutOff(reply *frame) bool {
	return reply.Error != nil && reply.Error.Code == "bad_size"
}

func (m *mux) awaitEnd(ctx context.Context) error {
	select {
	case <-m.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// forget reports whether the exchange was still open.
func (m *mux) forget(x *exchange) bool {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	wasOpen := m.open[x.key] == x
	delete(m.open, x.key)
	return wasOpen
}

// cancel ends a question in the daemon, once the reply has told its id.
// In the short form it goes by the id of the request.
func (m *mux) cancel(x *exchange) {
	// Sending fails only when the connection has ended, which cancels the question too.
	if !x.isQuestion {
		if m.forget(x) {
			_ = m.send(m.ctx, request{"op": "cancel", "id": 0, "ask": json.Number(x.key)}, nil)
		}
		return
	}
	select {
	case <-x.replied:
		if m.forget(x) {
			_ = m.send(m.ctx, request{"op": "cancel", "id": 0, "question": x.key}, nil)
		}
	case <-m.done:
	}
}

func (m *mux) call(ctx context.Context, r request, payload []byte) (*frame, error) {
	x, err := m.begin(ctx, r.draft(), payload, false)
	if err != nil {
		return nil, err
	}
	return m.reply(ctx, x)
}

func (m *mux) reply(ctx context.Context, x *exchange) (*frame, error) {
	frames, err := m.wait(ctx, x)
	if err != nil {
		m.forget(x)
		return nil, err
	}
	return frames[0], nil
}
