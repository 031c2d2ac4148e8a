package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/test/message"
)

// member is a fake node that has an address, and a roster that can change.
type member struct {
	*fake
	roster    atomic.Pointer[roster.Roster]
	connected atomic.Bool // to one of the other members
}

func newMember(t *testing.T, dates ...string) *member {
	t.Helper()
	m := &member{fake: newFake(t)}
	m.setDates(t, dates...)
	return m
}

// setDates installs a roster with one line for this node for each of dates, such as "until=2026-01-01T00:00:00Z".
func (m *member) setDates(t *testing.T, dates ...string) {
	t.Helper()
	text := "quorum=3\n"
	for _, other := range m.policy.Roster[1:] {
		text += other.String() + "\n"
	}
	for _, d := range dates {
		text += m.Address().String() + " " + d + "\n"
	}
	parsed, err := roster.Parse(strings.NewReader(text), 3)
	if err != nil {
		t.Fatal(err)
	}
	m.roster.Store(parsed)
}

func (m *member) Address() signing.Address { return m.policy.Roster[0] }

func (m *member) Policy() consensus.Policy {
	policy := m.policy
	policy.Dated = m.roster.Load()
	return policy
}

func (m *member) Departure() *health.Check {
	s := health.Snapshot{Now: time.Now(), Policy: m.Policy(), Self: m.Address()}
	var connected []signing.Address
	if m.connected.Load() {
		connected = m.policy.Roster[1:2]
	}
	s.Network = members.Describe(membership.New(s.Policy, s.Self).Survey(s.Now, connected))
	return health.Judge(s, nil).Departure
}

const (
	past   = "2020-01-01T00:00:00Z"
	future = "2200-01-01T00:00:00Z"
)

func TestOnlyAFormerMemberIsUnreadyAndClosesConnections(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dates     []string
		connected bool
		hasLeft   bool
	}{
		"member":        {dates: []string{""}},
		"not a member":  {},
		"joining later": {dates: []string{"from=" + future}},
		"leaving later": {dates: []string{"until=" + future}},
		"rejoining":     {dates: []string{"until=" + past, "from=" + future}},
		"rejoined":      {dates: []string{"until=" + past, "from=2021-01-01T00:00:00Z"}},
		"former member": {dates: []string{"until=" + past}, hasLeft: true},
		"allowed peer":  {dates: []string{"until=" + past}, connected: true},
	} {
		node := newMember(t, c.dates...)
		node.connected.Store(c.connected)
		_, get := serve(t, node)
		for _, target := range []string{"/readyz", "HEAD /v1/stream"} {
			if got := get(target); (got.Code == http.StatusServiceUnavailable) != c.hasLeft {
				t.Errorf("%s, %s: got %d %s, want 503 only from a former member", name, target, got.Code, got.Body)
			}
		}
		for _, target := range []string{"/", "/healthz", "/v1/checks", "/v1/prices", "/v1/prices/latest", "/v1/rounds"} {
			got := get(target)
			if closes := got.Header().Get("Connection") == "close"; got.Code != http.StatusOK || closes != c.hasLeft {
				t.Errorf("%s, %s: got %d, closing: %t; want 200, closing: %t", name, target, got.Code, closes, c.hasLeft)
			}
		}
	}
}

func TestFormerMemberExplainsItselfWithoutLogging(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	o := options()
	o.Log = slog.New(slog.NewTextHandler(&log, nil))
	node := newMember(t, "until="+past)
	_, get := serveWith(t, node, o)

	var got api.Readiness
	if err := json.Unmarshal(get("/readyz").Body.Bytes(), &got); err != nil || len(got.Problems) != 1 {
		t.Fatalf("/readyz = %+v, %v; want one problem", got, err)
	}
	p := got.Problems[0]
	isExplained := message.Mentions(p.Detail, "left…"+past) && message.Mentions(p.Remedy, "current member…Stop")
	if p.Name != "membership" || p.State != health.Failing || !isExplained {
		t.Errorf("problem = %+v, want a failing membership check with the date and the remedy", p)
	}
	if body := get("/v1/stream").Body.String(); !message.Mentions(body, "left the network…current member") {
		t.Errorf("/v1/stream = %s, want the reason and the remedy", body)
	}
	browser := get("/v1/stream", "Accept", "text/event-stream")
	if browser.Code != http.StatusOK || !message.Mentions(browser.Body.String(), "retry: 2000") {
		t.Errorf("EventSource: got %d %s, want 200 with a retry delay", browser.Code, browser.Body)
	}
	if log.Len() > 0 {
		t.Errorf("log = %s, want nothing", &log)
	}

	node.setDates(t, "") // the change is withdrawn
	if ready := get("/readyz"); ready.Code != http.StatusOK {
		t.Errorf("/readyz of a member again: got %d %s, want 200", ready.Code, ready.Body)
	}
}

func TestStreamEndsAfterTheFormerMembersLastPrice(t *testing.T) {
	t.Parallel()
	node := newMember(t, "")
	runVirtual(t, node, func(t *testing.T, p *pipeListener) {
		node.feed = api.NewFeed(time.Now(), node.Recorded)
		left := time.Now().Add(node.policy.Interval)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		resp := p.get(ctx, t, "/v1/stream")
		defer resp.Body.Close()
		if !resp.Close {
			t.Error("the stream's connection can be reused, want it closed so that a reconnect is balanced again")
		}
		node.setDates(t, "until="+global.RFC3339(left))
		node.connected.Store(true)
		disconnected := left.Add(5 * time.Second)
		time.AfterFunc(time.Until(disconnected), func() {
			node.feed.Certified(node.rows[0])
			node.connected.Store(false)
		})

		body, err := io.ReadAll(resp.Body)
		if err != nil || !bytes.Contains(body, []byte(node.rows[0].ID.String())) {
			t.Errorf("stream = %.100s, %v; want the last price and a clean end", body, err)
		}
		if took := time.Since(disconnected); took > time.Second {
			t.Errorf("the stream ended %s after the node was disconnected, want at most 1s", took)
		}
	})
}

func TestStreamFollowsTheRosterFile(t *testing.T) {
	t.Parallel()
	node := newMember(t, "")
	runVirtual(t, node, func(t *testing.T, p *pipeListener) {
		node.feed = api.NewFeed(time.Now(), node.Recorded)
		date := "until=" + global.RFC3339(time.Now().Add(node.policy.Interval))
		node.setDates(t, date)
		stream := p.follow(t, "", "")
		defer stream.close()
		node.setDates(t, "") // the change is withdrawn
		for end := time.Now().Add(2 * node.policy.Interval); time.Now().Before(end); {
			if stream.next() == "end" {
				t.Fatal("the stream ended although the change was withdrawn")
			}
		}
		synctest.Wait()
		node.setDates(t, date) // the file arrives after its date
		start := time.Now()
		if got := stream.next(); got != "end" || time.Since(start) > time.Second {
			t.Errorf("got %q after %s, want the end within 1s", got, time.Since(start))
		}
	})
}
