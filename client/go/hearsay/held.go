package hearsay

import (
	"strconv"
	"sync"
)

const resumeMax = 1024 // ids that the daemon takes in one request

// heldJobs carries a worker's jobs from one connection to the next. It has each from its arrival
// until the daemon has answered its outcome, or the job is lost.
type heldJobs struct {
	mutex    sync.Mutex
	jobs     map[requestID]*Job
	lastKey  int64
	resuming []*Job // those that are away, in the order in which they are named
	on       *conn
	sent     chan struct{} // closed when the last request has been handed to its connection
}

func newHeldJobs() *heldJobs {
	h := &heldJobs{jobs: map[requestID]*Job{}, sent: make(chan struct{})}
	close(h.sent)
	return h
}

// send needs the mutex, like all methods but extend, settle, isSettled and start. It keeps the order of requests and
// never blocks, as the daemon may wait for the reader, and the reader for the mutex.
func (h *heldJobs) send(r request, id requestID) {
	copied := request{"id": id}
	for key, value := range r {
		copied[key] = value
	}
	on, before, sent := h.on, h.sent, make(chan struct{})
	h.sent = sent
	go func() {
		defer close(sent)
		<-before
		_ = on.send(on.ctx, copied, nil) // what matters is sent again on the next connection
	}()
}

func (h *heldJobs) add(job *Job) {
	h.lastKey++
	job.held, job.key = h, requestID(strconv.FormatInt(h.lastKey, 10))
	h.jobs[job.key] = job
}

// extend and settle return a channel that is closed when the request is on its way.
func (h *heldJobs) extend(job *Job) <-chan struct{} {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.jobs[job.key] != nil && job.outcome == nil && !job.isAway {
		h.send(request{"op": "extend", "message": job.ID}, extendID)
	}
	return h.sent
}

func (h *heldJobs) settle(job *Job, outcome request) <-chan struct{} {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.setOutcome(job, outcome)
	return h.sent
}

func (h *heldJobs) isSettled(job *Job) bool {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return job.outcome != nil
}

// start reports whether the job's handler may be called. From then on a recall leaves the job alone.
func (h *heldJobs) start(job *Job) bool {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	job.isStarted = job.outcome == nil
	return job.isStarted
}

// recall hands the job back unless it has started.
func (h *heldJobs) recall(id string) {
	for _, job := range h.jobs {
		if job.ID == id && !job.isStarted {
			h.setOutcome(job, request{"op": "release", "failed": false})
		}
	}
}

func (h *heldJobs) setOutcome(job *Job, outcome request) {
	if job.outcome == nil && job.life.Err() == nil {
		outcome["message"] = job.ID
		job.outcome = outcome
		h.sendOutcome(job)
	}
}

func (h *heldJobs) sendOutcome(job *Job) {
	if h.jobs[job.key] != nil && job.outcome != nil && !job.isAway {
		h.send(job.outcome, job.key)
	}
}

// noteAnswer reports whether the outcome is sent again, so that a refusal is not the last word.
func (h *heldJobs) noteAnswer(job *Job, refusal *errorReply) bool {
	if refusal != nil && refusal.Retryable { // the daemon is about to close the connection
		return true
	}
	delete(h.jobs, job.key)
	return false
}

func (h *heldJobs) cancel(id string) {
	for _, job := range h.jobs {
		if job.ID == id {
			job.cancel()
		}
	}
}

// lose keeps only a success that has come before, since a handler may return nil when it is cancelled.
func (h *heldJobs) lose(job *Job) {
	if job.cancel(); job.outcome["op"] != "confirm" {
		delete(h.jobs, job.key)
	}
}

// suspend is called when a connection has ended.
func (h *heldJobs) suspend() {
	h.resuming = nil
	for _, job := range h.jobs {
		job.isAway = true
		h.resuming = append(h.resuming, job)
	}
}

func (h *heldJobs) loseSuspended() {
	var done []*Job
	for _, job := range h.resuming {
		if h.lose(job); h.jobs[job.key] != nil {
			done = append(done, job)
		}
	}
	h.resuming = done
}

// toResume returns the ids for the next request.
func (h *heldJobs) toResume() []string {
	ids := []string{}
	for i := 0; i < len(h.resuming) && i < resumeMax; i++ {
		ids = append(ids, h.resuming[i].ID)
	}
	return ids
}

// resume takes the reply to that request.
func (h *heldJobs) resume(ids []string) {
	isResumed := map[string]bool{}
	for _, id := range ids {
		isResumed[id] = true
	}
	for range h.toResume() {
		job := h.resuming[0]
		h.resuming[0], h.resuming = nil, h.resuming[1:]
		if job.isAway = false; !isResumed[job.ID] {
			h.lose(job)
		}
		h.sendOutcome(job)
	}
}
