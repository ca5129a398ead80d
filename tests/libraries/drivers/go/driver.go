// The commands of scenarios_test.py with the Go library.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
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
	jobs         chan *running
	atHand       *running
	crowd        []*hearsay.Subscription
	watch        *hearsay.Watch
	responder    *hearsay.Responder
	sent         map[string]*batch
}

// running is a handler, which returns the result of the function that it is sent.
type running struct {
	job  *hearsay.Job
	ctx  context.Context
	then chan func(context.Context) error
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
	case "who":
		return []byte(question.User + " " + listed([]string{strings.Join(question.Roles, ",")})), nil
	case "fail":
		code, header, hasHeader := strings.Cut(word, " ")
		question.ReplyHeaders[map[bool]string{true: header, false: "why"}[hasHeader]] = "told"
		if code == "0" {
			return nil, errors.New("as told")
		}
		return nil, &hearsay.StatusError{StatusCode: hearsay.StatusCode(number(code)), Message: "as told"}
	case "nest":
		return []byte("done"), d.nest(ctx)
	case "ask", "relay":
		answer, err := d.client.AskOne(ctx, word, nil, nil)
		return answer.Payload, err
	case "wait":
		<-ctx.Done()
	default:
		time.Sleep(milliseconds(word))
	}
	return []byte("done"), nil
}

func (d *driver) nest(ctx context.Context) error {
	for _, topic := range []string{"gate", "backend"} {
		if _, err := d.client.AskOne(ctx, topic, nil, nil); err != nil {
			return err
		}
	}
	if _, err := d.client.Publish(ctx, "t/nested", nil, nil); err != nil {
		return err
	}
	_, err := d.client.Enqueue(ctx, "q", "", nil, nil)
	return err
}

func (d *driver) call(ctx context.Context, topic string, timeout time.Duration, waits bool) string {
	if timeout == 0 { // which as an option means the default
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 0)
		defer cancel()
	}
	answer, err := d.client.AskOne(ctx, topic, nil, &hearsay.AskOptions{Timeout: timeout, WaitForResponder: waits})
	if failed := new(*hearsay.AnswerError); errors.As(err, failed) {
		answer = (*failed).Answer
	}
	said := fmt.Sprint(hearsay.StatusCodeOf(err), " ", listed([]string{string(answer.Payload)}), " ",
		listed([]string{answer.Headers["why"]}))
	if _, isLeaked := answer.Headers["grpc-status"]; isLeaked {
		said += " leaked"
	}
	return said
}

func milliseconds(word string) time.Duration {
	duration, _ := time.ParseDuration(word + "ms")
	return duration
}

