//go:build grpc

package main

import (
	"context"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"hearsay.invalid/hearsay.git/client/go/hearsay"
	"hearsay.invalid/hearsay.git/client/go/hearsaygrpc"
)

type echo struct{ UnimplementedEchoServer }

func (echo) Say(_ context.Context, blob *Blob) (*Blob, error) { return blob, nil }

// connect runs the same generated code over a daemon's socket, or over TCP without TLS. It can only ask and answer.
func connect(address string) client {
	open := overTCP
	if strings.HasPrefix(address, "/") {
		open = overHearsay
	}
	conn, answer := open(address)
	stub, request := NewEchoClient(conn), &Blob{Data: payload}
	return client{answer: answer, ask: func() ([]byte, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		reply, err := stub.Say(ctx, request)
		return reply.GetData(), err
	}}
}

func overTCP(address string) (grpc.ClientConnInterface, func() error) {
	conn, err := grpc.Dial(address, grpc.WithInsecure())
	check(err)
	return conn, func() error {
		listener, err := net.Listen("tcp", address)
		check(err)
		server := grpc.NewServer()
		RegisterEchoServer(server, echo{})
		go func() { check(server.Serve(listener)) }()
		return nil
	}
}

func overHearsay(address string) (grpc.ClientConnInterface, func() error) {
	c, err := hearsay.Connect(context.Background(), &hearsay.Options{Socket: address})
	check(err)
	return hearsaygrpc.NewClientConn(c, nil), func() error {
		server := hearsaygrpc.NewServer(c, &hearsaygrpc.ServerOptions{Concurrency: inFlight})
		RegisterEchoServer(server, echo{})
		_, err := server.Start(context.Background())
		return err
	}
}
