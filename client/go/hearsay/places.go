package hearsay

import (
	"context"
	"sync"
)

// places is a semaphore whose size can change. The zero value has none.
type places struct {
	mutex       sync.Mutex
	size, taken int
	changed     chan struct{} // nil unless somebody waits
}

// take returns nil if it has taken a place, and else a channel that is closed when one may be free.
func (p *places) take() <-chan struct{} {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.taken >= p.size {
		return p.nextChange()
	}
	p.taken++
	return nil
}

func (p *places) free()           { p.change(func() { p.taken-- }) }
func (p *places) resize(size int) { p.change(func() { p.size = size }) }

// wake makes those who wait for a place look again.
func (p *places) wake() { p.change(func() {}) }

func (p *places) grow(size int) {
	p.change(func() {
		if size > p.size {
			p.size = size
		}
	})
}

func (p *places) awaitIdle(ctx context.Context) error {
	for {
		p.mutex.Lock()
		taken, changed := p.taken, p.nextChange()
		p.mutex.Unlock()
		if taken == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nextChange needs the mutex.
func (p *places) nextChange() <-chan struct{} {
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

func (p *places) change(apply func()) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	apply()
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}
