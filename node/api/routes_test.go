package api_test

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

func TestNodeWithoutPairsHasSummary(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	node.policy.Pairs = nil
	_, get := serve(t, node)
	if got := get("/v1/summary"); got.Code != http.StatusOK || !strings.Contains(got.Body.String(), `"process":"node"`) {
		t.Errorf("got %d %s, want a node's summary", got.Code, got.Body)
	}
}

func TestRoutesReturnExpectedStatusAndBody(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	stored, waiting := node.rows[2], node.rows[0]
	s, get := serve(t, node)
	for target, want := range map[string]struct {
		status int
		parts  []string
	}{
		"/healthz":                        {200, []string{`"status":"ok"`, `"version":"v2.0.0"`}},
		"/readyz":                         {200, []string{`"ready":true`, `"problems":[]`}},
		"/metrics":                        {200, []string{`gossip_price_build_info{version="v2.0.0"} 1`}},
		"/v1/checks":                      {200, []string{`"name":"disk","state":"ok"`}},
		"/v1/summary":                     {200, []string{`"process":"node"`, `"headline":"`, `"notices":[]`}},
		"/v1/network":                     {200, []string{`"kind":"silent"`}},
		"/v1/prices":                      {200, []string{stored.ID.String(), `"next":"next"`, `"junk":1`, `"proof":["0x`}},
		"/v1/prices?limit=1":              {200, []string{stored.ID.String()}},
		"/v1/prices?verify=1&cursor=next": {200, []string{`"verified":{"ok":true}`}},
		"/v1/prices?cursor=wrong":         {400, []string{"cursor"}},
		"/v1/prices/latest":               {200, []string{`"pair":"BTC-USD"`, waiting.ID.String()}},
		"/v1/prices/latest?pair=ETH-USD":  {200, []string{`"pair":"ETH-USD"`}},
		"/v1/prices/latest?pair=XRP-USD":  {404, []string{"no price of XRP-USD"}},
		"/v1/prices/latest?at=2026-01-02T12:15:00Z&verify=1": {200, []string{`"age":`, `"stale":false`, `"ok":true`}},
		"/v1/prices/latest?at=2026-01-02T13:00:00Z":          {200, []string{`"stale":true`, `"next":"2026-01-02T13:10`}},
		"/v1/prices/latest?at=2025-01-01T00:00:00Z":          {404, nil},
		"/v1/prices/" + stored.ID.String():                   {200, []string{`"stored":true`}},
		"/v1/prices/" + waiting.ID.String():                  {200, []string{`"stored":false`, `"created_time":null`}},
		"/v1/prices/0x" + strings.Repeat("0", 64):            {404, []string{"not found"}},
		"/v1/prices/0x1234":                                  {400, []string{"64 hex digits"}},
		"/v1/rounds":                                         {200, []string{`"state":"certified"`}},
		"/v1/rounds/" + strconv.Itoa(firstRound+1200):        {200, []string{`"round":`}},
		"/v1/rounds/" + strconv.Itoa(firstRound):             {404, []string{"no data for round"}},
		"/v1/rounds/601":                                     {404, []string{"for round 600"}},
		"/":                                                  {200, []string{"page of /"}},
		"/assets/style.css":                                  {200, []string{"page of /assets/style.css"}},
		"/v1/evidence":                                       {404, []string{"/v1/openapi.json"}},
		"POST /v1/prices":                                    {405, []string{"read-only"}},
	} {
		got := get(target)
		if got.Code != want.status {
			t.Errorf("%s: %d, want %d: %s", target, got.Code, want.status, got.Body)
		}
		for _, part := range want.parts {
			if !strings.Contains(got.Body.String(), part) {
				t.Errorf("%s: want %s in the body, got %.2000s", target, part, got.Body)
			}
		}
		if kind := got.Header().Get("Content-Type"); (want.status >= 400) != (kind == "application/problem+json") {
			t.Errorf("%s: got %d as %s, want application/problem+json for errors only", target, got.Code, kind)
		}
	}
	if got := get("/v1/prices?limit=1"); strings.Count(got.Body.String(), `"sign_data"`) != 1 {
		t.Errorf("limit=1: got %s, want one price", got.Body)
	}

	node.failing = []health.Check{{Name: "store", State: health.Failing}}
	if got := get("/readyz"); got.Code != 503 || !strings.Contains(got.Body.String(), `"name":"store"`) {
		t.Errorf("/readyz with a failing check: got %d %s, want 503 that names the check", got.Code, got.Body)
	}
	s.Attach(&checker{})
	for target, status := range map[string]int{"/": 200, "/readyz": 200, "/v1/prices": 404, "/v1/stream": 404} {
		if got := get(target); got.Code != status {
			t.Errorf("%s of a bootstrap node: %d, want %d", target, got.Code, status)
		}
	}
}

