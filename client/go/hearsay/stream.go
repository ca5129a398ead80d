package hearsay

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// errResume, from a handler, asks for a new connection at once.
var errResume = errors.New("hearsay: resume")

// stream keeps one request in force on a socket or channel of its own, and repeats it on the next
// connection when that one ends. Its functions are never called concurrently.
type stream struct {
	client  *Client
	request func() request
	// handle gets the reply and then each event. While it blocks, nothing more is read.
	handle func(*conn, *frame) error
	// onLoss, unless it is nil, is called when a connection has ended.
	onLoss func()
	// awaitsSync makes start wait while the host has not caught up, and so cannot judge the request.
	awaitsSync bool
	// takesShortLines asks the daemon for them.
	takesShortLines bool

	ctx     context.Context // ends with the stream
	cancel  context.CancelFunc
	current atomic.Pointer[conn] // the last one on which the request was accepted
	done    chan struct{}
	err     error // set before done is closed
}

// start returns once the daemon has accepted the request.
func (s *stream) start(ctx context.Context) error {
	s.ctx, s.cancel = context.WithCancel(s.client.ctx)
	s.done = make(chan struct{})
	accepted := make(chan struct{})
	go func() {
		defer close(s.done)
		defer s.cancel()
		s.err = s.run(accepted)
	}()
	select {
	case <-accepted:
		return nil
	case <-s.done:
		return s.err
	case <-ctx.Done():
		s.stop()
		return ctx.Err()
	}
}

func (s *stream) run(accepted chan struct{}) error {
	c, reply, err := s.connect()
	if s.awaitsSync && codeOf(err) == "busy" {
		s.client.logf("%v; waiting", err)
		c, reply, err = s.reconnect()
	}
	if err == nil {
		close(accepted)
	}
	for err == nil {
		if err = s.pump(c, reply); err == ErrDisconnected && s.ctx.Err() == nil {
			if now := time.Now().Unix(); s.client.lossLogged.Swap(now) != now {
				s.client.logf("the daemon has closed the connection; reconnecting")
			}
		}
		if err == ErrDisconnected || err == errResume {
			c, reply, err = s.reconnect()
		}
		if err != nil && s.ctx.Err() == nil {
			s.client.logf("%s has ended: %v", s.request()["op"], err)
		}
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

func (s *stream) connect() (*conn, *frame, error) {
	c, err := s.client.connectStream(s.ctx)
	if err != nil {
		return nil, nil, err
	}
	if s.takesShortLines {
		_, err = s.client.begin(c, request{"op": "short"})
	}
	var reply *frame
	if err == nil {
		reply, err = s.client.begin(c, s.request())
	}
	if err != nil {
		c.close()
		return nil, nil, err
	}
	s.current.Store(c)
	return c, reply, nil
}

func (s *stream) reconnect() (*conn, *frame, error) {
	for {
		c, reply, err := s.connect()
		if !Retryable(err) && err != ErrDisconnected || pause(s.ctx) != nil {
			return c, reply, err
		}
	}
}

func (s *stream) pump(c *conn, reply *frame) error {
	if s.onLoss != nil {
		defer s.onLoss()
	}
	defer c.close()
	for f := reply; ; {
		err := s.handle(c, f)
		if err == nil {
			f, err = c.read()
		}
		if err != nil {
			return err
		}
	}
}

func (s *stream) stop() {
	s.cancel()
	<-s.done
}

// isClosed reports whether the program has ended the stream, and not a refusal.
func (s *stream) isClosed() bool {
	if s.ctx.Err() == nil {
		return false
	}
	<-s.done
	return s.err == ErrClosed
}

// leave sends a last request, and stops the stream once its connection has ended, or ctx has.
func (s *stream) leave(ctx context.Context, r request) error {
	defer s.stop()
	on := s.current.Load()
	_ = on.send(ctx, r, nil) // a failure ends one of these two
	select {
	case <-on.ctx.Done():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// begin sends a request on a connection that has no events yet, and reads its reply.
func (c *Client) begin(on *conn, r request) (*frame, error) {
	if err := on.send(on.ctx, r, nil); err != nil {
		return nil, err
	}
	reply, err := on.read()
	if err != nil {
		return nil, err
	}
	return reply, c.check(reply)
}

// offer hands an item to a caller of take.
func offer[T any](s *stream, items chan<- T, item T) error {
	select {
	case items <- item:
		return nil
	case <-s.ctx.Done():
		return ErrClosed
	}
}

func take[T any](ctx context.Context, s *stream, items <-chan T) (item T, err error) {
	if err := ctx.Err(); err != nil {
		return item, err
	}
	select {
	case item = <-items:
		return item, nil
	case <-s.done:
		return item, s.err
	case <-ctx.Done():
		return item, ctx.Err()
	}
}
