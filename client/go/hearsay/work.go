package hearsay

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	delayMax           = 30 * 24 * time.Hour // the daemon's
	jobsMax            = 8192                // likewise, of one worker
	confirmTimeDefault = 30 * time.Second    // likewise
	runMaxDefault      = time.Hour           // a guess
)

// requestID says what a reply on a worker's connection answers.
type requestID string

const (
	settleID requestID = "settle"
	extendID requestID = "extend"
	limitID  requestID = "limit"
	leaveID  requestID = "leave"
)

// WorkOptions configures Work and WorkQueue.
type WorkOptions struct {
	// Concurrency is how many jobs the worker takes and runs at a time. The default is 1.
	Concurrency int
	// Timeout is the time to confirm or extend, after which another worker gets the job. The
	// default is 30 seconds.
	Timeout time.Duration
	// RunMax is how long the worker extends a running job. Then the handler's context ends. In a
	// queue the default is an hour, or Timeout if that is longer. In a group it is not to extend.
	RunMax time.Duration
	// Attempts is how often a job is tried before it has failed. The default is 35 in a queue, and
	// 5 in a group.
	Attempts int
	// RetryDelay is the pause after a failed attempt. The default is 1 second, which a queue doubles
	// with each attempt, up to an hour.
	RetryDelay time.Duration
	// Since makes a new queue or group begin with what this host has received in that time.
	Since time.Duration
	// OnGap must not block. By default gaps are logged. A queue has none.
	OnGap func(Gap)
}

// Worker does jobs of a queue or a queue group. It joins again after a restart of the daemon, and
// logs the jobs that have failed for good or expired.
type Worker struct {
	stream     stream
	kind, name string // "queue" or "group", and which
	topics     []string
	handler    JobHandler
	options    WorkOptions
	places     places
	leaving    context.Context
	leave      context.CancelFunc

	mutex       sync.Mutex // guards these two, and keeps a change of them from following `unsubscribe`
	limit, told int        // the concurrency, and what the daemon was last told of it

	// These are about the current connection, and belong to the goroutine that reads it.
	unsettled int // jobs whose confirmation or release has no reply yet
	hasLeft   bool
}

// WorkQueue works on a durable queue, which keeps each message of the topics on disk until one
// worker on any host has done it. It creates the queue if need be, returns once the daemon has
// registered the worker, and calls the handler in new goroutines.
func (c *Client) WorkQueue(ctx context.Context, queue string, topics []string, handler JobHandler,
	options *WorkOptions) (*Worker, error) {
	o := orZero(options)
	if o.RunMax == 0 {
		if o.RunMax = runMaxDefault; o.Timeout > o.RunMax {
			o.RunMax = o.Timeout
		}
	}
	return c.work(ctx, &Worker{kind: "queue", name: queue, handler: handler, options: o}, topics)
}

// Work is like WorkQueue for a queue group, whose jobs wait in memory for their message's lifetime.
func (c *Client) Work(ctx context.Context, group string, topics []string, handler JobHandler,
	options *WorkOptions) (*Worker, error) {
	o := orZero(options)
	if o.RetryDelay == 0 {
		o.RetryDelay = time.Second
	}
	return c.work(ctx, &Worker{kind: "group", name: group, handler: handler, options: o}, topics)
}

