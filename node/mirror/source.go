package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/rows"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	pageSize    = 500 // the API's maximum
	maxRowBytes = 64 << 10
	maxCursor   = 1 << 10 // bytes; the API rejects a longer query
	// maxIdlePages is how many consecutive pages may fail to reach an older valid row. Without a limit, a source
	// could keep a scan running forever.
	maxIdlePages = 200
	// maxRetries limits the retries of a page, which follow after 1, 2, 4, 8 and 16 s.
	maxRetries = 5
	// maxReports limits the skipped rows that are reported per source and hour. The rest are only counted.
	maxReports = 100
)

// source is a node, a mirror, a database or a file. It is safe for concurrent use.
type source struct {
	name        string       // without a password
	client      *api.Client  // set for a node or a mirror
	databaseURL string       // set for a database, which the mirror queries directly; it needs only read access
	database    store.Prices // set for a database, by openSources
	stdin       io.Reader    // set if the file is "-"
	// replay is 1 if the node last said that its prices are recorded, -1 if live, and 0 until it sends a valid row.
	replay atomic.Int32

	mu         sync.Mutex // guards the fields below
	reported   map[string]bool
	reportedAt time.Time // when reported was last cleared
}

func newSource(name string, stdin io.Reader) (*source, error) {
	if name == "-" {
		return &source{name: "stdin", stdin: stdin}, nil
	}
	isURL := strings.Contains(name, "://")
	_, err := os.Stat(name)
	switch {
	case !isURL && isSQLiteFile(name):
		return &source{name: name, databaseURL: "sqlite:" + name}, nil
	case !isURL && err == nil: // even if the file's name starts with sqlite:
		return &source{name: name}, nil
	case namesDatabase.MatchString(name):
		databaseURL, err := input.StoreURL(name)
		return &source{name: config.RedactURL(databaseURL), databaseURL: databaseURL}, err
	case !isURL:
		return nil, fmt.Errorf("%w; a URL must start with http://, https://, sqlite: or postgres://", err)
	}
	base, err := input.HTTPURL(name)
	if err != nil {
		return nil, err
	}
	client := api.NewClient(base)
	return &source{name: client.URL(), client: client}, nil
}

// isFile reports whether the source can only be read as a whole. The others list a time range in pages.
func (s *source) isFile() bool { return s.client == nil && s.databaseURL == "" }

// shouldReport reports whether a skipped row is new, and within maxReports. Repeated scans see the same rows.
func (s *source) shouldReport(what string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.reportedAt) > time.Hour {
		s.reported, s.reportedAt = map[string]bool{}, time.Now()
	}
	if s.reported[what] || len(s.reported) == maxReports {
		return false
	}
	s.reported[what] = true
	return true
}

// readFile passes every row of the file to the scan.
func (s *source) readFile(ctx context.Context, to *scan) error {
	in := s.stdin
	if in == nil {
		file, err := os.Open(s.name)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		in = file
	}
	empty := true
	err := rows.Check(in, to.check, func(entries []*rows.Entry) error {
		empty = false
		for _, entry := range entries {
			fault := entry.Fault
			if fault == nil {
				fault = entry.Explain(to.offer(ctx, &entry.Row, entry.Verdict))
			}
			if fault != nil {
				to.skip(invalid, fmt.Sprint("line ", entry.Line), fault)
			}
			if ctx.Err() != nil {
				break
			}
		}
		return ctx.Err()
	})
	if err == nil && empty {
		return errors.New("no rows in the input")
	}
	return err
}

// page is a response from /v1/prices. The rows are decoded one by one, so that a bad row can't hide the others.
type page struct {
	Source string
	Prices *[pageSize + 1]json.RawMessage // an array, so that a huge list of tiny values can't exhaust memory
	Junk   int
	Next   string

	decoded []consensus.Row // replaces Prices if the source is a database
}

var (
	errUnreadable = errors.New("the source can't read them; run 'gossip-price status' on it")
	errTooLong    = fmt.Errorf("the row is longer than %d bytes", maxRowBytes)
)

