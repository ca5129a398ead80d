package hearsay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

const (
	delayMax           = 30 * 24 * time.Hour // the daemon's
	jobsMax            = 8192                // likewise, of one worker
	confirmTimeDefault = 30 * time.Second    // likewise
	parkingMax         = time.Minute         // likewise, for which jobs wait for a restart without a grace
	runMaxDefault      = time.Hour           // a guess
)

// Forever is a CutOffWait that never ends by itself.
const Forever time.Duration = math.MaxInt64

// requestID says what a reply on a worker's connection answers. Outcomes of jobs have a number.
type requestID string

const (
	resumeID requestID = "resume"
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
	// Since makes a new group begin with what this host has received in that time.
	Since time.Duration
	// OnGap must not block, but may call Close. By default gaps are logged. A queue has none.
	OnGap func(Gap)

	// These two are for queues. docs/use/LEASES.md explains them.

	// Grace is how long other hosts leave this worker's jobs alone if its host vanishes.
	Grace time.Duration
	// CutOffWait is how long the worker leaves the shared backlog alone if its host is suddenly cut off.
	// Zero means five minutes.
	CutOffWait time.Duration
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
	arrived    chan *Job // these wait for a place
	held       *heldJobs

	isReportingGap atomic.Bool

	// The mutex of held guards these, and keeps a change of the limit from following `unsubscribe`.
	limit, told int         // the concurrency, and what the daemon was last told of it
	isJoined    bool        // there is a connection, and it has resumed the jobs
	hasLeft     bool        // on that connection
	parking     *time.Timer // runs while the jobs of a queue wait for the daemon's restart
}

// WorkQueue works on a durable queue, which keeps each job on disk until one worker on any host has
// done it. It returns once the daemon has registered the worker, and calls the handler in new goroutines.
//
//	worker, err := client.WorkQueue(ctx, "resize", nil, handler, nil)
//
// The queue has to exist: see CreateQueue. With topics, the worker takes only their jobs.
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
	if o.Grace < 0 || o.Grace > delayMax || o.CutOffWait < 0 || o.CutOffWait > delayMax && o.CutOffWait != Forever {
		return nil, &Error{"bad_request", "Grace and CutOffWait are from 0 to 30 days"}
	}
	if w.kind == "group" && (o.Grace != 0 || o.CutOffWait != 0) {
		return nil, &Error{"bad_request", "Grace and CutOffWait are for queues"}
	}
	if o.Concurrency > jobsMax {
		return nil, &Error{"bad_request", "the concurrency is from 1 to 8,192"}
	}
	if o.Timeout == 0 {
		o.Timeout = confirmTimeDefault
	}
	if w.limit = o.Concurrency; w.limit == 0 {
		w.limit = 1
	}
	w.topics = append([]string{}, topics...)
	w.leaving, w.leave = context.WithCancel(context.Background())
	w.held, w.arrived = newHeldJobs(*o), make(chan *Job, w.limit)
	w.stream = stream{client: c, handle: w.handle, onLoss: w.noteLoss, request: func() request {
		w.held.mutex.Lock()
		defer w.held.mutex.Unlock()
		r := w.request()
		r["recall"] = true // this lasts for the connection
		return r
	}, awaitsSync: w.kind == "queue"}
	if err := w.stream.start(ctx); err != nil {
		return nil, err
	}
	go w.startJobs()
	return w, nil
}

// request needs the mutex. The time to confirm also runs while a job waits here, so the worker takes
// no more than can run.
func (w *Worker) request() request {
	w.told = w.limit
	r := request{"op": "subscribe", w.kind: w.name, "limit": w.limit, "runs": true}
	if len(w.topics) > 0 || w.kind == "group" {
		r["topics"] = w.topics
	}
	r.setSeconds("timeout", w.options.Timeout)
	r.setSeconds("since", w.options.Since)
	setNonZero(r, "attempts", w.options.Attempts)
	if w.kind == "queue" {
		r["resume"] = w.held.toResume()
		r.setSeconds("grace", w.options.Grace)
		if r.setSeconds("cut_off_wait", w.options.CutOffWait); w.options.CutOffWait == Forever {
			r["cut_off_wait"] = "forever"
		}
	}
	return r
}

