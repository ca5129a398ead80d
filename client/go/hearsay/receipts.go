package hearsay

import (
	"context"
	"fmt"
	"sync"
)

// receipts sends the confirmations of a durable subscription. After a reconnection the daemon
// repeats what it does not know to be confirmed, and receipts keeps that from the program.
// It holds what the daemon sends without a confirmation: 8,192 messages for each connection.
type receipts struct {
	client *Client
	name   string

	mutex      sync.Mutex
	given      map[string]*receipt
	connection int        // counts them
	unsent     []*receipt // confirmations that wait for the reply to earlier ones
	isSending  bool
	underWay   int              // confirmations without a reply, with the unsent ones
	idle       chan struct{}    // closed when underWay returns to 0
	unsaved    map[string]error // failed confirmations since the last flush
	gap        uint64           // the number of the last gap that the program has had; 0 after a flush
}

type receipt struct {
	id               string
	connection       int // that has brought the message last
	confirmed, saved bool
}

func newReceipts(client *Client, name string) *receipts {
	r := &receipts{client: client, name: name, idle: make(chan struct{})}
	r.given, r.unsaved = map[string]*receipt{}, map[string]error{}
	close(r.idle)
	return r
}

// forgetSaved is called before each connection, which will not repeat what is saved by now.
func (r *receipts) forgetSaved() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.connection++
	for id, known := range r.given {
		if known.saved {
			delete(r.given, id)
		}
	}
}

func (r *receipts) isNew(id string) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	known := r.given[id]
	if known == nil {
		r.given[id] = &receipt{id: id, connection: r.connection}
		return true
	}
	known.connection = r.connection
	if known.confirmed {
		r.send(known)
	}
	return false
}

func (r *receipts) confirm(id string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if known := r.given[id]; known != nil && !known.confirmed {
		known.confirmed = true
		r.send(known)
	}
}

// send needs the mutex.
func (r *receipts) send(known *receipt) {
	if r.underWay++; r.underWay == 1 {
		r.idle = make(chan struct{})
	}
	if r.unsent = append(r.unsent, known); !r.isSending {
		r.isSending = true
		go r.sendUnsent()
	}
}

// sendUnsent has one request open at a time. So a lone confirmation leaves at once, and a loop fills
// its requests.
func (r *receipts) sendUnsent() {
	for {
		r.mutex.Lock()
		some := r.unsent
		if r.unsent = nil; len(some) > idsMax {
			some, r.unsent = some[:idsMax], some[idsMax:]
		}
		r.isSending = len(some) > 0
		r.mutex.Unlock()
		if len(some) == 0 {
			return
		}
		r.save(some...)
	}
}

// save uses the control connection: on the subscription's own, the reply would wait behind messages
// that the program has not taken. It names every message, since "all up to this one" could mean
// others by the time that it arrives.
func (r *receipts) save(some ...*receipt) {
	keys := request{"name": r.name, "alone": true}
	ids := make([]string, len(some))
	for i, known := range some {
		ids[i] = known.id
	}
	keys.setMessages(ids)
	var reply struct{ Unknown []string }
	err := r.client.Call(context.Background(), "confirm", keys, &reply)
	if len(some) > 1 && codeOf(err) == "bad_request" { // a daemon of 0.6.0 takes no list
		reply.Unknown = ids
	}
	isUnknown := map[string]bool{}
	for _, id := range reply.Unknown {
		isUnknown[id] = true
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, known := range some {
		if isUnknown[known.id] {
			go r.save(known) // which gets a result of its own
		} else {
			r.noteResult(known, err)
		}
	}
}

// noteResult needs the mutex.
func (r *receipts) noteResult(known *receipt, err error) {
	known.saved = known.saved || err == nil
	if known.saved && known.connection == r.connection {
		delete(r.given, known.id)
	}
	if !known.saved {
		r.unsaved[known.id] = err
	} else {
		delete(r.unsaved, known.id)
	}
	if r.underWay--; r.underWay == 0 {
		close(r.idle)
	}
}

func (r *receipts) noteGap(number uint64) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.gap = number
}

func (r *receipts) flush(ctx context.Context) error {
	r.mutex.Lock()
	idle, gap := r.idle, r.gap
	r.gap = 0
	r.mutex.Unlock()
	if gap != 0 {
		// If this fails the gaps come again, which is no error.
		_ = r.client.Call(ctx, "confirm", request{"gap": gap, "name": r.name}, nil)
	}
	select {
	case <-idle:
	case <-ctx.Done():
		return ctx.Err()
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for id, err := range r.unsaved {
		r.unsaved = map[string]error{}
		return fmt.Errorf("the confirmation of %s is not saved: %w", id, err)
	}
	return nil
}
