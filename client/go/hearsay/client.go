// Package hearsay publishes, subscribes, does jobs, asks and answers through the local hearsay daemon.
//
// Everything is safe for concurrent use, and reconnects after a restart of the daemon. A context
// bounds the call that it is given to, and not what that call returns. Options may be nil; set
// them by field name, since later releases add fields. docs/reference/API.md describes the operations.
// The daemon must be of release 0.6.0 or later.
package hearsay

import (
	"context"
	"fmt"
	"log"
	"net"
	"strings"
	"sync/atomic"
	"time"
)

const retryPause = 100 * time.Millisecond

// Options configures Connect.
type Options struct {
	// Socket defaults to $HEARSAY_SOCKET, then DefaultSocket, then that of `hearsayd --user`.
	Socket string
	// StartWait is how long Connect waits for a daemon that is not there yet. The default is 0.
	StartWait time.Duration
	// RestartWait is how long a later call waits for one. The default is 30 seconds.
	// Subscriptions, workers, responders and watches wait for ever.
	RestartWait time.Duration
	// Logger gets warnings, reconnections and unhandled gaps. The default is log.Default().
	Logger *log.Logger
	// Name identifies the program in `hearsay clients` and the web console. It is optional, and has
	// at most 64 bytes without control characters.
	Name string
	// BufferJobs keeps Post from waiting for jobs, which is much faster. The program then has to
	// call Flush or Close on every path to its end, or it loses jobs without an error.
	BufferJobs bool
}

// Client talks to one daemon.
type Client struct {
	options Options
	naming  []byte          // the first request of each connection, if there is a name
	ctx     context.Context // ends with Close
	close   context.CancelFunc
	// Backpressure stalls a whole connection, so publishing and asking have their own.
	publishing, asking, control, listening *lane

	outbox  outbox
	turns   turns
	sockets chan struct{} // a semaphore of the streams that have their own
	// When the loss of a connection was last logged, in Unix seconds. Thousands of streams notice it.
	lossLogged atomic.Int64
}

// lane holds the current connection of a kind, or nil.
type lane struct {
	current atomic.Pointer[mux]
	dialing chan struct{} // held by the caller that replaces it
}

func newLane() *lane { return &lane{dialing: make(chan struct{}, 1)} }

// ifOpen returns nil unless the connection lasts.
func (l *lane) ifOpen() *mux {
	if m := l.current.Load(); m != nil && m.ctx.Err() == nil {
		return m
	}
	return nil
}

