// What tests/libraries/scenarios_test.py does not cover. Needs a daemon: see hearsaytest.
package hearsay_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"reflect"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
	"hearsay.invalid/hearsay.git/client/go/hearsaytest"
)

func begin(t *testing.T, hosts int) (context.Context, []*hearsaytest.Host) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx, hearsaytest.StartNetwork(t, hosts, nil)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func code(err error) string {
	var refusal *hearsay.Error
	if errors.As(err, &refusal) {
		return refusal.Code
	}
	return fmt.Sprint(err)
}

func inParallel(count int, task func(int)) {
	var all sync.WaitGroup
	for i := 0; i < count; i++ {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			task(i)
		}(i)
	}
	all.Wait()
}

func shout(_ context.Context, question *hearsay.Question) ([]byte, error) {
	if len(question.Payload) == 0 {
		return nil, errors.New("say something")
	}
	return []byte(strings.ToUpper(string(question.Payload))), nil
}

func TestAskAndAnswer(t *testing.T) {
	ctx, hosts := begin(t, 2)
	asker := hosts[0].Client()
	responder := must(hosts[1].Client().Answer(ctx, []string{"shout"}, shout, nil))
	ask := func(text string, to ...string) string {
		var said []string
		answers := must(asker.Ask(ctx, "shout", []byte(text), &hearsay.AskOptions{To: to}))
		for _, answer := range answers.Answers {
			said = append(said, fmt.Sprintf("%s %s %s", answer.Label, answer.Status, answer.Payload))
		}
		sort.Strings(said)
		return fmt.Sprint(said, answers.Missing)
	}
	equal(t, ask("hi"), "[host1 nobody  host2 ok HI] []")
	equal(t, ask("", "!host1"), "[host2 error say something] [host2]")
	for _, word := range []string{"!env=production", "app=wbe"} {
		_, err := asker.Ask(ctx, "shout", nil, &hearsay.AskOptions{To: []string{word}})
		equal(t, code(err), "no_such_member")
	}

	inParallel(300, func(i int) { // more than the daemon has connections
		if got := ask(fmt.Sprint(i), "host2"); got != fmt.Sprintf("[host2 ok %d] []", i) {
			t.Error(got)
		}
	})

	hosts[1].Stop()
	hosts[1].Start()
	for ask("back", "host2") != "[host2 ok BACK] []" {
		time.Sleep(20 * time.Millisecond)
	}
	responder.Close()
	equal(t, responder.Wait(ctx), hearsay.ErrClosed)
}

func TestAskEndsWithItsContext(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	must(client.Answer(ctx, []string{"slow"}, func(ctx context.Context, _ *hearsay.Question) ([]byte, error) {
		cancel()
		<-ctx.Done()
		return nil, ctx.Err()
	}, nil))
	_, err := client.Ask(asking, "slow", nil, &hearsay.AskOptions{Timeout: time.Hour})
	equal(t, err, context.Canceled)
}

func hang(ctx context.Context, _ *hearsay.Question) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestADeadlineHasOneResultWhoeverNoticesItFirst(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	must(client.Answer(ctx, []string{"slow"}, hang, nil))
	inParallel(200, func(i int) {
		short, cancel := context.WithTimeout(ctx, time.Duration(1+2*i)*time.Millisecond)
		defer cancel()
		if _, err := client.AskOne(short, "slow", nil, nil); err != context.DeadlineExceeded && !hearsay.Retryable(err) {
			t.Error(i, err)
		}
	})
}

