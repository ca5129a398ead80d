// The service of prices.proto in Go. Only main knows that it runs over hearsay.
package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"hearsay.invalid/hearsay.git/client/go/hearsay"
	"hearsay.invalid/hearsay.git/client/go/hearsaygrpc"
)

var cents = map[string]int32{"tea": 350, "coffee": 420}

type prices struct{ UnimplementedPricesServer }

func (prices) Get(_ context.Context, item *Item) (*Price, error) {
	price, isForSale := cents[item.Name]
	if !isForSale {
		return nil, status.Errorf(codes.NotFound, "there is no %s", item.Name)
	}
	return &Price{Cents: price, Server: "Go"}, nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	stopping, _ := signal.NotifyContext(ctx, syscall.SIGTERM)
	client, err := hearsay.Connect(ctx, nil)
	check(err)
	server := hearsaygrpc.NewServer(client, nil)
	RegisterPricesServer(server, prices{})
	responder, err := server.Start(ctx)
	check(err)
	<-stopping.Done()
	check(responder.Drain(ctx))
}
