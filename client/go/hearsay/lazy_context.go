package hearsay

import (
	"context"
	"sync"
	"time"
)

// lazyContext behaves like the result of context.WithDeadline, for a parent without a deadline. It
// makes that context only when somebody asks for its channel or values. Many handlers never do,
// and its timer costs more than the rest of a question.
type lazyContext struct {
	parent   context.Context
	deadline time.Time

	mutex       sync.Mutex
	made        context.Context
	cancelMade  context.CancelFunc
	isCancelled bool // before the deadline
}

func (c *lazyContext) Deadline() (time.Time, bool) { return c.deadline, true }
func (c *lazyContext) Done() <-chan struct{}       { return c.get().Done() }
func (c *lazyContext) Value(key any) any           { return c.get().Value(key) }

// String keeps fmt from reading the fields without the mutex.
func (c *lazyContext) String() string { return "hearsay.WithDeadline(" + c.deadline.String() + ")" }

func (c *lazyContext) Err() error {
	c.mutex.Lock()
	isUntouched := c.made == nil && !c.isCancelled
	c.mutex.Unlock()
	if isUntouched && c.parent.Err() == nil && time.Until(c.deadline) > 0 {
		return nil
	}
	return c.get().Err()
}

func (c *lazyContext) get() context.Context {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.made == nil && c.isCancelled {
		c.made, c.cancelMade = context.WithCancel(c.parent)
		c.cancelMade()
	} else if c.made == nil {
		c.made, c.cancelMade = context.WithDeadline(c.parent, c.deadline)
	}
	return c.made
}

func (c *lazyContext) cancel() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.made != nil {
		c.cancelMade()
	} else if time.Until(c.deadline) > 0 {
		c.isCancelled = true
	}
}