func TestTheSoonerOfDeadlineAndTimeoutTravels(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	must(client.Answer(ctx, []string{"q"}, func(ctx context.Context, _ *hearsay.Question) ([]byte, error) {
		deadline, _ := ctx.Deadline()
		return []byte(time.Until(deadline).String()), nil
	}, nil))
	for _, c := range []struct{ deadline, timeout, want time.Duration }{
		{0, 0, 10 * time.Second},
		{time.Minute, 0, 59400 * time.Millisecond}, // Ask keeps the time to name silent hosts
		{time.Minute, time.Hour, time.Minute},
		{time.Hour, time.Minute, time.Minute},
		{48 * time.Hour, 0, time.Hour},
	} {
		asking := context.Background()
		if c.deadline != 0 {
			var cancel context.CancelFunc
			asking, cancel = context.WithTimeout(asking, c.deadline)
			defer cancel()
		}
		began := time.Now()
		answers := must(client.Ask(asking, "q", nil, &hearsay.AskOptions{Timeout: c.timeout}))
		left := must(time.ParseDuration(string(answers.Answers[0].Payload)))
		if left > c.want || left < c.want-time.Since(began)-10*time.Millisecond {
			t.Error(c, left)
		}
	}
}

func TestHandlersThatNeverReturnLeaveTheDefaultPlacesFree(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, stuck := hosts[0].Client(), make(chan bool, 64)
	responder := must(client.Answer(ctx, []string{"q"}, func(_ context.Context, q *hearsay.Question) ([]byte, error) {
		if len(q.Payload) > 0 {
			stuck <- true
			<-ctx.Done()
		}
		return nil, nil
	}, nil))
	for len(stuck) < cap(stuck) {
		inParallel(cap(stuck)-len(stuck), func(int) {
			client.Ask(ctx, "q", []byte("hang"), &hearsay.AskOptions{Timeout: time.Second})
		})
	}
	must(client.AskOne(ctx, "q", nil, nil))
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	equal(t, responder.Drain(short), context.DeadlineExceeded)
}

func TestABurstOfLargeQuestionsWaitsForItsTurn(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	must(client.Answer(ctx, []string{"echo"}, func(_ context.Context, question *hearsay.Question) ([]byte, error) {
		return question.Payload, nil
	}, nil))
	payload := make([]byte, 1<<20)
	inParallel(80, func(int) {
		if answer, err := client.AskOne(ctx, "echo", payload, nil); len(answer.Payload) != len(payload) {
			t.Error(err)
		}
	})
}

func TestValuesOverARestart(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	equal(t, client.Set(ctx, "db/primary", "db3", nil), nil)
	watch := must(client.Watch(ctx, "db/*"))
	next := func() string {
		value := must(watch.Next(ctx))
		return fmt.Sprintf("%s=%s %s %v", value.Key, value.Value, value.Name, value.Deleted)
	}
	equal(t, next(), "db/primary=db3 host1 false")
	equal(t, client.Set(ctx, "db/primary", "db4", nil), nil)
	held := must(client.Hold(ctx, "up", "yes"))

	hosts[0].Stop() // the watch has not been read, so it reconnects only after the change
	hosts[0].Start()
	equal(t, client.Unset(ctx, "db/primary"), nil)
	equal(t, next(), "db/primary=db4 host1 false")
	equal(t, next(), "db/primary= host1 true")

	up := must(client.Watch(ctx, "up"))
	equal(t, must(up.Next(ctx)).Value, "yes")
	held.Close()
	equal(t, must(up.Next(ctx)).Deleted, true)
	equal(t, len(must(client.Values(ctx, "*"))), 0)
}

func TestConfirmationsOutlastTheWindowAndTheProgram(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, options := hosts[0].Client(), &hearsay.SubscribeOptions{Name: "jobs"}
	jobs := must(client.Subscribe(ctx, []string{"job"}, options))
	const count = 9000 // the daemon sends 8,192 without a confirmation
	must(client.Publish(ctx, "job", nil, nil))
	for i := 1; i < count; i++ {
		go client.Publish(ctx, "job", nil, nil)
	}
	skipped := must(jobs.Next(ctx))
	for i := 1; i < count; i++ {
		must(jobs.Next(ctx)).Confirm()
	}
	equal(t, jobs.Close(), nil)
	last := must(client.Publish(ctx, "job", nil, nil))
	jobs = must(client.Subscribe(ctx, []string{"job"}, options))
	equal(t, must(jobs.Next(ctx)).ID, skipped.ID)
	equal(t, must(jobs.Next(ctx)).ID, last)
}

