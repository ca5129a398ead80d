//go:build !nats

package main

import (
	"context"
	"fmt"
	"strconv"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

var ctx = context.Background()

func send(address string, l *load) {
	c := must(hearsay.Connect(ctx, &hearsay.Options{Socket: address, BufferJobs: true}))
	var options *hearsay.PublishOptions
	if l.feature == "addressed" || l.feature == "sealed" {
		options = &hearsay.PublishOptions{To: []string{l.key}, Sealed: l.feature == "sealed"}
	}
	goroutines := 1
	if l.feature == "request" {
		goroutines = inFlight
	}
	l.forEach(goroutines, func(payload []byte, index int) error {
		switch l.feature {
		case "request":
			_, err := c.AskOne(ctx, l.feature, payload, &hearsay.AskOptions{WaitForResponder: true})
			return err
		case "set":
			return c.Set(ctx, "set/"+strconv.Itoa(index), string(payload), nil)
		case "headers":
			options = &hearsay.PublishOptions{Headers: hearsay.Headers{"traceparent": strconv.Itoa(index)}}
		case "keyed":
			options = &hearsay.PublishOptions{JobKey: strconv.Itoa(index % inFlight)}
		}
		return c.Post(ctx, l.feature, payload, options)
	})
	check(c.Close())
}

func receive(address string, l *load) {
	c := must(hearsay.Connect(ctx, &hearsay.Options{Socket: address}))
	topics, worker := []string{l.feature}, &hearsay.WorkOptions{Concurrency: inFlight}
	do := func(_ context.Context, job *hearsay.Job) error {
		l.note(job.Payload)
		return nil
	}
	serve := func(service interface{ Drain(context.Context) error }) {
		fmt.Println("ready")
		<-l.all
		check(service.Drain(ctx))
	}
	switch l.feature {
	case "group":
		serve(must(c.Work(ctx, l.feature, topics, do, worker)))
	case "queue", "keyed":
		serve(must(c.WorkQueue(ctx, l.feature, nil, do, worker)))
	case "request":
		serve(must(c.Answer(ctx, topics, func(_ context.Context, question *hearsay.Question) ([]byte, error) {
			l.note(question.Payload)
			return question.Payload, nil
		}, nil)))
	case "set":
		watch := must(c.Watch(ctx, "set/*"))
		for fmt.Println("ready"); !l.note([]byte(must(watch.Next(ctx)).Value)); {
		}
	default:
		name := map[string]string{"durable": "durable"}[l.feature]
		messages := must(c.Subscribe(ctx, topics, &hearsay.SubscribeOptions{Name: name}))
		fmt.Println("ready")
		for isLast := false; !isLast; {
			message := must(messages.Next(ctx))
			isLast = l.note(message.Payload)
			message.Confirm()
		}
		check(messages.Close())
	}
	check(c.Close())
}
