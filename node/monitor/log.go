package monitor

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
)

const (
	// unreadyGrace is how long a node may be unready before it logs the reason. A normal startup takes a few
	// seconds.
	unreadyGrace = 20 * time.Second
	// maxLogged limits the new network problems logged in one call.
	maxLogged = 8
)

// readinessLog logs when a node stays unready, and when it recovers. It is not safe for concurrent use.
type readinessLog struct {
	log       *slog.Logger
	lastReady time.Time // initially the node's start
	warned    bool
}

// logChanges takes the checks that are failing now.
func (l *readinessLog) logChanges(failing []health.Check) {
	switch {
	case len(failing) == 0:
		if l.warned {
			l.log.Info("node ready")
		}
		l.lastReady, l.warned = time.Now(), false
	case !l.warned && time.Since(l.lastReady) >= unreadyGrace:
		first := failing[0]
		l.log.Warn("node not ready", "check", first.Name, "detail", first.Detail, "remedy", first.Remedy)
		l.warned = true
	}
}

// problemLog logs network problems. It is not safe for concurrent use.
type problemLog struct {
	log    *slog.Logger
	logged map[string]string // the problems seen in the last call, with the text that was logged, if any
}

// logChanges logs the problems that appeared since the last call, and the resolution of those it logged
// earlier.
func (l *problemLog) logChanges(problems []health.Problem) {
	present := map[string]string{}
	room := maxLogged
	for _, problem := range problems {
		name := problemName(problem)
		logged, known := l.logged[name]
		if !known && room > 0 {
			l.log.Warn("network problem", "kind", problem.Kind, "detail", problem.Text)
			logged = problem.Text
			room--
		}
		present[name] = logged
	}
	for _, name := range slices.Sorted(maps.Keys(l.logged)) {
		_, persists := present[name]
		if l.logged[name] != "" && !persists {
			l.log.Info("network problem resolved", "problem", name, "was", l.logged[name])
		}
	}
	l.logged = present
}

// problemName identifies a problem by address, so that renaming a member doesn't make it a new problem.
func problemName(problem health.Problem) string {
	words := []string{string(problem.Kind)}
	for _, member := range problem.Members {
		words = append(words, member.Short())
	}
	return strings.Join(words, " ")
}
