package api

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// RouteDoc describes a route for people. The page /api shows it.
type RouteDoc struct {
	Path       string // with {names} for parameters
	Summary    string
	Example    string // a request without the leading slash, in which {pair} stands for a pair; may be empty
	Media      string // content type of the answer
	Parameters []FieldDoc
	Fields     []FieldDoc // of a JSON answer, such as candles[].open
}

// FieldDoc describes a parameter, or a field of an answer.
type FieldDoc struct {
	Name  string
	About string
}

// Manual describes all routes, from the same tables as /v1/openapi.json.
func Manual() []RouteDoc {
	table := parameters()
	var docs []RouteDoc
	for _, r := range new(Server).routes() {
		var params []FieldDoc
		for _, name := range r.params {
			params = append(params, FieldDoc{Name: name, About: table[name].about})
		}
		docs = append(docs, RouteDoc{
			Path:       r.path,
			Summary:    r.summary,
			Example:    r.exampleRequest(),
			Media:      r.endpoint.media,
			Parameters: params,
			Fields:     describeAnswer(r.endpoint.answer),
		})
	}
	return docs
}

func (r *route) exampleRequest() string {
	if strings.Contains(r.path, "{") {
		return ""
	}
	return strings.TrimPrefix(r.path, "/") + r.example
}

func describeAnswer(answer reflect.Type) []FieldDoc {
	if answer == nil {
		return nil
	}
	return describeFields("", schemaOf(answer))
}

// describeFields lists the values in a schema that have no fields themselves.
func describeFields(name string, s *jsonschema.Schema) []FieldDoc {
	if s.Items != nil {
		return describeFields(name+"[]", s.Items)
	}
	if len(s.Properties) == 0 {
		return []FieldDoc{{Name: name, About: describeValue(s)}}
	}
	var fields []FieldDoc
	for _, property := range s.PropertyOrder {
		path := strings.TrimPrefix(name+"."+property, ".")
		fields = append(fields, describeFields(path, s.Properties[property])...)
	}
	return fields
}

// describeValue returns the type of a value, and what else the schema says of it.
func describeValue(s *jsonschema.Schema) string {
	var words []string
	for _, value := range s.Enum {
		words = append(words, fmt.Sprint(value))
	}
	about := cmp.Or(s.Type, strings.Join(s.Types, " or "))
	if more := cmp.Or(s.Description, strings.Join(words, ", ")); more != "" {
		about += ": " + more
	}
	return about
}
