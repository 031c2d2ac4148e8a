package inspect_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/simulation"
)

func TestPageAndStatusAgree(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log = slog.LevelError + 1
		n.StartAll()
		simulation.Pass(time.Minute)
		viewer := n.Nodes[0]
		wantSummary(n.T, viewer, "Healthy")

		n.Nodes[3].Stop()
		simulation.Pass(3 * time.Second) // long before its last heartbeat expires
		wantSummary(n.T, viewer, "Degraded, but prices are still being signed", "members_heard")
		simulation.Pass(2 * time.Minute)
		wantSummary(n.T, viewer, "Degraded, but prices are still being signed", "members_heard")

		n.Nodes[2].Stop()
		simulation.Pass(2 * time.Minute)
		wantSummary(n.T, viewer, "No quorum for ETH-USD", "members_heard", "quorum_possible")
	})
}

// One node is offline and another has no price, so the round can't be signed. Its verdict takes 35 seconds.
func TestHeadlineDoesNotClaimThatAnUnsignedRoundIsSigned(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Log, n.Settings.FetchPriceInterval = slog.LevelError+1, time.Minute
		n.StartAll()
		simulation.Pass(2 * time.Minute)
		n.Nodes[2].Stop()
		simulation.Pass(time.Minute + time.Until(time.Now().Truncate(time.Minute).Add(30*time.Second)))
		wantSummary(n.T, n.Nodes[0], "Degraded, but prices are still being signed", "members_heard")
		n.Nodes[3].Late.Store(true)
		simulation.Pass(36 * time.Second)
		wantSummary(n.T, n.Nodes[0], "Degraded. This round has no price yet for ETH-USD", "members_heard")
	})
}

// wantSummary checks that the page and status both show the headline, and the checks as one problem.
func wantSummary(t *testing.T, member *simulation.Node, headline string, checks ...string) {
	t.Helper()
	page := httptest.NewRecorder()
	member.Page().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", http.NoBody))
	var status string
	withAPI(t, member.Node, func(url string) { status = runCommand(t.Context(), "status --url "+url) })

	want := []string{headline}
	if len(checks) > 0 {
		want = slices.Concat(want, []string{"1 problem"}, checks)
	}
	html := regexp.MustCompile(`</?span[^>]*>`).ReplaceAllString(page.Body.String(), "")
	onPage := submatches(html, `role="status"><b>(.*?)\.</b>`, `>(\d+ problems?)<`, `<small>(\w+): `)
	if !slices.Equal(onPage, want) {
		t.Errorf("the page shows %q, want %q", onPage, want)
	}
	_, health, _ := strings.Cut(status, "\n\n")
	inStatus := submatches(health, `^(.*?): `, `: (\d+ problems?)[;\n]`, `\n(?:WARNING|FAILING) (\w+): `)
	inStatus = slices.DeleteFunc(inStatus, func(check string) bool { return check == "development_key" }) // a banner
	if !slices.Equal(inStatus, want) {
		t.Errorf("status shows %q, want %q:\n%s", inStatus, want, status)
	}
}

// submatches returns the first group of every match of each pattern.
func submatches(text string, patterns ...string) (found []string) {
	for _, pattern := range patterns {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			found = append(found, match[1])
		}
	}
	return found
}
