package hearsay

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	concurrencyDefault = 64
	// A reply this long after the deadline is certainly late, so the asker never sees it.
	overdueAfter = 100 * time.Millisecond
	// A reply has its question's id as its own, and a failure has this before it.
	failurePrefix = "!"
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
	// ReplyHeaders is an empty map for the handler to fill. It goes with the answer.
	ReplyHeaders Headers `json:"-"`
}

// Handler returns an answer of up to 1 MiB, or an error whose text goes to the asker. Its context
// has the asker's deadline, and ends sooner if the asker gives up or the connection ends.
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

	// These are about the current connection, and belong to the goroutine that reads it.
	open    map[string]context.CancelFunc // questions whose reply the daemon has not taken yet
	hasLeft bool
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
	r.stream = stream{client: c, handle: r.handle, optional: []string{"limit"}, request: func() request {
		return request{"op": "answer", "topics": topics, "limit": limit}
	}}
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
	switch f.Event {
	case "":
		r.noteReply(on, f)
	case "question":
		var event struct {
			Question
			Timeout float64
		}
		if err := f.decode(&event); err != nil {
			return err
		}
		event.Payload, event.ReplyHeaders = f.payload, Headers{}
		ctx, cancel := context.WithTimeout(on.ctx, time.Duration(event.Timeout*float64(time.Second)))
		r.open[event.ID] = cancel
		r.handlers.Add(1)
		go func() {
			defer r.handlers.Done()
			defer cancel()
			r.respond(ctx, on, &event.Question)
		}()
	case "cancelled":
		if cancel := r.open[f.Question]; cancel != nil {
			cancel()
		}
	}
	if r.hasLeft && len(r.open) == 0 {
		r.stream.cancel()
	}
	return nil
}

func (r *Responder) noteReply(on *conn, f *frame) {
	id := strings.Trim(string(f.ID), `"`) // no id here needs an escape
	isRefused := f.Error != nil && f.Error.Code != "no_such_question"
	if isRefused {
		r.stream.client.logf("an answer was refused: %s", f.Error.Message)
	}
	switch {
	case id == "" && !isRefused: // of a new connection
		r.open, r.hasLeft = map[string]context.CancelFunc{}, false
	case id == string(leaveID):
		r.hasLeft = true
	case isRefused && r.open[id] != nil:
		go fail(on, id, f.Error.err()) // or the asker would wait until its timeout
	default:
		delete(r.open, strings.TrimPrefix(id, failurePrefix))
	}
}

// respond replies exactly once, also to a cancelled question, since only that frees its place.
func (r *Responder) respond(ctx context.Context, on *conn, question *Question) {
	id := question.ID
	var overdue *time.Timer
	if r.running == nil { // handlers that never return must not use up the default places
		deadline, _ := ctx.Deadline()
		overdue = time.AfterFunc(time.Until(deadline)+overdueAfter, func() { fail(on, id, context.DeadlineExceeded) })
	}
	answer, err := r.run(ctx, question)
	if overdue != nil && !overdue.Stop() {
		return
	}
	if err == nil && len(answer) > payloadMax {
		err = fmt.Errorf("an answer has at most 1 MiB, not %d bytes", len(answer))
	}
	if err == nil {
		reply := request{"op": "reply", "id": id, "question": id, "size": len(answer)}
		reply.setHeaders(question.ReplyHeaders)
		err = on.send(on.ctx, reply, answer)
	}
	if err != nil {
		fail(on, id, err)
	}
}

// run has to wait only if the daemon is older than 0.4.0, which ignores the limit, or if handlers
// of an earlier connection still run.
func (r *Responder) run(ctx context.Context, question *Question) ([]byte, error) {
	if r.running != nil {
		select {
		case r.running <- struct{}{}:
			defer func() { <-r.running }()
		case <-ctx.Done():
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return r.handler(ctx, question)
}

func fail(on *conn, question string, err error) {
	text := []byte(fmt.Sprintf("%.65536s", err))
	r := request{"op": "reply", "id": failurePrefix + question, "question": question, "size": len(text), "failed": true}
	// This fails only when the connection has ended, and the daemon then accounts for the question.
	_ = on.send(on.ctx, r, text)
}
