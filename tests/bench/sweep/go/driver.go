// The commands of ../../asking/sweep.py in Go. Usage: driver ADDRESS
package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
)

const inFlight = 64

type load struct {
	feature, key       string
	first, count, size int
	received, sum      atomic.Int64
	all                chan struct{} // is closed when all have been received
}

// forEach calls step with each payload and its index, in so many goroutines.
func (l *load) forEach(goroutines int, step func(payload []byte, index int) error) {
	var next atomic.Int64
	var running sync.WaitGroup
	running.Add(goroutines)
	for i := 0; i < goroutines; i++ {
		go func() {
			defer running.Done()
			var payload []byte
			for index := int(next.Add(1)) - 1; index < l.count; index = int(next.Add(1)) - 1 {
				if payload == nil {
					payload = bytes.Repeat([]byte("x"), l.size)
				}
				for at, rest := 7, l.first+index; at >= 0; at, rest = at-1, rest/10 {
					payload[at] = byte('0' + rest%10)
				}
				check(step(payload, index))
			}
		}()
	}
	running.Wait()
}

// note reports whether that was the last one.
func (l *load) note(payload []byte) bool {
	number := 0
	for _, digit := range payload[:8] {
		number = 10*number + int(digit-'0')
	}
	if len(payload) != l.size || number < l.first {
		return false
	}
	l.sum.Add(int64(number))
	isLast := l.received.Add(1) == int64(l.count)
	if isLast {
		close(l.all)
	}
	return isLast
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	for {
		role, l := "", &load{all: make(chan struct{})}
		if _, err := fmt.Scan(&role, &l.feature, &l.first, &l.count, &l.size, &l.key); err != nil {
			return
		}
		if role == "send" {
			send(os.Args[1], l)
		} else {
			receive(os.Args[1], l)
		}
		fmt.Println(l.sum.Load())
	}
}
