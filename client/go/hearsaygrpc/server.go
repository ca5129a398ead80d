package hearsaygrpc

import (
	"context"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

// ServerOptions configures NewServer, and may be nil.
type ServerOptions struct {
	// Interceptors run around each handler, the first outermost.
	Interceptors []grpc.UnaryServerInterceptor
	// Concurrency is that of hearsay.AnswerOptions, for all services together.
	Concurrency int
}

// Server is a grpc.ServiceRegistrar whose services answer requests.
type Server struct {
	client      *hearsay.Client
	concurrency int
	interceptor grpc.UnaryServerInterceptor // nil if there is none
	topics      []string
	methods     map[string]method // by topic
}

type method struct {
	grpc.MethodDesc
	service any
}

// NewServer returns a server without services.
func NewServer(client *hearsay.Client, options *ServerOptions) *Server {
	s := &Server{client: client, methods: map[string]method{}}
	if options != nil {
		s.concurrency, s.interceptor = options.Concurrency, chained(options.Interceptors)
	}
	return s
}

func chained(interceptors []grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	if len(interceptors) == 0 {
		return nil
	}
	first, rest := interceptors[0], chained(interceptors[1:])
	if rest == nil {
		return first
	}
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		return first(ctx, request, info, func(ctx context.Context, request any) (any, error) {
			return rest(ctx, request, info, handler)
		})
	}
}

// RegisterService is called by the generated Register functions, which must precede Start.
func (s *Server) RegisterService(description *grpc.ServiceDesc, service any) {
	s.topics = append(s.topics, description.ServiceName+"/*")
	for _, each := range description.Methods {
		s.methods[description.ServiceName+"/"+each.MethodName] = method{each, service}
	}
}

// Start returns once the services answer, which they then do in the background. The responder's Drain
// takes the place of GracefulStop, and its Close that of Stop.
func (s *Server) Start(ctx context.Context) (*hearsay.Responder, error) {
	if len(s.topics) == 0 {
		return nil, &hearsay.Error{Code: "bad_request", Message: "register a service before Start"}
	}
	return s.client.Answer(ctx, s.topics, s.respond, &hearsay.AnswerOptions{Concurrency: s.concurrency})
}

// QuestionFrom returns the request that a handler or interceptor is serving, with the caller's host,
// roles and user. It returns nil for any other context.
func QuestionFrom(ctx context.Context) *hearsay.Question {
	question, _ := ctx.Value(questionKey{}).(*hearsay.Question)
	return question
}

type questionKey struct{}

func (s *Server) respond(ctx context.Context, question *hearsay.Question) ([]byte, error) {
	c := &call{topic: question.Topic}
	payload, err := s.dispatch(grpc.NewContextWithServerTransportStream(ctx, c), question)
	if bad := c.addMetadataTo(question.ReplyHeaders); bad != nil {
		err = bad
	}
	if err != nil {
		return nil, replyErrorOf(err, question.ReplyHeaders)
	}
	return payload, nil
}

func (s *Server) dispatch(ctx context.Context, question *hearsay.Question) ([]byte, error) {
	m, isKnown := s.methods[question.Topic]
	if !isKnown {
		return nil, status.Errorf(codes.Unimplemented, "%s is no unary method of this service", question.Topic)
	}
	incoming, _, err := metadataOf(question.Headers)
	if err != nil {
		return nil, err
	}
	ctx = context.WithValue(metadata.NewIncomingContext(ctx, incoming), questionKey{}, question)
	ctx = peer.NewContext(ctx, &peer.Peer{Addr: address(question.Label)})
	decode := func(request any) error { return unmarshal(question.Payload, request) }
	reply, err := m.Handler(m.service, ctx, decode, s.interceptor)
	if err != nil {
		return nil, err
	}
	return marshal(reply)
}

// call is the grpc.ServerTransportStream of one request. Its header and trailer both leave with the reply.
type call struct {
	topic           string
	mutex           sync.Mutex
	header, trailer metadata.MD
}

func (c *call) Method() string                  { return "/" + c.topic }
func (c *call) SetHeader(md metadata.MD) error  { return c.join(&c.header, md) }
func (c *call) SendHeader(md metadata.MD) error { return c.join(&c.header, md) }
func (c *call) SetTrailer(md metadata.MD) error { return c.join(&c.trailer, md) }

func (c *call) join(to *metadata.MD, md metadata.MD) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	*to = metadata.Join(*to, md)
	return nil
}

func (c *call) addMetadataTo(headers hearsay.Headers) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if err := addMetadata(headers, "", c.header); err != nil {
		return err
	}
	return addMetadata(headers, trailerPrefix, c.trailer)
}
