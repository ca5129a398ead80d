package hearsay

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// Job is a message that a queue or a queue group has given to this worker. After a fault another
// worker may get it too, so doing it twice must be harmless.
type Job struct {
	Message     // Repeat means that another worker may have had it
	Attempt int // 1, 2 and so on
	// JobKey is the key under which a keyed queue runs it in order, or empty.
	JobKey string

	held   *heldJobs
	life   context.Context // once it has ended, no result counts
	ctx    context.Context
	cancel context.CancelFunc
	// The mutex of held guards these.
	outcome   request   // its confirmation or release
	isAway    bool      // the present connection has yet to resume it
	isStarted bool      // its handler has been called
	deadline  time.Time // by RunMax, once it has started
}

// JobHandler does a job. Nil confirms it. An error is logged and counts as a failed attempt, or with
// ErrPermanentFailure as the last. The context ends at RunMax, after StopJobs, and when the job is lost
// to another worker; in the last case the result no longer counts. A queue's job outlives a restart
// of the daemon, and a group's is lost with the connection.
type JobHandler func(context.Context, *Job) error

// Extend starts the job's time to confirm again. With a RunMax the worker does that by itself.
func (j *Job) Extend() { <-j.held.extend(j) }

// Release hands the job back, to be offered again after the delay. That is no failed attempt, and
// the handler's result no longer counts.
func (j *Job) Release(delay time.Duration) {
	r := request{"op": "release", "failed": false}
	r.setSeconds("delay", delay)
	<-j.held.settle(j, r)
}

// Confirm marks the job as done before its handler returns, whose result then no longer counts.
func (j *Job) Confirm() { <-j.held.settle(j, confirmation) }

// isDone needs the mutex.
func (j *Job) isDone() bool { return j.outcome["op"] == "confirm" }

// fail ends a failed attempt. The daemon keeps 200 bytes of the cause.
func (j *Job) fail(delay time.Duration, cause string, isFinal bool) {
	r := request{"op": "release", "failed": true}
	setNonZero(r, "final", isFinal)
	r.setSeconds("delay", delay)
	setNonZero(r, "error", strings.ToValidUTF8(fmt.Sprintf("%.200s", cause), "?"))
	<-j.held.settle(j, r)
}
