package hearsay

import (
	"context"
	"io"
	"time"
)

// Value is what one host says of a key. Several hosts may set the same key.
type Value struct {
	Key    string
	Value  string
	HostID string `json:"host"`
	Host
	Since   time.Time
	Deleted bool `json:"-"` // only from a Watch
	// Superseded means that a later Set has replaced it. A Watch sends no event when only this changes.
	Superseded bool
}

// SetOptions configures Set.
type SetOptions struct {
	// Lifetime ends the value by itself. By default it stays until Unset, also over restarts.
	Lifetime time.Duration
}

// Set publishes a value of this host. Key and value are text, of at most 900 bytes together.
func (c *Client) Set(ctx context.Context, key, value string, options *SetOptions) error {
	r := request{"key": key, "value": value}
	r.setSeconds("lifetime", orZero(options).Lifetime)
	return c.Call(ctx, "set", r, nil)
}

// Unset removes a value of this host.
func (c *Client) Unset(ctx context.Context, key string) error {
	return c.Call(ctx, "unset", request{"key": key}, nil)
}

// Get returns what any host has set last for a key. It reports false if nothing is set, or only
// what a later Set has superseded. It waits and fails as Values does.
func (c *Client) Get(ctx context.Context, key string) (string, bool, error) {
	values, err := c.Values(ctx, key)
	if len(values) == 0 || values[0].Superseded {
		return "", false, err
	}
	return values[0].Value, true, nil
}

// Values lists the values whose keys match a pattern: by key, and the newest first. It waits up to
// 5 seconds for this host to catch up with the others, and then fails with the code "not_synced".
func (c *Client) Values(ctx context.Context, pattern string) ([]Value, error) {
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); {
		var reply struct {
			Values   []Value
			Complete bool
		}
		if err := c.Call(ctx, "get", request{"keys": []string{pattern}}, &reply); err != nil {
			return nil, err
		}
		if reply.Complete {
			return reply.Values, nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, &Error{"not_synced", "not known yet, as this host has not caught up with the others"}
}

// Hold sets a value until the result is closed or the program ends, also over daemon restarts.
func (c *Client) Hold(ctx context.Context, key, value string) (io.Closer, error) {
	h := &held{stream{
		client:  c,
		request: func() request { return request{"op": "set", "key": key, "value": value, "while_connected": true} },
		handle:  func(*conn, *frame) error { return nil },
	}}
	if err := h.stream.start(ctx); err != nil {
		return nil, err
	}
	return h, nil
}

type held struct{ stream stream }

func (h *held) Close() error {
	h.stream.stop()
	return nil
}

// Watch delivers the current values and then each change, also those during a daemon restart.
// A deletion during a restart is delivered once the daemon has caught up with the other hosts.
type Watch struct {
	stream stream
	items  chan Value
	known  map[place]watchedValue
	// unconfirmed has those of known that the present connection has not sent.
	unconfirmed map[place]watchedValue
}

type place struct{ key, host string }

// watchedValue is a value as the daemon sends it.
type watchedValue struct {
	Value
	Text  *string `json:"value"` // nil if it was deleted
	Held  bool    `json:"while_connected"`
	Until *time.Time
}

type listing struct {
	Values   []watchedValue
	Complete bool
	Self     string // the daemon's host, whose values are always complete
}

// Watch follows the values whose keys match a pattern.
func (c *Client) Watch(ctx context.Context, pattern string) (*Watch, error) {
	w := &Watch{items: make(chan Value), known: map[place]watchedValue{}}
	w.stream = stream{client: c, handle: w.handle, request: func() request {
		return request{"op": "get", "keys": []string{pattern}, "watch": true, "sync": true}
	}}
	if err := w.stream.start(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// Next waits for a value or a change. Errors are as for Subscription.Next.
func (w *Watch) Next(ctx context.Context) (Value, error) { return take(ctx, &w.stream, w.items) }

// Close ends the watch.
func (w *Watch) Close() error {
	w.stream.stop()
	return nil
}

func (w *Watch) handle(_ *conn, f *frame) error {
	switch f.Event {
	case "", "listing":
		var list listing
		if err := f.decode(&list); err != nil {
			return err
		}
		if f.Event == "" {
			return w.catchUp(list)
		}
		if list.Complete {
			return w.deleteUnconfirmed(func(watchedValue) bool { return true })
		}
	case "isolated": // no complete listing is in sight
		var event struct{ At time.Time }
		if err := f.decode(&event); err != nil {
			return err
		}
		return w.deleteUnconfirmed(func(old watchedValue) bool {
			return old.Held || old.Until != nil && !old.Until.After(event.At)
		})
	case "lagged":
		return errResume
	case "value":
		var event watchedValue
		if err := f.decode(&event); err != nil {
			return err
		}
		return w.tell(event)
	}
	return nil
}

// catchUp tells how a listing differs from what the program knows. The newest value of a key
// comes last, as it would among events.
func (w *Watch) catchUp(list listing) error {
	values := list.Values
	w.unconfirmed = map[place]watchedValue{}
	for at, old := range w.known {
		w.unconfirmed[at] = old
	}
	for _, value := range values {
		delete(w.unconfirmed, place{value.Key, value.HostID})
	}
	isGone := func(old watchedValue) bool { return list.Complete || old.HostID == list.Self }
	if err := w.deleteUnconfirmed(isGone); err != nil {
		return err
	}
	for i := len(values) - 1; i >= 0; i-- {
		if err := w.tell(values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (w *Watch) deleteUnconfirmed(isGone func(watchedValue) bool) error {
	for _, old := range w.unconfirmed {
		if !isGone(old) {
			continue
		}
		if err := w.tell(watchedValue{Value: Value{Key: old.Key, HostID: old.HostID, Host: old.Host}}); err != nil {
			return err
		}
	}
	return nil
}

func (w *Watch) tell(sent watchedValue) error {
	value := sent.Value
	if value.Deleted = sent.Text == nil; !value.Deleted {
		value.Value = *sent.Text
	}
	at := place{value.Key, value.HostID}
	delete(w.unconfirmed, at)
	old, isKnown := w.known[at]
	if value.Deleted {
		delete(w.known, at)
	} else if isKnown && *old.Text == value.Value && old.Since.Equal(value.Since) {
		return nil
	} else {
		w.known[at] = sent
	}
	return offer(&w.stream, w.items, value)
}