func TestResponsesFlagRecordedPrices(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	targets := []string{
		"/v1/prices", "/v1/prices/" + node.rows[0].ID.String(), "/v1/prices/latest?at=1767356000", "/v1/rounds",
		"/v1/rounds/" + strconv.Itoa(firstRound+1200),
	}
	for _, recorded := range []bool{false, true} {
		node.recorded = recorded
		for _, target := range targets {
			if got := get(target); strings.Contains(got.Body.String(), `"source":"replay"`) != recorded {
				t.Errorf("%s with recorded = %t: got %s, want the replay source only if recorded",
					target, recorded, got.Body)
			}
		}
	}
}

// No parameter is silently ignored.
func TestParametersAreAppliedOrRejected(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	for query, want := range map[string]string{
		"?since=2026-01-02T13:00:00%2B01:00": "12:00:00", "?since=2026-01-02T13:00:00+01:00": "12:00:00",
		"?since=2026-01-02T12:00:00Z": "12:00:00", "?since=2026-01-02T06:30:00-05:30": "12:00:00",
		"?since=1767355200": "12:00:00", "?since=": "00:00:00",
	} {
		if got := get("/v1/prices" + query); got.Code != 200 || node.received.prices.Since.Format(time.TimeOnly) != want {
			t.Errorf("%s: got %d and since = %s, want 200 and %s", query, got.Code, node.received.prices.Since, want)
		}
	}
	for _, at := range []string{"12:15:00Z", "13:15:00+01:00", "13:15:00%2B01:00", "17:45:00%2b05:30", "07:15:00-05:00"} {
		if got := get("/v1/prices/latest?at=2026-01-02T" + at); got.Code != 200 || node.received.at.Unix() != firstRound+900 {
			t.Errorf("at=%s: got %d and the time %s, want 200 and 12:15 UTC", at, got.Code, node.received.at)
		}
	}
	get("/v1/rounds?id=0x12aB&pair=ETH-USD&limit=500")
	if string(node.received.rounds.ID) != "\x12\xab" ||
		node.received.rounds.Limit != 500 || node.received.rounds.Pair != "ETH-USD" {
		t.Errorf("the node received %+v, want ID 0x12ab, ETH-USD and limit 500", node.received.rounds)
	}
	for _, target := range []string{
		"/v1/prices?limit=0", "/v1/prices?limit=501", "/v1/prices?limit=1&limit=2", "/v1/prices?limit=x",
		"/v1/prices?nosuch=1", "/v1/prices?pair=ethusd", "/v1/prices?verify=2", "/v1/prices?since=yesterday",
		"/v1/prices?since=-1", "/v1/prices?%zz", "/v1/prices?until=1969-01-01T00:00:00Z", "/v1/rounds?id=0x123",
		"/v1/rounds?id=" + strings.Repeat("00", 33), "/v1/rounds/-600", "/v1/rounds/99999999999999999999",
		"/v1/prices/xyz", "/healthz?verbose=1",
	} {
		if got := get(target); got.Code != 400 || got.Header().Get("Content-Type") != "application/problem+json" {
			t.Errorf("%s: got %d %s, want a 400 problem", target, got.Code, got.Body)
		}
	}
	if got := get("/v1/prices?cursor=" + strings.Repeat("x", api.MaxQuery)); got.Code != http.StatusRequestURITooLong {
		t.Errorf("long query: got %d, want 414", got.Code)
	}
}

