package hearsay

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	batchMax = 1024 // messages of one request, in the daemon
	// Of a request, unless a single message has more. The rest of a whole write is for its sizes.
	batchBytes = wholeWriteMax - 6*batchMax
	// Post waits while so many messages or bytes are waiting. One and a half times as many can be under way.
	postedMax      = 8 * batchMax
	postedBytesMax = 4 << 20
	// Post remembers of so many topics that no queue has them.
	plainTopicsMax = 1024
	// Close waits so long for the daemon to answer for the posted messages.
	closeWait = 30 * time.Second
)

// PostError says that messages of Post were refused, or that their connection ended before the
// daemon had answered. None is sent again.
type PostError struct {
	Count int   // of those messages
	Err   error // the first cause
}

func (e *PostError) Error() string {
	return fmt.Sprintf("hearsay: %d posted messages may not have been published: %v", e.Count, e.Err)
}

func (e *PostError) Unwrap() error { return e.Err }

// Post is like Publish, but copies the message into a buffer and returns. It is sent at once in the
// background, together with others and in order, also before that of a later Publish. Post waits
// only while 8,192 messages or 4 MiB are waiting.
//
// A Go program ends without telling its libraries, and must not lose jobs by that. So Post waits
// for the daemon's answer until it knows that no durable queue has the topic: for the first message
// on a topic, and for every job. Options.BufferJobs turns that off.
//
// What goes wrong later is returned as a *PostError by Flush or Close. Call one of them before the
// program ends, or the last messages are lost. So that a loop does not go on losing messages, the
// next Post returns that error too, although it sends its own message. After any other error the
// message is not sent.
func (c *Client) Post(ctx context.Context, topic string, payload []byte, options *PublishOptions) error {
	if len(payload) > payloadMax {
		return &Error{"payload_too_large", fmt.Sprintf("a payload has at most 1 MiB, not %d bytes", len(payload))}
	}
	o := &c.outbox
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if err := o.await(ctx, func() bool { return o.count < postedMax && o.bytes < postedBytesMax }); err != nil {
		return err
	}
	if o.isClosed {
		return ErrClosed
	}
	b, err := o.batchFor(topic, options, len(payload))
	if err != nil {
		return err
	}
	b.sizes, b.payloads = append(b.sizes, len(payload)), append(b.payloads, payload...)
	o.count, o.bytes = o.count+1, o.bytes+len(payload)
	if o.posted++; !o.isSending {
		o.isSending = true
		go c.sendPosted()
	}
	if !c.options.BufferJobs && o.mayBeJob(topic) {
		posted := o.posted
		if err := o.await(ctx, func() bool { return o.answered >= posted }); err != nil {
			return &PostError{1, err}
		}
	}
	if !o.hasNewFailure {
		return nil
	}
	o.hasNewFailure = false
	return &PostError{o.failure.Count, o.failure.Err} // a copy, since the count goes on
}

// Flush waits until the daemon has answered for all messages that have been posted so far. It
// returns a *PostError for those that have failed since the last one, whoever has posted them.
func (c *Client) Flush(ctx context.Context) error {
	if err := c.outbox.awaitPosted(ctx); err != nil {
		return err
	}
	c.outbox.mutex.Lock()
	defer c.outbox.mutex.Unlock()
	if failure := c.outbox.failure; failure != nil {
		c.outbox.failure, c.outbox.hasNewFailure = nil, false
		return failure
	}
	return nil
}

// outbox has the messages of Post. One goroutine at a time sends all that wait, and takes the next
// when the daemon has answered, or sooner by takeEarly. So a lone message leaves at once, and a
// loop fills its requests.
type outbox struct {
	mutex                sync.Mutex
	waiting              []*batch
	count, bytes         int    // of the waiting messages
	sentCount, sentBytes int    // of the messages that have been taken and have no answer
	posted, answered     uint64 // of all messages so far
	isSending, isClosed  bool
	failure              *PostError
	hasNewFailure        bool          // the failure counts messages of which no Post has told
	changed              chan struct{} // nil unless somebody waits

	plainTopics map[string]bool // on which the daemon's last answer has shown no queue
	hasJobs     bool            // it has shown one on some topic
}

// mayBeJob needs the mutex. A program with a topic for each message, and no jobs, stops waiting.
func (o *outbox) mayBeJob(topic string) bool {
	return !o.plainTopics[topic] && (o.hasJobs || len(o.plainTopics) < plainTopicsMax)
}

// noteTopic learns from the reply to a batch whether a durable queue has its topic.
func (o *outbox) noteTopic(topic string, f *frame) {
	var reply struct{ Copies int }
	isJob := f.decode(&reply) == nil && reply.Copies > 0 || f.Error != nil && f.Error.Code == "queue_full"
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if isJob {
		o.hasJobs = true
		delete(o.plainTopics, topic)
	} else if f.Error == nil && len(o.plainTopics) < plainTopicsMax {
		if o.plainTopics == nil {
			o.plainTopics = map[string]bool{}
		}
		o.plainTopics[topic] = true
	}
}

// batch is messages in a row with one topic and the same options, which share a request.
type batch struct {
	head       []byte // the line of a draft, without id and sizes
	topic      string
	hasOptions bool
	sizes      []int
	payloads   []byte

	sent *exchange
	err  error // why it has not been sent
}

// spareBatches keeps the buffers of answered batches for the next ones.
var spareBatches = sync.Pool{New: func() any { return new(batch) }}