func (c *Client) work(ctx context.Context, w *Worker, topics []string) (*Worker, error) {
	o := &w.options
	if o.RetryDelay < 0 || o.RetryDelay > delayMax { // the daemon would say so only when a job has failed
		return nil, &Error{"bad_request", "RetryDelay is from 0 to 30 days"}
	}
	if o.Concurrency < 0 || o.RunMax < 0 {
		return nil, &Error{"bad_request", "Concurrency and RunMax must not be negative"}
	}
	if o.Timeout == 0 {
		o.Timeout = confirmTimeDefault
	}
	if w.limit = o.Concurrency; w.limit == 0 {
		w.limit = 1
	}
	w.topics = append([]string{}, topics...)
	w.leaving, w.leave = context.WithCancel(context.Background())
	w.stream = stream{client: c, handle: w.handle, request: func() request {
		w.mutex.Lock()
		defer w.mutex.Unlock()
		return w.request()
	}}
	if err := w.stream.start(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// request needs the mutex. The time to confirm also runs while a job waits here, so the worker takes
// no more than can run.
func (w *Worker) request() request {
	w.told = w.limit
	r := request{"op": "subscribe", "topics": w.topics, w.kind: w.name, "limit": w.limit}
	r.setSeconds("timeout", w.options.Timeout)
	r.setSeconds("since", w.options.Since)
	setNonZero(r, "attempts", w.options.Attempts)
	return r
}

// SetConcurrency changes how many jobs the worker takes at a time. Those that it has run on.
func (w *Worker) SetConcurrency(jobs int) error {
	if jobs < 1 || jobs > jobsMax {
		return &Error{"bad_request", "the concurrency is from 1 to 8,192"}
	}
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.limit = jobs
	w.tellLimit()
	return nil
}

// tellLimit needs the mutex. A lower limit applies here only with the daemon's reply, since jobs
// that are on their way must not wait.
func (w *Worker) tellLimit() {
	w.places.grow(w.limit)
	if w.told != w.limit && w.leaving.Err() == nil {
		r, on := w.request(), w.stream.current.Load()
		r["id"] = limitID
		if on.send(on.ctx, r, nil) != nil {
			w.told = 0 // for the next connection, which may have been asked for already
		}
	}
}

// Wait blocks until ctx ends or the worker does: with ErrClosed, or with a final refusal.
func (w *Worker) Wait(ctx context.Context) error {
	_, err := take[struct{}](ctx, &w.stream, nil)
	return err
}

// Drain leaves without repeating a job: it takes no new ones, and waits for the running handlers and
// their confirmations. If ctx ends first, it does what Close does. Like http.Server.Shutdown, it
// needs a goroutine and a context of its own if a handler calls it.
func (w *Worker) Drain(ctx context.Context) error {
	w.mutex.Lock()
	w.leave()
	w.mutex.Unlock()
	if err := w.stream.leave(ctx, request{"op": "unsubscribe", "id": leaveID}); err != nil {
		return err
	}
	// Handlers outlast their job if they have settled it early, or the daemon has gone.
	return w.places.awaitIdle(ctx)
}

// Close ends the worker at once. The jobs that it holds go to others, flagged as repeats.
func (w *Worker) Close() error {
	w.stream.stop()
	return nil
}

func (w *Worker) handle(on *conn, f *frame) error {
	client := w.stream.client
	switch f.Event {
	case "":
		w.noteReply(f)
	case "message":
		job := &Job{Message: Message{Payload: f.payload}, on: on}
		if err := f.decode(job); err != nil {
			return err
		}
		w.unsettled++
		return w.start(job)
	case "gap":
		var gap Gap
		if err := f.decode(&gap); err != nil {
			return err
		}
		client.reportGap(gap, w.options.OnGap, "jobs of the group "+w.name)
	case "job_failed", "job_expired":
		report := struct {
			Message, Text string
			Count         int
		}{Count: 1}
		if err := f.decode(&report); err != nil {
			return err
		}
		client.logf("%s: the %s %s has not done %d job(s), such as %s of %q",
			f.Event, w.kind, w.name, report.Count, report.Message, report.Text)
	}
	if w.hasLeft && w.unsettled == 0 {
		w.stream.cancel()
	}
	return nil
}

func (w *Worker) noteReply(f *frame) {
	var reply struct{ ID requestID }
	_ = f.decode(&reply) // the line has been parsed before, and all ids here are strings
	switch reply.ID {
	case settleID:
		w.unsettled--
	case leaveID:
		w.hasLeft = true
	case "": // of a new connection
		w.unsettled, w.hasLeft = 0, false
		w.stream.client.warnOfUncovered(f)
		fallthrough
	case limitID:
		w.mutex.Lock()
		w.places.resize(w.told)
		w.tellLimit()
		w.mutex.Unlock()
	}
	if f.Error != nil {
		w.stream.client.logf("a job of the %s %s may be repeated: %s", w.kind, w.name, f.Error.Message)
	}
}

// start has to wait only if a handler still runs whose job has timed out or was settled early.
func (w *Worker) start(job *Job) error {
	for w.leaving.Err() == nil {
		changed := w.places.take()
		if changed == nil {
			go w.run(job)
			return nil
		}
		select {
		case <-changed:
		case <-w.stream.ctx.Done():
			return ErrClosed
		case <-w.leaving.Done():
		}
	}
	go job.Release(0)
	return nil
}

func (w *Worker) run(job *Job) {
	defer w.places.free()
	ctx := job.on.ctx
	if w.options.RunMax > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.options.RunMax)
		defer cancel()
		go job.keep(ctx, w.options.Timeout)
	}
	err := w.handler(ctx, job)
	if err == nil {
		job.Confirm()
		return
	}
	if ctx.Err() == context.DeadlineExceeded {
		err = fmt.Errorf("it has run longer than %v: %w", w.options.RunMax, err)
	}
	w.stream.client.logf("attempt %d at the job %s of %q has failed: %v", job.Attempt, job.ID, job.Topic, err)
	cause := ""
	if w.kind == "queue" {
		cause = err.Error()
	}
	job.fail(w.options.RetryDelay, cause)
}
