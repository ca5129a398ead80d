// Generated code over hearsay. A test that uses overBoth also runs over gRPC itself, which is the reference.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"hearsay.invalid/hearsay.git/client/go/hearsay"
	"hearsay.invalid/hearsay.git/client/go/hearsaygrpc"
	"hearsay.invalid/hearsay.git/client/go/hearsaytest"
)

var background = context.Background()

type handler = func(context.Context, *Text) (*Text, error)

type service struct {
	UnimplementedEchoServer
	say           handler
	aroundClient  []grpc.UnaryClientInterceptor
	aroundHandler []grpc.UnaryServerInterceptor
}

func (s *service) Say(ctx context.Context, text *Text) (*Text, error) { return s.say(ctx, text) }

func echo(_ context.Context, text *Text) (*Text, error) { return text, nil }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal(t *testing.T, got, wanted any) {
	t.Helper()
	if !reflect.DeepEqual(got, wanted) {
		t.Errorf("got %#v, wanted %#v", got, wanted)
	}
}

func hasCode(t *testing.T, err error, code codes.Code) {
	t.Helper()
	if status.Code(err) != code {
		t.Errorf("got %v, wanted %v", err, code)
	}
}

func (s *service) start(client *hearsay.Client) *hearsay.Responder {
	server := hearsaygrpc.NewServer(client, &hearsaygrpc.ServerOptions{Interceptors: s.aroundHandler})
	RegisterEchoServer(server, s)
	return must(server.Start(background))
}

func (s *service) overHearsay(t *testing.T) grpc.ClientConnInterface {
	host := hearsaytest.Start(t, nil)
	s.start(host.Client())
	return hearsaygrpc.NewClientConn(host.Client(), &hearsaygrpc.ClientOptions{Interceptors: s.aroundClient})
}

