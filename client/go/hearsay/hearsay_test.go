// What tests/libraries/scenarios_test.py does not cover. Needs a daemon: see hearsaytest.
package hearsay_test

import (
	"context"
	"errors"
	"fmt"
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

	var all sync.WaitGroup // more than the daemon has connections
	for i := 0; i < 300; i++ {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			if got := ask(fmt.Sprint(i), "host2"); got != fmt.Sprintf("[host2 ok %d] []", i) {
				t.Error(got)
			}
		}(i)
	}
	all.Wait()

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

func TestBadInputSendsNothing(t *testing.T) {
	ctx, hosts := begin(t, 1)
	client := hosts[0].Client()
	payload := []byte(`{"op":"set","key":"k","value":"v"}` + "\n")
	_, err := client.Publish(ctx, strings.Repeat("t", 70_000), payload, nil)
	equal(t, code(err), "line_too_long")
	_, err = client.Publish(ctx, "t", payload, &hearsay.PublishOptions{To: []string{}})
	equal(t, code(err), "bad_request")
	equal(t, code(client.Set(ctx, "k", "\xff", nil)), "bad_request")
	equal(t, hearsay.Retryable(err), false)
	equal(t, len(must(client.Values(ctx, "*"))), 0)
	equal(t, must(client.Members(ctx))[0].Name, "host1")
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
