package hearsay

import (
	"context"
	"time"
)

// Queue describes a durable queue. Call with "queues" gives further keys.
type Queue struct {
	Name    string
	Topics  []string
	Full    bool // publishers are refused
	Workers int
	Paused  bool
	Running int          // jobs that workers are doing
	Counts  *QueueCounts // up to two seconds old; nil if no host that stores the queue is alive
	// MaxRunning and MaxRate are the limits that QueueSettings describes. Zero means none.
	MaxRunning int     `json:"max_running"`
	MaxRate    float64 `json:"max_rate"`
	Keyed      bool
}

// QueueCounts counts the jobs of a queue. Those that workers are doing count as waiting.
type QueueCounts struct{ Waiting, Delayed, Failed, Done, Bytes int64 }

// Queues lists the durable queues of the network by name.
func (c *Client) Queues(ctx context.Context) ([]Queue, error) {
	var reply struct{ Queues []Queue }
	err := c.Call(ctx, "queues", nil, &reply)
	return reply.Queues, err
}

// QueueOptions configures CreateQueue.
type QueueOptions struct {
	// MaxJobs and MaxBytes bound the queue. The defaults are ten million and 10 GiB.
	MaxJobs, MaxBytes int64
	// Holders names the hosts that store it. By default they are chosen automatically.
	Holders []string
	// Since makes a new queue begin with the messages of that time.
	Since time.Duration
	// MaxRunning and MaxRate are the limits that QueueSettings describes.
	MaxRunning int
	MaxRate    float64
	// Keyed lets the queue take jobs with a JobKey. It cannot be undone.
	Keyed bool
}

// CreateQueue creates a queue. If it exists with these topics and options, nothing happens. With
// others, the error has the code "queue_exists": use SetQueue.
func (c *Client) CreateQueue(ctx context.Context, queue string, topics []string, options *QueueOptions) error {
	o := orZero(options)
	r := request{"queue": queue, "topics": topics, "holders": o.Holders} // null counts as left out
	setNonZero(r, "max_jobs", o.MaxJobs)
	setNonZero(r, "max_bytes", o.MaxBytes)
	r.setSeconds("since", o.Since)
	setLimit(r, "max_running", o.MaxRunning)
	setLimit(r, "max_rate", o.MaxRate)
	setNonZero(r, "keyed", o.Keyed)
	return c.Call(ctx, "queue.create", r, nil)
}

// QueueSettings configures SetQueue. What is left out stays as it is.
type QueueSettings struct {
	Topics []string // replace those that the queue has
	Force  bool     // lets Topics drop a pattern, which is otherwise the error "needs_force"
	// Attempts takes the place of the workers' own. A negative number lets them decide again.
	Attempts          int
	MaxJobs, MaxBytes int64
	// MaxRunning limits the jobs that run at once, and MaxRate the jobs that start in a second, on all hosts
	// together. A negative number removes the limit.
	MaxRunning int
	MaxRate    float64
	// Keyed lets the queue take jobs with a JobKey. It cannot be undone.
	Keyed bool
	// Holders names the hosts that store it. An empty list that is not nil makes the choice automatic.
	Holders []string
}

// SetQueue changes a queue.
func (c *Client) SetQueue(ctx context.Context, queue string, settings QueueSettings) error {
	r := request{"queue": queue, "topics": settings.Topics}
	if settings.Holders != nil {
		r["holders"] = settings.Holders
	}
	setLimit(r, "attempts", settings.Attempts)
	setNonZero(r, "max_jobs", settings.MaxJobs)
	setNonZero(r, "max_bytes", settings.MaxBytes)
	setLimit(r, "max_running", settings.MaxRunning)
	setLimit(r, "max_rate", settings.MaxRate)
	setNonZero(r, "keyed", settings.Keyed)
	setNonZero(r, "force", settings.Force)
	return c.Call(ctx, "queue.set", r, nil)
}

// setLimit leaves zero out, and turns a negative number into the zero that removes the limit.
func setLimit[T int | float64](r request, key string, limit T) {
	if setNonZero(r, key, limit); limit < 0 {
		r[key] = 0
	}
}

// PauseQueue keeps further jobs from starting, also over restarts. Publishing goes on.
func (c *Client) PauseQueue(ctx context.Context, queue string) error {
	return c.Call(ctx, "queue.pause", request{"queue": queue}, nil)
}

// ResumeQueue ends a pause.
func (c *Client) ResumeQueue(ctx context.Context, queue string) error {
	return c.Call(ctx, "queue.resume", request{"queue": queue}, nil)
}

// Enqueued describes a job that a queue has accepted.
type Enqueued struct {
	ID        string `json:"message"`
	Copies    int    // disks that have it
	Duplicate bool   // its JobID had been used, so it was dropped; FindJob returns the id of the first job
}

