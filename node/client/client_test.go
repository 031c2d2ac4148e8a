package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/client"
	"github.com/gossip-price/gossip-price/test/message"
)

func lastError(items iter.Seq2[client.Price, error]) (last error) {
	for _, err := range items {
		last = err
	}
	return last
}

// everyCall returns each method of a client as a function that returns its last error.
func everyCall(c *client.Client, pair string) map[string]func(context.Context) error {
	return map[string]func(context.Context) error{
		"Latest": func(ctx context.Context) error {
			_, err := c.Latest(ctx, pair)
			return err
		},
		"At": func(ctx context.Context) error {
			_, _, err := c.At(ctx, pair, time.Now())
			return err
		},
		"Range":  func(ctx context.Context) error { return lastError(c.Range(ctx, pair, time.Time{}, time.Now())) },
		"Stream": func(ctx context.Context) error { return lastError(c.Stream(ctx, pair)) },
	}
}

func TestNewRejectsMissingAndInvalidSettings(t *testing.T) {
	t.Parallel()
	header := func(name, value string) func(*client.Config) {
		return func(c *client.Config) { c.Header = http.Header{name: {value}} }
	}
	for _, c := range []struct {
		edit          func(*client.Config)
		code, mention string
	}{
		{func(c *client.Config) { c.Network = "" }, "usage", "Config.Network"},
		{func(c *client.Config) { c.Roster = nil }, "usage", "Config.Roster"},
		{func(c *client.Config) { c.Roster = []byte("roster.txt") }, "roster", "os.ReadFile"},
		{func(c *client.Config) { c.Roster = fmt.Appendf(c.Roster, "0x%040d 0x%040d 0x%040d", 1, 2, 3) }, "usage", "7 members…5…Config.Quorum"},
		{func(c *client.Config) { c.MaxAge = 0 }, "usage", "Config.MaxAge"},
		{func(c *client.Config) { c.MaxAge = 60_000 }, "usage", "60µs…time.Minute"},
		{func(c *client.Config) { c.Quorum = -1 }, "usage", "Config.Quorum"},
		{func(c *client.Config) { c.ClockSkew = -1 }, "usage", "Config.ClockSkew"},
		{header("X-Key", "hunter2\n"), "usage", "X-Key"},
		{header("X-Key: hunter2", ""), "usage", "invalid name"},
		{header("Host", "hunter2"), "usage", "Host"},
	} {
		config := sharedConfig()
		c.edit(&config)
		_, err := client.New("http://127.0.0.1:9000", config)
		if codeOf(err) != c.code || !message.Mentions(err.Error(), c.mention) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("got %v, want a %s error that mentions %q and no secret", err, c.code, c.mention)
		}
	}
	for _, url := range []string{
		"", "127.0.0.1:9000", "localhost:9000", "ws://node", "http://", "http://me:hunter2@[", "http://node/?hunter2",
		"http://a,http://b", "http://a:9000,http://b:9000", "http://a/,http://b/", "http://me:12/hunter2@node",
	} {
		if _, err := client.New(url, sharedConfig()); codeOf(err) != "usage" || strings.Contains(err.Error(), "hunter") {
			t.Errorf("New(%q): got %v, want a usage error without the secret", url, err)
		}
	}
}

func TestInvalidCallsSendNoRequest(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		node := startMock(t, nil)
		c, ctx, now := node.client(t), t.Context(), time.Now()
		errs := map[string]error{
			"no pairs":       lastError(c.Stream(ctx)),
			"reversed range": lastError(c.Range(ctx, "ETH-USD", now, now.Add(-time.Hour))),
			"zero range":     lastError(c.Range(ctx, "ETH-USD", time.Time{}, time.Time{})),
		}
		_, _, errs["zero time"] = c.At(ctx, "ETH-USD", time.Time{})
		_, _, errs["future time"] = c.At(ctx, "ETH-USD", now.Add(time.Minute))
		_, errs["zero Verifier"] = new(client.Verifier).Verify(shared.Rounds[0], "ETH-USD")
		for _, pair := range []string{"", "eth-usd", "ETH-USD,BTC-USD"} {
			for name, call := range everyCall(c, pair) {
				errs[fmt.Sprintf("%s(%q)", name, pair)] = call(ctx)
			}
		}
		for name, call := range everyCall(new(client.Client), "ETH-USD") {
			errs[name+" of a zero Client"] = call(ctx)
		}
		for name, err := range errs {
			if codeOf(err) != "usage" {
				t.Errorf("%s: got %v, want a usage error", name, err)
			}
		}
		if got := len(node.requestsFor("")); got > 0 {
			t.Errorf("got %d requests, want none", got)
		}
	})
}