func (s *service) overGRPC(t *testing.T) grpc.ClientConnInterface {
	listener, server := bufconn.Listen(1<<20), grpc.NewServer(grpc.ChainUnaryInterceptor(s.aroundHandler...))
	RegisterEchoServer(server, s)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	dial := func(context.Context, string) (net.Conn, error) { return listener.Dial() }
	conn := must(grpc.Dial("passthrough:///memory", grpc.WithInsecure(), grpc.WithContextDialer(dial),
		grpc.WithChainUnaryInterceptor(s.aroundClient...)))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func (s *service) overBoth(t *testing.T, test func(*testing.T, EchoClient)) {
	t.Run("grpc", func(t *testing.T) { test(t, NewEchoClient(s.overGRPC(t))) })
	t.Run("hearsay", func(t *testing.T) { test(t, NewEchoClient(s.overHearsay(t))) })
}

func TestAMessageComesBack(t *testing.T) {
	(&service{say: echo}).overBoth(t, func(t *testing.T, client EchoClient) {
		for _, text := range []string{"", "tea", strings.Repeat("é", 400_000)} {
			equal(t, must(client.Say(background, &Text{Text: text})).Text == text, true)
		}
	})
}

func TestANilMessageIsAnEmptyOne(t *testing.T) {
	s := &service{say: func(context.Context, *Text) (*Text, error) { return nil, nil }}
	equal(t, must(NewEchoClient(s.overHearsay(t)).Say(background, nil)).Text, "")
}

func TestMetadataTravelsInBothDirectionsAlsoWithAnError(t *testing.T) {
	sent := metadata.Pairs("Plain", "a, b", "plain", "", "plain", "c", "raw-bin", "\x00\t\xff", "raw-bin", "", "empty", "")
	s := &service{say: func(ctx context.Context, text *Text) (*Text, error) {
		incoming, _ := metadata.FromIncomingContext(ctx)
		grpc.SetHeader(ctx, metadata.Pairs("both", "1"))
		grpc.SendHeader(ctx, metadata.Pairs("both", "2"))
		grpc.SetTrailer(ctx, metadata.Pairs("both", "3"))
		for key := range sent {
			grpc.SetTrailer(ctx, metadata.MD{key: incoming[key]})
		}
		if text.Text != "" {
			return nil, status.Error(codes.NotFound, text.Text)
		}
		return text, nil
	}}
	s.overBoth(t, func(t *testing.T, client EchoClient) {
		for text, code := range map[string]codes.Code{"": codes.OK, "fail": codes.NotFound} {
			var header, trailer metadata.MD
			ctx := metadata.NewOutgoingContext(background, metadata.Join(sent, metadata.Pairs(":authority", "other")))
			_, err := client.Say(ctx, &Text{Text: text}, grpc.Header(&header), grpc.Trailer(&trailer))
			hasCode(t, err, code)
			equal(t, header["both"], []string{"1", "2"})
			equal(t, trailer, metadata.Join(sent, metadata.Pairs("both", "3")))
		}
	})
}

func TestAnErrorKeepsItsCodeTextAndDetails(t *testing.T) {
	detailed := must(status.New(codes.FailedPrecondition, strings.Repeat("sold out\n", 500)).WithDetails(&Text{Text: "tea"}))
	results := map[string]error{"detailed": detailed.Err(), "plain": errors.New("100% wrong")}
	for code := codes.Canceled; code <= codes.Unauthenticated; code++ {
		results[code.String()] = status.Error(code, "as told")
	}
	s := &service{say: func(_ context.Context, text *Text) (*Text, error) { return nil, results[text.Text] }}
	s.overBoth(t, func(t *testing.T, client EchoClient) {
		for name, wanted := range results {
			_, err := client.Say(background, &Text{Text: name})
			hasCode(t, err, status.Code(wanted))
			equal(t, status.Convert(err).Message(), status.Convert(wanted).Message())
			details := status.Convert(err).Details()
			equal(t, len(details) == 1 && proto.Equal(details[0].(*Text), &Text{Text: "tea"}), name == "detailed")
		}
	})
}

func TestDeadlineAndCancellationReachTheHandler(t *testing.T) {
	contexts := make(chan context.Context, 9)
	s := &service{say: func(ctx context.Context, _ *Text) (*Text, error) {
		contexts <- ctx
		<-ctx.Done()
		return nil, status.FromContextError(ctx.Err()).Err()
	}}
	s.overBoth(t, func(t *testing.T, client EchoClient) {
		for len(contexts) > 0 {
			<-contexts
		}
		ctx, cancel := context.WithTimeout(background, 30*time.Minute)
		failure := make(chan error)
		go func() {
			_, err := client.Say(ctx, &Text{})
			failure <- err
		}()
		inHandler := <-contexts
		deadline, _ := inHandler.Deadline()
		equal(t, time.Until(deadline).Round(10*time.Minute), 30*time.Minute)
		cancel()
		hasCode(t, <-failure, codes.Canceled)
		<-inHandler.Done()
		for _, left := range []time.Duration{-time.Second, 20 * time.Millisecond, 200 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(background, left)
			_, err := client.Say(ctx, &Text{})
			hasCode(t, err, codes.DeadlineExceeded)
			cancel()
		}
	})
}

func TestInterceptorsRunInOrder(t *testing.T) {
	s := &service{say: func(ctx context.Context, text *Text) (*Text, error) {
		method, _ := grpc.Method(ctx)
		return &Text{Text: text.Text + method}, nil
	}}
	for _, name := range []string{"1", "2", "3"} {
		name := name
		s.aroundClient = append(s.aroundClient, func(ctx context.Context, method string, request, reply any,
			conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption) error {
			_ = conn.Target()
			return next(ctx, method, &Text{Text: request.(*Text).Text + "c" + name}, reply, conn, options...)
		})
		s.aroundHandler = append(s.aroundHandler, func(ctx context.Context, request any, info *grpc.UnaryServerInfo,
			next grpc.UnaryHandler) (any, error) {
			equal(t, *info, grpc.UnaryServerInfo{Server: s, FullMethod: "/test.Echo/Say"})
			return next(ctx, &Text{Text: request.(*Text).Text + "s" + name})
		})
	}
	s.overBoth(t, func(t *testing.T, client EchoClient) {
		equal(t, must(client.Say(background, &Text{})).Text, "c1c2c3s1s2s3/test.Echo/Say")
	})
}

func TestWhatHearsayCannotCarryIsRefused(t *testing.T) {
	conn := (&service{say: echo}).overHearsay(t)
	client := NewEchoClient(conn)
	_, err := client.Repeat(background, &Text{})
	hasCode(t, err, codes.Unimplemented)
	hasCode(t, conn.Invoke(background, "/test.Echo/Shout", &Text{}, &Text{}), codes.Unimplemented)
	hasCode(t, conn.Invoke(background, "/test.Echo/Say", "text", &Text{}), codes.Internal)
	_, err = client.Say(background, &Text{}, grpc.CallContentSubtype("json"))
	hasCode(t, err, codes.Unimplemented)
	_, err = client.Say(background, &Text{Text: strings.Repeat("x", 1<<20)})
	hasCode(t, err, codes.ResourceExhausted)
	for _, value := range []string{"a\tb", strings.Repeat("x", 3000)} {
		_, err = client.Say(metadata.AppendToOutgoingContext(background, "key", value), &Text{})
		hasCode(t, err, codes.Internal)
	}
}

func TestACallWithoutADeadlineHasAnHourAndBothEndsKnowTheirPeer(t *testing.T) {
	s := &service{say: func(ctx context.Context, _ *Text) (*Text, error) {
		deadline, _ := ctx.Deadline()
		caller, _ := peer.FromContext(ctx)
		left := time.Until(deadline).Round(10 * time.Minute)
		return &Text{Text: fmt.Sprintln(left, caller.Addr, hearsaygrpc.QuestionFrom(ctx).Name)}, nil
	}}
	var responder peer.Peer
	equal(t, must(NewEchoClient(s.overHearsay(t)).Say(background, &Text{}, grpc.Peer(&responder))).Text,
		"1h0m0s host1 host1\n")
	equal(t, responder.Addr.String(), "host1")
}

func TestWaitForReadyBridgesAGracefulStop(t *testing.T) {
	host, began, release, results := hearsaytest.Start(t, nil), make(chan bool), make(chan bool), make(chan error)
	first := (&service{say: func(_ context.Context, text *Text) (*Text, error) {
		began <- true
		<-release
		return text, nil
	}}).start(host.Client())
	client := NewEchoClient(hearsaygrpc.NewClientConn(host.Client(),
		&hearsaygrpc.ClientOptions{CallOptions: []grpc.CallOption{grpc.WaitForReady(true)}}))
	call := func() {
		_, err := client.Say(background, &Text{})
		results <- err
	}
	isSilent := func() {
		select {
		case err := <-results:
			t.Fatal("it has not waited:", err)
		case <-time.After(200 * time.Millisecond):
		}
	}
	go call()
	<-began
	go func() { results <- first.Drain(background) }()
	isSilent()
	close(release)
	equal(t, []error{<-results, <-results}, []error{nil, nil})

	_, err := client.Say(background, &Text{}, grpc.WaitForReady(false))
	hasCode(t, err, codes.Unavailable)
	ctx, cancel := context.WithTimeout(background, 300*time.Millisecond)
	defer cancel()
	_, err = client.Say(ctx, &Text{})
	hasCode(t, err, codes.DeadlineExceeded)
	go call()
	isSilent()
	(&service{say: echo}).start(host.Client())
	equal(t, <-results, nil)
}
