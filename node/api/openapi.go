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
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// object is a JSON object.
type object map[string]any

// openAPIEndpoint serves /v1/openapi.json. The document is generated on the first request.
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

// describeAPI returns the OpenAPI 3.1 document for the routes.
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
		"description": "Read-only HTTP API of a gossip-price oracle node. See docs/reference/api.md.",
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
			"description": p.description,
			"schema":      stringSchema(p.pattern, p.description),
		})
	}
	return described
}

func describeResponses(e endpoint) object {
	response := describeResponse("The requested data.", e.media, e.response)
	const description = "An error, as RFC 9457 problem details. After a 503, wait Retry-After seconds and retry."
	problem := describeResponse(description, mediaProblem, reflect.TypeFor[problemError]())
	responses := object{"200": response, "default": problem}
	if e.response == reflect.TypeFor[Readiness]() { // see statusOf
		responses["503"] = response
	}
	return responses
}

// describeResponse returns an OpenAPI response object with the JSON schema of body. If body is nil, the
// schema is omitted.
func describeResponse(description, media string, body reflect.Type) object {
	content := object{}
	if body != nil {
		content["schema"] = schemaOf(body)
	}
	return object{"description": description, "content": object{media: content}}
}

func schemaOf(body reflect.Type) *jsonschema.Schema {
	// ForType fails only for types that have no JSON representation.
	schema, _ := jsonschema.ForType(body, &jsonschema.ForOptions{TypeSchemas: customSchemas()})
	allowUnknownFields(schema)
	return schema
}

// allowUnknownFields removes the "additionalProperties": false that ForType gives every struct, because later
// versions may add fields. A map keeps the schema of its values.
func allowUnknownFields(s *jsonschema.Schema) {
	if s == nil {
		return
	}
	if s.AdditionalProperties != nil && s.AdditionalProperties.Not != nil { // false is represented as {"not": {}}
		s.AdditionalProperties = nil
	}
	allowUnknownFields(s.AdditionalProperties)
	allowUnknownFields(s.Items)
	for _, property := range s.Properties {
		allowUnknownFields(property)
	}
}

// customSchemas returns the schemas that reflection can't derive: enumerations and types with custom JSON
// encodings.
func customSchemas() map[reflect.Type]*jsonschema.Schema {
	pair := stringSchema(`^[A-Z0-9]{1,12}-[A-Z0-9]{1,12}$`, "pair name, such as ETH-USD")
	address := stringSchema(`^0x[0-9a-fA-F]{40}$`, "Ethereum address with EIP-55 checksum")
	priceState := enumSchema(history.Stored, history.Certified, history.Open, history.Quiet, history.Halted, history.Missing)
	return map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[price.Price]():       stringSchema(`^[0-9]{1,20}(\.[0-9]{1,18})?$`, "decimal number"),
		reflect.TypeFor[price.Pair]():        pair,
		reflect.TypeFor[signing.Address]():   address,
		reflect.TypeFor[signing.Digest]():    stringSchema(`^0x[0-9a-f]{64}$`, "32-byte hash in hex"),
		reflect.TypeFor[signing.Signature](): stringSchema(`^0x[0-9a-f]{130}$`, "65-byte ECDSA signature (r, s, v) in hex"),
		reflect.TypeFor[consensus.Time](): {
			Types:       []string{"null", "string"},
			Format:      "date-time",
			Description: "RFC 3339 timestamp in UTC, with milliseconds",
			Pattern:     `^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}\.\d{3}Z$`,
		},
		reflect.TypeFor[health.State]():  enumSchema(health.OK, health.Warning, health.Failing),
		reflect.TypeFor[history.State](): priceState,
		reflect.TypeFor[health.Kind]():   enumSchema(health.Kinds()...),
		reflect.TypeFor[roster.Names](): {
			Type:                 "object",
			Description:          "display names by address, for past, current and future members",
			PropertyNames:        stringSchema(address.Pattern, address.Description),
			AdditionalProperties: &jsonschema.Schema{Type: "string"},
		},
	}
}

func stringSchema(pattern, description string) *jsonschema.Schema {
	return &jsonschema.Schema{Type: "string", Pattern: pattern, Description: description}
}

func enumSchema[T ~string](values ...T) *jsonschema.Schema {
	s := &jsonschema.Schema{Type: "string"}
	for _, v := range values {
		s.Enum = append(s.Enum, string(v))
	}
	return s
}

// RouteDoc documents a route for the /api page.
type RouteDoc struct {
	Path       string // with {name} for path parameters
	Summary    string
	Example    string // relative URL with a {pair} placeholder; may be empty
	Media      string // response content type
	Parameters []FieldDoc
	Fields     []FieldDoc // JSON response fields, such as candles[].open
}

// FieldDoc documents a parameter or a response field.
type FieldDoc struct {
	Name  string
	About string
}

// Manual returns the documentation for all routes. It uses the same tables as /v1/openapi.json.
func Manual() []RouteDoc {
	var docs []RouteDoc
	for _, r := range new(Server).routes() {
		doc := RouteDoc{Path: r.path, Summary: r.summary, Media: r.endpoint.media}
		if !strings.Contains(r.path, "{") {
			doc.Example = strings.TrimPrefix(r.path, "/") + r.example
		}
		for _, name := range r.params {
			doc.Parameters = append(doc.Parameters, FieldDoc{Name: name, About: parameters[name].description})
		}
		if r.endpoint.response != nil {
			doc.Fields = describeFields("", schemaOf(r.endpoint.response))
		}
		docs = append(docs, doc)
	}
	return docs
}

// describeFields flattens a schema into a list of its leaf fields.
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

// describeValue returns a field's type, followed by its description or its allowed values.
func describeValue(s *jsonschema.Schema) string {
	var words []string
	for _, value := range s.Enum {
		words = append(words, fmt.Sprint(value))
	}
	description := cmp.Or(s.Type, strings.Join(s.Types, " or "))
	if more := cmp.Or(s.Description, strings.Join(words, ", ")); more != "" {
		description += ": " + more
	}
	return description
}
