package hearsay

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"testing"
	"time"
)

// postsTo returns a client whose publishing connection leads to a mock, and each of its requests.
func postsTo(t *testing.T) (*Client, net.Conn, <-chan mockRequest) {
	near, far := net.Pipe()
	c := &Client{options: Options{Logger: log.New(io.Discard, "", 0), BufferJobs: true}, publishing: newLane()}
	c.ctx, c.close = context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(c.close)
	c.publishing.current.Store(newMux(newConn(c.ctx, near, 1<<10)))
	requests := make(chan mockRequest, 100)
	go func() {
		defer close(requests)
		for reader := bufio.NewReader(far); ; {
			var r mockRequest
			if line, err := reader.ReadBytes('\n'); err != nil || json.Unmarshal(line, &r) != nil {
				return
			}
			requests <- r
		}
	}()
	return c, far, requests
}

// mockRequest has only empty payloads.
type mockRequest struct {
	ID    int
	Sizes []int
	Brief bool
}

func (r mockRequest) answer(to io.Writer, members string) {
	fmt.Fprintf(to, `{"id":%d,%s}`+"\n", r.ID, members)
}

// postTogether keeps the messages back until the last has been posted, unless others are under way.
func postTogether(t *testing.T, c *Client, count int) {
	wasSending := false
	c.outbox.change(func() { wasSending, c.outbox.isSending = c.outbox.isSending, true })
	for i := 0; i < count; i++ {
		if err := c.Post(c.ctx, "t", nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	if !wasSending {
		go c.sendPosted()
	}
}

func TestPostsAskForBriefReplies(t *testing.T) {
	c, daemon, requests := postsTo(t)
	postTogether(t, c, batchMax+2)
	for _, count := range []int{batchMax, 2} {
		r := <-requests
		if len(r.Sizes) != count || !r.Brief {
			t.Fatal(len(r.Sizes), r.Brief)
		}
		r.answer(daemon, `"ok":true`)
	}
	if err := c.Flush(c.ctx); err != nil || c.outbox.sentCount != 0 {
		t.Fatal(err, c.outbox.sentCount)
	}
}

func TestTheNextPostReportsAFailureAndSoDoesFlush(t *testing.T) {
	c, daemon, requests := postsTo(t)
	postTogether(t, c, 3)
	(<-requests).answer(daemon, `"ok":false,"refused":2,"error":{"code":"queue_full","message":"full"}`)
	if err := c.outbox.awaitPosted(c.ctx); err != nil {
		t.Fatal(err)
	}
	var failure *PostError
	if err := c.Post(c.ctx, "t", nil, nil); !errors.As(err, &failure) || failure.Count != 2 {
		t.Fatal(err)
	}
	(<-requests).answer(daemon, `"ok":true`)
	postTogether(t, c, 1)
	(<-requests).answer(daemon, `"ok":true`)
	if err := c.Flush(c.ctx); !errors.As(err, &failure) || failure.Count != 2 {
		t.Fatal(err)
	}
}

func TestPostWaitsUnlessItKnowsThatNoQueueHasTheTopic(t *testing.T) {
	c, daemon, requests := postsTo(t)
	c.options.BufferJobs = false
	ended, cancel := context.WithCancel(c.ctx)
	cancel()
	for step, want := range []struct {
		waits  bool
		answer string
	}{{true, `"ok":true`}, {false, `"ok":true,"copies":2`}, {true, `"ok":true,"copies":2`}, {true, `"ok":true`}} {
		if err := c.Post(ended, "t", nil, nil); errors.Is(err, context.Canceled) != want.waits {
			t.Fatal(step, err)
		}
		(<-requests).answer(daemon, want.answer)
		if err := c.Flush(c.ctx); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFullBatchesLeaveBeforeTheLastAnswer(t *testing.T) {
	c, daemon, requests := postsTo(t)
	postTogether(t, c, batchMax+2)
	first, _ := <-requests, <-requests
	postTogether(t, c, batchMax+3)
	first.answer(daemon, `"ok":true`)
	if third := <-requests; len(third.Sizes) != batchMax {
		t.Fatal("no further request has come")
	}
}

func TestFewPostsAreUnderWayWhileTheDaemonIsSilent(t *testing.T) {
	for _, o := range []*outbox{{sentCount: postedMax/2 + 1}, {sentBytes: postedBytesMax/2 + 1}} {
		if o.waiting = make([]*batch, 2); o.takeEarly() != nil {
			t.Error("more are sent behind", o.sentCount, "messages of", o.sentBytes, "bytes")
		}
	}
}
