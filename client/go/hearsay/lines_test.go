package hearsay

import (
	"context"
	"encoding/json"
	"net"
	"reflect"
	"testing"
	"unicode/utf8"
)

func TestRequestsThatWaitShareAWrite(t *testing.T) {
	near, far := net.Pipe() // each read gets at most one write
	c := newConn(context.Background(), near, 16)
	defer c.close()
	for i := 0; i < 256; i++ {
		if err := c.send(c.ctx, request{"op": "ping"}, nil); err != nil {
			t.Fatal(err)
		}
	}
	for left, writes := 256*len(`{"op":"ping"}`+"\n"), 0; left > 0; writes++ {
		size, err := far.Read(make([]byte, left))
		if left -= size; err != nil || writes == 2 {
			t.Fatal("more than two writes", err)
		}
	}
}

// What encoding/json reads as an object is read alike, and written so that it reads the same again.
func FuzzLinesAgreeWithEncodingJSON(f *testing.F) {
	for _, line := range []string{`{}`, `{"id":7,"ok":true,"took":1e-3,"peer":null}`, `{"a":"`, `[1]`, `{"a"}`, `{:}`,
		` { }`, ` { "a" : [1, {"b": "}],:"}] , "c": {"d": {}} } `, `{"a":"\\","b":"\"é\u00e9\n","size":-1}`} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		_ = readMembers(line, new(frame).target) // it must not panic
		var want map[string]any
		if json.Unmarshal(line, &want) != nil || want == nil || !utf8.Valid(line) || len(line) > lineMax/8 {
			return
		}
		values := map[string]*any{}
		err := readMembers(line, func(quoted []byte) any {
			var key string
			_ = json.Unmarshal([]byte(`"`+string(quoted)+`"`), &key)
			values[key] = new(any)
			return values[key]
		})
		got := map[string]any{}
		for key, value := range values {
			got[key] = *value
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as %v, %v", line, got, err)
		}
		got, want["op"] = nil, "ping"
		written, err := request(want).draft().finish()
		if err != nil || json.Unmarshal(written, &got) != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is written as %s, %v", line, written, err)
		}
	})
}
