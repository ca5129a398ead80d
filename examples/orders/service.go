// The order service: POST /orders?item=tea asks one host for the price, and queues the order.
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

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

type order struct {
	Item  string `json:"item"`
	Price string `json:"price"`
}

func place(ctx context.Context, client *hearsay.Client, item, trace string) (id string, err error) {
	price, err := client.AskOne(ctx, "price", []byte(item), &hearsay.AskOptions{
		Headers: hearsay.Headers{"traceparent": trace},
		Retry:   true, // asking for a price twice is harmless
	})
	if err != nil {
		return "", err
	}
	payload, err := json.Marshal(order{item, string(price.Payload)})
	if err != nil {
		return "", err
	}
	return client.Publish(ctx, "orders/new", payload, &hearsay.PublishOptions{
		Headers: hearsay.Headers{"traceparent": trace, "content-type": "application/json"},
	})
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

func main() {
	client, err := hearsay.Connect(context.Background(), nil)
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/orders", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.Error(w, "use POST", http.StatusMethodNotAllowed)
			return
		}
		id, err := place(r.Context(), client, r.FormValue("item"), traceOf(r))
		var answer *hearsay.AnswerError
		switch {
		case err == nil:
			w.WriteHeader(http.StatusAccepted)
			fmt.Fprintln(w, id)
		case errors.As(err, &answer) && answer.Status == "error":
			http.Error(w, string(answer.Payload), http.StatusBadRequest)
		case hearsay.Retryable(err):
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		default:
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("go takes orders at http://%s/orders\n", listener.Addr())
	log.Fatal(http.Serve(listener, nil))
}
