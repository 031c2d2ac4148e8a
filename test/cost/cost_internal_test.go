//go:build slow && linux

package main

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"
)

// A price may appear in several certificates of its round, and on several members.
func TestTallyCountsEachPriceOnce(t *testing.T) {
	t.Parallel()
	const printed = `9000 9001 111
10000 10009 110
10000 10007 110
10000 10500 001
11000 11020 100
13000 13030 110
14000 14001 111
13000 13040 00`
	certificates, err := parseCertificates(printed, 3)
	if err != nil {
		t.Fatal(err)
	}
	var got tally
	got.add(certificates, 3, time.Unix(10, 0), time.Second, 4)
	want := tally{
		rounds: 4, complete: 1, expected: 12, prices: 6, longestGap: 3,
		toQuorum: []time.Duration{7 * time.Millisecond, 20 * time.Millisecond, 30 * time.Millisecond},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("tally = %+v, want %+v", got, want)
	}
	if _, err := parseCertificates(printed, 4); err == nil {
		t.Error("parseCertificates accepted lines with 3 digits for 4 pairs, want an error")
	}
}

func TestOverloadTargetDependsOnLongestGap(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tally tally
		want  string
	}{
		"complete rounds":     {tally{rounds: 200, complete: 180, longestGap: 20}, "yes"},
		"pairs in rotation":   {tally{rounds: 30, longestGap: targetGap}, "yes"},
		"a long gap":          {tally{rounds: 30, complete: 15, longestGap: targetGap + 1}, "no"},
		"short, and no price": {tally{rounds: 3, longestGap: 3, unpriced: true}, "no"},
	} {
		released := &result{tally: tally{rounds: 1, complete: 1}}
		if got := overloadRows("", []*result{released, {tally: c.tally}})[0].verdict(); got != c.want {
			t.Errorf("%s: met = %s, want %s", name, got, c.want)
		}
	}
}

func TestRowsShowRatioToBaseline(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	printRows(&got, []row{
		{"both", "%.0f", []float64{4, 3}, atMost(3)},
		{"zero", "%.0f", []float64{0, 3}, goal{}},
		{"checkout only", "%.0f", []float64{3}, goal{}},
	})
	const want = "| both | 4 | 3 | 0.75 | at most 3 | yes |\n| zero | 0 | 3 |  |  |  |\n| checkout only | 3 |  |  |\n"
	if got.String() != want {
		t.Errorf("got:\n%swant:\n%s", &got, want)
	}
}

func TestOnlyCheckoutMustMeetTargets(t *testing.T) {
	t.Parallel()
	rows := []row{{"faster", "", []float64{4, 3}, atMost(3)}, {"no target", "", []float64{4, 9}, goal{}}}
	if err := checkTargets(rows); err != nil {
		t.Errorf("all targets met: got %v, want no error", err)
	}
	err := checkTargets(append(rows, row{"slower", "", []float64{3, 4}, atMost(3)}))
	if text := fmt.Sprint(err); !strings.Contains(text, "slower") || strings.Contains(text, "faster") || strings.Contains(text, "no target") {
		t.Errorf("got error %v, want one that names only the row slower", err)
	}
}

func TestSearchFindsLimitFromAnyEstimate(t *testing.T) {
	t.Parallel()
	cases := []struct{ estimate, limit int }{{0, 1}, {3, 1}, {9, 8}, {9, 9}, {7, 10}, {35, 30}, {35, 38}}
	for _, c := range cases {
		got, err := search(c.estimate, func(n int) (bool, error) { return n <= c.limit, nil })
		if got != c.limit || err != nil {
			t.Errorf("search from %d = %d, %v; want %d", c.estimate, got, err, c.limit)
		}
	}
	for _, always := range []bool{false, true} {
		if got, err := search(9, func(int) (bool, error) { return always, nil }); err == nil {
			t.Errorf("search = %d although every trial returns %v, want an error", got, always)
		}
	}
}

func TestUntilQuietAvoidsStartOfRound(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 1, 1, 12, 10, 0, 0, time.UTC)
	for second, want := range map[int]float64{-21: 0, -19: 24, 0: 5, 4: 1, 6: 0} {
		now := start.Add(time.Duration(second) * time.Second)
		if got := untilQuiet(now, 15*time.Second); got.Seconds() != want {
			t.Errorf("%d s from the start of a round: wait %v, want %v s", second, got, want)
		}
	}
}

func TestParseTrafficSumsOnlyGivenProcesses(t *testing.T) {
	t.Parallel()
	const text = `Recv-Q Send-Q Local Address:Port Peer Address:Port Process
0 0 127.0.0.1:1 127.0.0.1:2 users:(("node",pid=7,fd=9)) bytes_sent:500 segs_out:9 data_segs_out:4
0 0 127.0.0.1:2 127.0.0.1:1 users:(("node",pid=8,fd=9)) bytes_sent:30 bytes_acked:31 data_segs_out:1
0 0 127.0.0.1:3 127.0.0.1:1 users:(("node",pid=8,fd=10)) segs_out:2
0 0 127.0.0.1:4 127.0.0.1:5 users:(("other",pid=78,fd=3)) bytes_sent:9000 data_segs_out:90
`
	if got, want := parseTraffic(text, []int{7, 8}), (traffic{bytes: 530, segments: 5}); got != want {
		t.Errorf("traffic = %+v, want %+v", got, want)
	}
}

func TestParseFlagsRejectsInvalidValues(t *testing.T) {
	t.Parallel()
	for _, arguments := range []string{
		"-only all", "-pairs 0", "-pairs 1,", "-pairs 1501", "-runs 0", "-duration 1500ms", "-duration 6m",
		"-carried -1", "-carried 101", "-loops 51", "overload",
	} {
		if _, err := parseFlags(strings.Fields(arguments), io.Discard); err == nil {
			t.Errorf("parseFlags(%q) succeeded, want an error", arguments)
		}
	}
}
