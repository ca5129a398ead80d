package hearsay

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	payloadMax = 1 << 20
	// The daemon's default, and the range that it accepts.
	timeoutDefault = 10 * time.Second
	timeoutMin     = 100 * time.Millisecond
	timeoutMax     = time.Hour
	// Deadlines travel in whole milliseconds, so they can pass this much sooner elsewhere.
	deadlineRounding = 5 * time.Millisecond
	// A request is cancelled if the daemon has not ended it this long after its deadline.
	timeoutGrace = 5 * time.Second
)

// AskOptions configures Ask and AskOne.
type AskOptions struct {
	Headers Headers
	// To selects hosts, as in PublishOptions.
	To []string
	// Sealed encrypts the question and its answers end to end, as in PublishOptions.
	Sealed bool
	// Timeout is how long a host may be silent. The default is until the context's deadline, an
	// hour at most, or 10 seconds if it has none. Responders are told whichever comes first.
	// A negative one has passed, and fails at once as "silent".
	Timeout time.Duration
	// Retry lets AskOne try another responder although the first may have started.
	Retry bool
	// WaitForResponder lets AskOne wait for a responder and for the daemon, and repeat the request
	// after each Retryable error, all within its deadline.
	WaitForResponder bool
}

// Answer is the result of a question on one host.
type Answer struct {
	// Status is "ok", "error" (the payload says why), "nobody" (no program answers there),
	// "gone" or "silent".
	Status  string
	Payload []byte `json:"-"`
	Headers Headers
	HostID  string `json:"host"`
	Host
	// Retryable means that no program has started on the question, as when all were overloaded.
	Retryable  bool
	StatusCode StatusCode
}

// AnswerError is an answer to AskOne whose status is not "ok". Unless it is Retryable, the
// responder may have started. An error reply has its StatusCode, its text as Payload, and Headers.
type AnswerError struct{ Answer }

func (e *AnswerError) Error() string {
	host := strings.TrimSuffix("hearsay: "+e.Label, ": ")
	return strings.TrimSuffix(fmt.Sprintf("%s: %s: %s", host, e.Status, e.Payload), ": ")
}

// timedOut is the error for a Timeout that the library enforces. It is that of the daemon, without a host.
func timedOut() error {
	return &AnswerError{Answer{Status: "silent", StatusCode: StatusDeadlineExceeded}}
}

// Answers is the result of Ask.
type Answers struct {
	Answers []Answer `json:"-"` // in the order of their arrival
	Missing []string // labels of hosts that were silent, gone or had an error
	TooOld  []string `json:"too_old"` // always empty
}

// Ask puts a question to all hosts, or the selected ones, and returns when each has answered or
// timed out. With an error it returns the answers so far. If ctx ends, the responders are told.
// A client can have 16,384 questions or 32 MiB of them open; further calls wait for their turn.
func (c *Client) Ask(ctx context.Context, topic string, payload []byte, options *AskOptions) (Answers, error) {
	return c.ask(ctx, &inquiry{AskOptions: orZero(options), topic: topic, payload: payload})
}

// AskOne puts a question to one responder of many, chosen by load. If there is none, it fails at
// once with the code "no_responders". An answer that is not "ok" is an *AnswerError.
func (c *Client) AskOne(ctx context.Context, topic string, payload []byte, options *AskOptions) (Answer, error) {
	q := &inquiry{AskOptions: orZero(options), topic: topic, payload: payload, isForOne: true}
	if 0 < q.Timeout && q.Timeout < timeoutMin {
		return c.askBriefly(ctx, q)
	}
	if q.WaitForResponder {
		return c.askUntilTaken(ctx, q)
	}
	return c.askOne(ctx, q)
}

// askBriefly enforces a Timeout that is below the daemon's minimum.
func (c *Client) askBriefly(ctx context.Context, q *inquiry) (Answer, error) {
	brief, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	answer, err := c.askOne(brief, q)
	if err == context.DeadlineExceeded && ctx.Err() == nil {
		err = timedOut()
	}
	return answer, err
}

// askUntilTaken repeats the request for as long as no responder has started on it.
func (c *Client) askUntilTaken(ctx context.Context, q *inquiry) (Answer, error) {
	timeout, isDeadline := timeoutFor(ctx, q.Timeout, true)
	if timeout == 0 {
		timeout = timeoutDefault
	}
	if !isDeadline {
		q.until = time.Now().Add(timeout)
	}
	for {
		answer, err := c.askOne(ctx, q)
		if !Retryable(err) || !isDeadline && time.Until(q.until) < retryPause+timeoutMin {
			return answer, err
		}
		if err := pause(ctx); err != nil {
			return answer, err
		}
	}
}

func (c *Client) askOne(ctx context.Context, q *inquiry) (Answer, error) {
	answers, err := c.ask(ctx, q)
	if err != nil && (len(answers.Answers) == 0 || answers.Answers[0].Status != "ok") {
		return Answer{}, err
	}
	if len(answers.Answers) == 0 || answers.Answers[0].Status == "nobody" {
		return Answer{}, &Error{"no_responders", "no program answers " + q.topic}
	}
	answer := answers.Answers[0]
	if answer.Status != "ok" {
		return Answer{}, &AnswerError{answer}
	}
	return answer, nil
}

// inquiry has the arguments of Ask or AskOne.
type inquiry struct {
	AskOptions
	topic    string
	payload  []byte
	isForOne bool
	until    time.Time // ends all tries of WaitForResponder; zero if the context does
}