// SetConcurrency changes how many jobs the worker takes at a time. Those that it has run on.
func (w *Worker) SetConcurrency(jobs int) error {
	if jobs < 1 || jobs > jobsMax {
		return &Error{"bad_request", "the concurrency is from 1 to 8,192"}
	}
	w.held.mutex.Lock()
	defer w.held.mutex.Unlock()
	w.limit = jobs
	w.tellLimit()
	return nil
}

// tellLimit needs the mutex. A lower limit applies here only with the daemon's reply, since jobs
// that are on their way must not wait.
func (w *Worker) tellLimit() {
	w.places.grow(w.limit)
	if w.isJoined && w.told != w.limit && w.leaving.Err() == nil {
		w.held.send(w.request(), limitID)
	}
}

// Wait blocks until ctx ends or the worker does: with ErrClosed, or with a final refusal.
func (w *Worker) Wait(ctx context.Context) error {
	_, err := take[struct{}](ctx, &w.stream, nil)
	return err
}

// Drain leaves without repeating a job: it takes no new ones, and waits for the running handlers and
// their confirmations, in a queue also over a restart of the daemon. If ctx ends first, it does what
// Close does. Like http.Server.Shutdown, it needs a goroutine and a context of its own if a handler
// calls it.
func (w *Worker) Drain(ctx context.Context) error {
	w.held.mutex.Lock()
	if w.leave(); w.isJoined {
		w.held.send(request{"op": "unsubscribe"}, leaveID)
	}
	w.endIfDrained()
	w.held.mutex.Unlock()
	select {
	case <-w.stream.done:
	case <-ctx.Done():
		w.stream.stop()
		return ctx.Err()
	}
	// Handlers outlast their job if they have settled it early, or the daemon has gone.
	return w.places.awaitIdle(ctx)
}

// endIfDrained needs the mutex.
func (w *Worker) endIfDrained() {
	isSettled := len(w.held.jobs) == 0
	if w.hasLeft && isSettled || !w.isJoined && w.leaving.Err() != nil && (isSettled || w.parking == nil) {
		w.stream.cancel()
	}
}

// Close ends the worker at once. The jobs that it holds go to others, flagged as repeats.
func (w *Worker) Close() error {
	w.stream.cancel()
	if !w.isReportingGap.Load() { // OnGap may be the caller, and the stream waits for it
		<-w.stream.done
	}
	return nil
}

