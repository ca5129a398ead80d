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
}

func (d *driver) obey(verb, topic, word string) (said string, err error) {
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
	d := driver{client: client}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := append(strings.Fields(lines.Text()), "", "")
		said, err := d.obey(words[0], words[1], words[2])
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
