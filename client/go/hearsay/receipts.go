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
	connection int              // counts them
	underWay   int              // confirmations without a reply
	idle       chan struct{}    // closed when underWay returns to 0
	unsaved    map[string]error // failed confirmations since the last flush
}

type receipt struct {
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
		r.given[id] = &receipt{connection: r.connection}
		return true
	}
	known.connection = r.connection
	if known.confirmed {
		r.send(id, known)
	}
	return false
}

func (r *receipts) confirm(id string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if known := r.given[id]; known != nil && !known.confirmed {
		known.confirmed = true
		r.send(id, known)
	}
}

// send needs the mutex. It uses the control connection: on the subscription's own, the reply
// would wait behind messages that the program has not taken.
func (r *receipts) send(id string, known *receipt) {
	if r.underWay++; r.underWay == 1 {
		r.idle = make(chan struct{})
	}
	go func() {
		keys := request{"message": id, "name": r.name, "alone": true}
		err := r.client.Call(context.Background(), "confirm", keys, nil)
		r.mutex.Lock()
		defer r.mutex.Unlock()
		known.saved = known.saved || err == nil
		if known.saved && known.connection == r.connection {
			delete(r.given, id)
		}
		if !known.saved {
			r.unsaved[id] = err
		} else {
			delete(r.unsaved, id)
		}
		if r.underWay--; r.underWay == 0 {
			close(r.idle)
		}
	}()
}

func (r *receipts) flush(ctx context.Context) error {
	r.mutex.Lock()
	idle := r.idle
	r.mutex.Unlock()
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
