package hearsay

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	concurrencyDefault = 64
	// A reply this long after the deadline is certainly late, so the asker never sees it.
	overdueAfter = 100 * time.Millisecond
	// A reply has its question's id as its own, and a failure has this before it.
	failurePrefix = "!"
	pingID        = "ping"
)

// Question is what a Handler answers.
type Question struct {
	ID        string `json:"question"`
	Topic     string
	Payload   []byte `json:"-"`
	Headers   Headers
	Publisher string // the key of the host that asks
	Host
	Sealed bool // it came encrypted end to end, and so does the answer go
	// ReplyHeaders is an empty map for the handler to fill. It goes with the answer or the error.
	ReplyHeaders Headers `json:"-"`
	// User is the asker's Unix user, if its host says so. It is only as trustworthy as that host.
	User  string
	Roles []string // of the asker's host
}

// Handler returns an answer of up to 1 MiB, or an error whose text goes to the asker; a *StatusError
// also has a code. Its context has the asker's deadline, and ends sooner if the asker gives up or the
// connection ends.
type Handler func(context.Context, *Question) ([]byte, error)

// AnswerOptions configures Answer.
type AnswerOptions struct {
	// Concurrency is how many handlers run at a time, up to 16,384. Further questions wait in the
	// daemon, which refuses as Retryable what it cannot hold. The default is 64, not counting
	// handlers that run on after their deadline.
	Concurrency int
}

// Responder answers questions until it is drained or closed.
type Responder struct {
	stream   stream
	handler  Handler
	running  chan struct{} // a semaphore; nil without a Concurrency
	handlers sync.WaitGroup
	open     *openQuestions // of the current connection; belongs to the goroutine that reads it
}

// openQuestions are those of one connection that have no reply yet. The daemon need not acknowledge
// a reply, so a responder that drains learns by a ping that its last one has not been refused.
type openQuestions struct {
	on      *conn
	mutex   sync.Mutex
	byID    map[string]*openQuestion // nil for a failure that is being sent
	hasLeft bool
	pings   int // without a reply

	overdue   *time.Timer // calls failOverdue; one for all, since setting a timer may wake a thread
	overdueAt time.Time   // zero unless it is set
}

type openQuestion struct {
	Question
	timeout    float64
	ctx        lazyContext
	isAlone    bool        // no other question was open or waiting when it came
	isAnswered atomic.Bool // by its handler, or as overdue
}

