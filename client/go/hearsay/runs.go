package hearsay

import (
	"strconv"
	"strings"
)

// run is an entry of the event "messages". It stands for messages in a row that differ only in
// their payloads and in the indexes of their ids (docs/reference/API.md).
type run struct {
	first          Message
	count, attempt int
}

func (r *run) target(key []byte) any {
	switch m := &r.first; string(key) {
	case "id":
		return &m.ID
	case "topic":
		return &m.Topic
	case "headers":
		return &m.Headers
	case "publisher":
		return &m.Publisher
	case "created":
		return &m.Created
	case "repeat":
		return &m.Repeat
	case "sealed":
		return &m.Sealed
	case "out_of_order":
		return &m.OutOfOrder
	case "count":
		return &r.count
	case "attempt":
		return &r.attempt
	}
	return r.first.Host.target(key)
}

// eachMessage decodes the event "messages". Only a job has an attempt.
func (f *frame) eachMessage(take func(message Message, attempt int)) error {
	payloads := f.payloads
	return eachElement(f.entries, func(entry []byte) error {
		r := run{count: 1}
		if err := readMembers(entry, r.target); err != nil {
			return err
		}
		indexAt := strings.LastIndexByte(r.first.ID, '/') + 1
		index, err := strconv.Atoi(r.first.ID[indexAt:])
		if err != nil || r.count < 1 || r.count > len(payloads) {
			return errNotAPI(f.line)
		}
		id := append(make([]byte, 0, 64), r.first.ID[:indexAt]...)
		for i, payload := range payloads[:r.count] {
			message := r.first
			message.ID, message.Payload = string(strconv.AppendInt(id, int64(index+i), 10)), payload
			if i < r.count-1 { // the program may change them
				message.Headers = r.first.Headers.clone()
			}
			take(message, r.attempt)
		}
		payloads = payloads[r.count:]
		return nil
	})
}

func (h Headers) clone() Headers {
	if h == nil {
		return nil
	}
	copied := make(Headers, len(h))
	for name, value := range h {
		copied[name] = value
	}
	return copied
}