func TestMessagesOfOneLineAreApartAndEndWithTheirSubscription(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	for i := 0; i < 100; i++ {
		equal(t, client.Post(ctx, "t", []byte{byte(i)}, &hearsay.PublishOptions{Headers: hearsay.Headers{"a": `"é"`, "b": "c"}}), nil)
	}
	equal(t, client.Flush(ctx), nil)
	messages := must(client.Subscribe(ctx, []string{"t"}, &hearsay.SubscribeOptions{Since: time.Minute}))
	var ids []string
	for i := 0; i < 50; i++ {
		message := must(messages.Next(ctx))
		equal(t, []any{message.Payload, message.Headers}, []any{[]byte{byte(i)}, hearsay.Headers{"a": `"é"`, "b": "c"}})
		message.Headers["b"], ids = "changed", append(ids, message.ID)
	}
	equal(t, messages.Close(), nil)
	_, err := messages.Next(ctx)
	equal(t, err, hearsay.ErrClosed)
	rest := must(client.Subscribe(ctx, []string{"t"}, &hearsay.SubscribeOptions{After: ids[49]}))
	equal(t, must(rest.Next(ctx)).Payload, []byte{50})
}

func TestOneReplyHasHeadersOrSaysWhyThereIsNone(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, options := hosts[0].Client(), &hearsay.AskOptions{Headers: hearsay.Headers{"X": "é"}, Retry: true}
	_, err := client.AskOne(ctx, "q", nil, nil)
	equal(t, hearsay.Retryable(err), true)
	must(client.Answer(ctx, []string{"q"}, func(_ context.Context, question *hearsay.Question) ([]byte, error) {
		question.ReplyHeaders[string(question.Payload)] = question.Headers["x"]
		return nil, nil
	}, nil))
	equal(t, must(client.AskOne(ctx, "q", []byte("Echo"), options)).Headers, hearsay.Headers{"echo": "é"})
	for _, name := range []string{"no name", strings.Repeat("n", 70_000)} {
		var failure *hearsay.AnswerError
		_, err = client.AskOne(ctx, "q", []byte(name), options)
		equal(t, errors.As(err, &failure) && failure.Status == "error" && !hearsay.Retryable(err), true)
	}
}

func TestDrainWaitsForTheHandlersAndRepeatsNothing(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, started, done := hosts[0].Client(), make(chan *hearsay.Job, 4), make(chan string, 4)
	handler := func(_ context.Context, job *hearsay.Job) error {
		started <- job
		time.Sleep(time.Second)
		done <- job.ID
		return nil
	}
	worker := must(client.Work(ctx, "workers", []string{"t"}, handler, &hearsay.WorkOptions{Concurrency: 3}))
	left := map[string]bool{}
	for i := 0; i < 4; i++ {
		left[must(client.Publish(ctx, "t", nil, nil))] = true
	}
	for i := 0; i < 3; i++ {
		delete(left, (<-started).ID)
	}
	equal(t, worker.Drain(ctx), nil)
	equal(t, []any{len(started), len(done), worker.Wait(ctx)}, []any{0, 3, hearsay.ErrClosed})
	must(client.Work(ctx, "workers", []string{"t"}, handler, nil))
	last := <-started
	equal(t, left[last.ID] && !last.Repeat, true)
}

func TestAReleasedJobHasNotFailedAndAClosedWorkerLosesItsJob(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, jobs, released := hosts[0].Client(), make(chan *hearsay.Job), false
	handler := func(ctx context.Context, job *hearsay.Job) error {
		if !released {
			released = true
			job.Release(10 * time.Millisecond)
			return nil
		}
		job.Extend()
		jobs <- job
		<-ctx.Done()
		return nil
	}
	worker := must(client.Work(ctx, "workers", []string{"t"}, handler, nil))
	id := must(client.Publish(ctx, "t", nil, nil))
	equal(t, (<-jobs).Attempt, 1)
	worker.Close()
	must(client.Work(ctx, "workers", []string{"t"}, handler, nil))
	again := <-jobs
	equal(t, []any{again.ID, again.Repeat}, []any{id, true})
}