// The error must not depend on map iteration order.
func TestErrorNamesFirstUnknownParameter(t *testing.T) {
	t.Parallel()
	_, get := serve(t, nil)
	for range 20 {
		got := get("/healthz?d=1&c=1&a=1&b=1").Body.String()
		if !strings.Contains(got, `unknown parameter \"a\"`) {
			t.Fatalf("got %s, want an error about parameter a", got)
		}
	}
}

func TestCacheBustersAreIgnored(t *testing.T) {
	t.Parallel()
	_, get := serve(t, nil)
	for query, want := range map[string]int{
		"_=1798047600123": 200, "_=1&_=2": 200, "utm_source=chat&utm_medium=link": 200, "fbclid=x&gclid=y": 200,
		"_=1&limt=2": 400, "_pair=ETH-USD": 400,
	} {
		if got := get("/healthz?" + query); got.Code != want {
			t.Errorf("%s: %d %s, want %d", query, got.Code, got.Body, want)
		}
	}
}

func TestCORSAllowsOnlyConfiguredOrigins(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		allowed      []string
		origin, want string
	}{
		{nil, "https://a.example", ""},
		{[]string{"https://a.example"}, "https://a.example", "https://a.example"},
		{[]string{"https://a.example"}, "https://b.example", ""},
		{[]string{"https://a.example"}, "https://a.example.org", ""},
		{[]string{"*"}, "https://b.example", "*"},
	} {
		_, get := serve(t, newFake(t), test.allowed...)
		for _, target := range []string{"/v1/prices", "/nowhere", "OPTIONS /v1/stream"} {
			got := get(target, "Origin", test.origin, "Access-Control-Request-Method", "GET")
			if allowed := got.Header().Get("Access-Control-Allow-Origin"); allowed != test.want {
				t.Errorf("%s with origins %v from %s: Access-Control-Allow-Origin = %q, want %q",
					target, test.allowed, test.origin, allowed, test.want)
			}
			if preflight := target[0] == 'O' && test.allowed != nil; preflight != (got.Code == http.StatusNoContent) {
				t.Errorf("%s with origins %v from %s: got %d, want 204 only for a preflight with CORS enabled",
					target, test.allowed, test.origin, got.Code)
			}
		}
	}
}

// openAPIDoc holds the parts of /v1/openapi.json that the test reads.
type openAPIDoc struct {
	OpenAPI string
	Paths   map[string]map[string]struct {
		Summary    string
		Parameters []struct{ Name, In, Description string }
		Responses  map[string]struct {
			Content map[string]struct{ Schema *jsonschema.Schema }
		}
	}
}

