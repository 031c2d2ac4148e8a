//go:build linux

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// certificate is one parsed line of a member's output.
type certificate struct {
	start     int64  // start of the round, in Unix milliseconds
	completed int64  // in Unix milliseconds
	digits    string // one digit per pair of the network: 1 if the certificate includes the pair
}

func parseCertificates(text string, pairs int) (list []certificate, err error) {
	for line := range strings.Lines(text) {
		if !strings.HasSuffix(line, "\n") {
			break // the node is still writing it
		}
		var c certificate
		_, err := fmt.Sscan(line, &c.start, &c.completed, &c.digits)
		if err != nil || len(c.digits) != pairs {
			return nil, fmt.Errorf("read certificates: a node printed %.80q", line)
		}
		list = append(list, c)
	}
	return list, nil
}

// tally summarizes the results of rounds. Each price is counted once, however many members have it.
type tally struct {
	rounds     int
	complete   int // rounds in which every pair got a price
	expected   int // number of prices if every round were complete
	prices     int
	longestGap int             // most consecutive rounds that a pair went without a price
	unpriced   bool            // some pair never got a price
	toQuorum   []time.Duration // time to the first certificate, for each round that has one
}

// add tallies consecutive rounds of one network, beginning with the round that starts at first.
func (t *tally) add(certificates []certificate, pairs int, first time.Time, interval time.Duration, rounds int) {
	byStart := map[int64][]certificate{}
	for _, c := range certificates {
		byStart[c.start] = append(byStart[c.start], c)
	}
	gaps := make([]int, pairs)
	for i := range rounds {
		start := first.Add(time.Duration(i) * interval)
		t.addRound(byStart[start.UnixMilli()], gaps)
	}
	t.unpriced = t.unpriced || slices.Contains(gaps, rounds)
}

// addRound tallies one round and updates gaps, the number of rounds since each pair's last price.
func (t *tally) addRound(certificates []certificate, gaps []int) {
	prices := 0
	for pair := range gaps {
		gaps[pair]++
		if slices.ContainsFunc(certificates, func(c certificate) bool { return c.digits[pair] == '1' }) {
			gaps[pair] = 0
			prices++
		}
	}
	t.rounds++
	t.expected += len(gaps)
	t.prices += prices
	t.longestGap = max(t.longestGap, slices.Max(gaps))
	if prices == len(gaps) {
		t.complete++
	}
	if len(certificates) > 0 {
		first := slices.MinFunc(certificates, byCompletion)
		t.toQuorum = append(t.toQuorum, time.Duration(first.completed-first.start)*time.Millisecond)
	}
}

func byCompletion(a, b certificate) int { return cmp.Compare(a.completed, b.completed) }

func (t *tally) percentComplete() float64 { return percent(t.complete, t.rounds) }
func (t *tally) percentAny() float64      { return percent(len(t.toQuorum), t.rounds) }
func (t *tally) percentPrices() float64   { return percent(t.prices, t.expected) }

func percent(part, all int) float64 { return 100 * float64(part) / float64(all) }
