// The commands of ../../asking/calls.py in Go. Usage: driver ADDRESS [FILE_FOR_A_CPU_PROFILE]
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime/pprof"
	"sort"
	"sync"
	"time"
)

const (
	inFlight = 256
	pause    = 25 * time.Millisecond // between two bursts of five
)

var payload = make([]byte, 100)

// client is what connect makes of a library.
type client struct {
	answer, publish, post, flush func() error
	ask                          func() ([]byte, error)
}

func times(count int, step func() error) func() error {
	return func() (err error) {
		for i := 0; i < count && err == nil; i++ {
			err = step()
		}
		return err
	}
}

func (c client) checkedAsk() error {
	answer, err := c.ask()
	if err == nil && !bytes.Equal(answer, payload) {
		return errors.New("a wrong answer")
	}
	return err
}

// repeat returns the seconds that each step took.
func repeat(step func() error, callers int, pause time.Duration, until time.Time) (took []float64, failure error) {
	var mutex sync.Mutex
	var running sync.WaitGroup
	running.Add(callers)
	for i := 0; i < callers; i++ {
		go func() {
			defer running.Done()
			var own []float64
			var err error
			for start := time.Now(); err == nil && start.Before(until); start = time.Now() {
				err = step()
				own = append(own, time.Since(start).Seconds())
				time.Sleep(pause)
			}
			mutex.Lock()
			defer mutex.Unlock()
			if took = append(took, own...); err != nil {
				failure = err
			}
		}()
	}
	running.Wait()
	return took, failure
}

func (c client) measure(name string, seconds float64) map[string]any {
	began := time.Now()
	until := began.Add(time.Duration(seconds * float64(time.Second)))
	var took []float64
	var err error
	switch name {
	case "five":
		took, err = repeat(times(5, c.publish), 1, pause, until)
	case "loop":
		took, err = repeat(times(5, c.publish), 1, 0, until)
	case "post":
		if took, err = repeat(times(1000, c.post), 1, 0, until); err == nil {
			err = c.flush()
		}
	case "lone":
		took, err = repeat(c.checkedAsk, 1, 0, until)
	default:
		took, err = repeat(c.checkedAsk, inFlight, 0, until)
	}
	if err != nil {
		return map[string]any{"error": err.Error()}
	}
	seconds = time.Since(began).Seconds()
	sort.Float64s(took)
	return map[string]any{"steps": len(took), "seconds": seconds, "p50": took[len(took)/2]}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	c := connect(os.Args[1])
	if len(os.Args) > 2 {
		file, err := os.Create(os.Args[2])
		check(err)
		check(pprof.StartCPUProfile(file))
		defer pprof.StopCPUProfile()
	}
	for {
		var name string
		var seconds float64
		if count, _ := fmt.Scanln(&name, &seconds); count == 0 {
			return
		} else if name == "answer" {
			check(c.answer())
		} else {
			check(json.NewEncoder(os.Stdout).Encode(c.measure(name, seconds)))
		}
	}
}
