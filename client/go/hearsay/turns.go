package hearsay

import "context"

const (
	openMax  = 16384   // questions of one connection, in the daemon
	turnUnit = 2 << 10 // bytes; 32 MiB in all, half of what the daemon holds for all programs
)

// turns bounds the open questions of a client by number and size, so that a burst waits here
// instead of being refused. It is a weighted semaphore, first come first served.
type turns struct {
	first chan struct{} // held by the caller that is next
	units chan struct{}
}

func newTurns() turns {
	return turns{first: make(chan struct{}, 1), units: make(chan struct{}, openMax)}
}

// take waits until there is room for a payload of this size.
func (t turns) take(ctx context.Context, size int) (release func(), err error) {
	if size > payloadMax { // the daemon will refuse it
		size = payloadMax
	}
	select {
	case t.first <- struct{}{}:
		defer func() { <-t.first }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	taken := 0
	release = func() {
		for i := 0; i < taken; i++ {
			<-t.units
		}
	}
	for taken == 0 || taken*turnUnit < size {
		select {
		case t.units <- struct{}{}:
			taken++
		case <-ctx.Done():
			release()
			return nil, ctx.Err()
		}
	}
	return release, nil
}