// Answer returns once the daemon has registered the patterns. It calls the handler in a new
// goroutine for each question.
func (c *Client) Answer(ctx context.Context, topics []string, handler Handler,
	options *AnswerOptions) (*Responder, error) {
	r, limit := &Responder{handler: handler}, orZero(options).Concurrency
	if limit < 0 || limit > openMax {
		return nil, &Error{"bad_request", "Concurrency is from 1 to 16,384"}
	}
	if limit == 0 {
		limit = concurrencyDefault
	} else {
		r.running = make(chan struct{}, limit)
	}
	topics = append([]string{}, topics...)
	r.stream = stream{client: c, handle: r.handle, request: func() request {
		return request{"op": "answer", "topics": topics, "limit": limit}
	}, onLoss: func() { r.open.stopWatching() }, takesShortLines: true}
	if err := r.stream.start(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

// Wait blocks until ctx ends or the responder does: with ErrClosed, or with a final refusal.
func (r *Responder) Wait(ctx context.Context) error {
	_, err := take[struct{}](ctx, &r.stream, nil)
	return err
}

// Drain stops answering without failing a question: it takes no new ones, and waits for the
// running handlers and their replies. If ctx ends first, it does what Close does.
func (r *Responder) Drain(ctx context.Context) error {
	if err := r.stream.leave(ctx, request{"op": "answer", "topics": []string{}, "id": leaveID}); err != nil {
		return err
	}
	// Handlers outlast their question if they are overdue, or the daemon has gone.
	returned := make(chan struct{})
	go func() {
		r.handlers.Wait()
		close(returned)
	}()
	select {
	case <-returned:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close stops answering at once. Open questions of Ask go to another responder of this host, if
// any. Those of AskOne fail, unless they allow a Retry.
func (r *Responder) Close() error {
	r.stream.stop()
	return nil
}

func (r *Responder) handle(on *conn, f *frame) error {
	if r.open == nil || r.open.on != on {
		r.open = &openQuestions{on: on, byID: map[string]*openQuestion{}}
	}
	open := r.open
	open.mutex.Lock()
	defer open.mutex.Unlock()
	switch f.Event {
	case "":
		r.noteReply(open, f)
	case "question":
		q := &openQuestion{Question: Question{ID: f.Question, Payload: f.payload, Publisher: f.peer.ID,
			Host: f.peer.Host, ReplyHeaders: Headers{}, Roles: append([]string(nil), f.peer.Roles...)}}
		if err := readMembers(f.line, q.target); err != nil {
			return err
		}
		q.ctx.parent, q.ctx.deadline = on.ctx, time.Now().Add(time.Duration(q.timeout*float64(time.Second)))
		q.isAlone = len(open.byID) == 0 && on.reader.Buffered() == 0
		open.byID[q.ID] = q
		if r.running == nil { // handlers that never return must not use up the default places
			open.watch(q)
		}
		r.handlers.Add(1)
		go r.respond(open, q)
	case "cancelled":
		if q := open.byID[f.Question]; q != nil {
			q.ctx.cancel()
		}
	}
	return nil
}

func (q *openQuestion) target(key []byte) any {
	switch string(key) {
	case "topic":
		return &q.Topic
	case "headers":
		return &q.Headers
	case "publisher":
		return &q.Publisher
	case "sealed":
		return &q.Sealed
	case "user":
		return &q.User
	case "timeout":
		return &q.timeout
	}
	return q.Host.target(key)
}

// noteReply needs the mutex of open.
func (r *Responder) noteReply(open *openQuestions, f *frame) {
	id := strings.Trim(string(f.ID), `"`) // no id here needs an escape
	isRefused := f.Error != nil && f.Error.Code != "no_such_question"
	if isRefused {
		r.stream.client.logf("an answer was refused: %s", f.Error.Message)
	}
	switch {
	case id == string(leaveID):
		open.hasLeft = true
		open.pingIfDone()
	case id == pingID:
		if open.pings--; open.pings == 0 && len(open.byID) == 0 {
			r.stream.cancel()
		}
	case isRefused && id != "" && !strings.HasPrefix(id, failurePrefix): // the asker would wait until its timeout
		open.byID[failurePrefix+id] = nil
		go open.failAndRemove(id, failurePrefix+id, f.Error.err())
	}
}

func (o *openQuestions) remove(id string) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	delete(o.byID, id)
	o.pingIfDone()
}

// pingIfDone needs the mutex. It never blocks, as the daemon may wait for the reader.
func (o *openQuestions) pingIfDone() {
	if o.hasLeft && len(o.byID) == 0 {
		o.pings++
		// This fails only when the connection has ended, which ends the drain too.
		go func() { _ = o.on.send(o.on.ctx, request{"op": "ping", "id": pingID}, nil) }()
	}
}

// watch needs the mutex. It sets the timer unless that ends before the question is overdue.
func (o *openQuestions) watch(q *openQuestion) {
	at := q.ctx.deadline.Add(overdueAfter)
	if !o.overdueAt.IsZero() && !at.Before(o.overdueAt) {
		return
	}
	if o.overdue != nil {
		o.overdue.Stop()
	}
	o.overdue, o.overdueAt = time.AfterFunc(time.Until(at), o.failOverdue), at
}

// stopWatching keeps the timer from holding on to a connection that has ended.
func (o *openQuestions) stopWatching() {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if o.overdue != nil {
		o.overdue.Stop()
	}
}

func (o *openQuestions) failOverdue() {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.overdueAt = time.Time{}
	for id, q := range o.byID {
		switch {
		case q == nil:
		case time.Since(q.ctx.deadline) < overdueAfter:
			o.watch(q)
		case !q.isAnswered.Swap(true):
			go o.failAndRemove(id, id, context.DeadlineExceeded)
		}
	}
}

func (o *openQuestions) failAndRemove(id, key string, err error) {
	fail(o.on, id, err)
	o.remove(key)
}

// respond replies exactly once, also to a cancelled question, since only that frees its place.
func (r *Responder) respond(open *openQuestions, q *openQuestion) {
	defer r.handlers.Done()
	defer q.ctx.cancel()
	id := q.ID // the handler may change the question
	answer, err := r.run(&q.ctx, &q.Question)
	if q.isAnswered.Swap(true) {
		return
	}
	if err == nil && len(answer) > payloadMax {
		err = fmt.Errorf("an answer has at most 1 MiB, not %d bytes", len(answer))
	}
	d, headers := newDraft(), q.ReplyHeaders
	d.addText("op", "reply")
	d.addText("id", id)
	d.addText("question", id)
	if err != nil {
		answer, headers = textOf(err), errorHeaders(headers, err)
		d.add("failed", true)
	}
	d.addInt("size", len(answer))
	if len(headers) > 0 {
		d.add("headers", headers)
	}
	if err := open.on.sendDraft(open.on.ctx, d, answer, q.isAlone); err != nil {
		fail(open.on, id, err)
	}
	open.remove(id)
}

// run has to wait only if handlers of an earlier connection still run.
func (r *Responder) run(ctx context.Context, question *Question) ([]byte, error) {
	if r.running != nil {
		if err := acquire(ctx, r.running); err != nil {
			return nil, err
		}
		defer func() { <-r.running }()
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return r.handler(ctx, question)
}

func textOf(err error) []byte { return []byte(fmt.Sprintf("%.65536s", err)) }

// fail sends an error reply of this library. It has no headers, for which the daemon could refuse it.
func fail(on *conn, question string, err error) {
	text := textOf(err)
	r := request{"op": "reply", "id": failurePrefix + question, "question": question, "size": len(text), "failed": true}
	// This fails only when the connection has ended, and the daemon then accounts for the question.
	_ = on.send(on.ctx, r, text)
}
