package hearsay

import (
	"context"
	"testing"
	"time"
)

func TestALazyContextEndsForTheFirstCause(t *testing.T) {
	type ending func(lazy *lazyContext, cancelParent func())
	expire := func(lazy *lazyContext, _ func()) { lazy.deadline = time.Now() }
	cancel := func(lazy *lazyContext, _ func()) { lazy.cancel() }
	disconnect := func(_ *lazyContext, cancelParent func()) { cancelParent() }
	watch := func(lazy *lazyContext, _ func()) { lazy.Done() }
	for i, c := range []struct {
		steps []ending
		want  error
	}{
		{[]ending{expire}, context.DeadlineExceeded},
		{[]ending{expire, cancel}, context.DeadlineExceeded},
		{[]ending{cancel, expire}, context.Canceled},
		{[]ending{watch, cancel}, context.Canceled},
		{[]ending{disconnect}, context.Canceled},
		{[]ending{watch, disconnect}, context.Canceled},
	} {
		parent, cancelParent := context.WithCancel(context.Background())
		defer cancelParent()
		lazy := &lazyContext{parent: parent, deadline: time.Now().Add(time.Hour)}
		if err := lazy.Err(); err != nil || lazy.made != nil {
			t.Fatal("Err has failed, or made a timer:", err)
		}
		for _, step := range c.steps {
			step(lazy, cancelParent)
		}
		first := lazy.Err()
		child, cancelChild := context.WithCancel(lazy)
		defer cancelChild()
		<-lazy.Done()
		if first != c.want || child.Err() != c.want {
			t.Error(i, first, child.Err())
		}
	}
}
