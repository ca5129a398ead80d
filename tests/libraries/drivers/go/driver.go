// The commands of scenarios_test.py with the Go library.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

type driver struct {
	client       *hearsay.Client
	subscription *hearsay.Subscription
	last         *hearsay.Message
	worker       *hearsay.Worker
	jobs         chan *hearsay.Job
	results      chan error
	responder    *hearsay.Responder
	sent         map[string]*batch
}

// batch is the requests of one `send`.
type batch struct {
	results chan error
	abandon context.CancelFunc
}

func (d *driver) send(topic string, count int, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	b := &batch{make(chan error, count), cancel}
	d.sent[topic] = b
	for i := 0; i < count; i++ {
		go func() {
			_, err := d.client.AskOne(ctx, topic, nil, nil)
			b.results <- err
		}()
	}
}

func (b *batch) collect() string {
	var answered, retryable, failed int
	for i := 0; i < cap(b.results); i++ {
		switch err := <-b.results; {
		case err == nil:
			answered++
		case hearsay.Retryable(err):
			retryable++
		default:
			failed++
		}
	}
	return fmt.Sprint(answered, retryable, failed)
}

func (d *driver) respond(ctx context.Context, question *hearsay.Question) ([]byte, error) {
	switch verb, word, _ := strings.Cut(string(question.Payload), " "); verb {
	case "deadline":
		deadline, _ := ctx.Deadline()
		return []byte(fmt.Sprint(time.Until(deadline).Seconds())), nil
	case "ask":
		answer, err := d.client.AskOne(ctx, word, nil, nil)
		return answer.Payload, err
	case "wait":
		<-ctx.Done()
	default:
		time.Sleep(milliseconds(word))
	}
	return []byte("done"), nil
}

func milliseconds(word string) time.Duration {
	duration, _ := time.ParseDuration(word + "ms")
	return duration
}

func (d *driver) work(_ context.Context, job *hearsay.Job) error {
	d.jobs <- job
	return <-d.results
}

func describe(job *hearsay.Job) string {
	repeat, trace := 0, job.Headers["traceparent"]
	if job.Repeat {
		repeat = 1
	}
	if trace == "" {
		trace = "-"
	}
	return fmt.Sprintf("%s %d %d %s", job.Topic, job.Attempt, repeat, trace)
}

func (d *driver) obey(verb, topic, word, last string) (said string, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch verb {
	case "subscribe":
		d.subscription, err = d.client.Subscribe(ctx, []string{topic}, &hearsay.SubscribeOptions{Name: word})
	case "publish":
		size, _ := strconv.Atoi(word)
		_, err = d.client.Publish(ctx, topic, make([]byte, size), nil)
	case "confirm":
		d.last.Confirm()
		err = d.subscription.Flush(ctx)
	case "work", "hurry":
		options := &hearsay.WorkOptions{Attempts: 2, RetryDelay: 10 * time.Millisecond}
		if verb == "hurry" {
			options.Timeout = 100 * time.Millisecond
		}
		d.worker, err = d.client.Work(ctx, word, []string{topic}, d.work, options)
	case "job":
		return describe(<-d.jobs), nil
	case "done":
		d.results <- nil
	case "fail":
		d.results <- errors.New("as told")
	case "drain":
		err = d.worker.Drain(ctx)
	case "request":
		options := &hearsay.AskOptions{Headers: hearsay.Headers{"traceparent": word}}
		answer, err := d.client.AskOne(ctx, topic, nil, options)
		return fmt.Sprintf("%s %s", answer.Payload, answer.Headers["traceparent"]), err
	case "send":
		count, _ := strconv.Atoi(word)
		d.send(topic, count, milliseconds(last))
	case "collect":
		return d.sent[topic].collect(), nil
	case "abandon":
		d.sent[topic].abandon()
	case "answer":
		limit, _ := strconv.Atoi(word)
		d.responder, err = d.client.Answer(ctx, []string{topic}, d.respond, &hearsay.AnswerOptions{Concurrency: limit})
	case "leave":
		err = d.responder.Drain(ctx)
	default:
		if verb == "cancel" {
			time.AfterFunc(50*time.Millisecond, cancel)
		}
		if d.last, err = d.subscription.Next(ctx); err == nil {
			return fmt.Sprint(d.last.Topic, " ", len(d.last.Payload)), nil
		}
	}
	return "ok", err
}

func main() {
	client, err := hearsay.Connect(context.Background(), nil)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	d := driver{client: client, jobs: make(chan *hearsay.Job), results: make(chan error), sent: map[string]*batch{}}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := append(strings.Fields(lines.Text()), "", "", "")
		said, err := d.obey(words[0], words[1], words[2], words[3])
		var refusal *hearsay.Error
		switch {
		case errors.As(err, &refusal):
			said = "refused " + refusal.Code
		case errors.Is(err, context.Canceled):
			said = "cancelled"
		case err != nil:
			said = err.Error()
		}
		fmt.Println(said)
	}
}