// The document lists every route, and responses match it during startup, with a node attached, and on errors.
func TestOpenAPIMatchesRoutesAndResponses(t *testing.T) {
	t.Parallel()
	s, get := serve(t, nil)
	var d openAPIDoc
	text := get("/v1/openapi.json").Body.Bytes()
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	for _, column := range []string{"lowest", "highest", "observers", "lastsigned_time", "created_time"} {
		if !regexp.MustCompile(`"` + column + `": ?\{[^{}]*not signed`).Match(text) {
			t.Errorf("the description of %s doesn't say that it is not signed", column)
		}
	}
	paths, want := slices.Sorted(maps.Keys(d.Paths)), slices.Sorted(slices.Values(s.Paths()))
	if d.OpenAPI != "3.1.0" || !slices.Equal(paths, want) {
		t.Errorf("got version %s and paths %v, want 3.1.0 and %v", d.OpenAPI, paths, want)
	}
	node := newFake(t)
	fill := strings.NewReplacer("{round}", strconv.Itoa(firstRound+1200), "{id}", node.rows[0].ID.String())
	for range 2 {
		for path, operations := range d.Paths {
			o := operations["get"]
			if o.Summary == "" {
				t.Errorf("%s has no summary", path)
			}
			queries := []string{"", "?nosuch=1"}
			for _, p := range o.Parameters {
				if p.Description == "" {
					t.Errorf("%s: %s is not described", path, p.Name)
				}
				queries = append(queries, "?verify=1", "?"+p.Name+"=%00")
			}
			for _, query := range queries {
				if path == "/v1/stream" { // a GET would never end
					path = "HEAD /v1/stream"
				}
				got := get(fill.Replace(path) + query)
				r, found := o.Responses[strconv.Itoa(got.Code)]
				if !found {
					r = o.Responses["default"]
				}
				kind, _, _ := strings.Cut(got.Header().Get("Content-Type"), ";")
				content, found := r.Content[kind]
				if !found {
					t.Errorf("%s%s: got %d as %s, want a response that the document describes",
						path, query, got.Code, kind)
				} else if content.Schema != nil && got.Body.Len() > 0 {
					expectMatchesSchema(t, path+query, content.Schema, got.Body.Bytes())
				}
			}
		}
		s.Attach(node)
	}
}

// Later versions may add fields, which a client that was generated from this document must accept.
func TestOpenAPIAllowsUnknownFields(t *testing.T) {
	t.Parallel()
	_, get := serve(t, nil)
	document := get("/v1/openapi.json").Body.String()
	if closed := strings.Count(document, `"additionalProperties":false`); closed > 0 {
		t.Errorf("%d schemas reject unknown fields, want none", closed)
	}
}

// forbidUnknownFields makes every object in a schema reject the fields that it doesn't list.
func forbidUnknownFields(s *jsonschema.Schema) {
	if s == nil {
		return
	}
	forbidUnknownFields(s.Items)
	forbidUnknownFields(s.AdditionalProperties)
	for _, property := range s.Properties {
		forbidUnknownFields(property)
	}
	if s.AdditionalProperties == nil && (s.Type == "object" || slices.Contains(s.Types, "object")) {
		s.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
	}
}

// expectMatchesSchema is stricter than the published schema: it also fails on an undocumented field.
func expectMatchesSchema(t *testing.T, what string, schema *jsonschema.Schema, body []byte) {
	t.Helper()
	forbidUnknownFields(schema)
	resolved, err := schema.Resolve(nil)
	if err != nil {
		t.Fatalf("%s: resolve the schema: %v", what, err)
	}
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		t.Fatalf("%s: invalid JSON: %v in %s", what, err, body)
	}
	if err := resolved.Validate(value); err != nil {
		t.Errorf("%s: the response doesn't match its schema: %v\n%s", what, err, body)
	}
}

// A price from the API decodes as a row that verifies independently, and keeps the API's extra fields.
func TestPriceJSONDecodesAsVerifiableRow(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	var list struct{ Prices []json.RawMessage }
	if err := json.Unmarshal(get("/v1/prices?verify=1").Body.Bytes(), &list); err != nil || len(list.Prices) != 4 {
		t.Fatalf("got %d prices, %v; want 4", len(list.Prices), err)
	}
	verifier := consensus.NewVerifier(node.policy.Member, node.policy.Quorum)
	for _, text := range list.Prices {
		var row consensus.Row
		var beside struct{ Verified *api.Verified }
		err := errors.Join(json.Unmarshal(text, &row), json.Unmarshal(text, &beside), verifier.Verify(&row))
		if err != nil || beside.Verified == nil || !beside.Verified.OK {
			t.Errorf("got error %v for %s, want a valid row marked as verified", err, text)
		}
	}
	node.rows[2].Price = node.rows[4].Price
	if got := get("/v1/prices?verify=1").Body.String(); !strings.Contains(got, `"verified":{"ok":false,"fault":"`) {
		t.Errorf("tampered price: got %s, want a failed verification with a fault", got)
	}
}