// Enqueue stores a job in this queue and in no other, or fails. The topic is empty, or one that the queue's patterns match.
func (c *Client) Enqueue(ctx context.Context, queue, topic string, payload []byte, options *PublishOptions) (Enqueued, error) {
	return c.publish(ctx, request{"topic": topic, "to_queue": queue}, payload, orZero(options))
}

// DeleteQueue deletes a queue that has no workers. If it may have jobs, the error has the code "needs_force".
func (c *Client) DeleteQueue(ctx context.Context, queue string) error {
	return c.Call(ctx, "queue.delete", request{"queue": queue}, nil)
}

// ForceDeleteQueue is like DeleteQueue, and deletes the queue's jobs too.
func (c *Client) ForceDeleteQueue(ctx context.Context, queue string) error {
	return c.Call(ctx, "queue.delete", request{"queue": queue, "force": true}, nil)
}

// StoredJob is a job that is not done yet.
type StoredJob struct {
	ID, Topic string
	State     string // "waiting", "delayed" or "failed"
	Attempts  int
	Host      string // the label of the host on which it last failed
	Error     string // of that attempt
	Lease     *Lease // nil unless it is running
	JobKey    string `json:"job_key"`
	// Only Client.Job fills these.
	Headers Headers
	Payload []byte `json:"payload_base64"`
}

// Lease says where a job is running.
type Lease struct {
	Host, Worker string
	SinceMs      int64 `json:"since_ms"` // Unix time
}

// JobsOptions configures Jobs.
type JobsOptions struct {
	State string // only jobs in this state
	Limit int    // the default is 100, and the most 1,000
	After string // the `next` of the previous call
}

// Jobs lists jobs of a queue. Unless next is empty, there are more.
func (c *Client) Jobs(ctx context.Context, queue string, options *JobsOptions) (jobs []StoredJob, next string, err error) {
	o, r := orZero(options), request{"queue": queue}
	setNonZero(r, "state", o.State)
	setNonZero(r, "limit", o.Limit)
	setNonZero(r, "after", o.After)
	var reply struct {
		Jobs []StoredJob
		Next string
	}
	err = c.Call(ctx, "queue.jobs", r, &reply)
	return reply.Jobs, reply.Next, err
}

// Job returns one job of a queue with its headers and payload.
func (c *Client) Job(ctx context.Context, queue, id string) (StoredJob, error) {
	var reply struct{ Jobs [1]StoredJob }
	err := c.Call(ctx, "queue.jobs", request{"queue": queue, "message": id}, &reply)
	return reply.Jobs[0], err
}

// FindJob returns the id of the job that was published with this JobID, or the error "no_such_message".
// The topic may be empty unless jobs on several topics have the id.
func (c *Client) FindJob(ctx context.Context, queue, jobID, topic string) (string, error) {
	r := request{"queue": queue, "job_id": jobID}
	setNonZero(r, "topic", topic)
	var reply struct{ Message string }
	err := c.Call(ctx, "queue.find", r, &reply)
	return reply.Message, err
}

// RetryJobs makes 1 to 1,000 jobs due again, and returns their number. Nil means all that have failed.
func (c *Client) RetryJobs(ctx context.Context, queue string, ids []string) (int, error) {
	return c.count(ctx, "queue.retry", request{"queue": queue, "messages": ids})
}

// RetryJobsNow is like RetryJobs, and also runs the jobs that wait for their next attempt.
func (c *Client) RetryJobsNow(ctx context.Context, queue string, ids []string) (int, error) {
	return c.count(ctx, "queue.retry", request{"queue": queue, "messages": ids, "now": true})
}

// CancelJobs removes 1 to 1,000 jobs, and returns their number. Those that are running run on.
func (c *Client) CancelJobs(ctx context.Context, queue string, ids []string) (int, error) {
	return c.count(ctx, "queue.cancel", request{"queue": queue, "messages": ids})
}

// StopJobs is like CancelJobs, and also cancels the handlers or commands of those that are running.
func (c *Client) StopJobs(ctx context.Context, queue string, ids []string) (int, error) {
	return c.count(ctx, "queue.cancel", request{"queue": queue, "messages": ids, "stop": true})
}

// PurgeQueue removes the jobs in a state, or with "" all, and returns their number.
func (c *Client) PurgeQueue(ctx context.Context, queue, state string) (int, error) {
	r := request{"queue": queue}
	setNonZero(r, "state", state)
	return c.count(ctx, "queue.purge", r)
}

func (c *Client) count(ctx context.Context, op string, r request) (int, error) {
	var reply struct{ Count int }
	err := c.Call(ctx, op, r, &reply)
	return reply.Count, err
}
