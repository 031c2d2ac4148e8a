package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"sync"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// object is a JSON object.
type object map[string]any

// openAPIEndpoint serves /v1/openapi.json. The document is made at the first request.
func (s *Server) openAPIEndpoint() endpoint {
	document := sync.OnceValue(func() []byte {
		body, _ := json.Marshal(describeAPI(s.routes(), s.options.Version)) // can't fail for maps and schemas
		return body
	})
	serve := func(w http.ResponseWriter, _ *http.Request, _ query) error {
		send(w, mediaJSON, http.StatusOK, document())
		return nil
	}
	return endpoint{media: mediaJSON, serve: serve}
}

// describeAPI returns the OpenAPI 3.1 document of the routes.
func describeAPI(routes []route, version string) object {
	pathToID := strings.NewReplacer("/", "_", ".", "_", "{", "", "}", "")
	paths := object{}
	for _, r := range routes {
		paths[r.path] = object{"get": object{
			"operationId": strings.Trim(pathToID.Replace(r.path), "_"),
			"summary":     r.summary,
			"parameters":  describeParameters(r),
			"responses":   describeResponses(r.endpoint),
		}}
	}
	info := object{
		"title":       "gossip-price node",
		"version":     version,
		"description": "What a node of a price oracle network knows. Read only; docs/api.md has the conventions.",
	}
	return object{"openapi": "3.1.0", "info": info, "paths": paths}
}

func describeParameters(r route) []object {
	described := []object{}
	for _, name := range r.params {
		p := parameters[name]
		in := "query"
		if strings.Contains(r.path, "{"+name+"}") {
			in = "path"
		}
		described = append(described, object{
			"name":        name,
			"in":          in,
			"required":    in == "path",
			"description": p.about,
			"schema":      stringSchema(p.pattern, p.about),
		})
	}
	return described
}

func describeResponses(e endpoint) object {
	answer := describeResponse("The answer.", e.media, e.answer)
	const wrong = "What is wrong (RFC 9457). After a 503, try again in Retry-After seconds."
	problem := describeResponse(wrong, mediaProblem, reflect.TypeFor[problemError]())
	responses := object{"200": answer, "default": problem}
	if e.answer == reflect.TypeFor[Readiness]() { // see statusOf
		responses["503"] = answer
	}
	return responses
}

// describeResponse describes a response whose body is the JSON of a type. A nil type gives no schema.
func describeResponse(description, media string, body reflect.Type) object {
	content := object{}
	if body != nil {
		content["schema"] = schemaOf(body)
	}
	return object{"description": description, "content": object{media: content}}
}

func schemaOf(body reflect.Type) *jsonschema.Schema {
	// ForType fails only for types that can't be JSON.
	schema, _ := jsonschema.ForType(body, &jsonschema.ForOptions{TypeSchemas: customSchemas()})
	return schema
}

// customSchemas returns the schemas that reflection can't find: of types that encode themselves, and of
// enumerations.
func customSchemas() map[reflect.Type]*jsonschema.Schema {
	pair := stringSchema(`^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$`, "a pair such as ETH-USD")
	address := stringSchema(`^0x[0-9a-fA-F]{40}$`, "an address with its EIP-55 checksum")
	priceState := enumSchema(history.Stored, history.Certified, history.Open, history.Quiet, history.Missing)
	return map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[price.Price]():       stringSchema(`^[0-9]{1,20}(\.[0-9]{1,18})?$`, "a decimal"),
		reflect.TypeFor[price.Pair]():        pair,
		reflect.TypeFor[signing.Address]():   address,
		reflect.TypeFor[signing.Digest]():    stringSchema(`^0x[0-9a-f]{64}$`, "an EIP-712 digest"),
		reflect.TypeFor[signing.Signature](): stringSchema(`^0x[0-9a-f]{130}$`, "r, s and v"),
		reflect.TypeFor[consensus.Time](): {
			Types:       []string{"null", "string"},
			Format:      "date-time",
			Description: "RFC 3339, UTC, milliseconds",
			Pattern:     `^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}\.\d{3}Z$`,
		},
		reflect.TypeFor[health.State]():  enumSchema(health.OK, health.Warning, health.Failing),
		reflect.TypeFor[history.State](): priceState,
		reflect.TypeFor[members.Kind]():  enumSchema(members.Kinds()...),
	}
}

func stringSchema(pattern, about string) *jsonschema.Schema {
	return &jsonschema.Schema{Type: "string", Pattern: pattern, Description: about}
}

func enumSchema[T ~string](values ...T) *jsonschema.Schema {
	s := &jsonschema.Schema{Type: "string"}
	for _, v := range values {
		s.Enum = append(s.Enum, string(v))
	}
	return s
}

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
	var docs []RouteDoc
	for _, r := range new(Server).routes() {
		var params []FieldDoc
		for _, name := range r.params {
			params = append(params, FieldDoc{Name: name, About: parameters[name].about})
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