// batchFor needs the mutex.
func (o *outbox) batchFor(topic string, options *PublishOptions, size int) (*batch, error) {
	var last *batch
	if len(o.waiting) > 0 {
		last = o.waiting[len(o.waiting)-1]
	}
	hasRoom := last != nil && len(last.sizes) < batchMax && len(last.head)+len(last.payloads)+size <= batchBytes
	if hasRoom && options == nil && !last.hasOptions && last.topic == topic {
		return last, nil
	}
	r := request{"topic": topic}
	if err := r.setPublishing(orZero(options)); err != nil {
		return nil, err
	}
	d := r.draft()
	defer d.free()
	if hasRoom && options != nil && options.JobID == "" && bytes.Equal(last.head, d.line) { // an id is for one message
		return last, nil
	}
	b := spareBatches.Get().(*batch)
	*b = batch{head: append(b.head[:0], d.line...), topic: topic, hasOptions: options != nil,
		sizes: b.sizes[:0], payloads: b.payloads[:0]}
	if _, err := d.finish(); err != nil {
		return nil, err
	}
	o.waiting = append(o.waiting, b)
	return b, nil
}

// take needs the mutex.
func (o *outbox) take() (batches []*batch) {
	o.sentCount, o.sentBytes = o.sentCount+o.count, o.sentBytes+o.bytes
	batches, o.waiting, o.count, o.bytes = o.waiting, nil, 0, 0
	return batches
}

// await needs the mutex, and lets go of it while it waits.
func (o *outbox) await(ctx context.Context, condition func() bool) error {
	for !condition() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		changed := o.changed
		o.mutex.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		o.mutex.Lock()
	}
	return nil
}

func (o *outbox) awaitPosted(ctx context.Context) error {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	posted := o.posted
	return o.await(ctx, func() bool { return o.answered >= posted })
}

func (o *outbox) change(apply func()) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	apply()
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// sendPosted leaves logging to other goroutines: the log's writer may call Post, and so wait for
// this one while it holds the log's mutex.
func (c *Client) sendPosted() {
	for o := &c.outbox; ; {
		var batches []*batch
		o.change(func() {
			batches = o.take()
			o.isSending = len(batches) > 0
		})
		if len(batches) == 0 {
			return
		}
		for len(batches) > 0 {
			batches = c.sendBatches(batches)
		}
	}
}

// sendBatches sends all before it waits for the first reply, since each may have a single message.
// It returns those that are for the next daemon.
func (c *Client) sendBatches(batches []*batch) []*batch {
	m, dialErr := c.muxOf(c.ctx, c.publishing)
	for _, b := range batches {
		if b.err = dialErr; dialErr == nil {
			b.begin(c.ctx, m)
		}
	}
	for ; len(batches) > 0; batches = batches[1:] {
		if dialErr == nil && m.ctx.Err() == nil {
			for _, b := range c.outbox.takeEarly() {
				b.begin(c.ctx, m)
				batches = append(batches, b)
			}
		}
		var reply *frame
		b, err := batches[0], batches[0].err
		if err == nil {
			if reply, err = m.reply(c.ctx, b.sent); m.isForNextDaemon(b.sent, err) {
				return batches
			}
		}
		// Of several messages, those before the cut would be published twice.
		if err == nil && len(b.sizes) == 1 && isCutOff(reply) {
			<-m.done
			return batches
		}
		failed := len(b.sizes)
		if err == nil {
			c.outbox.noteTopic(b.topic, reply)
			failed, err = c.countFailed(failed, reply)
		} else {
			err = c.explain(c.ctx, err)
		}
		c.noteAnswer(b, failed, err)
		if b.sent = nil; cap(b.payloads) <= 2*batchBytes { // a large payload does not stay for good
			spareBatches.Put(b)
		}
	}
	return nil
}

// takeEarly returns the waiting batches before the last answer has come, if one of them is complete.
// The daemon holds the last messages of a round back for others to join them, and would be idle.
func (o *outbox) takeEarly() (batches []*batch) {
	o.mutex.Lock()
	isDue := len(o.waiting) > 1 && o.sentCount <= postedMax/2 && o.sentBytes <= postedBytesMax/2
	o.mutex.Unlock()
	if isDue {
		o.change(func() { batches = o.take() })
	}
	return batches
}

func (b *batch) begin(ctx context.Context, m *mux) {
	d := newDraft()
	if d.line = append(d.line, b.head...); len(b.sizes) == 1 {
		d.addInt("size", b.sizes[0])
	} else {
		d.addInts("sizes", b.sizes)
		d.add("brief", true) // the reply need not list the ids
	}
	b.sent, b.err = m.begin(ctx, d, b.payloads, false)
}

func (c *Client) noteAnswer(b *batch, failed int, err error) {
	o := &c.outbox
	o.change(func() {
		o.answered += uint64(len(b.sizes))
		o.sentCount, o.sentBytes = o.sentCount-len(b.sizes), o.sentBytes-len(b.payloads)
		if err == nil {
			return
		}
		if o.failure == nil { // the program may not flush for a long time
			o.failure = &PostError{Err: err}
			go c.logf("posted messages may not have been published: %v", err)
		}
		o.failure.Count += failed
		o.hasNewFailure = true
	})
}

func (c *Client) countFailed(count int, f *frame) (int, error) {
	if len(f.Warnings) > 0 {
		go func() { _ = c.check(f) }() // its error is returned below
	}
	if f.Error == nil {
		return 0, nil
	}
	var reply struct{ Refused int }
	if f.decode(&reply) == nil && reply.Refused > 0 { // any other error is about all of them
		count = reply.Refused
	}
	return count, f.Error.err()
}
