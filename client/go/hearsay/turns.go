package hearsay

import "context"

const (
	openMax  = 16384   // questions of one connection, in the daemon
	turnUnit = 2 << 10 // bytes; 32 MiB in all, half of what the daemon holds for all programs
)

// turns bounds the open questions of a client by number and size, so that a burst waits here
// instead of being refused. It is a weighted semaphore, first come first served.
type turns struct {
	first   chan struct{} // held by the caller that is next
	units   chan struct{}
	freeOne func()
}

func newTurns() turns {
	units := make(chan struct{}, openMax)
	return turns{first: make(chan struct{}, 1), units: units, freeOne: func() { <-units }}
}

// take waits until there is room for a payload of this size.
func (t turns) take(ctx context.Context, size int) (release func(), err error) {
	if size <= turnUnit && len(t.first) == 0 { // it overtakes nobody, and needs no more than one unit
		return t.freeOne, acquire(ctx, t.units)
	}
	if size > payloadMax { // the daemon will refuse it
		size = payloadMax
	}
	if err := acquire(ctx, t.first); err != nil {
		return nil, err
	}
	defer func() { <-t.first }()
	taken := 0
	release = func() {
		for i := 0; i < taken; i++ {
			<-t.units
		}
	}
	for taken == 0 || taken*turnUnit < size {
		if err := acquire(ctx, t.units); err != nil {
			release()
			return nil, err
		}
		taken++
	}
	return release, nil
}

// acquire takes a place of a semaphore. It tries without the context first, whose channel is made
// only when somebody asks for it.
func acquire(ctx context.Context, semaphore chan<- struct{}) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case semaphore <- struct{}{}:
		return nil
	default:
	}
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
