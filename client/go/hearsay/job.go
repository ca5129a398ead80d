package hearsay

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
)

// Job is a message that a queue or a queue group has given to this worker. After a fault another
// worker may get it too, so doing it twice must be harmless.
type Job struct {
	Message     // Repeat means that another worker may have had it
	Attempt int // 1, 2 and so on

	on        *conn
	mutex     sync.Mutex
	isSettled bool
}

// JobHandler does a job. Nil confirms it. An error is logged and counts as a failed attempt. The
// context ends at RunMax, and when the connection does, since the job then goes to another worker.
type JobHandler func(context.Context, *Job) error

// Extend starts the job's time to confirm again. With a RunMax the worker does that by itself.
func (j *Job) Extend() { j.send(request{"op": "extend"}, extendID) }

// Release hands the job back, to be offered again after the delay. That is no failed attempt, and
// the handler's result no longer counts.
func (j *Job) Release(delay time.Duration) {
	r := request{"op": "release", "failed": false}
	r.setSeconds("delay", delay)
	j.send(r, settleID)
}

// Confirm marks the job as done before its handler returns, whose result then no longer counts.
func (j *Job) Confirm() { j.send(request{"op": "confirm"}, settleID) }

// fail ends a failed attempt. A queue keeps 200 bytes of the cause; a group takes none.
func (j *Job) fail(delay time.Duration, cause string) {
	r := request{"op": "release", "failed": true}
	r.setSeconds("delay", delay)
	setNonZero(r, "error", strings.ToValidUTF8(fmt.Sprintf("%.200s", cause), "?"))
	j.send(r, settleID)
}

// keep extends the job until ctx ends.
func (j *Job) keep(ctx context.Context, timeout time.Duration) {
	ticker := time.NewTicker(timeout/3 + time.Millisecond) // so that one extension may be late
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			j.Extend()
		case <-ctx.Done():
			return
		}
	}
}

// send fails only when the connection has ended. The stream logs that, and the job is repeated.
func (j *Job) send(r request, id requestID) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	if !j.isSettled {
		j.isSettled = id == settleID
		r["id"], r["message"] = id, j.ID
		_ = j.on.send(j.on.ctx, r, nil)
	}
}
