package dashboard

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// A page is cached costFactor times as long as it took to render, so it takes a twentieth of a core however
	// many people read it. That time is kept between minPageAge and maxPageAge.
	costFactor = 20
	minPageAge = time.Second
	maxPageAge = 10 * time.Second
	// maxViews bounds the cached pages, and the cached answers of the price store.
	maxViews = 64
)

// pageCache shares rendered pages between readers. It is safe for concurrent use.
type pageCache struct {
	mu    sync.Mutex          // guards pages; held while a page is rendered, so only one is rendered at a time
	pages map[view]cachedPage // at most maxViews
}

type cachedPage struct {
	content content
	expires time.Time
}

func newPageCache() *pageCache {
	return &pageCache{pages: map[view]cachedPage{}}
}

// getOrRender returns the cached page of a view, or renders and caches a new one. All readers wait for
// render, so it must do no I/O.
func (c *pageCache) getOrRender(v view, render func() ([]byte, error)) (content, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if cached := c.pages[v]; began.Before(cached.expires) {
		return cached.content, nil
	}
	body, err := render()
	if err != nil {
		return content{}, err
	}
	page := newContent(mediaHTML, body)
	age := min(max(minPageAge, costFactor*time.Since(began)), maxPageAge)
	if len(c.pages) >= maxViews {
		clear(c.pages)
	}
	c.pages[v] = cachedPage{content: page, expires: time.Now().Add(age)}
	return page, nil
}

const mediaHTML = "text/html; charset=utf-8"

// content is a page or an asset, compressed once for all readers.
type content struct {
	status       int
	media        string
	body, zipped []byte
}

func newContent(media string, body []byte) content {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write(body) // writing to a buffer can't fail
	_ = z.Close()
	return content{http.StatusOK, media, body, zipped.Bytes()}
}

func (c *content) send(w http.ResponseWriter, r *http.Request) {
	body := c.body
	h := w.Header()
	h.Set("Content-Type", c.media)
	h.Add("Vary", "Accept-Encoding")
	if c.zipped != nil && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		body = c.zipped
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(c.status)
	_, _ = w.Write(body) // fails only if the reader is gone or too slow
}
