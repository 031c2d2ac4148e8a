//go:build slow

package relayfaults_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// row is what a trial observed while its fault was active.
type row struct {
	probes   []probe
	mined    []minedTransaction
	offers   []offer
	warning  string
	recovery []probe // from the end of the fault until the relay was healthy
}

// recordRow stores the probes taken during the fault, along with the relay's transactions and its warning.
func (tr *trial) recordRow(probes []probe) {
	offers := filter(tr.offers.all(), func(o offer) bool { return o.at.After(tr.began) })
	mined := filter(tr.chain.minedBy(tr.payer.address), func(tx minedTransaction) bool {
		return slices.ContainsFunc(offers, func(o offer) bool { return o.Hash() == tx.Hash() })
	})
	tr.row = row{probes: probes, mined: mined, offers: offers, warning: tr.warning()}
}

// table formats the results of the trials that ran as a Markdown table.
func table(trials []*trial) string {
	var text strings.Builder
	text.WriteString("| failure mode | arrived | paid | warning | ready |\n|---|---|---|---|---|\n")
	for _, tr := range trials {
		if r := tr.row; len(r.probes) > 0 {
			cells := []string{tr.name, r.arrived(), r.paid(), r.warningCell(), r.ready()}
			fmt.Fprintf(&text, "| %s |\n", strings.Join(cells, " | "))
		}
	}
	return text.String()
}

func (r row) arrived() string {
	reverted := len(filter(r.mined, func(tx minedTransaction) bool { return tx.reverted }))
	text := fmt.Sprintf("%d mined", len(r.mined))
	if reverted > 0 {
		text += fmt.Sprintf(", %d reverted", reverted)
	}
	if last(r.probes).round == 0 {
		return text + "; no price"
	}
	return fmt.Sprintf("%s; %s old", text, seconds(last(r.probes).age))
}

func (r row) paid() string {
	text := fmt.Sprintf("%d of %d sent", len(r.mined), len(r.offers))
	justified, unjustified := rises(r.offers)
	if justified+len(unjustified) == 0 {
		return text
	}
	return fmt.Sprintf("%s; %d rose", text, justified+len(unjustified))
}

func (r row) warningCell() string {
	if r.warning == "" {
		return ""
	}
	text := regexp.MustCompile(`(0x[[:xdigit:]]{4})[[:xdigit:]]{36,}`).ReplaceAllString(r.warning, "$1..")
	return "`" + strings.NewReplacer("|", " ", "`", "'", "\n", " ").Replace(text) + "`"
}

func (r row) ready() string {
	// Even without a fault, a relay is not ready until it has seen its first price.
	probes := filter(r.probes, func(p probe) bool { return p.started || !last(r.probes).started })
	text := fmt.Sprintf("%d %%", 100*len(filter(probes, isReady))/len(probes))
	if r.recovery == nil {
		return text
	}
	if failed := sinceFailure(r.probes); failed != nil {
		text += "; 503 after " + seconds(failed[0].at.Sub(r.probes[0].at))
	}
	if !isHealthy(r.recovery) {
		return text + "; did not recover"
	}
	return text + "; recovered after " + seconds(last(r.recovery).at.Sub(r.recovery[0].at))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%d s", d.Round(time.Second)/time.Second) }
