package hearsay

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

const (
	// Each open question has a connection, and the daemon allows 256 to all programs together.
	asksMax   = 32
	answerMax = 1 << 20
)

// AskOptions configures Ask and AskOne.
type AskOptions struct {
	Headers Headers
	// To selects hosts, as in PublishOptions.
	To []string
	// Sealed encrypts the question and its answers end to end, as in PublishOptions.
	Sealed bool
	// Timeout is how long a host may be silent. The default is 10 seconds.
	Timeout time.Duration
	// Retry lets AskOne try another responder although the first may have started.
	Retry bool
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
}

// AnswerError is an answer to AskOne whose status is not "ok". The responder may have started.
type AnswerError struct{ Answer }

func (e *AnswerError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("hearsay: %s: %s: %s", e.Label, e.Status, e.Payload), ": ")
}

// Answers is the result of Ask.
type Answers struct {
	Answers []Answer `json:"-"` // in the order of their arrival
	Missing []string // labels of hosts that were silent, gone or had an error
	TooOld  []string `json:"too_old"` // labels of hosts whose daemon cannot be asked
}

// Ask puts a question to all hosts, or the selected ones, and returns when each has answered or
// timed out. With an error it returns the answers so far. Beyond 32 concurrent calls, Ask waits
// for its turn.
func (c *Client) Ask(ctx context.Context, topic string, payload []byte, options *AskOptions) (Answers, error) {
	return c.ask(ctx, request{"topic": topic}, payload, orZero(options))
}

// AskOne puts a question to one responder of many, chosen by load. If there is none, it fails at
// once with the code "no_responders". An answer that is not "ok" is an *AnswerError.
func (c *Client) AskOne(ctx context.Context, topic string, payload []byte, options *AskOptions) (Answer, error) {
	answers, err := c.ask(ctx, request{"topic": topic, "one": true}, payload, orZero(options))
	if len(answers.Answers) == 0 && err != nil {
		return Answer{}, err
	}
	if len(answers.Answers) == 0 || answers.Answers[0].Status == "nobody" {
		return Answer{}, &Error{"no_responders", "no program answers " + topic}
	}
	answer := answers.Answers[0]
	if answer.Status != "ok" {
		return Answer{}, &AnswerError{answer}
	}
	return answer, nil
}

func (c *Client) ask(ctx context.Context, r request, payload []byte, o AskOptions) (Answers, error) {
	r["op"], r["size"] = "ask", len(payload)
	r.setSeconds("timeout", o.Timeout)
	r.setHeaders(o.Headers)
	if o.Retry {
		r["retry"] = true
	}
	var answers Answers
	if err := r.setRecipients(o.To, o.Sealed); err != nil {
		return answers, err
	}
	if err := c.collect(ctx, r, payload, &answers); err != nil {
		return answers, c.explain(ctx, err)
	}
	return answers, nil
}

func (c *Client) collect(ctx context.Context, r request, payload []byte, answers *Answers) error {
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return ctx.Err()
	}
	on, err := c.dial(ctx, c.ctx, c.options.RestartWait)
	if err != nil {
		return err
	}
	defer on.close()
	go func() {
		select {
		case <-ctx.Done():
			on.close() // which cancels the question
		case <-on.ctx.Done():
		}
	}()
	for f, err := c.begin(on, r, payload); ; f, err = on.read() {
		if err != nil {
			return err
		}
		switch f.Event {
		case "":
			err = f.decode(answers)
		case "answer":
			answer := Answer{Payload: f.payload}
			err = f.decode(&answer)
			answers.Answers = append(answers.Answers, answer)
		case "asked":
			return f.decode(answers)
		}
		if err != nil {
			return err
		}
	}
}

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
// ends when the asker stops waiting or the connection ends.
type Handler func(context.Context, *Question) ([]byte, error)

// AnswerOptions configures Answer. It has no fields yet.
type AnswerOptions struct{}

// Responder answers questions until it is closed.
type Responder struct{ stream stream }

// Answer returns once the daemon has registered the patterns. It calls the handler in a new
// goroutine for each question, up to 64 at a time.
func (c *Client) Answer(ctx context.Context, topics []string, handler Handler, _ *AnswerOptions) (*Responder, error) {
	topics = append([]string{}, topics...)
	r := &Responder{stream{
		client:  c,
		request: func() request { return request{"op": "answer", "topics": topics} },
		handle: func(on *conn, f *frame) error {
			if f.Error != nil {
				c.logf("an answer was refused: %s", f.Error.Message)
				var id string
				if f.Error.Code != "no_such_question" && json.Unmarshal(f.ID, &id) == nil {
					go fail(on, id, f.Error) // or the asker would wait until its timeout
				}
			}
			if f.Event != "question" {
				return nil
			}
			var event struct {
				Question
				Timeout float64
			}
			if err := f.decode(&event); err != nil {
				return err
			}
			event.Payload, event.ReplyHeaders = f.payload, Headers{}
			go respond(on, handler, &event.Question, time.Duration(event.Timeout*float64(time.Second)))
			return nil
		},
	}}
	if err := r.stream.start(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

func respond(on *conn, handler Handler, question *Question, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(on.ctx, timeout)
	defer cancel()
	id := question.ID
	answer, err := handler(ctx, question)
	if err == nil && len(answer) > answerMax {
		err = fmt.Errorf("an answer has at most 1 MiB, not %d bytes", len(answer))
	}
	if err == nil {
		r := request{"op": "reply", "id": id, "question": id, "size": len(answer)}
		r.setHeaders(question.ReplyHeaders)
		err = on.send(on.ctx, r, answer)
	}
	if err != nil {
		fail(on, id, err)
	}
}

func fail(on *conn, question string, err error) {
	text := []byte(fmt.Sprintf("%.65536s", err))
	// This fails only when the connection has ended, and the daemon then accounts for the question.
	_ = on.send(on.ctx, request{"op": "reply", "question": question, "size": len(text), "failed": true}, text)
}

// Wait blocks until ctx ends or the responder does: with ErrClosed, or with a final refusal.
func (r *Responder) Wait(ctx context.Context) error {
	_, err := take[struct{}](ctx, &r.stream, nil)
	return err
}

// Close stops answering. The daemon gives open questions to another responder of this host, if any.
func (r *Responder) Close() error {
	r.stream.stop()
	return nil
}