// Connect returns a client once the daemon has answered.
func Connect(ctx context.Context, options *Options) (*Client, error) {
	naming, err := namingRequest(orZero(options).Name)
	if err != nil {
		return nil, err
	}
	c := &Client{
		options:    orZero(options),
		naming:     naming,
		publishing: newLane(),
		control:    newLane(),
		asking:     newLane(),
		listening:  newLane(),
		turns:      newTurns(),
		sockets:    make(chan struct{}, socketsMax),
	}
	c.ctx, c.close = context.WithCancel(context.Background())
	if c.options.Socket == "" {
		c.options.Socket = usualSocket()
	}
	if c.options.Logger == nil {
		c.options.Logger = log.Default()
	}
	if c.options.RestartWait == 0 {
		c.options.RestartWait = 30 * time.Second
	}
	first, err := c.dial(ctx, c.ctx, c.options.StartWait)
	if err == nil {
		c.control.current.Store(newMux(first))
		err = c.Call(ctx, "ping", nil, nil)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// Close ends all calls, subscriptions, workers, responders and watches of the client. First close
// durable subscriptions and drain workers and responders, so that their last work is not lost.
// It waits up to 30 seconds for the messages of Post, and returns what Flush would.
func (c *Client) Close() error {
	c.outbox.change(func() { c.outbox.isClosed = true })
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	_ = c.outbox.awaitPosted(ctx) // what is left then fails with ErrClosed
	c.close()
	return c.Flush(context.Background())
}

// Headers travel with a payload, such as "traceparent" and "content-type". Names arrive in lower
// case. There can be 16, of 2,048 bytes together, or 12,288 with "baggage" and "tracestate".
type Headers map[string]string

// PublishOptions configures Publish and Post.
type PublishOptions struct {
	Headers Headers
	// To selects hosts by tag ("app=web"), name, pattern or role ("@db"). "&WORD" narrows the
	// selection and "!WORD" leaves hosts out. Nil means all hosts, and an empty list is refused.
	To []string
	// Sealed lets only the hosts of To read it: keys, roles and names that the keeper has signed,
	// but no tags.
	Sealed bool
	// Lifetime defaults to the daemon's, a minute. Over an hour, hosts store the message on disk.
	Lifetime time.Duration
	// NoWait fails with the code "busy" instead of waiting under backpressure.
	NoWait bool

	// With any of these four, Publish fails with "no_queue" unless a durable queue has the topic.

	// Delay keeps the job from workers for up to 30 days.
	Delay time.Duration
	// JobID makes a repeated Publish harmless: a second job with this id within 24 hours is dropped.
	JobID string
	// Copies, 1 or 2, fails with "too_few_copies" unless so many hosts have the job on disk.
	Copies int
	// JobKey makes the jobs with this key run one at a time, in the order of their publishing. It
	// fails with "not_keyed" unless the queue is keyed.
	JobKey string
}

// Publish returns the id of the message once the daemon has accepted it, and so blocks under
// backpressure. If ctx ends first, the message may still be sent.
func (c *Client) Publish(ctx context.Context, topic string, payload []byte, options *PublishOptions) (string, error) {
	sent, err := c.publish(ctx, request{"topic": topic}, payload, orZero(options))
	return sent.ID, err
}

func (c *Client) publish(ctx context.Context, r request, payload []byte, o PublishOptions) (Enqueued, error) {
	r["size"] = len(payload)
	if err := r.setPublishing(o); err != nil {
		return Enqueued{}, err
	}
	if err := c.outbox.awaitPosted(ctx); err != nil {
		return Enqueued{}, err
	}
	var reply Enqueued
	err := c.call(ctx, c.publishing, r, payload, &reply)
	return reply, err
}

func (r request) setPublishing(o PublishOptions) error {
	r["op"], r["wait"] = "publish", !o.NoWait
	r.setSeconds("lifetime", o.Lifetime)
	r.setHeaders(o.Headers)
	r.setSeconds("delay", o.Delay)
	setNonZero(r, "job_id", o.JobID)
	setNonZero(r, "job_key", o.JobKey)
	if o.Copies == 0 && (o.Delay != 0 || o.JobID != "" || o.JobKey != "") {
		o.Copies = 1 // without it, the daemon ignores these if no queue has the topic
	}
	setNonZero(r, "copies", o.Copies)
	return r.setRecipients(o.To, o.Sealed)
}

// Host identifies a member of the network.
type Host struct {
	Name  string // self-declared, and not always unique
	Label string // the name, made unique, for display
}

func (h *Host) target(key []byte) any {
	switch string(key) {
	case "name":
		return &h.Name
	case "label":
		return &h.Label
	}
	return nil
}

// Member is a host as this one sees it.
type Member struct {
	ID string // its public key
	Host
	Self      bool
	State     string // "alive", "suspect", "failed" or "left"
	Addresses []string
	Tags      map[string]string
	Version   string
}

// Members lists the known hosts: this one first, then by name.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	var reply struct{ Members []Member }
	err := c.Call(ctx, "members", nil, &reply)
	return reply.Members, err
}

// Call carries out any operation that has neither a payload nor events, such as "status", and
// unmarshals its reply into reply, unless that is nil.
func (c *Client) Call(ctx context.Context, op string, keys map[string]any, reply any) error {
	r := request{"op": op}
	for key, value := range keys {
		r[key] = value
	}
	delete(r, "id") // the mux chooses it
	return c.call(ctx, c.control, r, nil, reply)
}

func (c *Client) call(ctx context.Context, l *lane, r request, payload []byte, reply any) error {
	f, err := c.exchange(ctx, l, r, payload)
	if err != nil {
		return c.explain(ctx, err)
	}
	if reply != nil { // also of a refusal: "not_saved" comes with the id of its message
		if err := f.decode(reply); err != nil {
			return err
		}
	}
	return c.check(f)
}

// exchange returns the reply. A request that a stopping daemon has not taken goes to the next.
func (c *Client) exchange(ctx context.Context, l *lane, r request, payload []byte) (*frame, error) {
	for {
		m, err := c.muxOf(ctx, l)
		if err != nil {
			return nil, err
		}
		x, err := m.begin(ctx, r.draft(), payload, false)
		if err != nil {
			return nil, err
		}
		reply, err := m.reply(ctx, x)
		if err == nil && len(payload) > 0 && isCutOff(reply) {
			if err := m.awaitEnd(ctx); err != nil {
				return nil, err
			}
		} else if !m.isForNextDaemon(x, err) {
			return reply, err
		}
	}
}

func (c *Client) muxOf(ctx context.Context, l *lane) (*mux, error) {
	if m := l.ifOpen(); m != nil {
		return m, ctx.Err()
	}
	began := time.Now()
	if err := acquire(ctx, l.dialing); err != nil {
		return nil, err
	}
	defer func() { <-l.dialing }()
	if m := l.ifOpen(); m != nil {
		return m, nil
	}
	fresh, err := c.dial(ctx, c.ctx, c.options.RestartWait-time.Since(began))
	if err != nil {
		return nil, err
	}
	m := newMux(fresh)
	if l == c.asking {
		reply, err := m.call(ctx, request{"op": "short"}, nil)
		if err == nil {
			err = c.check(reply)
		}
		if err == ErrDisconnected { // a daemon that stops may close a new connection unread
			err = fmt.Errorf("%w: it has closed the connection", ErrUnavailable)
		}
		if err != nil {
			m.close()
			return nil, err
		}
	}
	l.current.Store(m)
	return m, nil
}

// dial tries for up to `wait`, or until ctx ends. The connection lasts until `life` ends.
func (c *Client) dial(ctx, life context.Context, wait time.Duration) (*conn, error) {
	deadline := time.Now().Add(wait)
	for life.Err() == nil {
		socket, err := new(net.Dialer).DialContext(ctx, "unix", c.options.Socket)
		if err == nil {
			if c.naming != nil {
				_, _ = socket.Write(c.naming) // the reader meets the same failure
			}
			return newConn(life, withRawCalls(socket), 64<<10), nil
		}
		if ctx.Err() == nil && !time.Now().Before(deadline) {
			return nil, fmt.Errorf("%w: %v", ErrUnavailable, err)
		}
		if err := pause(ctx); err != nil {
			return nil, err
		}
	}
	return nil, ErrClosed
}

// check logs the warnings of a reply, and returns its refusal.
func (c *Client) check(reply *frame) error {
	for _, warning := range reply.Warnings {
		c.logf("%s", warning)
	}
	if reply.Error != nil {
		return reply.Error.err()
	}
	return nil
}

// explain names the cause when a connection was ended from this side.
func (c *Client) explain(ctx context.Context, err error) error {
	if c.ctx.Err() != nil {
		return ErrClosed
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

func (c *Client) logf(format string, arguments ...any) {
	c.options.Logger.Printf("hearsay: "+format, arguments...)
}

func setNonZero[T comparable](r request, key string, value T) {
	var zero T
	if value != zero {
		r[key] = value
	}
}

func (r request) setSeconds(key string, duration time.Duration) {
	setNonZero(r, key, duration.Seconds())
}

func (r request) setHeaders(headers Headers) {
	if len(headers) > 0 {
		r["headers"] = headers
	}
}

func (r request) setMessages(ids []string) {
	if len(ids) == 1 {
		r["message"] = ids[0]
	} else if len(ids) > 1 {
		r["messages"] = ids
	}
}

// setRecipients also makes a sealed request an operation of its own, which no daemon can take for a
// plain one.
func (r request) setRecipients(words []string, sealed bool) error {
	if sealed && len(words) == 0 {
		return &Error{"bad_request", "Sealed needs its recipients in To"}
	}
	if sealed {
		r["op"] = fmt.Sprint(r["op"], ".sealed")
	}
	if words != nil && len(words) == 0 { // the daemon would take it for all hosts
		return &Error{"bad_request", "To is empty; nil means all hosts"}
	}
	for _, word := range words {
		key := "to"
		if strings.HasPrefix(word, "&") {
			key, word = "where", word[1:]
		} else if strings.HasPrefix(word, "!") {
			key, word = "except", word[1:]
		}
		earlier, _ := r[key].([]string)
		r[key] = append(earlier, word)
	}
	return nil
}

func pause(ctx context.Context) error {
	select {
	case <-time.After(retryPause):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func orZero[T any](options *T) (copied T) {
	if options != nil {
		copied = *options
	}
	return copied
}
