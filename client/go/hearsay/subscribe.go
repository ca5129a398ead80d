package hearsay

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"
)

// Message is a message that has arrived. Treat its payload as untrusted input.
type Message struct {
	ID        string
	Topic     string
	Payload   []byte `json:"-"`
	Headers   Headers
	Publisher string // the key of the host that signed it
	Host
	Created time.Time
	Repeat  bool // this host may have delivered it before a crash
	Sealed  bool // it came encrypted end to end
	// OutOfOrder means that an ordered subscription has already had a later one of its publisher.
	OutOfOrder bool `json:"out_of_order"`

	receipts *receipts
}

// Confirm marks a message of a durable subscription as processed, so that it does not come again.
// It does not block: Flush and Close wait until that is saved. On other subscriptions it does nothing.
func (m *Message) Confirm() {
	if m.receipts != nil {
		m.receipts.confirm(m.ID)
	}
}

// Gap says that messages may be missing at this point.
type Gap struct {
	Reason   string // such as "dropped" or "never_came": docs/reference/API.md, since
	Messages int    // a lower bound that counts all topics; 0 if unknown
}

// SubscribeOptions configures Subscribe.
type SubscribeOptions struct {
	// Name makes the subscription durable: the daemon stores its position, and the next program
	// with this name gets every message that was not confirmed.
	Name string
	// Since first replays what this host has received in that time.
	Since time.Duration
	// After first replays what this host has received after the message with this id.
	// It does not go with Since.
	After string
	// Ordered delivers the messages of each publishing connection in the order in which it sent them.
	// That is the default, unless the daemon is of 0.6.0.
	Ordered bool
	// Unordered delivers each message without waiting for an earlier one that is missing.
	Unordered bool
	// OnGap is called within Next. By default gaps are logged.
	OnGap func(Gap)
}

// Subscription delivers messages. It resumes after the last one when the daemon restarts or the
// reader falls behind, and reports a Gap if the daemon no longer has everything.
type Subscription struct {
	stream   stream
	topics   []string
	options  SubscribeOptions
	arrivals chan arrival
	receipts *receipts
	began    time.Time // of the first request; zero until it is made
	uptime   float64   // of the host at that time, in seconds; 0 if it is unknown
	accepted bool
	lastID   string // of the last message; it stays empty with a name

	reading chan struct{} // held by the caller of Next whose turn it is; guards unread
	unread  []*Message    // of the last arrival
}

// arrival is a gap, or the messages of one line. To hand them over one by one would cost more than all else.
type arrival struct {
	messages []*Message
	gap      *gapEvent
}

type gapEvent struct {
	Gap
	Number uint64 // by which a durable subscription confirms it; 0 if there is nothing to confirm
}

// Subscribe returns once the daemon has registered the patterns, in which * matches any run of
// characters and ? matches one.
func (c *Client) Subscribe(ctx context.Context, topics []string, options *SubscribeOptions) (*Subscription, error) {
	s := &Subscription{topics: append([]string{}, topics...), options: orZero(options),
		arrivals: make(chan arrival), reading: make(chan struct{}, 1)}
	if s.options.Since != 0 && s.options.After != "" {
		return nil, &Error{"bad_request", "Since and After do not go together"}
	}
	s.stream = stream{client: c, request: s.request, handle: s.handle}
	if s.options.Name != "" {
		s.receipts = newReceipts(c, s.options.Name)
	}
	if err := s.stream.start(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Next waits for a message. If ctx ends first, nothing is lost and Next may be called again.
// Any other error is final.
func (s *Subscription) Next(ctx context.Context) (*Message, error) {
	for {
		message, gap, err := s.take(ctx)
		if gap == nil {
			return message, err
		}
		s.stream.client.reportGap(gap.Gap, s.options.OnGap, "messages of "+strings.Join(s.topics, ", "))
		if s.receipts != nil && gap.Number != 0 {
			s.receipts.noteGap(gap.Number)
		}
	}
}

func (s *Subscription) take(ctx context.Context) (*Message, *gapEvent, error) {
	if err := acquire(ctx, s.reading); err != nil {
		return nil, nil, err
	}
	defer func() { <-s.reading }()
	if len(s.unread) == 0 {
		next, err := take(ctx, &s.stream, s.arrivals)
		if s.unread = next.messages; len(s.unread) == 0 {
			return nil, next.gap, err
		}
	} else if s.stream.isClosed() {
		return nil, nil, ErrClosed
	}
	message := s.unread[0]
	s.unread[0], s.unread = nil, s.unread[1:]
	return message, nil, nil
}

func (c *Client) reportGap(gap Gap, onGap func(Gap), what string) {
	if onGap != nil {
		onGap(gap)
	} else {
		c.logf("%s may be missing (%s)", what, gap.Reason)
	}
}

func (c *Client) warnOfUncovered(f *frame) {
	var reply struct{ Uncovered []string }
	if f.decode(&reply) == nil && len(reply.Uncovered) > 0 {
		c.logf("this host is a leaf, and flood.topics does not cover %s", strings.Join(reply.Uncovered, ", "))
	}
}

// Flush waits until the daemon has answered all confirmations so far. An error means that some
// confirmed messages may come again when the program restarts.
func (s *Subscription) Flush(ctx context.Context) error {
	if s.receipts == nil {
		return nil
	}
	return s.receipts.flush(ctx)
}

// Close flushes for up to 5 seconds and ends the subscription. Next then returns ErrClosed.
func (s *Subscription) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	defer s.stream.stop()
	return s.Flush(ctx)
}

func (s *Subscription) request() request {
	r := request{"op": "subscribe", "topics": s.topics, "runs": true}
	if s.options.Ordered || s.options.Unordered {
		r["ordered"] = s.options.Ordered
	}
	if s.receipts != nil {
		r["name"] = s.options.Name
		s.receipts.forgetSaved()
	}
	switch {
	case s.lastID != "":
		r["since"] = s.lastID
		if began := s.uptime - s.options.Since.Seconds(); began > 0 {
			r["began"] = began
		}
	case s.options.After != "":
		r["since"] = s.options.After
	case s.accepted: // nothing has come yet, so resume from the time of the first request
		r.setSeconds("since", s.options.Since+time.Since(s.began))
	default:
		s.began, s.uptime = time.Now(), uptime()
		r.setSeconds("since", s.options.Since)
	}
	return r
}

// uptime returns the seconds since the host has booted, or 0 if it does not tell.
func uptime() float64 {
	text, _ := os.ReadFile("/proc/uptime")
	first, _, _ := strings.Cut(string(text), " ")
	seconds, _ := strconv.ParseFloat(first, 64)
	return seconds
}

func (s *Subscription) handle(_ *conn, f *frame) error {
	switch f.Event {
	case "":
		s.stream.client.warnOfUncovered(f)
		s.accepted = true
	case "lagged": // the daemon's queue has overflowed, but its store still has the messages
		return errResume
	case "gap":
		var gap gapEvent
		if err := f.decode(&gap); err != nil {
			return err
		}
		return offer(&s.stream, s.arrivals, arrival{gap: &gap})
	case "messages":
		messages := make([]*Message, 0, len(f.payloads))
		err := f.eachMessage(func(message Message, _ int) {
			if message.receipts = s.receipts; s.receipts == nil {
				s.lastID = message.ID
			} else if !s.receipts.isNew(message.ID) {
				return
			}
			messages = append(messages, &message)
		})
		if err != nil || len(messages) == 0 {
			return err
		}
		return offer(&s.stream, s.arrivals, arrival{messages: messages})
	}
	return nil
}
