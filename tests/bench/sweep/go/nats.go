//go:build nats

package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// windows has the features of JetStream, with how many messages a publisher sends ahead of their replies.
var windows = map[string]int{"durable": 256, "group": 256, "queue": 256, "keyed": 256, "set": 1}

func send(address string, l *load) {
	c := must(nats.Connect(address))
	defer c.Close()
	open := make(chan struct{}, windows[l.feature])
	must(c.Subscribe("inbox", func(*nats.Msg) { <-open }))
	goroutines := 1
	if l.feature == "request" {
		goroutines = inFlight
	}
	l.forEach(goroutines, func(payload []byte, index int) error {
		subject := l.feature
		switch {
		case l.feature == "request":
			_, err := c.Request(subject, payload, 30*time.Second)
			return err
		case l.feature == "headers":
			return c.PublishMsg(&nats.Msg{Subject: subject, Data: payload, Header: nats.Header{"traceparent": {strconv.Itoa(index)}}})
		case l.feature == "set":
			subject += "." + strconv.Itoa(index)
		case cap(open) == 0:
			return c.Publish(subject, payload)
		}
		open <- struct{}{}
		return c.PublishRequest(subject, "inbox", payload)
	})
	for i := 0; i < cap(open); i++ {
		open <- struct{}{}
	}
	check(c.Flush())
}

func receive(address string, l *load) {
	c := must(nats.Connect(address))
	defer c.Close()
	subject := l.feature
	if windows[l.feature] > 0 {
		subject = "out." + subject
	}
	subscription := must(c.Subscribe(subject, func(message *nats.Msg) {
		if l.feature == "request" {
			check(message.Respond(message.Data))
		} else if message.Reply != "" && l.feature != "set" {
			check(message.Respond(nil))
		}
		l.note(message.Data)
	}))
	check(subscription.SetPendingLimits(-1, -1))
	check(c.Flush())
	fmt.Println("ready")
	<-l.all
	check(c.Flush())
}
