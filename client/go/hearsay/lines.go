package hearsay

// The lines of the local API. encoding/json took most of the time of a request, so the outer object
// and its plain values are written and read here, and only the rest is left to it.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// The daemon reads no longer line, and would take its payload for further requests.
const lineMax = 64 << 10

var errNoObject = errors.New("not a JSON object")

// request has the keys of one operation of docs/reference/API.md.
type request map[string]any

// draft is the line of a request while it is being written. Its buffer serves one request after
// the other, and the keys that every question, answer or post has are added without a map.
type draft struct {
	line []byte // a comma precedes each member
	err  error  // of a value that cannot be written
}

var spareDrafts = sync.Pool{New: func() any { return new(draft) }}

func newDraft() *draft { return spareDrafts.Get().(*draft) }

func (d *draft) free() {
	d.line, d.err = d.line[:0], nil
	spareDrafts.Put(d)
}

// draft puts "op" first. A daemon reports the first thing that it does not know, and it has to
// say "unknown_op" of an unknown operation, not "bad_request" of one of its keys.
func (r request) draft() *draft {
	d := newDraft()
	if d.add("op", r["op"]); len(r) == 1 {
		return d
	}
	keys := make([]string, 0, len(r))
	for key := range r {
		if key != "op" {
			keys = append(keys, key)
		}
	}
	sort.Strings(keys)
	for _, key := range keys {
		d.add(key, r[key])
	}
	return d
}

// finish returns the line, which is valid until the draft is freed.
func (d *draft) finish() ([]byte, error) {
	if d.err == nil && len(d.line) >= lineMax {
		d.err = &Error{"line_too_long", "a request has at most 64 KiB without its payload"}
	}
	d.line[0] = '{'
	d.line = append(d.line, "}\n"...)
	return d.line, d.err
}

func (d *draft) withKey(key string) []byte {
	return append(appendText(append(d.line, ','), key), ':')
}

func (d *draft) add(key string, value any) {
	switch value := value.(type) {
	case string:
		d.addText(key, value)
	case int:
		d.addInt(key, value)
	case bool:
		d.line = strconv.AppendBool(d.withKey(key), value)
	default:
		text, err := json.Marshal(value)
		if d.line = append(d.withKey(key), text...); !isUTF8(value) {
			d.refuseText(key)
		} else if err != nil {
			d.err = err
		}
	}
}

func (d *draft) addText(key, text string) {
	if d.line = appendText(d.withKey(key), text); !utf8.ValidString(text) {
		d.refuseText(key)
	}
}

// refuseText is for text that is not UTF-8, which encoding/json would change without a word.
func (d *draft) refuseText(key string) {
	d.err = &Error{"bad_request", fmt.Sprintf("%q is not UTF-8", key)}
}

func (d *draft) addInt(key string, number int) {
	d.line = strconv.AppendInt(d.withKey(key), int64(number), 10)
}

func (d *draft) addInts(key string, numbers []int) {
	line := append(d.withKey(key), '[')
	for i, number := range numbers {
		if i > 0 {
			line = append(line, ',')
		}
		line = strconv.AppendInt(line, int64(number), 10)
	}
	d.line = append(line, ']')
}

func (d *draft) addSeconds(key string, duration time.Duration) {
	d.line = strconv.AppendFloat(d.withKey(key), duration.Seconds(), 'f', -1, 64)
}

func appendText(line []byte, text string) []byte {
	for i := 0; i < len(text); i++ {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(text) // which takes every string
			return append(line, quoted...)
		}
	}
	return append(append(append(line, '"'), text...), '"')
}

func isUTF8(value any) bool {
	var texts []string
	switch value := value.(type) {
	case []string:
		texts = value
	case Headers:
		for _, text := range value {
			texts = append(texts, text)
		}
	}
	return utf8.ValidString(strings.Join(texts, " "))
}

// readMembers decodes each member of an object into what target returns for its key. It skips the
// member if that is nil.
func readMembers(line []byte, target func(key []byte) any) error {
	return eachMember(line, func(key, value []byte) error { return readValue(value, target(key)) })
}

// eachMember gives keys without their quotes, and values as JSON.
func eachMember(line []byte, take func(key, value []byte) error) error {
	rest := bytes.TrimSpace(line)
	if len(rest) < 2 || rest[0] != '{' || rest[len(rest)-1] != '}' {
		return errNoObject
	}
	if len(bytes.TrimSpace(rest[1:])) == 1 {
		return nil
	}
	for len(rest) > 2 {
		var key, value []byte
		if key, rest = cutValue(rest[1:]); len(key) < 2 || len(rest) == 0 || rest[0] != ':' {
			return errNoObject
		}
		if value, rest = cutValue(rest[1:]); len(value) == 0 || len(rest) == 0 {
			return errNoObject
		}
		if err := take(key[1:len(key)-1], value); err != nil {
			return err
		}
	}
	return nil
}

// eachElement gives the elements of an array as JSON.
func eachElement(array []byte, take func(value []byte) error) error {
	for len(array) > 2 {
		var value []byte
		if value, array = cutValue(array[1:]); len(value) == 0 {
			return errNoObject
		}
		if err := take(value); err != nil {
			return err
		}
	}
	return nil
}

// isStructural marks the bytes at which cutValue has to look.
var isStructural = [256]bool{'"': true, '{': true, '[': true, '}': true, ']': true, ',': true, ':': true}

// cutValue cuts before the comma, colon, brace or bracket that follows the first value.
func cutValue(text []byte) (value, rest []byte) {
	for at, depth := 0, 0; at < len(text); at++ {
		switch c := text[at]; {
		case !isStructural[c]:
		case c == '"':
			for at++; at < len(text) && text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
		case c == '{' || c == '[':
			depth++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
		case depth == 0:
			if value = text[:at]; at > 0 && (value[0] <= ' ' || value[at-1] <= ' ') { // the daemon writes no spaces
				value = bytes.TrimSpace(value)
			}
			return value, text[at:]
		}
	}
	return nil, nil
}

func readValue(value []byte, into any) (err error) {
	switch into := into.(type) {
	case nil:
		return nil
	case *json.RawMessage:
		*into = value
		return nil
	case *string:
		if value[0] == '"' && bytes.IndexByte(value, '\\') < 0 {
			*into = string(value[1 : len(value)-1])
			return nil
		}
	case *int:
		if *into, err = strconv.Atoi(string(value)); err == nil {
			return nil
		}
	case *float64:
		if *into, err = strconv.ParseFloat(string(value), 64); err == nil {
			return nil
		}
	case *bool:
		if *into = string(value) == "true"; *into || string(value) == "false" {
			return nil
		}
	case *time.Time:
		return into.UnmarshalJSON(value)
	case *[]int:
		*into = make([]int, 0, bytes.Count(value, []byte(","))+1)
		return eachElement(value, func(element []byte) error {
			number, err := strconv.Atoi(string(element))
			*into = append(*into, number)
			return err
		})
	case *Headers:
		if value[0] == '{' && bytes.IndexByte(value, '\\') < 0 {
			*into = Headers{}
			return eachMember(value, func(name, text []byte) error {
				(*into)[string(name)] = string(bytes.Trim(text, `"`))
				return nil
			})
		}
	}
	return json.Unmarshal(value, into)
}
