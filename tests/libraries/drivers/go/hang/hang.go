// A worker for hung_workers_test.py, which describes its jobs.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

func work(_ context.Context, job *hearsay.Job) error {
	path := string(job.Payload)
	if strings.HasSuffix(path, ".early") {
		job.Confirm()
	}
	fmt.Println(path)
	for {
		if _, err := os.Stat(path); err == nil {
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func main() {
	ctx := context.Background()
	client, err := hearsay.Connect(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	join, topics := client.WorkQueue, []string(nil)
	if os.Args[1] == "group" {
		join, topics = client.Work, []string{"jobs/*"}
	}
	options := &hearsay.WorkOptions{Timeout: 2 * time.Second, RunMax: 100 * time.Millisecond, Attempts: 1}
	worker, err := join(ctx, "work", topics, work, options)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(worker.Wait(ctx))
}
