// A worker for recall_test.py. A job prints its payload, and waits for that file.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

func work(_ context.Context, job *hearsay.Job) error {
	job.Confirm() // so that the next job has to wait for its place
	fmt.Println(string(job.Payload))
	for {
		if _, err := os.Stat(string(job.Payload)); err == nil {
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
	worker, err := join(ctx, "work", topics, work, nil)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(worker.Wait(ctx))
}
