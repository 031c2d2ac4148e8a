package rules_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
)

func TestReusedResponseYieldsToLiveOnes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		feed          feeds.Feed
		results, want string
	}{
		"it doesn't outvote":                   {median, "2400 3200:reused 3200:reused", "1 source…refresh"},
		"nor a wide book":                      {median, "2300..2400 3200:reused 3200:reused", "apart"},
		"it doesn't block a majority":          {median, "2400 2400 3200:reused 3200:reused", "2400"},
		"it doesn't break a tie":               {median, "2400 3200 3200:reused", "disagree"},
		"it doesn't veto two live sources":     {first, "2400 2400 3200:reused 3200:reused", "2400"},
		"it doesn't let a lone spike pass":     {first, "400 3200:reused 3200:reused", "confirms s1…refresh"},
		"nor a smaller move":                   {first, "3100 3200:reused", "confirms s1…refresh"},
		"nor one beside a failed source":       {first, "400 down 3200:reused", "confirms s1"},
		"nor one beside a very wide book":      {first, "400 300..4000 3200:reused", "confirms s1"},
		"it confirms the primary":              {first, "3190 down 3200:reused", "3190"},
		"it doesn't make up min_sources":       {withMinimum(first, 2), "3100 3200:reused", "1 source…refresh"},
		"it doesn't lift a veto":               {first, "3200 2400 3200:reused", "s2 contradicts s1"},
		"it doesn't win as the primary":        {first, "3200:reused 3100", "s1…refresh"},
		"its halt doesn't delay opening":       {median, "2400 2400 halted:reused halted:reused", "2400"},
		"it doesn't dispute a halt":            {first, "halted 3200:reused 3200:reused", "s1: halted"},
		"it still catches a unit error":        {first, "320000 3200:reused", "confirms s1"},
		"it confirms a live price":             {median, "3190 down 3200:reused", "3190"},
		"a wide book doesn't count against it": {first, "3200:reused 3100..3300", "3200"},
		"it stands in during an outage":        {median, "down 3200:reused 3200:reused", "3200"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expect(t, quote(c.feed, c.results), c.want)
		})
	}
}
