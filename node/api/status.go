package api

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

// This file answers how the node and its network are.

// Alive is the answer of /healthz.
type Alive struct {
	Status  string `json:"status"`
	Version string `json:"version"`
}

func (s *Server) liveness(context.Context, Checker, *request) (Alive, error) {
	return Alive{Status: "ok", Version: s.options.Version}, nil
}

// Readiness is the answer of /readyz.
type Readiness struct {
	Ready    bool           `json:"ready"`
	Problems []health.Check `json:"problems"` // the failing checks
}

func readiness(_ context.Context, n Checker, _ *request) (Readiness, error) {
	problems := n.Ready()
	return Readiness{Ready: len(problems) == 0, Problems: nonNil(problems)}, nil
}

// Checks is the answer of /v1/checks.
type Checks struct {
	Checks []health.Check `json:"checks"`
}

func listChecks(_ context.Context, n Checker, _ *request) (Checks, error) {
	return Checks{Checks: nonNil(n.Checks())}, nil
}

// listMembers answers /v1/network.
func listMembers(ctx context.Context, n Node, r *request) (members.Network, error) {
	if err := r.waitFor(ctx, r.queues.memory); err != nil {
		return members.Network{}, err
	}
	return n.Network(), nil
}

// metricsEndpoint serves /metrics. The route's handler compresses it.
func (s *Server) metricsEndpoint() endpoint {
	metrics := promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{DisableCompression: true})
	serve := func(w http.ResponseWriter, r *http.Request, _ query) error {
		metrics.ServeHTTP(w, r)
		return nil
	}
	return endpoint{media: "text/plain", serve: serve}
}
