package dashboard_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/skip"
)

// setTwoPrices changes f so that its chart has two prices, the given time apart, the second at end.
func setTwoPrices(f *fake, length time.Duration, end time.Time) {
	f.policy.Interval = length
	f.network.Time.Time = end
	f.rounds = f.rounds[:2]
	for i, at := range []time.Time{end, end.Add(-length)} {
		f.rounds[i].Round, f.rounds[i].RoundTime.Time = consensus.Round(at.Unix()), at
	}
}

var timeLabelPattern = regexp.MustCompile(`<text x="([\d.]+%)" y="100%" dy="2.4em"[^>]*>([^<]+)<`)

// labelRow is the labels of the time axis for one chart width.
type labelRow struct{ positions, texts []string }

// labelRows returns a page's rows of time labels, from the narrowest chart to the widest.
func labelRows(html string) (rows []labelRow) {
	for group := range strings.SplitSeq(html, "</g>") {
		var row labelRow
		for _, match := range timeLabelPattern.FindAllStringSubmatch(group, -1) {
			row.positions = append(row.positions, match[1])
			row.texts = append(row.texts, match[2])
		}
		if len(row.texts) > 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

func TestTimeAxisLabelsRoundTimes(t *testing.T) {
	t.Parallel()
	f := healthy(t, 4, 1)
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		length           time.Duration
		texts, positions string
	}{
		{time.Second, "11:59:59Z, 12:00:00Z", "0% 100%"},
		{10 * time.Second, "11:59:50Z, 11:59:52Z, 11:59:54Z, 11:59:56Z, 11:59:58Z, 12:00:00Z", "0% 20% 40% 60% 80% 100%"},
		{80 * time.Second, "11:58:45Z, 11:59:00Z, 11:59:15Z, 11:59:30Z, 11:59:45Z, 12:00:00Z", "6.2% 25% 43.7% 62.5% 81.2% 100%"},
		{10 * time.Minute, "11:50Z, 11:52Z, 11:54Z, 11:56Z, 11:58Z, 12:00Z", "0% 20% 40% 60% 80% 100%"},
		{20 * time.Hour, "18:00Z, 00:00Z, 06:00Z, 12:00Z", "10% 40% 70% 100%"},
		{24 * time.Hour, "Thu 12:00Z, Thu 18:00Z, Fri 00:00Z, Fri 06:00Z, Fri 12:00Z", "0% 25% 50% 75% 100%"},
		{30 * 24 * time.Hour, "8 Dec, 15 Dec, 22 Dec, 29 Dec", "15% 38.3% 61.6% 85%"},
	} {
		setTwoPrices(f, test.length, noon)
		rows := labelRows(page(t, f, "/"))
		if len(rows) == 0 {
			t.Fatalf("%s: the chart has no time labels", test.length)
		}
		wide := rows[len(rows)-1]
		texts, positions := strings.Join(wide.texts, ", "), strings.Join(wide.positions, " ")
		if texts != test.texts || positions != test.positions {
			t.Errorf("%s: a wide chart has the labels %q at %s, want %q at %s", test.length, texts, positions, test.texts, test.positions)
		}
	}
}

// A reader needs two labels to see the scale. This covers charts from one second to two months long.
func TestTimeAxisHasTwoOrMoreDistinctLabels(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	f := healthy(t, 4, 1)
	end := f.network.Time.Time
	for length := time.Second; length < 60*24*time.Hour; length += max(time.Second, (length / 4).Truncate(time.Second)) {
		end = end.Add(7*time.Hour + 11*time.Minute + 13*time.Second) // varies the alignment with round times
		setTwoPrices(f, length, end)
		rows := labelRows(page(t, f, "/"))
		if len(rows) == 0 {
			t.Errorf("%s until %s: the chart has no time labels", length, end)
		}
		for _, row := range rows {
			distinct := slices.Compact(slices.Sorted(slices.Values(row.texts)))
			if len(row.texts) < 2 || len(distinct) < len(row.texts) {
				t.Errorf("%s until %s: got the labels %q, want two or more, all different", length, end, row.texts)
			}
		}
	}
}
