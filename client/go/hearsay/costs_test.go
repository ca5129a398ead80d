//go:build !race

// The race detector allocates, and drops a part of what is put into a pool.
package hearsay_test

import (
	"context"
	"runtime"
	"testing"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
	"hearsay.invalid/hearsay.git/client/go/hearsaytest"
)

// These tests count for the whole process, so they do not run in parallel.

func TestARequestAndItsAnswerAllocateLittle(t *testing.T) {
	ctx, client, payload := context.Background(), hearsaytest.Start(t, nil).Client(), make([]byte, 100)
	must(client.Answer(ctx, []string{"echo"}, func(ctx context.Context, question *hearsay.Question) ([]byte, error) {
		return question.Payload, ctx.Err()
	}, nil))
	count := testing.AllocsPerRun(200, func() { must(client.AskOne(ctx, "echo", payload, nil)) })
	if t.Log(count, "allocations"); count > 20 { // both sides together need 19 with Go 1.19
		t.Fail()
	}
}

func TestPostsReuseTheirBuffers(t *testing.T) {
	ctx, client, payload := context.Background(), hearsaytest.Start(t, nil).Client(), make([]byte, 100)
	const count = 50_000
	var before, after runtime.MemStats
	for _, stats := range []*runtime.MemStats{&before, &after} { // the first round makes the buffers
		for i := 0; i < count; i++ {
			if err := client.Post(ctx, "t", payload, nil); err != nil {
				t.Fatal(err)
			}
		}
		equal(t, client.Flush(ctx), nil)
		runtime.ReadMemStats(stats)
	}
	each := (after.TotalAlloc - before.TotalAlloc) / count
	if t.Log(each, "bytes for each"); each > 30 { // a buffer for each would be 100, and the ids in a reply 37
		t.Fail()
	}
}