func (d *driver) work(ctx context.Context, job *hearsay.Job) error {
	r := &running{job, ctx, make(chan func(context.Context) error)}
	d.jobs <- r
	return (<-r.then)(ctx)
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

func number(word string) int {
	value, _ := strconv.Atoi(word)
	return value
}

func listed(words []string) string {
	if line := strings.Join(words, " "); line != "" {
		return line
	}
	return "-"
}

func (d *driver) manage(ctx context.Context, verb, queue, pattern string) (string, error) {
	counted := func(count int, err error) (string, error) { return fmt.Sprint(count), err }
	var words []string
	switch verb {
	case "create":
		return "ok", d.client.CreateQueue(ctx, queue, []string{pattern}, nil)
	case "delete":
		return "ok", d.client.DeleteQueue(ctx, queue)
	case "retry":
		return counted(d.client.RetryJobs(ctx, queue, nil))
	case "now":
		return counted(d.client.RetryJobsNow(ctx, queue, nil))
	case "stop":
		return counted(d.client.StopJobs(ctx, queue, []string{pattern}))
	case "pause":
		return "ok", d.client.PauseQueue(ctx, queue)
	case "resume":
		return "ok", d.client.ResumeQueue(ctx, queue)
	case "purge":
		return counted(d.client.PurgeQueue(ctx, queue, ""))
	case "queues":
		queues, err := d.client.Queues(ctx)
		for _, each := range queues {
			words = append(words, each.Name)
		}
		return listed(words), err
	}
	jobs, _, err := d.client.Jobs(ctx, queue, nil)
	for _, job := range jobs {
		if verb == "revoke" {
			return counted(d.client.CancelJobs(ctx, queue, []string{job.ID}))
		}
		words = append(words, job.Topic)
	}
	return listed(words), err
}

func (d *driver) obey(words []string) (said string, err error) {
	verb, topic, word, last := words[0], words[1], words[2], words[3]
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch verb {
	case "subscribe":
		d.subscription, err = d.client.Subscribe(ctx, []string{topic}, &hearsay.SubscribeOptions{Name: word})
	case "publish":
		_, err = d.client.Publish(ctx, topic, make([]byte, number(word)), nil)
	case "pour":
		for i := 0; i < number(word) && err == nil; i++ {
			payload := fmt.Sprintf("%-*d", number(last), i)
			err = d.client.Post(ctx, strings.Replace(topic, "#", fmt.Sprint(i%3), 1), []byte(payload), nil)
			if earlier := new(*hearsay.PostError); errors.As(err, earlier) { // "flush" reports it
				err = nil
			}
		}
	case "flush":
		err = d.client.Flush(ctx)
	case "close":
		err = d.client.Close()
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
		d.atHand = <-d.jobs
		return describe(d.atHand.job), nil
	case "done":
		d.atHand.then <- func(context.Context) error { return nil }
	case "fail":
		d.atHand.then <- func(context.Context) error { return errors.New("as told") }
	case "overdue":
		d.atHand.then <- func(job context.Context) error {
			<-job.Done()
			cancel()
			return job.Err()
		}
		<-ctx.Done()
	case "last":
		drained := make(chan error)
		d.atHand.then <- func(context.Context) error {
			go func() { drained <- d.worker.Drain(ctx) }()
			return nil
		}
		err = <-drained
	case "queue":
		d.worker, err = d.client.WorkQueue(ctx, word, []string{topic}, d.work, nil)
	case "extend":
		work := d.client.Work
		if topic == "queue" {
			work = d.client.WorkQueue
		}
		options := &hearsay.WorkOptions{Timeout: 3 * time.Second, RunMax: milliseconds(last)}
		d.worker, err = work(ctx, word, []string{"t/*"}, d.work, options)
	case "join":
		options := &hearsay.WorkOptions{Grace: milliseconds(word)}
		if word != "" {
			options.CutOffWait = hearsay.Forever
		}
		d.worker, err = d.client.WorkQueue(ctx, topic, nil, d.work, options)
	case "doom":
		d.atHand.then <- func(context.Context) error { return fmt.Errorf("%w: as told", hearsay.ErrPermanentFailure) }
	case "state":
		return map[bool]string{true: "running", false: "cancelled"}[d.atHand.ctx.Err() == nil], nil
	case "wind":
		go d.worker.Drain(context.Background())
	case "put":
		job, err := d.client.Enqueue(ctx, topic, word, nil, &hearsay.PublishOptions{JobID: word})
		return map[bool]string{true: "duplicate", false: "ok"}[job.Duplicate], err
	case "retryable":
		_, err = d.client.Publish(ctx, topic, nil, nil)
		return map[bool]string{true: "1", false: "0"}[hearsay.Retryable(err)], nil
	case "set":
		err = d.client.SetQueue(ctx, topic, hearsay.QueueSettings{Topics: []string{word}, Attempts: number(last)})
	case "limit":
		err = d.worker.SetConcurrency(number(topic))
	case "enqueue":
		options := &hearsay.PublishOptions{Delay: milliseconds(word), JobID: strings.Trim(last, "-"), Copies: number(words[4])}
		_, err = d.client.Publish(ctx, topic, nil, options)
	case "create", "delete", "retry", "purge", "revoke", "jobs", "queues", "now", "stop", "pause", "resume":
		return d.manage(ctx, verb, topic, word)
	case "crowd":
		d.crowd = make([]*hearsay.Subscription, number(topic))
		for i := 0; i < len(d.crowd) && err == nil; i++ {
			d.crowd[i], err = d.client.Subscribe(ctx, []string{fmt.Sprint("u/", i)}, nil)
		}
	case "hear":
		if d.last, err = d.crowd[number(topic)].Next(ctx); err == nil {
			return d.last.Topic, nil
		}
	case "hold":
		_, err = d.client.Hold(ctx, topic, word)
	case "watch":
		d.watch, err = d.client.Watch(ctx, topic)
	case "get":
		value, isSet, err := d.client.Get(ctx, topic)
		if !isSet {
			value = "-"
		}
		return value, err
	case "change":
		value, err := d.watch.Next(ctx)
		return listed([]string{value.Value}), err
	case "spawn":
		child := exec.Command("sleep", "60")
		if err = child.Start(); err == nil {
			return fmt.Sprint(child.Process.Pid), nil
		}
	case "drain":
		err = d.worker.Drain(ctx)
	case "request":
		options := &hearsay.AskOptions{Headers: hearsay.Headers{"traceparent": word}}
		answer, err := d.client.AskOne(ctx, topic, nil, options)
		return fmt.Sprintf("%s %s", answer.Payload, answer.Headers["traceparent"]), err
	case "call":
		return d.call(ctx, topic, milliseconds(word), last != ""), nil
	case "insist":
		options := &hearsay.AskOptions{Timeout: time.Minute, WaitForResponder: true}
		for answer := (hearsay.Answer{}); err == nil && string(answer.Payload) != "stop"; {
			answer, err = d.client.AskOne(ctx, topic, nil, options)
		}
	case "send":
		d.send(topic, number(word), milliseconds(last))
	case "collect":
		return d.sent[topic].collect(), nil
	case "abandon":
		d.sent[topic].abandon()
	case "answer":
		d.responder, err = d.client.Answer(ctx, []string{topic}, d.respond, &hearsay.AnswerOptions{Concurrency: number(word)})
	case "leave":
		err = d.responder.Drain(ctx)
	default:
		if verb == "cancel" {
			time.AfterFunc(50*time.Millisecond, cancel)
		}
		var message *hearsay.Message
		if message, err = d.subscription.Next(ctx); err == nil {
			d.last = message
			return fmt.Sprint(d.last.Topic, " ", len(d.last.Payload)), nil
		}
	}
	return "ok", err
}

func main() {
	client, err := hearsay.Connect(context.Background(), &hearsay.Options{BufferJobs: true})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	d := driver{client: client, jobs: make(chan *running), sent: map[string]*batch{}}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		said, err := d.obey(append(strings.Fields(lines.Text()), "", "", "", ""))
		var refusal *hearsay.Error
		var posted *hearsay.PostError
		switch {
		case errors.As(err, &posted) && errors.As(posted.Err, &refusal):
			said = fmt.Sprint("failed ", posted.Count, " ", refusal.Code)
		case errors.As(err, &posted):
			said = fmt.Sprint("failed ", posted.Count, " disconnected")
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
