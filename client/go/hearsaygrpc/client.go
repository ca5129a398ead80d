// Package hearsaygrpc runs the unary calls of gRPC's generated code over hearsay. ClientConn takes the
// place of a *grpc.ClientConn, and Server that of a *grpc.Server. Streams fail with Unimplemented.
//
// The topic of a method is "package.Service/Method". docs/use/GRPC.md says how messages, metadata and
// errors travel, for programs in other languages.
package hearsaygrpc

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

// timeoutMax is the daemon's limit. In gRPC a call without a deadline has none.
const timeoutMax = time.Hour

// ClientOptions configures NewClientConn, and may be nil.
type ClientOptions struct {
	// Interceptors run around each call, the first outermost. The *grpc.ClientConn that they get is an
	// empty one, which can only be passed on and asked for its target.
	Interceptors []grpc.UnaryClientInterceptor
	// CallOptions precede those of each call, as with grpc.WithDefaultCallOptions.
	CallOptions []grpc.CallOption
	// To, Sealed and Retry are those of hearsay.AskOptions.
	To            []string
	Sealed, Retry bool
}

// ClientConn is a grpc.ClientConnInterface that calls one responder of many.
type ClientConn struct {
	client  *hearsay.Client
	options ClientOptions
	chain   grpc.UnaryInvoker
	empty   grpc.ClientConn
}

// NewClientConn returns a connection to all services of the network. It lasts as long as the client.
func NewClientConn(client *hearsay.Client, options *ClientOptions) *ClientConn {
	c := &ClientConn{client: client}
	if options != nil {
		c.options = *options
	}
	c.chain = c.invoke
	for i := len(c.options.Interceptors) - 1; i >= 0; i-- {
		intercept, next := c.options.Interceptors[i], c.chain
		c.chain = func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
			options ...grpc.CallOption) error {
			return intercept(ctx, method, request, reply, conn, next, options...)
		}
	}
	return c
}

// Invoke makes a unary call. Of the call options it honours Header, Trailer, Peer and WaitForReady. It
// refuses those for credentials and codecs, and ignores those for sizes and compression.
func (c *ClientConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if defaults := c.options.CallOptions; len(defaults) > 0 {
		options = append(append([]grpc.CallOption{}, defaults...), options...)
	}
	return c.chain(ctx, method, request, reply, &c.empty, options...)
}

// NewStream fails with Unimplemented.
func (c *ClientConn) NewStream(_ context.Context, _ *grpc.StreamDesc, method string,
	_ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "%s is a stream, and hearsay carries only unary calls", method)
}

func (c *ClientConn) invoke(ctx context.Context, method string, request, reply any, _ *grpc.ClientConn,
	options ...grpc.CallOption) error {
	asking, err := c.askOptions(ctx, options)
	if err != nil {
		return err
	}
	payload, err := marshal(request)
	if err != nil {
		return err
	}
	answer, err := c.client.AskOne(ctx, strings.TrimPrefix(method, "/"), payload, asking)
	var failed *hearsay.AnswerError
	if errors.As(err, &failed) {
		answer = failed.Answer
	}
	if bad := fillResults(options, &answer); bad != nil && err == nil {
		return bad
	}
	switch code := codes.Code(hearsay.StatusCodeOf(err)); {
	case err == nil:
		return unmarshal(answer.Payload, reply)
	case answer.Status == "error":
		return errorOf(&answer)
	case code == codes.InvalidArgument: // gRPC leaves that code to services, whose handlers may pass it on
		return status.Error(codes.Internal, err.Error())
	default:
		return status.Error(code, err.Error())
	}
}

func (c *ClientConn) askOptions(ctx context.Context, options []grpc.CallOption) (*hearsay.AskOptions, error) {
	asking := &hearsay.AskOptions{To: c.options.To, Sealed: c.options.Sealed, Retry: c.options.Retry}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		asking.Timeout = timeoutMax
	}
	for _, option := range options {
		switch option := option.(type) {
		case grpc.FailFastCallOption:
			asking.WaitForResponder = !option.FailFast
		case grpc.PerRPCCredsCallOption, grpc.ContentSubtypeCallOption, grpc.ForceCodecCallOption:
			return nil, status.Errorf(codes.Unimplemented, "hearsay does not support the call option %T", option)
		}
	}
	if outgoing, _ := metadata.FromOutgoingContext(ctx); len(outgoing) > 0 {
		asking.Headers = hearsay.Headers{}
		return asking, addMetadata(asking.Headers, "", outgoing)
	}
	return asking, nil
}

// fillResults gives the call options what they ask to know of the answer.
func fillResults(options []grpc.CallOption, answer *hearsay.Answer) error {
	if len(options) == 0 {
		return nil
	}
	header, trailer, err := metadataOf(answer.Headers)
	for _, option := range options {
		switch option := option.(type) {
		case grpc.HeaderCallOption:
			*option.HeaderAddr = header
		case grpc.TrailerCallOption:
			*option.TrailerAddr = trailer
		case grpc.PeerCallOption:
			*option.PeerAddr = peer.Peer{Addr: address(answer.Label)}
		}
	}
	return err
}
