package hearsay

import (
	"context"
	"sync"
	"time"
)

const delayMax = 30 * 24 * time.Hour

// Job is a message that a queue group has given to this worker. After a fault another worker may
// get it too, so doing it twice must be harmless.
type Job struct {
	Message     // Repeat means that another worker may have had it
	Attempt int // 1, 2 and so on

	on      *conn
	settled sync.Once
}

// JobHandler does a job. Nil confirms it. An error is logged and counts as a failed attempt. The
// context ends when the connection does, since the job then goes to another worker.
type JobHandler func(context.Context, *Job) error

// Extend starts the job's time to confirm again.
func (j *Job) Extend() { j.send(request{"op": "extend"}, extendID) }

// Release hands the job back, to be offered again after the delay. That is no failed attempt, and
// the handler's result no longer counts.
func (j *Job) Release(delay time.Duration) { j.release(delay, false) }

// Confirm marks the job as done before its handler returns, whose result then no longer counts.
func (j *Job) Confirm() { j.settled.Do(func() { j.send(request{"op": "confirm"}, settleID) }) }

func (j *Job) release(delay time.Duration, failed bool) {
	r := request{"op": "release", "failed": failed}
	r.setSeconds("delay", delay)
	j.settled.Do(func() { j.send(r, settleID) })
}

// send fails only when the connection has ended. The stream logs that, and the job is repeated.
func (j *Job) send(r request, id requestID) {
	r["id"], r["message"] = id, j.ID
	_ = j.on.send(j.on.ctx, r, nil)
}

// requestID says what a reply on a worker's connection answers.
type requestID string

const (
	settleID requestID = "settle"
	extendID requestID = "extend"
	leaveID  requestID = "leave"
)

// WorkOptions configures Work.
type WorkOptions struct {
	// Concurrency is how many jobs the worker takes and runs at a time. The default is 1.
	Concurrency int
	// Timeout is the time to confirm, after which another worker gets the job. The default is 30 seconds.
	Timeout time.Duration
	// Attempts is how often a job is tried before it is reported as failed. The default is 5.
	Attempts int
	// RetryDelay is the pause after a failed attempt. The default is 1 second.
	RetryDelay time.Duration
	// Since makes a new group begin with what this host has received in that time.
	Since time.Duration
	// OnGap must not block. By default gaps are logged.
	OnGap func(Gap)
}

// Worker is a member of a queue group. It joins again after a restart of the daemon, and logs the
// group's jobs that have failed for good or expired.
type Worker struct {
	stream  stream
	group   string
	handler JobHandler
	options WorkOptions
	running chan struct{} // a semaphore
	leaving context.Context
	leave   context.CancelFunc

	// These are about the current connection, and belong to the goroutine that reads it.
	unsettled int // jobs whose confirmation or release has no reply yet
	hasLeft   bool
}

// Work joins a queue group, in which each message of the topics goes to one worker on any host.
// It returns once the daemon has registered the worker, and calls the handler in new goroutines.
func (c *Client) Work(ctx context.Context, group string, topics []string, handler JobHandler,
	options *WorkOptions) (*Worker, error) {
	o := orZero(options)
	if o.Concurrency == 0 {
		o.Concurrency = 1
	}
	if o.RetryDelay == 0 {
		o.RetryDelay = time.Second
	}
	if o.RetryDelay < 0 || o.RetryDelay > delayMax { // the daemon would say so only when a job has failed
		return nil, &Error{"bad_request", "RetryDelay is from 0 to 30 days"}
	}
	if o.Concurrency < 0 {
		return nil, &Error{"bad_request", "Concurrency must not be negative"}
	}
	// The time to confirm also runs while a job waits here, so take no more than can run.
	r := request{"op": "subscribe", "topics": append([]string{}, topics...), "group": group, "limit": o.Concurrency}
	r.setSeconds("timeout", o.Timeout)
	r.setSeconds("since", o.Since)
	if o.Attempts != 0 {
		r["attempts"] = o.Attempts
	}
	w := &Worker{group: group, handler: handler, options: o, running: make(chan struct{}, o.Concurrency)}
	w.leaving, w.leave = context.WithCancel(context.Background())
	w.stream = stream{client: c, request: func() request { return r }, handle: w.handle}
	if err := w.stream.start(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// Wait blocks until ctx ends or the worker does: with ErrClosed, or with a final refusal.
func (w *Worker) Wait(ctx context.Context) error {
	_, err := take[struct{}](ctx, &w.stream, nil)
	return err
}

// Drain leaves the group without repeating a job: it takes no new ones, and waits for the running
// handlers and their confirmations. If ctx ends first, it does what Close does.
func (w *Worker) Drain(ctx context.Context) error {
	w.leave()
	if err := w.stream.leave(ctx, request{"op": "unsubscribe", "id": leaveID}); err != nil {
		return err
	}
	// Handlers outlast their job if they have settled it early, or the daemon has gone.
	for i := 0; i < cap(w.running); i++ {
		select {
		case w.running <- struct{}{}:
			defer func() { <-w.running }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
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
		client.reportGap(gap, w.options.OnGap, "jobs of the group "+w.group)
	case "job_failed", "job_expired":
		report := struct {
			Message, Text string
			Count         int
		}{Count: 1}
		if err := f.decode(&report); err != nil {
			return err
		}
		client.logf("%s: the group %s has not done %d job(s), such as %s of %q",
			f.Event, w.group, report.Count, report.Message, report.Text)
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
	}
	if f.Error != nil {
		w.stream.client.logf("a job of the group %s may be repeated: %s", w.group, f.Error.Message)
	}
}

// start has to wait only if a handler still runs whose job has timed out or was settled early.
func (w *Worker) start(job *Job) error {
	if w.leaving.Err() == nil {
		select {
		case w.running <- struct{}{}:
			go w.run(job)
			return nil
		case <-w.stream.ctx.Done():
			return ErrClosed
		case <-w.leaving.Done():
		}
	}
	go job.Release(0)
	return nil
}

func (w *Worker) run(job *Job) {
	defer func() { <-w.running }()
	if err := w.handler(job.on.ctx, job); err != nil {
		w.stream.client.logf("attempt %d at the job %s of %q has failed: %v", job.Attempt, job.ID, job.Topic, err)
		job.release(w.options.RetryDelay, true)
	}
	job.Confirm()
}
