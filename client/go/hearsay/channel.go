package hearsay

import (
	"context"
	"io"
	"net"
	"sync"
	"time"
)

const (
	// So many streams of a client get a socket each, which is fastest, and the rest share one. With
	// its lanes a client then has at most 8 connections, which the daemon grants to every user.
	socketsMax = 4
	// Bytes that the daemon sends on a channel ahead of its reader; a guess.
	channelWindow = 64 << 10
	// Closing waits so long for the daemon, so that a durable name is free afterwards.
	channelCloseWait = time.Second
)

// connectStream returns a connection that lasts until ctx ends: a socket, or a channel.
func (c *Client) connectStream(ctx context.Context) (*conn, error) {
	select {
	case c.sockets <- struct{}{}:
		own, err := c.dial(ctx, ctx, c.options.RestartWait)
		go func() {
			if err == nil {
				<-own.ctx.Done()
			}
			<-c.sockets
		}()
		return own, err
	default:
	}
	return c.openChannel(ctx)
}

func (c *Client) openChannel(ctx context.Context) (*conn, error) {
	m, err := c.muxOf(ctx, c.listening)
	if err != nil {
		return nil, err
	}
	ch := &channel{mux: m}
	ch.changed.L = &ch.mutex
	m.mutex.Lock()
	m.lastID++
	ch.number, m.channels[m.lastID] = m.lastID, ch
	m.mutex.Unlock()
	reply, err := m.call(ctx, request{"op": "channel.open", "channel": ch.number, "window": channelWindow}, nil)
	if err == nil {
		err = c.check(reply)
	}
	if err != nil {
		ch.Close()
		return nil, err
	}
	shared := newConn(ctx, ch, 1<<10) // thousands of these, and reading costs no system call
	shared.channel = ch.number
	return shared, nil
}

// channel is a connection within that of a mux (docs/reference/API.md, Channels), and stands in for a socket.
// It holds at most its window and one message, since it credits only what has been read.
type channel struct {
	mux      *mux
	number   int
	consumed int // bytes not credited yet; belongs to the reader

	mutex    sync.Mutex
	changed  sync.Cond
	unread   net.Buffers
	hasEnded bool
}

// deliver never waits for the reader. Nil ends the input.
func (ch *channel) deliver(data []byte) {
	ch.mutex.Lock()
	defer ch.mutex.Unlock()
	if data == nil {
		ch.hasEnded = true
	} else {
		ch.unread = append(ch.unread, data)
	}
	ch.changed.Signal()
}

func (ch *channel) Read(into []byte) (int, error) {
	ch.mutex.Lock()
	for len(ch.unread) == 0 && !ch.hasEnded {
		ch.changed.Wait()
	}
	size, _ := ch.unread.Read(into) // its EOF only means that nothing is left for now
	ch.mutex.Unlock()
	if size == 0 {
		return 0, io.EOF
	}
	if ch.consumed += size; ch.consumed >= channelWindow/2 {
		// This fails only when the connection has ended, which ends the input too.
		_ = ch.mux.send(ch.mux.ctx, request{"op": "channel.credit", "id": 0, "channel": ch.number, "bytes": ch.consumed}, nil)
		ch.consumed = 0
	}
	return size, nil
}

// Write takes one whole request.
func (ch *channel) Write(data []byte) (int, error) {
	return len(data), ch.mux.sendBytes(ch.mux.ctx, data, nil, false)
}

func (ch *channel) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), channelCloseWait)
	defer cancel()
	go func() {
		defer cancel()
		// This fails only when the connection has ended, which closes the channel too.
		_, _ = ch.mux.call(ch.mux.ctx, request{"op": "channel.close", "channel": ch.number}, nil)
	}()
	<-ctx.Done()
	ch.mux.mutex.Lock()
	delete(ch.mux.channels, ch.number)
	ch.mux.mutex.Unlock()
	ch.deliver(nil)
	return nil
}
