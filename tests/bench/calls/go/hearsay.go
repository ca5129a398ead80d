//go:build !nats && !grpc

package main

import (
	"context"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

// poster is what the library of 0.4.0 lacks.
type poster interface {
	Post(context.Context, string, []byte, *hearsay.PublishOptions) error
	Flush(context.Context) error
}

func connect(address string) client {
	ctx := context.Background()
	c, err := hearsay.Connect(ctx, &hearsay.Options{Socket: address})
	check(err)
	posting, _ := any(c).(poster)
	echo := func(_ context.Context, question *hearsay.Question) ([]byte, error) { return question.Payload, nil }
	return client{
		answer: func() error {
			_, err := c.Answer(ctx, []string{"echo"}, echo, &hearsay.AnswerOptions{Concurrency: inFlight})
			return err
		},
		publish: func() error {
			_, err := c.Publish(ctx, "bench", payload, nil)
			return err
		},
		post:  func() error { return posting.Post(ctx, "bench", payload, nil) },
		flush: func() error { return posting.Flush(ctx) },
		ask: func() ([]byte, error) {
			answer, err := c.AskOne(ctx, "echo", payload, nil)
			return answer.Payload, err
		},
	}
}
