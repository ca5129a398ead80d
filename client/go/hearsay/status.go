package hearsay

import (
	"context"
	"errors"
	"strconv"
	"strings"
)

// StatusCode says how a request has ended. The codes are those of gRPC, and
// https://grpc.io/docs/guides/status-codes/ says when to use which.
type StatusCode int

const (
	StatusOK StatusCode = iota
	StatusCancelled
	StatusUnknown
	StatusInvalidArgument
	StatusDeadlineExceeded
	StatusNotFound
	StatusAlreadyExists
	StatusPermissionDenied
	StatusResourceExhausted
	StatusFailedPrecondition
	StatusAborted
	StatusOutOfRange
	StatusUnimplemented
	StatusInternal
	StatusUnavailable
	StatusDataLoss
	StatusUnauthenticated
)

// statusHeader has the code of an error reply, in decimal.
const statusHeader = "grpc-status"

// StatusError, from a Handler, fails the request with a code. It may be wrapped. Any other error is
// StatusUnknown, also that of a nested request: a mistake of this program is none of its caller.
type StatusError struct {
	StatusCode StatusCode
	Message    string
}

func (e *StatusError) Error() string { return e.Message }

// StatusCodeOf returns the code of a request that has ended with err, whether a responder, the daemon
// or this library has made that error. It is StatusOK for nil.
func StatusCodeOf(err error) StatusCode {
	if err == nil {
		return StatusOK
	}
	var answer *AnswerError
	var status *StatusError
	switch {
	case errors.As(err, &status):
		return status.StatusCode
	case errors.As(err, &answer):
		return answer.StatusCode
	case errors.Is(err, context.DeadlineExceeded):
		return StatusDeadlineExceeded
	case errors.Is(err, context.Canceled), errors.Is(err, ErrClosed):
		return StatusCancelled
	case errors.Is(err, ErrUnavailable), errors.Is(err, ErrDisconnected):
		return StatusUnavailable
	}
	return statusOfRefusal(codeOf(err))
}

func statusOfRefusal(code string) StatusCode {
	switch code {
	case "cancelled":
		return StatusCancelled
	case "forbidden", "no_role", "not_in":
		return StatusPermissionDenied
	case "busy", "too_many_clients", "payload_too_large":
		return StatusResourceExhausted
	case "no_responders", "leaving", "no_network", "clock_skewed":
		return StatusUnavailable
	}
	if code == "line_too_long" || strings.HasPrefix(code, "bad_") {
		return StatusInvalidArgument
	}
	return StatusUnknown
}

// takeStatusCode returns the code of the answer, and removes it from the headers of an error.
func (a *Answer) takeStatusCode() StatusCode {
	switch a.Status {
	case "ok":
		return StatusOK
	case "silent":
		return StatusDeadlineExceeded
	case "error":
		code, _ := strconv.Atoi(a.Headers[statusHeader]) // 0 if it is no number
		delete(a.Headers, statusHeader)
		if StatusCancelled <= StatusCode(code) && StatusCode(code) <= StatusUnauthenticated {
			return StatusCode(code)
		}
		if a.Retryable {
			return StatusResourceExhausted
		}
		return StatusUnknown
	}
	return StatusUnavailable
}

// errorHeaders returns the headers of the error reply for what a handler has returned.
func errorHeaders(given Headers, err error) Headers {
	headers, code := Headers{}, StatusUnknown
	for name, value := range given {
		headers[name] = value
	}
	var status *StatusError
	if errors.As(err, &status) && status.StatusCode != StatusOK {
		code = status.StatusCode
	}
	headers[statusHeader] = strconv.Itoa(int(code))
	return headers
}
