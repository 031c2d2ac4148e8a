package node

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

const (
	// unreadyGrace is how long a node may be unready before its log says why. Most need seconds to start.
	unreadyGrace = 20 * time.Second
	// maxLogged bounds the problems of the network that are logged at once.
	maxLogged = 8
)

// logReadiness runs the checks until ctx ends, also if nobody asks for them. It logs why the node is not
// ready, and when that is over.
func logReadiness(ctx context.Context, board *health.Board, log *slog.Logger) {
	lastReady := time.Now()
	warned := false
	for global.Wait(ctx, global.UntilTick(health.Period)) {
		failing := board.Ready()
		if len(failing) == 0 {
			if warned {
				log.Info("the node is ready")
			}
			lastReady = time.Now()
			warned = false
			continue
		}
		if !warned && time.Since(lastReady) >= unreadyGrace {
			first := failing[0]
			log.Warn("the node is not ready: "+first.Detail, "check", first.Name, "remedy", first.Remedy)
			warned = true
		}
	}
}

// problemLog logs what is wrong with the network. It belongs to one goroutine.
type problemLog struct {
	log    *slog.Logger
	logged map[string]bool // for each problem of the last call: whether its start was logged
}

// logChanges logs the problems that have begun since the last call, and the end of those that it has logged.
func (l *problemLog) logChanges(problems []members.Problem) {
	present := map[string]bool{}
	room := maxLogged
	for _, problem := range problems {
		name := problemName(problem)
		logged, known := l.logged[name]
		if !known && room > 0 {
			l.log.Warn("network: "+problem.Text, "kind", problem.Kind)
			logged = true
			room--
		}
		present[name] = logged
	}
	for _, name := range slices.Sorted(maps.Keys(l.logged)) {
		_, lasts := present[name]
		if l.logged[name] && !lasts {
			l.log.Info("network: well again", "problem", name)
		}
	}
	l.logged = present
}

func problemName(problem members.Problem) string {
	words := []string{string(problem.Kind)}
	for _, member := range problem.Members {
		words = append(words, member.Short())
	}
	return strings.Join(words, " ")
}