func (w *Worker) handle(on *conn, f *frame) error {
	client := w.stream.client
	switch f.Event {
	case "":
		return w.noteReply(on, f)
	case "messages":
		return w.takeJobs(on, f)
	case "job_recalled", "job_cancelled":
		var event struct{ ID string }
		if err := f.decode(&event); err != nil {
			return err
		}
		w.held.mutex.Lock()
		if w.held.recall(event.ID); f.Event == "job_cancelled" {
			w.held.cancel(event.ID)
		}
		w.held.mutex.Unlock()
		w.places.wake()
	case "gap":
		var gap Gap
		if err := f.decode(&gap); err != nil {
			return err
		}
		w.isReportingGap.Store(true)
		client.reportGap(gap, w.options.OnGap, "jobs of the group "+w.name)
		w.isReportingGap.Store(false)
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
	return nil
}

// takeJobs holds all jobs of the line before it waits for room for any.
func (w *Worker) takeJobs(on *conn, f *frame) error {
	jobs := make([]*Job, 0, len(f.payloads))
	w.held.mutex.Lock()
	err := f.eachMessage(func(message Message, attempt int) {
		job := &Job{Message: message, Attempt: attempt, life: w.stream.ctx}
		if w.kind == "queue" {
			job.JobKey = job.Headers["hearsay-job-key"]
		}
		if w.options.RunMax == 0 { // only in a group; what its handler starts may go on using the context
			job.life, job.ctx, job.cancel = on.ctx, on.ctx, func() {}
		} else {
			job.ctx, job.cancel = context.WithCancel(w.stream.ctx)
		}
		w.held.add(job)
		jobs = append(jobs, job)
	})
	w.held.mutex.Unlock()
	for i := 0; i < len(jobs) && err == nil; i++ {
		err = offer(&w.stream, w.arrived, jobs[i])
	}
	return err
}

func (w *Worker) noteReply(on *conn, f *frame) error {
	var reply struct {
		ID      requestID
		Resumed []string
	}
	if err := f.decode(&reply); err != nil {
		return err
	}
	client := w.stream.client
	w.held.mutex.Lock()
	defer w.held.mutex.Unlock()
	defer w.endIfDrained()
	if w.held.noteAnswer(reply.ID, f.Error) {
		return nil
	}
	if f.Error != nil {
		client.logf("a job of the %s %s may be repeated: %s", w.kind, w.name, f.Error.Message)
	}
	switch {
	case reply.ID == "" && f.Error == nil: // of a new connection
		client.warnOfUncovered(f)
		w.held.on = on
		fallthrough
	case reply.ID == resumeID:
		w.resume(reply.Resumed)
		fallthrough
	case reply.ID == limitID:
		w.places.resize(w.told)
		w.tellLimit()
	case reply.ID == leaveID:
		w.hasLeft = true
	}
	return nil
}

// resume needs the mutex.
func (w *Worker) resume(ids []string) {
	if w.held.resume(ids); len(w.held.resuming) > 0 {
		w.held.send(w.request(), resumeID)
		return
	}
	w.isJoined = true
	if w.parking != nil {
		w.parking.Stop()
		w.parking = nil
	}
	if w.leaving.Err() != nil {
		w.held.send(request{"op": "unsubscribe"}, leaveID)
	}
}

// noteLoss lets the handlers run on for as long as a daemon that stops keeps their jobs from others.
func (w *Worker) noteLoss() {
	w.held.mutex.Lock()
	defer w.held.mutex.Unlock()
	defer w.endIfDrained()
	w.isJoined, w.hasLeft = false, false
	if w.held.suspend(); w.kind == "group" {
		w.held.loseSuspended()
		return
	}
	if w.parking != nil || len(w.held.jobs) == 0 {
		return
	}
	wait := w.options.Timeout
	if wait > parkingMax {
		wait = parkingMax
	}
	if wait < w.options.Grace {
		wait = w.options.Grace
	}
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		w.held.mutex.Lock()
		defer w.held.mutex.Unlock()
		if w.parking == timer {
			w.parking = nil
			w.held.loseSuspended()
			w.endIfDrained()
		}
	})
	w.parking = timer
}

// startJobs has its own goroutine, so that a job which waits keeps no other from being resumed.
func (w *Worker) startJobs() {
	for {
		job, err := take(w.stream.ctx, &w.stream, w.arrived)
		if err != nil {
			return
		}
		w.start(job)
	}
}

// start has to wait only if a handler still runs whose job has timed out, is lost or was settled early.
func (w *Worker) start(job *Job) {
	for w.leaving.Err() == nil && job.ctx.Err() == nil {
		changed := w.places.take()
		if changed == nil && w.held.start(job) {
			go w.run(job)
			return
		}
		if changed == nil {
			w.places.free()
		}
		if w.held.isSettled(job) { // it has been recalled
			break
		}
		select {
		case <-changed:
		case <-job.ctx.Done():
		case <-w.leaving.Done():
		}
	}
	job.cancel()
	go job.Release(0)
}

func (w *Worker) run(job *Job) {
	defer w.places.free()
	defer job.cancel()
	ctx := job.ctx
	if w.options.RunMax > 0 {
		limited := &lazyContext{parent: ctx, deadline: job.deadline}
		defer limited.cancel()
		ctx = limited
	}
	err := w.handler(ctx, job)
	if err == nil {
		w.held.settle(job, confirmation)
		return
	}
	if ctx.Err() == context.DeadlineExceeded {
		err = fmt.Errorf("it has run longer than %v: %w", w.options.RunMax, err)
	}
	w.stream.client.logf("attempt %d at the job %s of %q has failed: %v", job.Attempt, job.ID, job.Topic, err)
	job.fail(w.options.RetryDelay, err.Error(), errors.Is(err, ErrPermanentFailure))
}
