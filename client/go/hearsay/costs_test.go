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
	if t.Log(count, "allocations"); count > 20 { // both sides together need 20 with Go 1.19
		t.Fail()
	}
}

func TestPostsReuseTheirBuffers(t *testing.T) {
	ctx, client, payload := context.Background(), hearsaytest.Start(t, nil).Client(), make([]byte, 100)
	const count = 50_000
	least := ^uint64(0)
	for round := 0; round < 4; round++ { // a round that gets further ahead of the daemon makes more buffers
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := 0; i < count; i++ {
			if err := client.Post(ctx, "t", payload, nil); err != nil {
				t.Fatal(err)
			}
		}
		equal(t, client.Flush(ctx), nil)
		if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc < least {
			least = after.TotalAlloc - before.TotalAlloc
		}
	}
	if t.Log(least/count, "bytes for each"); least/count > 30 { // its own buffer has 100, and its id in a reply 37
		t.Fail()
	}
}
