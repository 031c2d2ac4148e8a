//go:build slow

package outages_test

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// inhibition is a root cause and other alerts that fire at the same time. Each alert is written as its name and
// labels.
type inhibition struct {
	cause     string
	symptoms  []string
	unrelated []string
}

func inhibitions() []inhibition {
	return []inhibition{{
		"DatabaseDown",
		[]string{"PricesNotStored", "BacklogOld", "NodeNotReady", "CheckFailing name=store"},
		[]string{"CheckFailing name=journal", "NoQuorum", "QuorumLost", "NodeDown", "FalseRows", "DiskLow"},
	}, {
		"QuorumLost",
		[]string{"NoQuorum", "PricesNotStored", "NodeNotReady", "FewPeers", "CheckFailing name=quorum_possible"},
		[]string{"DatabaseDown", "CheckFailing name=clock", "NodeDown", "MemberSilent", "SourceDown"},
	}, {
		"NoPrices",
		[]string{"NoOwnPrice", "NoQuorum", "SourceDown", "SourceWrong", "CheckFailing name=price"},
		[]string{"DatabaseDown", "QuorumLost", "NodeDown", "CheckFailing name=store"},
	}, {
		"QuorumLost", []string{"SafetyMarginLow", "CheckFailing name=quorum_reached"}, []string{"DuplicateKey"},
	}, {
		"NoPrices", []string{"SafetyMarginLow", "CheckFailing name=quorum_reached"}, []string{"DuplicateKey"},
	}, {
		"DuplicateKey",
		[]string{"SafetyMarginLow", "LinkPoor", "FewPeers"},
		[]string{"QuorumLost", "NodeDown", "MemberSilent", "CheckFailing name=peers"},
	}, {
		"SafetyMarginLow", []string{"Disagrees"}, []string{"MemberSilent", "RoundMissed"},
	}, {
		"BacklogOld", []string{"SettingsDiffer kind=store"}, []string{"SettingsDiffer kind=settings"},
	}, {
		"SourceDown source=kraken",
		[]string{"SourceWrong source=kraken"},
		[]string{"SourceWrong source=gemini", "SourceWrong", "NoPrices", "NoOwnPrice"},
	}, {
		"NodeDown member=0x01",
		[]string{"MemberSilent member=0x01"},
		[]string{"MemberSilent member=0x02", "QuorumLost", "NodeDown instance=b"},
	}, {
		"MemberSilent", []string{"FewPeers"}, []string{"LinkPoor", "NoQuorum", "SafetyMarginLow"},
	}, {
		"CheckFailing name=store instance=a",
		[]string{"NodeNotReady instance=a", "BacklogOld instance=a", "CheckFailing name=backlog instance=a"},
		[]string{"NodeNotReady instance=b", "PricesNotStored instance=b", "NoQuorum instance=a", "DatabaseDown"},
	}, {
		"CheckFailing name=peers instance=a",
		[]string{"NoQuorum instance=a", "CheckFailing name=quorum_possible instance=a", "FewPeers instance=a"},
		[]string{"NoQuorum instance=b", "NoOwnPrice instance=a"},
	}, {
		"CheckFailing name=journal instance=a",
		[]string{"CheckFailing name=quorum_reached instance=a"},
		[]string{"CheckFailing name=quorum_reached instance=b", "QuorumLost"},
	}, {
		"CheckFailing name=price instance=a", []string{"NoOwnPrice instance=a"}, []string{"NoOwnPrice instance=b"},
	}, {
		"CheckFailing name=clock instance=a", []string{"ClockOff instance=a"}, []string{"ClockOff instance=b"},
	}, {
		"NoQuorum pair=ETH-USD",
		[]string{"PricesNotStored pair=ETH-USD", "NodeNotReady"},
		[]string{"PricesNotStored pair=BTC-USD"},
	}, {
		"RelayBudgetRunningOut instance=a", []string{"RelayBudgetLow instance=a"}, []string{"RelayBudgetLow instance=b"},
	}, {
		"RelayNotReady instance=a",
		[]string{"RelayFeedOld instance=a", "RelayNodesSilent instance=a"},
		[]string{"RelayFeedOld instance=b", "RelayNodesSilent instance=b", "RelayBalanceLow instance=a"},
	}, {
		"QuorumLost instance=a",
		[]string{"RelayFeedOld job=relay", "RelayNodesSilent job=relay", "MirrorStalled job=mirror"},
		[]string{"RelayNotReady job=relay"},
	}}
}

// A root cause must not inhibit an unrelated alert, or any alert in another network or job.
func TestRootCauseInhibitsOnlyItsSymptoms(t *testing.T) {
	t.Parallel()
	a := startAlertmanager(t)
	for _, c := range inhibitions() {
		a.fire(t, c.cause, "network="+c.cause)
		for _, alert := range c.symptoms {
			a.want(t, a.fire(t, alert, "network="+c.cause), "suppressed")
			a.want(t, a.fire(t, alert, "network=beside "+c.cause+alert), "active")
			if !strings.Contains(alert, "job=") {
				a.want(t, a.fire(t, alert, "network="+c.cause, "job=beside "+alert), "active")
			}
		}
		for _, alert := range c.unrelated {
			network := "network=" + c.cause + " and " + alert
			a.fire(t, c.cause, network)
			a.want(t, a.fire(t, c.symptoms[0], network, "probe=true"), "suppressed") // proves that the cause has arrived
			a.want(t, a.fire(t, alert, network), "active")
		}
	}
}

// A broken proxy makes all sources fail, minutes before NoPrices inhibits their alerts.
func TestSourceAlertsShareOneNotification(t *testing.T) {
	t.Parallel()
	a := startAlertmanager(t)
	for _, name := range []string{"coinbase", "kraken", "gemini"} {
		a.fire(t, "SourceDown", "source="+name)
	}
	cluster.Eventually(t, time.Minute, "one group has all sources", func() bool {
		var groups []struct{ Alerts []struct{} }
		must(t, request(t, http.MethodGet, "http://"+a.addr+"/api/v2/alerts/groups", nil, &groups))
		return len(groups) == 1 && len(groups[0].Alerts) == 3
	})
}

// fire sends an alert, and returns its labels.
func (a *alertmanager) fire(t *testing.T, alert string, more ...string) labels {
	t.Helper()
	all := labels{"job": "gossip-price"}
	for _, label := range slices.Concat(strings.Fields("alertname="+alert), more) {
		name, value, _ := strings.Cut(label, "=")
		all[name] = value
	}
	body := encode(t, []map[string]any{{"labels": all, "endsAt": time.Now().Add(time.Hour)}})
	must(t, request(t, http.MethodPost, "http://"+a.addr+"/api/v2/alerts", body, nil))
	return all
}

// want waits until an alert has a state.
func (a *alertmanager) want(t *testing.T, alert labels, state string) {
	t.Helper()
	cluster.Eventually(t, time.Minute, string(encode(t, alert))+" is "+state, func() bool {
		var list []struct {
			Labels labels
			Status struct{ State string }
		}
		must(t, request(t, http.MethodGet, "http://"+a.addr+"/api/v2/alerts", nil, &list))
		for _, found := range list {
			if maps.Equal(found.Labels, alert) {
				return found.Status.State == state
			}
		}
		return false
	})
}
