package agreement

import (
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
)

// This file puts verdicts into words, so that every check, command and page says the same.

// Fault describes why a vote doesn't support the median, as in "is 3.00% above the median". It returns "" for a
// disputed vote, and if nothing is known against the member.
func (v *Verdict) Fault(vote Vote) string {
	switch vote.Stance {
	case Absent:
		return "sent no observation"
	case NoPrice:
		return "has no price for it"
	case Outlier:
		return v.DescribeDeviation(vote)
	default:
		return ""
	}
}

// DescribeDeviation says how far an outlier is off, as in "is 3.00% above the median".
func (v *Verdict) DescribeDeviation(vote Vote) string {
	if vote.Price.Compare(v.Median) < 0 {
		return "is " + global.Percent(-*v.Deviation(vote), 2) + " below the median"
	}
	return "is " + global.Percent(*v.Deviation(vote), 2) + " above the median"
}

// DescribeTie names the groups, as in "no majority: 2850 from a and b versus 3000 from c and d".
func (v *Verdict) DescribeTie(names roster.Names) string {
	var groups []string
	for _, group := range v.groups() {
		var labels []string
		for _, vote := range group {
			labels = append(labels, names.Label(vote.Member))
		}
		slices.Sort(labels)
		groups = append(groups, group[0].Price.String()+" from "+strings.Join(labels, " and "))
	}
	return "no majority: " + strings.Join(groups, " versus ")
}
