//go:build slow

package dashboard_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/gossip-price/gossip-price/node/dashboard"
)

// openChart shows the six rounds of an hour on a phone. place returns where in the window a share of the
// chart's width is.
func openChart(t *testing.T) (b *browser, place func(share float64) (x, y float64)) {
	t.Helper()
	b = browse(t)
	server := httptest.NewServer(dashboard.New(healthy(t, 4, 1), "v2.0.0"))
	t.Cleanup(server.Close)
	b.look(t, server.URL+"/?chart=hour", 390, "light")
	b.run(t, chromedp.EmulateViewport(390, 1400)) // tall enough that the chart needs no scrolling
	box := evaluate[[]float64](t, b, `(r => [r.x, r.y, r.width])(document.querySelector('.hits').getBoundingClientRect())`)
	return b, func(share float64) (x, y float64) { return box[0] + share*box[2], box[1] + 20 }
}

// reads expects that a reader sees the figures of one round, and that a screen reader gets the same.
func (b *browser) reads(t *testing.T, what, clock string) {
	t.Helper()
	b.run(t, chromedp.Evaluate(`new Promise(done => requestAnimationFrame(() => setTimeout(done)))`, nil, awaited))
	shown := evaluate[string](t, b, `document.querySelector('.readout').innerText`)
	spoken := evaluate[string](t, b, `document.querySelector('[role=slider]').ariaValueText`)
	want := "2026-01-02 " + clock + "Z: 93,"
	if !strings.HasPrefix(shown, want) || !strings.Contains(shown, "Observed 93,") || !strings.HasPrefix(spoken, want) {
		t.Errorf("%s: it shows %q and says %q, want %s", what, shown, spoken, clock)
	}
}

func awaited(p *runtime.EvaluateParams) *runtime.EvaluateParams { return p.WithAwaitPromise(true) }

func TestChartIsRead(t *testing.T) {
	t.Parallel()
	b, place := openChart(t)
	b.reads(t, "at first", "12:00:00")

	x, y := place(0.38)
	b.run(t, chromedp.MouseEvent(input.MouseMoved, x, y))
	b.reads(t, "mouse", "11:30:00")
	b.picture(t, "pointed")
	b.run(t, chromedp.MouseEvent(input.MouseMoved, 5, 5))
	b.reads(t, "the mouse has left", "12:00:00")

	b.run(t, chromedp.Evaluate(`document.querySelector('.periods a:last-child').focus()`, nil), chromedp.KeyEvent(kb.Tab))
	b.run(t, chromedp.KeyEvent(kb.ArrowLeft))
	b.reads(t, "left arrow", "11:50:00")
	b.run(t, chromedp.KeyEvent(kb.Home+kb.ArrowLeft+kb.ArrowRight))
	b.reads(t, "home, left, right", "11:20:00")
	const update = `new Promise(done => document.addEventListener('updated', () => done(), { once: true }))`
	b.run(t, chromedp.Evaluate(update, nil, awaited))
	b.reads(t, "after an update", "11:20:00")
	b.run(t, chromedp.KeyEvent(kb.Tab))
	b.reads(t, "the focus has left", "12:00:00")

	b.run(t, emulation.SetTouchEmulationEnabled(true))
	touch := func(kind input.TouchType, share float64) {
		x, y := place(share)
		b.run(t, input.DispatchTouchEvent(kind, []*input.TouchPoint{{X: x, Y: y}}))
	}
	touch(input.TouchStart, 0.05)
	b.reads(t, "finger", "11:10:00")
	touch(input.TouchMove, 0.3)
	touch(input.TouchMove, 0.6)
	b.run(t, input.DispatchTouchEvent(input.TouchEnd, []*input.TouchPoint{}))
	b.reads(t, "the finger has slid, and is lifted", "11:40:00")
	b.calm(t)
}

func TestChartIsReadWithoutScript(t *testing.T) {
	t.Parallel()
	b, place := openChart(t)
	b.run(t, emulation.SetScriptExecutionDisabled(true), chromedp.Reload())
	x, y := place(0.38)
	b.run(t, chromedp.MouseEvent(input.MouseMoved, x, y))
	shown := evaluate[string](t, b, `[...document.querySelectorAll('.hit text, .readout')]
		.filter(e => e.checkVisibility({ visibilityProperty: true })).map(e => e.textContent).join()`)
	if !strings.HasPrefix(shown, "2026-01-02 11:30:00Z: 93,") || strings.Contains(shown, "12:00:00") {
		t.Errorf("pointing at the chart shows %q", shown)
	}
}