func TestContextEndsEveryCall(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		hanging := roundTripper(func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		c := startMock(t, nil).clientAt(t, "http://node.invalid", func(c *client.Config) { c.HTTPClient.Transport = hanging })
		for name, call := range everyCall(c, "ETH-USD") {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			start := time.Now()
			if err := call(ctx); codeOf(err) != context.DeadlineExceeded.Error() || time.Since(start) != time.Second {
				t.Errorf("%s: got %v after %s, want the context's error after 1s", name, err, time.Since(start))
			}
			cancel()
		}
		if _, err := c.Latest(t.Context(), "ETH-USD"); codeOf(err) != "connection" || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a connection error that can't be taken for the context's", err)
		}
	})
}

// The context ends while the client asks whether the range is empty because the pair is unknown.
func TestCanceledRangeIsNotEmpty(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		c := startMock(t, routes{"prices?pair=ETH-USD&limit=1": {hang}}).client(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := lastError(c.Range(ctx, "ETH-USD", time.Now(), time.Now())); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestHeadersReachTheNodeButNoRedirectTargetOrError(t *testing.T) {
	t.Parallel()
	failures := []response{
		{Status: 307, Headers: map[string]string{"Location": "/elsewhere"}},
		{Status: 400, Body: `{"detail":"` + strings.Repeat("x", 194) + `hunter2"}`},
		{Status: 401, Body: `{"detail":"hunter"}`},
		{Body: "Bearer hunter2"},
	}
	atTime(t, shared.Now, func(t *testing.T) {
		node := startMock(t, routes{latestETH: append(failures, latest(shared.Rounds[0])), streamETH: {openStream}})
		c := node.client(t, func(c *client.Config) { c.Header = http.Header{"authorization": {"Bearer hunter2"}} })
		for _, failure := range failures {
			if _, err := c.Latest(t.Context(), "ETH-USD"); err == nil || strings.Contains(err.Error(), "hunter") {
				t.Errorf("%+v: got %v, want an error without the secret", failure, err)
			}
		}
		follow(t, c, "ETH-USD").expect("0.5", time.Second)
		for _, r := range node.requestsFor("") {
			if path := pathOf(r); r.Header.Get("Authorization") != "Bearer hunter2" || path != latestETH && path != streamETH {
				t.Errorf("got a request for %s with %v, want only the node's routes with the header", path, r.Header)
			}
		}
	})
}

func TestPasswordInTheURLIsSentButNotShown(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		node := startMock(t, routes{latestETH: {{Status: 400, Body: `{"detail":"bad login app:hunter2"}`}}})
		_, err := node.clientAt(t, "http://app:hunter2@node.invalid/api").Latest(t.Context(), "ETH-USD")
		user, password, _ := node.requestsFor(latestETH)[0].BasicAuth()
		if user != "app" || password != "hunter2" || strings.Contains(err.Error(), "hunter") {
			t.Errorf("the node got %s:%s, and the error is %q; want the password only in the request", user, password, err)
		}
	})
}

func TestPriceHasOnlySignedFields(t *testing.T) {
	t.Parallel()
	config := sharedConfig()
	config.MaxAge = math.MaxInt64
	atTime(t, shared.Now+1e11, func(t *testing.T) {
		verifier, err := client.NewVerifier(config)
		if err != nil {
			t.Fatal(err)
		}
		p, err := verifier.Verify(shared.Rounds[3], "ETH-USD")
		if got, want := fmt.Sprint(p, p.E18()), "ETH-USD 3.5 at 2027-01-15T08:00:03Z 3500000000000000000"; got != want {
			t.Fatalf("got %s (%v), want %s", got, err, want)
		}
		if text, err := json.Marshal(p); !strings.Contains(string(text), `"price":"3.5"`) {
			t.Errorf("json.Marshal returned %s (%v), want the exact price as a string", text, err)
		}
		var fields map[string]any
		_ = json.Unmarshal(p.Row(), &fields)
		want := "first_signer id network observed_time pair price proof round_time sign_data"
		if got := strings.Join(slices.Sorted(maps.Keys(fields)), " "); got != want {
			t.Errorf("the row has the fields %s, want %s", got, want)
		}
		fromPostgres := strings.Replace(string(p.Row()), `"3.5"`, "3.500000000000000000", 1)
		for _, row := range []string{string(p.Row()), fromPostgres} {
			if again, err := verifier.Verify([]byte(row), "ETH-USD"); again != p {
				t.Errorf("%s: got %v (%v), want %v", row, again, err, p)
			}
		}
		node := startMock(t, routes{streamETH: {openStream}, latestETH: {latest(shared.Rounds[3])}})
		stream := follow(t, node.client(t, func(c *client.Config) { c.MaxAge = math.MaxInt64 }), "ETH-USD")
		stream.expect("3.5, context deadline exceeded", time.Hour)
	})
}

