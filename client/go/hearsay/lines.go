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
	"unicode/utf8"
)

// The daemon reads no longer line, and would take its payload for further requests.
const lineMax = 64 << 10

var errNoObject = errors.New("not a JSON object")

// request has the keys of one operation of docs/reference/API.md.
type request map[string]any

// encode puts "op" first. A daemon reports the first thing that it does not know, and an older one
// has to say "unknown_op" of a new operation, not "bad_request" of one of its keys.
func (r request) encode(payload []byte) (line []byte, err error) {
	keys := append(make([]string, 0, len(r)), "op")
	for key := range r {
		if key != "op" {
			keys = append(keys, key)
		}
	}
	sort.Strings(keys[1:])
	line = make([]byte, 0, 128+len(payload)) // enough for the usual line
	for _, key := range keys {
		value := r[key]
		if !isUTF8(value) { // encoding/json would change such text without a word
			return nil, &Error{"bad_request", fmt.Sprintf("%q is not UTF-8", key)}
		}
		if line, err = appendValue(append(appendText(append(line, ','), key), ':'), value); err != nil {
			return nil, err
		}
	}
	if line[0] = '{'; len(line) >= lineMax {
		return nil, &Error{"line_too_long", "a request has at most 64 KiB without its payload"}
	}
	return append(append(line, "}\n"...), payload...), nil
}

func appendValue(line []byte, value any) ([]byte, error) {
	switch value := value.(type) {
	case string:
		return appendText(line, value), nil
	case int:
		return strconv.AppendInt(line, int64(value), 10), nil
	case bool:
		return strconv.AppendBool(line, value), nil
	}
	text, err := json.Marshal(value)
	return append(line, text...), err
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
	case string:
		return utf8.ValidString(value)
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
		if err := readValue(value, target(key[1:len(key)-1])); err != nil {
			return err
		}
	}
	return nil
}

// cutValue cuts before the comma, colon or brace that follows the first value.
func cutValue(text []byte) (value, rest []byte) {
	for at, depth := 0, 0; at < len(text); at++ {
		switch c := text[at]; {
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
		case depth == 0 && (c == ',' || c == ':' || c == '}'):
			return bytes.TrimSpace(text[:at]), text[at:]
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
	}
	return json.Unmarshal(value, into)
}
