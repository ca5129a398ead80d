package hearsaygrpc

// How messages, metadata and errors of gRPC travel as payloads and headers.

import (
	"encoding/base64"
	"strings"

	protov1 "github.com/golang/protobuf/proto"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

const (
	// gRPC reserves the names that begin with "grpc-", so no metadata of a program has these.
	trailerPrefix = "grpc-trailer-"
	statusPrefix  = "grpc-status"
	detailsHeader = "grpc-status-details-bin"
	binarySuffix  = "-bin"
	// A header has one value, so those of a repeated key are joined. gRPC allows a comma in a value, but no tab.
	valueSeparator = "\t"
)

// address is the label of a host, as the net.Addr of a peer.
type address string

func (a address) Network() string { return "hearsay" }
func (a address) String() string  { return string(a) }

// messageOf also takes the messages that protoc-gen-go made before 2020, as gRPC does.
func messageOf(value any) (proto.Message, error) {
	switch value.(type) {
	case proto.Message, protov1.Message:
		return protov1.MessageV2(value), nil
	}
	return nil, status.Errorf(codes.Internal, "%T is no protobuf message", value)
}

func marshal(value any) ([]byte, error) {
	message, err := messageOf(value)
	if err != nil {
		return nil, err
	}
	payload, err := proto.Marshal(message)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "cannot write a %T: %v", value, err)
	}
	return payload, nil
}

func unmarshal(payload []byte, value any) error {
	message, err := messageOf(value)
	if err != nil {
		return err
	}
	if err := proto.Unmarshal(payload, message); err != nil {
		return status.Errorf(codes.Internal, "cannot read a %T: %v", value, err)
	}
	return nil
}

// addMetadata leaves out the names of the transport, as gRPC does, since programs pass on what they have received.
func addMetadata(headers hearsay.Headers, prefix string, md metadata.MD) error {
	for key, values := range md {
		key = strings.ToLower(key)
		if len(values) == 0 || strings.HasPrefix(key, ":") || strings.HasPrefix(key, statusPrefix) ||
			strings.HasPrefix(key, trailerPrefix) {
			continue
		}
		texts := make([]string, len(values))
		for i, value := range values {
			if strings.HasSuffix(key, binarySuffix) {
				value = base64.StdEncoding.EncodeToString([]byte(value))
			} else if strings.Contains(value, valueSeparator) {
				return status.Errorf(codes.Internal, "the metadata %q has a tab, so its name must end in -bin", key)
			}
			texts[i] = value
		}
		headers[prefix+key] = strings.Join(texts, valueSeparator)
	}
	return nil
}

func metadataOf(headers hearsay.Headers) (header, trailer metadata.MD, err error) {
	header, trailer = metadata.MD{}, metadata.MD{}
	for name, text := range headers {
		values := strings.Split(text, valueSeparator)
		for i := 0; i < len(values) && strings.HasSuffix(name, binarySuffix); i++ {
			value, err := fromBase64(values[i])
			if err != nil {
				return header, trailer, status.Errorf(codes.Internal, "the header %q is not base64", name)
			}
			values[i] = string(value)
		}
		if strings.HasPrefix(name, trailerPrefix) {
			trailer[strings.TrimPrefix(name, trailerPrefix)] = values
		} else if !strings.HasPrefix(name, statusPrefix) {
			header[name] = values
		}
	}
	return header, trailer, nil
}

// fromBase64 takes it with and without padding, as gRPC requires.
func fromBase64(text string) ([]byte, error) {
	return base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
}

// replyErrorOf converts the error of a handler as a *grpc.Server does, and adds its details to the headers.
func replyErrorOf(err error, headers hearsay.Headers) error {
	result, isStatus := status.FromError(err)
	if !isStatus {
		result = status.FromContextError(err)
	}
	if whole := result.Proto(); len(whole.GetDetails()) > 0 {
		whole.Message = "" // the payload has it, and headers have little room
		details, err := marshal(whole)
		if err != nil {
			return err
		}
		headers[detailsHeader] = base64.StdEncoding.EncodeToString(details)
	}
	return &hearsay.StatusError{StatusCode: hearsay.StatusCode(result.Code()), Message: result.Message()}
}

// errorOf returns the status of an error reply. Details that cannot be read do not cost it its code and text.
func errorOf(answer *hearsay.Answer) error {
	whole := status.New(codes.Unknown, "").Proto()
	if details, err := fromBase64(answer.Headers[detailsHeader]); err != nil || unmarshal(details, whole) != nil {
		whole.Details = nil
	}
	whole.Code, whole.Message = int32(answer.StatusCode), string(answer.Payload)
	return status.ErrorProto(whole)
}
