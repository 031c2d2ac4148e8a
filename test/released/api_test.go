package released_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gossip-price/gossip-price/node/api"
)

// Every route, parameter and field in the latest release's OpenAPI document must still exist, with the same type.
func TestReleasedAPISchemaRemains(t *testing.T) {
	t.Parallel()
	server, err := api.Listen(t.Context(), api.Options{Addr: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = server.Run(ctx) })
	defer running.Wait()
	defer stop()
	address := "http://" + server.Addr() + "/v1/openapi.json"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	if lost := missing("", parse(t, latest.read(t, "answers/openapi.json")), parse(t, text)); len(lost) > 0 {
		t.Errorf("want the released schema, but these parts are gone or changed:\n%s", strings.Join(lost, "\n"))
	}
}

func parse(t *testing.T, text []byte) (value any) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// This tests the helper that the compatibility tests rely on.
func TestMissingFindsRemovedAndChangedFields(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	old := object{"a": object{"type": "string"}, "list": []any{"x", "y"}, "summary": "old words"}
	for text, today := range map[string]object{
		"[]":                         {"a": object{"type": "string", "b": 1}, "list": []any{"y", "z", "x"}},
		"[/a is gone]":               {"list": []any{"x", "y"}},
		"[/a/type: string, integer]": {"a": object{"type": "integer"}, "list": []any{"x", "y"}},
		"[/list has no y]":           {"a": object{"type": "string"}, "list": []any{"x"}},
	} {
		if got := fmt.Sprint(missing("", old, today)); got != text {
			t.Errorf("missing = %s, want %s", got, text)
		}
	}
}

// proseFields are the parts of an OpenAPI document that are meant for people, and may change.
var proseFields = []string{"summary", "description", "title", "version"}

// isParameterPattern reports whether a path leads to a parameter's pattern. Removing a pattern is compatible, because
// the parameter then accepts more values.
func isParameterPattern(path string) bool {
	return strings.HasSuffix(path, "/parameters/schema/pattern")
}

// missing lists the parts of an old JSON value that are missing or different today. Arrays may gain elements and
// change order.
func missing(path string, old, today any) (lost []string) {
	switch old := old.(type) {
	case map[string]any:
		object, _ := today.(map[string]any)
		for name, value := range old {
			if text, isText := value.(string); isText && slices.Contains(proseFields, name) && text != "" {
				continue
			}
			if allowed, isBool := value.(bool); isBool && !allowed && name == "additionalProperties" {
				continue // clients must ignore unknown fields
			}
			if other, has := object[name]; has {
				lost = append(lost, missing(path+"/"+name, value, other)...)
			} else if !isParameterPattern(path + "/" + name) {
				lost = append(lost, path+"/"+name+" is gone")
			}
		}
	case []any:
		list, _ := today.([]any)
		for _, value := range old {
			if !slices.ContainsFunc(list, func(other any) bool { return len(missing(path, value, other)) == 0 }) {
				lost = append(lost, fmt.Sprintf("%s has no %v", path, value))
			}
		}
	default:
		if old != today {
			lost = append(lost, fmt.Sprintf("%s: %v, %v", path, old, today))
		}
	}
	slices.Sort(lost)
	return lost
}

var (
	metricType = regexp.MustCompile(`(?m)^# TYPE (gossip_price_\w+) (\w+)$`)
	checkName  = regexp.MustCompile(`(?m)^gossip_price_check\{name="(\w+)"\}`)
)

// The test looks the names up in docs/reference/metrics.md, which test/docs keeps in sync with the code.
func TestReleasedMetricsAndChecksRemain(t *testing.T) {
	t.Parallel()
	documented, err := os.ReadFile(root + "/docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	recorded := latest.read(t, "answers/metrics.txt")
	metrics, checks := metricType.FindAllSubmatch(recorded, -1), checkName.FindAllSubmatch(recorded, -1)
	if len(metrics) < 30 || len(checks) < 10 {
		t.Errorf("%d metrics and %d checks are recorded, want at least 30 and 10", len(metrics), len(checks))
	}
	for _, m := range metrics {
		if row := fmt.Sprintf("| `%s` | %s |", m[1], m[2]); !strings.Contains(string(documented), row) {
			t.Errorf("metrics.md is missing the released metric %s", row)
		}
	}
	for _, m := range checks {
		row := fmt.Sprintf("`gossip_price_check` \\| gauge \\|[^|]* %s[, ]", m[1])
		if !regexp.MustCompile(row).Match(documented) {
			t.Errorf("metrics.md is missing the released check %s", m[1])
		}
	}
}

// changedInContracts are the names in the released ABIs that have an upgrade step in CHANGELOG.md, and the errors that
// the contracts can no longer revert with.
var changedInContracts = regexp.MustCompile(`^(function (keep|resume|renounceOwnership)|event Resumed|` +
	`error (ERC5267ExtensionsNotSupported|StringTooLong|BadPair|NotAGossipPrice))\[`)

// Every other function, event and error of a released contract must still exist, with the same types.
func TestReleasedContractABIsRemain(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"GossipPrice.json", "PriceFeed.json"} {
		today, err := os.ReadFile(root + "/deploy/contracts/" + name)
		if err != nil {
			t.Fatal(err)
		}
		current := signatures(t, today)
		released := signatures(t, latest.read(t, "contracts/"+name))
		if len(released) < 5 {
			t.Errorf("%s had %d functions, events and errors, want at least 5", name, len(released))
		}
		for _, signature := range released {
			if !slices.Contains(current, signature) && !changedInContracts.MatchString(signature) {
				t.Errorf("%s is missing the released %s", name, signature)
			}
		}
	}
}

// signatures lists the entries of a contract's ABI. It omits the constructor, which may change between versions.
func signatures(t *testing.T, compiled []byte) (list []string) {
	t.Helper()
	type parameter struct{ Type string }
	var contract struct {
		ABI []struct {
			Type, Name, StateMutability string
			Inputs, Outputs             []parameter
		}
	}
	if err := json.Unmarshal(compiled, &contract); err != nil {
		t.Fatal(err)
	}
	for _, entry := range contract.ABI {
		if entry.Type == "constructor" {
			continue
		}
		list = append(list, fmt.Sprint(
			entry.Type, " ", entry.Name, entry.Inputs, entry.Outputs, entry.StateMutability))
	}
	return list
}
