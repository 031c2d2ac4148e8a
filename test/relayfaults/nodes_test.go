//go:build slow

package relayfaults_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
)

// nodeFault is how the nodes stop sending prices.
type nodeFault int

const (
	nodesWork nodeFault = iota
	nodesDown           // open connections close, and new ones fail
	nodesIdle           // the stream stays open but carries no prices, as without a quorum
)

// startNodeProxy starts the proxy between the relay and the devnet, and returns its URL.
func (tr *trial) startNodeProxy() string {
	server := httptest.NewServer(http.HandlerFunc(tr.serveNode))
	tr.t.Cleanup(server.Close)
	return server.URL
}

func (tr *trial) hasNodeFault(fault nodeFault) bool {
	return tr.faultActive.Load() && tr.nodes == fault
}

func (tr *trial) serveNode(w http.ResponseWriter, r *http.Request) {
	switch {
	case tr.hasNodeFault(nodesDown):
		http.Error(w, "no node behind this proxy", http.StatusBadGateway)
		return
	case tr.hasNodeFault(nodesIdle) && strings.HasPrefix(r.URL.Path, "/v1/prices"):
		http.NotFound(w, r)
		return
	}
	forwarded, err := http.NewRequestWithContext(r.Context(), r.Method, tr.network.url+r.RequestURI, http.NoBody)
	if err != nil {
		tr.t.Errorf("forward %s to the node: %v", r.RequestURI, err)
		return
	}
	response, err := http.DefaultClient.Do(forwarded)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer response.Body.Close()
	w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
	w.WriteHeader(response.StatusCode)
	tr.copyLines(w, response.Body)
}

// copyLines forwards a node's response line by line, applying the active fault.
func (tr *trial) copyLines(w http.ResponseWriter, body io.Reader) {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxBody)
	for lines.Scan() {
		switch {
		case tr.hasNodeFault(nodesDown):
			tr.injections.Add(1)
			return
		case tr.hasNodeFault(nodesIdle) && strings.HasPrefix(lines.Text(), "data:"):
			tr.injections.Add(1)
		default:
			fmt.Fprintln(w, lines.Text())
			_ = http.NewResponseController(w).Flush()
		}
	}
}