// readPages passes the rows in the scan's time range to the scan, newest first.
func (s *source) readPages(ctx context.Context, to *scan) error {
	query := store.Query{Network: to.policy.Network, Below: store.Cursor(to.cursor), Limit: pageSize}
	if to.since.Unix() > 0 {
		query.Since = to.since
	}
	if to.until.Unix() > 0 {
		query.Until = to.until
	}
	next, err := s.getPage(ctx, query)
	for pages, idle := 1, 1; err == nil; pages, idle = pages+1, idle+1 {
		p, oldest := next, to.oldest
		reachedLimit := to.pages > 0 && pages >= to.pages
		if reachedLimit && idle == 1 { // a later scan can resume only from a valid row
			to.mu.Lock()
			to.tally.next = p.Next
			to.mu.Unlock()
			p.Next = ""
		}
		var prefetch sync.WaitGroup
		if p.Next != "" {
			query.Below = store.Cursor(p.Next)
			prefetch.Go(func() { next, err = s.getPage(ctx, query) })
		}
		s.offerPage(ctx, to, &p)
		prefetch.Wait()
		switch {
		case p.Next == "":
			return ctx.Err()
		case !to.oldest.Equal(oldest):
			idle = 0
		case idle == maxIdlePages:
			return fmt.Errorf("gave up after %d pages without an older valid row; "+
				"add the earlier members to the roster, or skip those rounds with --since", maxIdlePages)
		}
	}
	return err
}

func (s *source) offerPage(ctx context.Context, to *scan, p *page) {
	whyJunk := errUnreadable
	if s.database != nil {
		whyJunk = errMalformedRows
		for i := range p.decoded {
			row := &p.decoded[i]
			if err := to.offer(ctx, row, to.check(row)); err != nil {
				to.skip(invalid, row.ID.String(), err)
			}
		}
	} else {
		s.offerJSON(ctx, to, p)
	}
	if p.Junk > 0 {
		to.skip(invalid, fmt.Sprintf("%d rows near %s", p.Junk, input.FormatTime(to.oldest)), whyJunk)
	}
}

// offerJSON passes a node's rows to the scan, and records whether the node calls them recorded.
func (s *source) offerJSON(ctx context.Context, to *scan, p *page) {
	vote := int32(-1)
	if p.Source != "" {
		vote = 1
	}
	for _, text := range p.Prices {
		if text == nil {
			break
		}
		var row consensus.Row
		err := errTooLong
		if len(text) <= maxRowBytes {
			err = row.UnmarshalJSON(text)
		}
		if err != nil {
			to.skip(invalid, fmt.Sprintf("%.80s", text), err)
		} else if err := to.offer(ctx, &row, to.check(&row)); err != nil {
			to.skip(invalid, row.ID.String(), err)
		} else if !to.oldest.IsZero() { // offer also accepts rows that are too old to be verified
			s.replay.Store(vote)
		}
	}
}

// getPage requests a page. It retries to outlast a restart or a rate limit. The first page of a scan is retried only
// after a rate limit, so that a wrong URL or an outage is reported at once.
func (s *source) getPage(ctx context.Context, query store.Query) (page, error) {
	for retries := 0; ; retries++ {
		p, err := s.requestPage(ctx, query)
		var problem interface{ RateLimited() bool }
		retry := query.Below != "" || errors.As(err, &problem) && problem.RateLimited()
		switch {
		case ctx.Err() != nil:
			return p, ctx.Err()
		case err == nil && s.database != nil:
			return p, nil
		case err == nil && p.Prices == nil:
			return p, errors.New("the response has no prices field; check that --from is the URL of a node")
		case err == nil && p.Prices[pageSize] != nil:
			return p, fmt.Errorf("the response has more than the %d rows requested", pageSize)
		case err == nil && len(p.Next) > maxCursor:
			return p, fmt.Errorf("the response's cursor is longer than %d bytes", maxCursor)
		case err == nil:
			return p, nil
		case retries == maxRetries || !retry || !global.Wait(ctx, time.Second<<retries):
			return p, fmt.Errorf("%.300s", err.Error()) // truncated, because the source controls part of the text
		}
	}
}

func (s *source) requestPage(ctx context.Context, q store.Query) (p page, err error) {
	if s.database != nil {
		listed, err := s.database.List(ctx, q)
		return page{decoded: listed.Rows, Junk: listed.Junk, Next: string(listed.Next)}, err
	}
	query := url.Values{"limit": {fmt.Sprint(q.Limit)}}
	for name, bound := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !bound.IsZero() {
			query.Set(name, global.RFC3339(bound))
		}
	}
	if q.Below != "" {
		query.Set("cursor", string(q.Below))
	}
	err = s.client.Get(ctx, "/v1/prices", query, &p)
	return p, err
}