func TestAWorkerCanBeClosedFromItsOnGap(t *testing.T) {
	ctx, hosts := begin(t, 1)
	workers, closed := make(chan *hearsay.Worker, 1), make(chan error, 1)
	options := &hearsay.WorkOptions{OnGap: func(hearsay.Gap) { closed <- (<-workers).Close() }}
	handler := func(context.Context, *hearsay.Job) error { return nil }
	workers <- must(hosts[0].Client().Work(ctx, "workers", []string{"t"}, handler, options))
	hosts[0].Kill() // the group cannot know what it has missed
	hosts[0].Start()
	select {
	case err := <-closed:
		equal(t, err, nil)
	case <-ctx.Done():
		t.Fatal("Close has not returned")
	}
}

func TestTheContextOfAGroupsJobLastsAsLongAsItsConnection(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, contexts := hosts[0].Client(), make(chan context.Context, 2)
	must(client.Work(ctx, "workers", []string{"t"}, func(ctx context.Context, _ *hearsay.Job) error {
		contexts <- ctx
		return nil
	}, nil))
	must(client.Publish(ctx, "t", nil, nil))
	must(client.Publish(ctx, "t", nil, nil))
	first := <-contexts
	<-contexts // so the first handler has ended
	equal(t, first.Err(), nil)
	hosts[0].Stop()
	<-first.Done()
}

func TestAFailedJobIsShownAndRetriedAndAFullQueueRefuses(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, topics := hosts[0].Client(), []string{"t"}
	equal(t, client.CreateQueue(ctx, "q", topics, &hearsay.QueueOptions{MaxJobs: 1}), nil)
	id := must(client.Publish(ctx, "t", []byte{0xff}, &hearsay.PublishOptions{Headers: hearsay.Headers{"a": "b"}}))
	worker := must(client.WorkQueue(ctx, "q", topics, func(context.Context, *hearsay.Job) error {
		return errors.New("\xff" + strings.Repeat("x", 1000))
	}, &hearsay.WorkOptions{Attempts: 1}))
	for queue := (hearsay.Queue{}); !queue.Full || queue.Counts.Failed == 0; time.Sleep(20 * time.Millisecond) {
		queue = must(client.Queues(ctx))[0]
	}
	equal(t, worker.Drain(ctx), nil)
	_, err := client.Publish(ctx, "t", nil, nil)
	equal(t, code(err), "queue_full")
	job := must(client.Job(ctx, "q", id))
	equal(t, []any{job.State, job.Host, job.Error[:3], job.Headers["a"], job.Payload},
		[]any{"failed", "host1", "?xx", "b", []byte{0xff}})
	_, err = client.RetryJobs(ctx, "q", []string{})
	equal(t, code(err), "bad_request") // and not all of them
	equal(t, must(client.RetryJobs(ctx, "q", nil)), 1)
	equal(t, must(client.PurgeQueue(ctx, "q", "failed")), 0)
}

func TestTheLimitsOfAQueueAreSetAndRemoved(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	limits := func() []any {
		queue := must(client.Queues(ctx))[0]
		return []any{queue.MaxRunning, queue.MaxRate}
	}
	equal(t, client.CreateQueue(ctx, "q", []string{"t"}, &hearsay.QueueOptions{MaxRunning: 4, MaxRate: 0.5}), nil)
	equal(t, limits(), []any{4, 0.5})
	equal(t, client.SetQueue(ctx, "q", hearsay.QueueSettings{MaxRunning: -1, MaxRate: 20}), nil)
	equal(t, limits(), []any{0, 20.0})
	holders := []string{"host1"}
	equal(t, code(client.CreateQueue(ctx, "q", nil, &hearsay.QueueOptions{Holders: holders})), "queue_exists")
	equal(t, client.SetQueue(ctx, "q", hearsay.QueueSettings{Holders: holders}), nil)
	equal(t, client.CreateQueue(ctx, "q", nil, &hearsay.QueueOptions{Holders: holders}), nil)
}

