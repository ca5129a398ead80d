package hearsay

import (
	"runtime"
	"strconv"
	"sync"
	"time"
)

const idsMax = 1024 // that the daemon takes in one request

// confirmation is the outcome of every job that is done. Like all requests here, it is never changed.
var confirmation = request{"op": "confirm"}

// heldJobs carries a worker's jobs from one connection to the next. It has each from its arrival
// until the daemon has answered its outcome, or the job is lost.
type heldJobs struct {
	runMax, extendAfter time.Duration

	mutex     sync.Mutex
	jobs      map[*Job]bool
	asked     map[requestID][]*Job // whose outcome that request has, on this connection
	lastID    int64
	resuming  []*Job // those that are away, in the order in which they are named
	extending bool   // the timer of extendRunning is set
	on        *conn
	unsent    []jobsRequest
	isSending bool
	sent      chan struct{} // closed when the last request has been handed to its connection
}

// jobsRequest waits to be sent. Until then, further confirmations may join it.
type jobsRequest struct {
	on   *conn
	keys request
	id   requestID
	jobs []string
}

func newHeldJobs(options WorkOptions) *heldJobs {
	h := &heldJobs{jobs: map[*Job]bool{}, asked: map[requestID][]*Job{}, sent: make(chan struct{}),
		runMax: options.RunMax, extendAfter: options.Timeout/3 + time.Millisecond} // one extension may be late
	close(h.sent)
	return h
}

// send needs the mutex, like all methods that do not take it. It keeps the order of requests and
// never blocks, as the daemon may wait for the reader, and the reader for the mutex.
func (h *heldJobs) send(keys request, id requestID, jobs ...string) {
	if len(h.unsent) == 0 {
		h.sent = make(chan struct{})
	}
	if h.unsent = append(h.unsent, jobsRequest{h.on, keys, id, jobs}); !h.isSending {
		h.isSending = true
		go h.sendUnsent()
	}
}

func (h *heldJobs) sendUnsent() {
	for {
		runtime.Gosched() // handlers that are ready to run add their confirmations
		h.mutex.Lock()
		requests, sent := h.unsent, h.sent
		h.unsent, h.isSending = nil, len(requests) > 0
		h.mutex.Unlock()
		if len(requests) == 0 {
			return
		}
		for _, r := range requests {
			whole := request{"id": string(r.id)}
			for key, value := range r.keys {
				whole[key] = value
			}
			whole.setMessages(r.jobs)
			// What matters is sent again on the next connection.
			_ = r.on.sendDraft(r.on.ctx, whole.draft(), nil, len(requests) == 1)
		}
		close(sent)
	}
}

func (h *heldJobs) add(job *Job) {
	job.held, h.jobs[job] = h, true
}

// extend and settle return a channel that is closed when the request is on its way.
func (h *heldJobs) extend(job *Job) <-chan struct{} {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.jobs[job] && job.outcome == nil && !job.isAway {
		h.send(request{"op": "extend"}, extendID, job.ID)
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
	if job.isStarted = job.outcome == nil; job.isStarted && h.runMax > 0 {
		if job.deadline = time.Now().Add(h.runMax); !h.extending {
			h.extending = true
			time.AfterFunc(h.extendAfter, h.extendRunning)
		}
	}
	return job.isStarted
}

// extendRunning comes again for as long as any job runs, so a short job needs no timer.
func (h *heldJobs) extendRunning() {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	var ids []string
	h.extending = false
	for job := range h.jobs {
		if job.isStarted && job.outcome == nil && job.ctx.Err() == nil && time.Until(job.deadline) > 0 {
			if h.extending = true; !job.isAway {
				ids = append(ids, job.ID)
			}
		}
	}
	for ; len(ids) > idsMax; ids = ids[idsMax:] {
		h.send(request{"op": "extend"}, extendID, ids[:idsMax]...)
	}
	if len(ids) > 0 {
		h.send(request{"op": "extend"}, extendID, ids...)
	}
	if h.extending {
		time.AfterFunc(h.extendAfter, h.extendRunning)
	}
}

// recall hands the job back unless it has started.
func (h *heldJobs) recall(id string) {
	for job := range h.jobs {
		if job.ID == id && !job.isStarted {
			h.setOutcome(job, request{"op": "release", "failed": false})
		}
	}
}

func (h *heldJobs) setOutcome(job *Job, outcome request) {
	if job.outcome == nil && job.life.Err() == nil {
		job.outcome = outcome
		h.sendOutcome(job)
	}
}

func (h *heldJobs) sendOutcome(job *Job) {
	if !h.jobs[job] || job.outcome == nil || job.isAway {
		return
	}
	if !job.isDone() || !h.hasOpenConfirmation() {
		h.lastID++
		h.send(job.outcome, requestID(strconv.FormatInt(h.lastID, 10)))
	}
	last := &h.unsent[len(h.unsent)-1]
	last.jobs, h.asked[last.id] = append(last.jobs, job.ID), append(h.asked[last.id], job)
}

// hasOpenConfirmation reports whether the last unsent request can confirm one more job.
func (h *heldJobs) hasOpenConfirmation() bool {
	if len(h.unsent) == 0 {
		return false
	}
	last := &h.unsent[len(h.unsent)-1]
	return last.on == h.on && last.keys["op"] == "confirm" && len(last.jobs) < idsMax
}

// noteAnswer reports whether the request has outcomes that are sent again, so that a refusal is not
// the last word.
func (h *heldJobs) noteAnswer(id requestID, refusal *errorReply) bool {
	jobs := h.asked[id]
	delete(h.asked, id)
	if refusal != nil && refusal.Retryable { // the daemon is about to close the connection
		return len(jobs) > 0
	}
	for _, job := range jobs {
		delete(h.jobs, job)
	}
	return false
}

func (h *heldJobs) cancel(id string) {
	for job := range h.jobs {
		if job.ID == id {
			job.cancel()
		}
	}
}

// lose keeps only a success that has come before, since a handler may return nil when it is cancelled.
func (h *heldJobs) lose(job *Job) {
	if job.cancel(); !job.isDone() {
		delete(h.jobs, job)
	}
}

// suspend is called when a connection has ended.
func (h *heldJobs) suspend() {
	h.resuming, h.asked = nil, map[requestID][]*Job{}
	for job := range h.jobs {
		job.isAway = true
		h.resuming = append(h.resuming, job)
	}
}

func (h *heldJobs) loseSuspended() {
	var done []*Job
	for _, job := range h.resuming {
		if h.lose(job); h.jobs[job] {
			done = append(done, job)
		}
	}
	h.resuming = done
}

// toResume returns the ids for the next request.
func (h *heldJobs) toResume() []string {
	ids := []string{}
	for i := 0; i < len(h.resuming) && i < idsMax; i++ {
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