func TestQuorumIsAMinimum(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		for _, test := range []struct {
			quorum     int
			line, want string
		}{
			{4, "", "quorum"},
			{4, "quorum=3\n", "quorum"},
			{4, "quorum=4\nquorum=3 from=2020-01-01\n", "quorum"},
			{3, "quorum=4\n", "quorum"},
			{3, "quorum=2\n", ""},
		} {
			config := sharedConfig()
			config.Quorum, config.Roster = test.quorum, []byte(test.line+shared.Roster)
			verifier, err := client.NewVerifier(config)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := verifier.Verify(shared.Rounds[0], "ETH-USD"); codeOf(err) != test.want {
				t.Errorf("%+v: got %v", test, err)
			}
		}
	})
}

func TestVerifyExplainsThatAResponseIsNotARow(t *testing.T) {
	t.Parallel()
	row := string(shared.Rounds[0])
	for _, data := range []string{`{"proof":` + row + `}`, `{"prices":[` + row + `]}`, "[" + row + "]", row + "\n" + row} {
		_, err := must(client.NewVerifier(sharedConfig())).Verify([]byte(data), "ETH-USD")
		if codeOf(err) != "malformed" || !message.Mentions(err.Error(), `single…"proof"…"prices"`) {
			t.Errorf("%.20s: got %v, want an error that says which part to pass", data, err)
		}
	}
}

func TestAtRejectsAResponseWithoutFinal(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		node := startMock(t, routes{latestETH + "&at=2027-01-15T08:00:10Z": {latest(shared.Rounds[0])}})
		_, _, err := node.client(t).At(t.Context(), "ETH-USD", time.Now())
		if codeOf(err) != "malformed" || !message.Mentions(err.Error(), `no "final" field…try another node`) {
			t.Errorf("got %v, want ErrMalformed that names the field and the fix", err)
		}
	})
}

func TestSettlingEndsIfTheFinalPriceIsTooOld(t *testing.T) {
	t.Parallel()
	atTime(t, shared.Now, func(t *testing.T) {
		notFinal := response{Body: `{"final":false,"proof":` + string(shared.StaleRow) + `}`}
		final := response{Body: `{"final":true,"proof":` + string(shared.StaleRow) + `}`}
		node := startMock(t, routes{latestETH + "&at=2027-01-15T08:00:10Z": {notFinal, notFinal, final}})
		start := time.Now()
		if p, err := settle(t.Context(), node.client(t), start); codeOf(err) != "stale" || time.Since(start) != 4*time.Second {
			t.Errorf("got %v, %v after %s, want ErrStale once the third response is final", p, err, time.Since(start))
		}
	})
}

// The address is checked first, so the test opens no connection.
func TestCredentialsAreNotSentInPlainTextToAPublicAddress(t *testing.T) {
	t.Parallel()
	for url, header := range map[string]http.Header{"http://app:hunter2@192.0.2.7": nil, "http://192.0.2.7": {"X-Gate": {"hunter2"}}} {
		for _, via := range []*http.Client{nil, {}, {Transport: &http.Transport{}}} {
			config := sharedConfig()
			config.Header, config.HTTPClient = header, via
			_, err := must(client.New(url, config)).Latest(t.Context(), "ETH-USD")
			if err == nil || !message.Mentions(err.Error(), "plain text…PLAINTEXT_HOSTS") {
				t.Errorf("%s with %+v: got %v, want an error about plain text", url, via, err)
			}
		}
	}
}