func TestAJobIsFoundByItsOwnID(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	equal(t, client.CreateQueue(ctx, "q", []string{"t/*"}, nil), nil)
	job := must(client.Enqueue(ctx, "q", "t/a", nil, &hearsay.PublishOptions{JobID: "one"}))
	equal(t, must(client.FindJob(ctx, "q", "one", "t/a")), job.ID)
	equal(t, must(client.FindJob(ctx, "q", "one", "")), job.ID)
	must(client.Enqueue(ctx, "q", "t/b", nil, &hearsay.PublishOptions{JobID: "one"}))
	_, err := client.FindJob(ctx, "q", "one", "")
	equal(t, code(err), "needs_topic")
}

func TestTheJobsOfAKeyRunInOrder(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client, key := hosts[0].Client(), &hearsay.PublishOptions{JobKey: "k"}
	equal(t, client.CreateQueue(ctx, "q", []string{"t"}, nil), nil)
	_, err := client.Publish(ctx, "t", nil, key)
	equal(t, code(err), "not_keyed")
	equal(t, client.SetQueue(ctx, "q", hearsay.QueueSettings{Keyed: true}), nil)
	equal(t, must(client.Queues(ctx))[0].Keyed, true)
	equal(t, client.Post(ctx, "t", []byte("1"), key), nil)
	must(client.Enqueue(ctx, "q", "t", []byte("2"), key))
	seen := make(chan string, 3)
	must(client.WorkQueue(ctx, "q", nil, func(_ context.Context, job *hearsay.Job) error {
		if seen <- job.JobKey + string(job.Payload); job.Attempt == 1 && job.Payload[0] == '1' {
			return errors.New("once")
		}
		return nil
	}, nil))
	equal(t, []string{<-seen, <-seen, <-seen}, []string{"k1", "k1", "k2"})
}

func TestSealedMessagesAndQuestions(t *testing.T) {
	ctx, hosts := begin(t, 2)
	client, other := hosts[0].Client(), hosts[1].Client()
	to := []string{must(other.Members(ctx))[0].ID}
	must(other.Answer(ctx, []string{"q"}, func(_ context.Context, question *hearsay.Question) ([]byte, error) {
		return []byte(fmt.Sprint(question.Sealed)), nil
	}, nil))
	messages := must(other.Subscribe(ctx, []string{"t"}, nil))
	must(client.Publish(ctx, "t", []byte("secret"), &hearsay.PublishOptions{To: to, Sealed: true}))
	message := must(messages.Next(ctx))
	equal(t, []any{message.Sealed, string(message.Payload)}, []any{true, "secret"})
	answers := must(client.Ask(ctx, "q", nil, &hearsay.AskOptions{To: to, Sealed: true}))
	equal(t, string(answers.Answers[0].Payload), "true")
}

