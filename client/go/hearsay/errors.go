package hearsay

import (
	"errors"
	"strings"
)

var (
	// ErrUnavailable means that no daemon could be reached. Nothing was sent.
	ErrUnavailable = errors.New("hearsay: cannot reach the daemon")
	// ErrDisconnected means that the connection ended before the reply came. The request may
	// have been carried out, and is not sent again.
	ErrDisconnected = errors.New("hearsay: the daemon has closed the connection")
	// ErrClosed means that Close has been called.
	ErrClosed = errors.New("hearsay: closed")
	// ErrPermanentFailure, from a JobHandler, fails the job without another attempt. Wrap it to give
	// the cause: fmt.Errorf("%w: no such user", hearsay.ErrPermanentFailure).
	ErrPermanentFailure = errors.New("permanent failure")
)

// Error is a refusal by the daemon. Code is stable, and listed in docs/reference/API.md under Errors.
type Error struct {
	Code    string
	Message string
}

func (e *Error) Error() string { return "hearsay: " + e.Message + " (" + e.Code + ")" }

// errorReply is an Error as the daemon sends it. Error itself takes no further field, which would break
// the literals of programs.
type errorReply struct {
	Code, Message string
	Retryable     bool
}

func (r *errorReply) Error() string { return r.Unwrap().Error() }

func (r *errorReply) Unwrap() error {
	message := r.Message
	if r.Code == "unknown_op" || strings.Contains(message, "is not a key of a request") {
		message += "; the local hearsayd is older than this program, so upgrade and restart it"
	}
	return &Error{r.Code, message}
}

// err is a bare *Error wherever that says the same, as programs may assert that type.
func (r *errorReply) err() error {
	if bare := r.Unwrap(); r.Retryable == Retryable(bare) {
		return bare
	}
	return r
}

// Retryable reports whether the failed call did nothing and may succeed after a pause. It is
// false for ErrDisconnected: repeat that call only if doing it twice is harmless.
func Retryable(err error) bool {
	var posted *PostError
	if errors.As(err, &posted) { // other messages have been sent
		return false
	}
	var sent *errorReply
	if errors.As(err, &sent) {
		return sent.Retryable
	}
	switch codeOf(err) {
	case "busy", "leaving", "too_many_clients", "no_network", "clock_skewed", "no_responders", "not_synced":
		return true
	}
	var answer *AnswerError
	return errors.Is(err, ErrUnavailable) || errors.As(err, &answer) && answer.Retryable
}

func codeOf(err error) string {
	var refusal *Error
	if errors.As(err, &refusal) {
		return refusal.Code
	}
	return ""
}
