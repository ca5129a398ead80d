module hearsay.invalid/hearsay.git/client/go/hearsaygrpc

go 1.19

// The library is not listed, since it has no tagged version to name. A program gets both from one commit.
require (
	github.com/golang/protobuf v1.5.2
	google.golang.org/grpc v1.33.3
	google.golang.org/protobuf v1.28.1
)
