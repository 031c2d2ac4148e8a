package dashboard

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// proofPage is the data for proof.html, the page about one signed price.
type proofPage struct {
	frame
	Row        consensus.Row
	Format     priceFormat
	Network    string
	Stored     bool
	IsDemo     bool
	MadeUp     bool
	Capped     bool
	Quorum     int
	Open       bool   // the network has no roster
	Fault      string // why the row is invalid; empty if it is valid
	NoQuorum   bool   // the signatures are valid, but too few are from members
	Signatures int    // from members
	Nodes      []signer
	Observed   bool // the node still has the observations
}

// signer is a row of the page's table.
type signer struct {
	observer
	IsMember bool
}

// proof serves the page of the price whose ID is text.
func (s *nodeSite) proof(ctx context.Context, text string, f *files) (content, error) {
	var id signing.Digest
	if err := id.UnmarshalText([]byte(input.Trim(text))); err != nil {
		return renderNotice(f, http.StatusBadRequest, "Invalid price ID",
			"A price ID is 0x followed by 64 hex digits. 'gossip-price prices --json' prints IDs in full.")
	}
	return s.lookUp(ctx, view{id: id}, f, func(ctx context.Context) (content, error) {
		return renderProof(ctx, s.node, id, f)
	})
}

// isDemo reports whether a past price may not have been live. A row doesn't record that.
func isDemo(n api.Node) bool { return n.Recorded() || n.Policy().Network == "devnet" }

func renderProof(ctx context.Context, n api.Node, id signing.Digest, f *files) (content, error) {
	policy := n.Policy()
	row, stored, err := n.Price(ctx, id)
	switch {
	case errors.Is(err, api.ErrNotFound), err == nil && row.Network != policy.Network: // networks can share a table
		return renderNotice(f, http.StatusNotFound, "Price not found",
			"This node has no price with that ID. It may have been pruned, or belong to another network.")
	case err != nil:
		faultlog.Record(ctx, "status page: load price", err)
		return renderNotice(f, http.StatusServiceUnavailable, "Database unavailable",
			"Can't load the price. Try again later, or see the node's log for details.")
	}
	page := proofPage{
		frame:   f.frame,
		Row:     row,
		Format:  max(minDecimals, priceFormat(row.Price.Places())),
		Network: policy.Network,
		Stored:  stored,
		IsDemo:  isDemo(n),
		MadeUp:  n.MadeUp(row.Pair),
		Capped:  policy.Limits[row.Pair].Cap.IsReachedBy(row.Price, row.RoundTime.Time),
		Quorum:  policy.In(row.Round()).Quorum,
		Open:    policy.Open(),
	}
	page.Title = string(row.Pair) + " at " + input.FormatTime(row.RoundTime.Time) + " · " + policy.Network
	if !stored { // the page updates until it is
		page.Time = time.Now().UTC()
	}
	if err := policy.Verifier().Verify(&row); err != nil {
		page.Fault, page.NoQuorum = err.Error(), errors.Is(err, global.ErrQuorum)
	}
	page.addNodes(ctx, n, &policy)
	return f.render("proof.html", &page)
}

// Pair returns the price's pair.
func (p *proofPage) Pair() price.Pair { return p.Row.Pair }

// addNodes lists the round's members, and any other node that observed or signed the price.
func (p *proofPage) addNodes(ctx context.Context, n api.Node, policy *consensus.Policy) {
	network := n.Report().Network
	tables := roundTables{pair: p.Row.Pair, format: p.Format, network: &network}
	rounds, err := n.Rounds(ctx, history.Query{Pair: p.Row.Pair, Round: new(p.Row.Round())})
	if err != nil {
		faultlog.Record(ctx, "status page: load round", err)
	}
	v := agreement.Empty()
	if len(rounds) > 0 { // its observations may be those behind another valid price for the same round
		if result := priceOf(&rounds[0], p.Row.Pair); result.Verdict != nil && result.ID != nil && *result.ID == p.Row.ID {
			v = result.Verdict
		}
	}
	p.Observed = v.Priced > 0

	var signers []signing.Address
	for _, a := range p.Row.SignData {
		signers = append(signers, a.Signer)
	}
	term := policy.In(p.Row.Round())
	addresses := slices.Concat(term.Members, signers)
	for _, vote := range v.Votes() {
		addresses = append(addresses, vote.Member)
	}
	slices.SortFunc(addresses, signing.Address.Compare)
	for _, a := range slices.Compact(addresses) {
		row := tables.observer(v, a, 2)
		row.Node = node{Address: a, Label: row.Node.Label} // who is online now is irrelevant
		row.Signed, row.Proposed = slices.Contains(signers, a), a == p.Row.FirstSigner
		if row.Signed && term.Has(a) {
			p.Signatures++
		}
		p.Nodes = append(p.Nodes, signer{row, term.Has(a)})
	}
	slices.SortFunc(p.Nodes, func(a, b signer) int { return compareNodes(a.Node, b.Node) })
}

// renderNotice renders an error page. After a temporary error, the page keeps trying.
func renderNotice(f *files, status int, title, text string) (content, error) {
	data := struct {
		frame
		Text string
	}{f.frame, text}
	data.Title = title
	if status == http.StatusServiceUnavailable {
		data.Time = time.Now().UTC()
	}
	page, err := f.render("notice.html", &data)
	page.status = status
	return page, err
}
