package api_test

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/global/input"
)

func TestSinceAndUntilAcceptManyTimeFormats(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	synctest.Test(t, func(t *testing.T) { // the virtual time is 2000-01-01 00:00
		for query, want := range map[string]string{
			"since=2026-03-04&until=2026-03-04":        "2026-03-04 00:00:00Z 24h0m0s",
			"since=2026-03-04&until=2026-03-05":        "2026-03-04 00:00:00Z 24h0m0s",
			"since=2026-03-04+09:30&until=11:00+01:00": "2026-03-04 09:30:00Z 30m0s",
			"since=1767312000&until=1767312000000%0A":  "2026-01-02 00:00:00Z 0s",
			"since=0&until=0":                          "1970-01-01 00:00:00Z 0s",
			"since=5&until=65":                         "1970-01-01 00:00:05Z 1m0s",
			"since=-2h&until=now&limit=+":              "1999-12-31 22:00:00Z 2h0m0s",
			"since=now&until=+1h":                      "2000-01-01 00:00:00Z 1h0m0s",
		} {
			status := get("/v1/prices?" + query).Code
			received := node.received.prices
			got := fmt.Sprint(input.FormatTime(received.Since), " ", received.Until.Sub(received.Since))
			if status != http.StatusOK || got != want {
				t.Errorf("%s: got status %d and range %s, want 200 and %s", query, status, got, want)
			}
		}
	})
}

func TestParametersAcceptLenientSpellings(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	got := get("/v1/prices?pair=eth/usd&limit=+2.0&verify=Yes").Body.String()
	received := node.received.prices
	if received.Pair != "ETH-USD" || received.Limit != 2 || !strings.Contains(got, `"ok"`) {
		t.Errorf("got query %+v and response %s, want ETH-USD, limit 2 and verified rows", received, got)
	}
}

func TestInvalidParameterErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	_, get := serve(t, newFake(t))
	for query, cause := range map[string]string{
		"since=2026-03-04&until=2026-03-03": "before it starts",
		"since=01/02/2026":                  "ambiguous",
		"until=2026-03-04+25:00":            "invalid time of day",
		"until=2026-03-04+09:30+IST":        "zone",
		"until=0001-01-01T00:00:00Z":        "1970 to 9999",
		"since=-1":                          "negative",
		"limit=501":                         "1 to 500",
		"verify=maybe":                      "true or false",
		"pair=ETH":                          "BASE-QUOTE",
	} {
		name, _, _ := strings.Cut(query, "=")
		got := get("/v1/prices?" + query)
		if strings.Contains(query, "&") {
			name = "time range"
		}
		want := regexp.MustCompile("invalid " + name + ` \\".+\\": .*` + cause)
		if got.Code != http.StatusBadRequest || !want.Match(got.Body.Bytes()) {
			t.Errorf("%s: got %d %s, want 400 matching %s", query, got.Code, got.Body, want)
		}
	}
}

// Every time that appears in a response is accepted by every time parameter.
func TestTimesInResponsesAreValidParameters(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	var responses strings.Builder
	for _, target := range []string{"/v1/prices", "/v1/prices/latest?at=1767356000", "/v1/rounds"} {
		responses.Write(get(target).Body.Bytes())
	}
	printed := regexp.MustCompile(`\d{4}-\d\d-\d\d[^"]*|\b\d{10}\b`).FindAllString(responses.String(), -1)
	if len(printed) < 20 {
		t.Fatalf("found the times %q, want at least 20", printed)
	}
	for _, text := range printed {
		want, err := input.Time(text)
		if err != nil {
			t.Fatal(err)
		}
		expectTime(t, node, get, text, want)
	}
}

// A time means the same in every format, even if the + in its zone isn't escaped.
func TestTimeFormatsAreEquivalent(t *testing.T) {
	t.Parallel()
	node := newFake(t)
	_, get := serve(t, node)
	rapid.Check(t, func(t *rapid.T) {
		want := time.Unix(rapid.Int64Range(1e9, 1e10).Draw(t, "second"), 0)
		local := want.In(time.FixedZone("", 900*rapid.IntRange(-48, 56).Draw(t, "quarters")))
		forms := []string{
			local.Format(time.RFC3339), local.Format("2006-01-02 15:04:05-07:00"),
			local.Format("2006-01-02 15:04:05 -0700"), want.UTC().String(), input.FormatTime(want),
			fmt.Sprint(want.Unix()), fmt.Sprint(want.UnixMilli()),
		}
		expectTime(t, node, get, rapid.SampledFrom(forms).Draw(t, "text"), want)
	})
}

func expectTime(t rapid.TB, node *fake, get requester, text string, want time.Time) {
	t.Helper()
	text = url.PathEscape(text) // leaves a + as it is
	get("/v1/prices?since=" + text + "&until=" + text)
	get("/v1/prices/latest?at=" + text)
	get("/v1/rounds/" + text)
	received := node.received
	if !received.prices.Since.Equal(want) || !received.prices.Until.Equal(want) || !received.at.Equal(want) {
		t.Fatalf("%s: the node received %+v and %s, want %s everywhere", text, received.prices, received.at, want)
	}
	if round := int64(*received.rounds.Round); round != want.Truncate(node.policy.Interval).Unix() {
		t.Fatalf("%s: the node received round %d, want %d", text, round, want.Truncate(node.policy.Interval).Unix())
	}
}
