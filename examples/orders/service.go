// The order service: POST /orders?item=tea asks one host for the price, and queues the order.
// GET /prices?item=tea only asks.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"time"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

type order struct {
	Item  string `json:"item"`
	Price string `json:"price"`
}

// priceOf asks one responder. The deadline travels, and so does the end of the HTTP request.
func priceOf(ctx context.Context, client *hearsay.Client, item, trace string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	answer, err := client.AskOne(ctx, "price", []byte(item), &hearsay.AskOptions{
		Headers: hearsay.Headers{"traceparent": trace},
	})
	return string(answer.Payload), err
}

func place(ctx context.Context, client *hearsay.Client, item, trace string) (id string, err error) {
	price, err := priceOf(ctx, client, item, trace)
	if err != nil {
		return "", err
	}
	payload, err := json.Marshal(order{item, price})
	if err != nil {
		return "", err
	}
	job, err := client.Enqueue(ctx, "shipping", "orders/new", payload, &hearsay.PublishOptions{
		Headers: hearsay.Headers{"traceparent": trace, "content-type": "application/json"},
		Copies:  2, // or the order is refused
	})
	return job.ID, err
}

// traceOf continues the caller's trace or begins one, in the format of W3C Trace Context.
func traceOf(r *http.Request) string {
	if trace := r.Header.Get("traceparent"); trace != "" {
		return trace
	}
	var id [24]byte
	if _, err := rand.Read(id[:]); err != nil {
		log.Fatal(err)
	}
	return fmt.Sprintf("00-%x-%x-01", id[:16], id[16:])
}

func reply(w http.ResponseWriter, status int, text string, err error) {
	var answer *hearsay.AnswerError
	switch {
	case err == nil:
		w.WriteHeader(status)
		fmt.Fprintln(w, text)
	case hearsay.Retryable(err):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case errors.As(err, &answer) && answer.StatusCode == hearsay.StatusNotFound:
		http.Error(w, string(answer.Payload), http.StatusBadRequest)
	default:
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
}

func main() {
	client, err := hearsay.Connect(context.Background(), &hearsay.Options{Name: "orders-go"})
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/orders", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.Error(w, "use POST", http.StatusMethodNotAllowed)
			return
		}
		id, err := place(r.Context(), client, r.FormValue("item"), traceOf(r))
		reply(w, http.StatusAccepted, id, err)
	})
	http.HandleFunc("/prices", func(w http.ResponseWriter, r *http.Request) {
		price, err := priceOf(r.Context(), client, r.FormValue("item"), traceOf(r))
		reply(w, http.StatusOK, price, err)
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("go takes orders at http://%s/orders\n", listener.Addr())
	log.Fatal(http.Serve(listener, nil))
}
