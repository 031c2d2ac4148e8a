//go:build linux

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// certificate is a line that a member has printed.
type certificate struct {
	start     int64  // of its round, in Unix milliseconds
	completed int64  // in Unix milliseconds
	digits    string // one for each pair of the network: 1 if the certificate has it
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

// tally counts what became of rounds of 1 s. A price counts once, whichever members have it.
type tally struct {
	rounds     int
	whole      int // rounds with all their prices
	wanted     int // prices
	prices     int
	longestGap int             // the most rounds in a row in which one pair had no price
	unpriced   bool            // a pair had no price at all
	toQuorum   []time.Duration // until the first certificate, for each round that has one
}

// add counts some rounds of one network. The first of them starts at first.
func (t *tally) add(certificates []certificate, pairs int, first time.Time, rounds int) {
	byStart := map[int64][]certificate{}
	for _, c := range certificates {
		byStart[c.start] = append(byStart[c.start], c)
	}
	gaps := make([]int, pairs)
	for i := range rounds {
		start := first.Add(time.Duration(i) * time.Second)
		t.addRound(byStart[start.UnixMilli()], gaps)
	}
	t.unpriced = t.unpriced || slices.Contains(gaps, rounds)
}

// addRound counts one round. gaps has for each pair the rounds since its last price.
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
	t.wanted += len(gaps)
	t.prices += prices
	t.longestGap = max(t.longestGap, slices.Max(gaps))
	if prices == len(gaps) {
		t.whole++
	}
	if len(certificates) > 0 {
		first := slices.MinFunc(certificates, byCompletion)
		t.toQuorum = append(t.toQuorum, time.Duration(first.completed-first.start)*time.Millisecond)
	}
}

func byCompletion(a, b certificate) int { return cmp.Compare(a.completed, b.completed) }

func (t *tally) percentWhole() float64  { return percent(t.whole, t.rounds) }
func (t *tally) percentAny() float64    { return percent(len(t.toQuorum), t.rounds) }
func (t *tally) percentPrices() float64 { return percent(t.prices, t.wanted) }

func percent(part, all int) float64 { return 100 * float64(part) / float64(all) }
