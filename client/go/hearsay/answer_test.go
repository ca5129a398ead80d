package hearsay

import (
	"context"
	"net"
	"testing"
	"time"
)

func TestOneTimerFailsEachOverdueQuestionInTurn(t *testing.T) {
	near, far := net.Pipe()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	open, daemon := &openQuestions{on: newConn(ctx, near, 16), byID: map[string]*openQuestion{}}, newConn(ctx, far, 16)
	defer open.stopWatching()
	open.mutex.Lock()
	for i, left := range []time.Duration{time.Hour, 0, 50 * time.Millisecond} {
		q := &openQuestion{}
		q.ctx.deadline, open.byID["abc"[i:i+1]] = time.Now().Add(left), q
		open.watch(q)
	}
	open.mutex.Unlock()
	for failed := map[string]bool{}; !failed["b"] || !failed["c"]; {
		f, err := daemon.read()
		if err != nil || f.Question == "a" || failed[f.Question] {
			t.Fatal(failed, f, err)
		}
		failed[f.Question] = true
	}
}