func TestAPostedMessageIsACopyWithOptionsOfItsOwn(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	messages := must(client.Subscribe(ctx, []string{"t"}, nil))
	payload, options := []byte{0}, &hearsay.PublishOptions{Headers: hearsay.Headers{}}
	for ; payload[0] < 200; payload[0]++ {
		options.Headers["n"] = fmt.Sprint(`"{[:,é`, payload[0]/2, `\`)
		equal(t, client.Post(ctx, "t", payload, options), nil)
	}
	for i := byte(0); i < 200; i++ {
		message := must(messages.Next(ctx))
		equal(t, []any{message.Payload[0], message.Headers["n"]}, []any{i, fmt.Sprint(`"{[:,é`, i/2, `\`)})
	}
	equal(t, client.CreateQueue(ctx, "q", []string{"job"}, nil), nil)
	inParallel(40, func(i int) { _ = client.Post(ctx, "job", nil, &hearsay.PublishOptions{JobID: fmt.Sprint(i % 2)}) })
	equal(t, client.Flush(ctx), nil)
	jobs, _, _ := client.Jobs(ctx, "q", nil)
	equal(t, len(jobs), 2)
	equal(t, code(client.Post(ctx, "t", make([]byte, 2<<20), nil)), "payload_too_large")
	equal(t, client.Close(), nil)
	equal(t, client.Post(ctx, "t", nil, nil), hearsay.ErrClosed)
}

func TestAQueueLosesJobsAndPatternsOnlyByForce(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	equal(t, client.CreateQueue(ctx, "q", nil, nil), nil)
	must(client.Enqueue(ctx, "q", "", nil, nil))
	equal(t, code(client.SetQueue(ctx, "q", hearsay.QueueSettings{Topics: []string{"t"}})), "needs_force")
	equal(t, client.SetQueue(ctx, "q", hearsay.QueueSettings{Topics: []string{"t"}, Force: true}), nil)
	equal(t, code(client.DeleteQueue(ctx, "q")), "needs_force")
	equal(t, client.ForceDeleteQueue(ctx, "q"), nil)
}

type writerFunc func([]byte) (int, error)

func (write writerFunc) Write(line []byte) (int, error) { return write(line) }

func TestTheWriterOfTheLogCanUseTheClientWhoseFailureItGets(t *testing.T) {
	ctx, hosts := begin(t, 1)
	messages := must(hosts[0].Client().Subscribe(ctx, []string{"log"}, nil))
	var client *hearsay.Client
	logger := log.New(writerFunc(func(line []byte) (int, error) {
		_, err := client.Publish(ctx, "log", line, nil)
		return len(line), err
	}), "", 0)
	client = must(hearsay.Connect(ctx, &hearsay.Options{Socket: hosts[0].Socket, Logger: logger}))
	equal(t, code(client.Post(ctx, "", nil, nil)), "bad_topic")
	for i := 0; i < 20_000; i++ {
		equal(t, client.Post(ctx, "t", nil, nil), nil)
	}
	equal(t, strings.Contains(string(must(messages.Next(ctx)).Payload), "may not have been published"), true)
	equal(t, code(client.Close()), "bad_topic")
}

func TestBadInputSendsNothing(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	payload := []byte(`{"op":"set","key":"k","value":"v"}` + "\n")
	_, err := client.Publish(ctx, strings.Repeat("t", 70_000), payload, nil)
	equal(t, code(err), "line_too_long")
	_, err = client.Publish(ctx, "t", payload, &hearsay.PublishOptions{To: []string{}})
	equal(t, code(err), "bad_request")
	_, err = client.Publish(ctx, "t", payload, &hearsay.PublishOptions{Sealed: true})
	equal(t, code(err), "bad_request")
	after := must(client.Publish(ctx, "t", nil, nil))
	_, err = client.Subscribe(ctx, []string{"t"}, &hearsay.SubscribeOptions{Since: time.Second, After: after})
	equal(t, code(err), "bad_request")
	_, err = client.Work(ctx, "workers", []string{"t"}, nil, &hearsay.WorkOptions{RetryDelay: 1000 * time.Hour})
	equal(t, code(err), "bad_request")
	_, err = client.Answer(ctx, []string{"t"}, nil, &hearsay.AnswerOptions{Concurrency: 20_000})
	equal(t, code(err), "bad_request")
	equal(t, code(client.Set(ctx, "k", "\xff", nil)), "bad_request")
	equal(t, hearsay.Retryable(err), false)
	equal(t, len(must(client.Values(ctx, "*"))), 0)
	equal(t, must(client.Members(ctx))[0].Name, "host1")
}

func TestAnUnknownOperationComesWithTheAdviceToUpgrade(t *testing.T) {
	ctx, hosts := begin(t, 1)
	err := hosts[0].Client().Call(ctx, "teleport", nil, nil)
	equal(t, err, &hearsay.Error{Code: "unknown_op", Message: `"teleport" is not an operation; ` +
		"the local hearsayd is older than this program, so upgrade and restart it"})
}

func TestWithoutADaemon(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	hosts[0].Stop()
	_, err := hearsay.Connect(ctx, &hearsay.Options{Socket: hosts[0].Socket})
	equal(t, errors.Is(err, hearsay.ErrUnavailable) && hearsay.Retryable(err), true)

	published := make(chan error)
	go func() {
		_, err := client.Publish(ctx, "t", nil, nil)
		published <- err
	}()
	hosts[0].Start()
	equal(t, <-published, nil)
	client.Close()
	_, err = client.Members(ctx)
	equal(t, err, hearsay.ErrClosed)
}
