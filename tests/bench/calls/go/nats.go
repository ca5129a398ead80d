//go:build nats

package main

import (
	"time"

	"github.com/nats-io/nats.go"
)

func connect(address string) client {
	c, err := nats.Connect(address)
	check(err)
	return client{
		answer: func() error {
			_, err := c.QueueSubscribe("echo", "echo", func(message *nats.Msg) { check(message.Respond(message.Data)) })
			return err
		},
		publish: func() error {
			check(c.Publish("bench", payload))
			return c.Flush()
		},
		post:  func() error { return c.Publish("bench", payload) },
		flush: c.Flush,
		ask: func() ([]byte, error) {
			answer, err := c.Request("echo", payload, 10*time.Second)
			if err != nil {
				return nil, err
			}
			return answer.Data, nil
		},
	}
}
