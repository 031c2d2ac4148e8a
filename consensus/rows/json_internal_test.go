package rows

import (
	"encoding/json"
	"reflect"
	"testing"
)

// FuzzObjectMatchesEncodingJSON checks that asObject finds the same fields in valid JSON as encoding/json.
func FuzzObjectMatchesEncodingJSON(f *testing.F) {
	for _, text := range []string{
		`{}`, `null`, `[]`, ` {"a" : [1, {"b": null}] , "\u0061": "\ud800"} `,
		"{\"\xff\":\"\xff\"}",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if !json.Valid(text) {
			return
		}
		var fields map[string]json.RawMessage
		var want object
		if json.Unmarshal(text, &fields) == nil && fields != nil {
			want = object{}
		}
		for name, value := range fields {
			want[name] = string(value)
		}
		if got := asObject(text); !reflect.DeepEqual(got, want) {
			t.Errorf("asObject(%q) = %q, want %q", text, got, want)
		}
	})
}