func (c *Client) ask(ctx context.Context, q *inquiry) (Answers, error) {
	if q.Timeout < 0 {
		return Answers{}, timedOut()
	}
	r := request{"op": "ask"}
	r.setHeaders(q.Headers)
	setNonZero(r, "retry", q.Retry)
	setNonZero(r, "wait_for_responder", q.WaitForResponder)
	if err := r.setRecipients(q.To, q.Sealed); err != nil {
		return Answers{}, err
	}
	for {
		if answers, err := c.tryToAsk(ctx, r, q); err != errUnsent {
			return answers, err
		}
	}
}

// errUnsent says that a question is for the next daemon.
var errUnsent = errors.New("not sent")

func (c *Client) tryToAsk(ctx context.Context, r request, q *inquiry) (Answers, error) {
	var answers Answers
	m, release, err := c.placeInTime(ctx, q)
	if err != nil {
		return answers, c.explain(ctx, err)
	}
	d := r.draft()
	timeout, isDeadline := timeoutFor(ctx, q.Timeout, q.isForOne)
	if timeout != 0 {
		d.addSeconds("timeout", atLeastMin(timeout))
	}
	frames, err := collect(ctx, m, d, q, release)
	for _, f := range frames {
		if err := c.note(f, &answers); err != nil {
			return answers, err
		}
	}
	if err != nil {
		return answers, c.explain(ctx, err)
	}
	if isDeadline && hasTimedOut(ctx, answers.Answers) {
		<-ctx.Done()
		return answers, ctx.Err()
	}
	return answers, nil
}

// hasTimedOut reports whether the daemon or a responder has noticed the context's deadline just
// before the context itself. The caller's result must not depend on that race.
func hasTimedOut(ctx context.Context, answers []Answer) bool {
	deadline, _ := ctx.Deadline()
	for _, answer := range answers {
		if answer.Status == "silent" || answer.Status == "error" && time.Until(deadline) < deadlineRounding {
			return true
		}
	}
	return false
}

func (c *Client) note(f *frame, answers *Answers) error {
	if err := c.check(f); err != nil {
		return err
	}
	if f.Event != "answer" && f.number == nil {
		decoded := *answers // so that only this case moves them to the heap
		err := f.decode(&decoded)
		*answers = decoded
		return err
	}
	answers.Answers = append(answers.Answers, Answer{Payload: f.payload, HostID: f.peer.ID, Host: f.peer.Host})
	answer := &answers.Answers[len(answers.Answers)-1]
	err := readMembers(f.line, answer.target)
	answer.StatusCode = answer.takeStatusCode()
	return err
}

func (a *Answer) target(key []byte) any {
	switch string(key) {
	case "status":
		return &a.Status
	case "headers":
		return &a.Headers
	case "host":
		return &a.HostID
	case "retryable":
		return &a.Retryable
	}
	return a.Host.target(key)
}

// collect returns the reply to a question and its events; with an error, those so far. It calls
// release once the question no longer counts in the daemon.
func collect(ctx context.Context, m *mux, d *draft, q *inquiry, release func()) ([]*frame, error) {
	d.addText("topic", q.topic)
	d.addInt("size", len(q.payload))
	if q.isForOne {
		d.add("one", true)
	}
	d.add("while_connected", true)
	x, err := m.begin(ctx, d, q.payload, !q.isForOne)
	if err != nil {
		release()
		return nil, err
	}
	frames, err := m.wait(ctx, x)
	if err != nil {
		hasPassed := err == context.DeadlineExceeded
		go func() {
			defer release()
			if hasPassed { // the daemon is to count a timeout, and not a caller who has given up
				select {
				case <-x.ended:
				case <-time.After(timeoutGrace):
				}
			}
			m.cancel(x)
		}()
	} else {
		release()
	}
	if m.isForNextDaemon(x, err) {
		return nil, errUnsent
	}
	return frames, err
}

// placeInTime is placeFor within the time that all tries share. It leaves the rest of that as the Timeout.
func (c *Client) placeInTime(ctx context.Context, q *inquiry) (*mux, func(), error) {
	if q.until.IsZero() {
		return c.placeFor(ctx, len(q.payload))
	}
	bounded, cancel := context.WithDeadline(ctx, q.until)
	defer cancel()
	m, release, err := c.placeFor(bounded, len(q.payload))
	if err == context.DeadlineExceeded {
		err = fmt.Errorf("%w: it has not taken the request in time", ErrUnavailable)
	}
	q.Timeout = atLeastMin(time.Until(q.until))
	return m, release, err
}

// placeFor waits for a question's turn, and returns its connection and a function that ends the
// turn.
func (c *Client) placeFor(ctx context.Context, size int) (*mux, func(), error) {
	for {
		m, err := c.muxOf(ctx, c.asking)
		if err != nil {
			return nil, nil, err
		}
		release, err := c.turns.take(ctx, size)
		if err != nil {
			return nil, nil, err
		}
		if m.ctx.Err() == nil {
			return m, release, nil
		}
		release() // the daemon has gone meanwhile
	}
}

func atLeastMin(timeout time.Duration) time.Duration {
	if timeout < timeoutMin {
		return timeoutMin
	}
	return timeout
}

// timeoutFor returns the time that a question is given, or 0 for the daemon's default, and
// whether that lasts until the context's deadline.
func timeoutFor(ctx context.Context, timeout time.Duration, isForOne bool) (time.Duration, bool) {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return timeout, false
	}
	switch left := time.Until(deadline); {
	case timeout != 0 && timeout < left:
		return timeout, false
	case left < timeoutMin:
		return timeoutMin, true
	case timeout == 0 && left > timeoutMax:
		return timeoutMax, false
	case timeout == 0 && left > timeoutDefault && !isForOne:
		return left - left/100, false // so that Ask still has the time to name silent hosts
	default:
		return left, true
	}
}
