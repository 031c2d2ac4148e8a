//go:build slow

package dashboard_test

import (
	"net/url"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

func TestPageTellsTheWholeStory(t *testing.T) {
	t.Parallel()
	program := cluster.Build(t)
	for name, test := range map[string]func(*testing.T, *browser, *devnet){
		"database outage": testDatabaseOutage,
		"missed rounds":   testMissedRounds,
		"cap":             testCap,
		"averages":        testAverages,
		"folds and copy":  testFoldsAndCopy,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, browse(t), newDevnet(t, program))
		})
	}
}

func testDatabaseOutage(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	server, address := postgrestest.StartTCP(t, "127.0.0.1")
	owner, role := server.NodeDatabase(t)
	migrate := exec.CommandContext(t.Context(), d.program, "migrate")
	migrate.Env = []string{"HOME=" + d.dir, "GP_DATABASEURL=" + owner, "GP_NODEDATABASEURL=" + role}
	check(t, migrate.Run())
	overTCP, err := url.Parse(role) // where pgx tries each address twice
	check(t, err)
	overTCP.Host, overTCP.RawQuery = address, ""
	d.start(t, "ETH-USD", "--database", overTCP.String())
	restart := server.Stop(t)
	b.visit(t, d.url()+"?chart=hour", 1280, "light")
	b.waitFor(t, shows("Likely consequences")+" && "+shows("the database is unavailable"))
	b.requireTrue(t, "without the database", shows("No price is lost"),
		`document.querySelector('#problems').innerText.split('connection refused').length === 2`)

	proof := browse(t)
	proof.visit(t, evaluate[string](t, b, `document.querySelector('#price a[href^="?price="]').href`), 1280, "light")
	proof.requireTrue(t, "without the database", shows("not stored yet"))
	restart()
	b.waitFor(t, shows("Healthy."))
	cluster.Eventually(t, 15*time.Second, "the chart is back", func() bool { // it was suspended for a minute
		return evaluate[bool](t, b, `!!document.querySelector('#chart')`)
	})
	proof.waitFor(t, shows("stored")+" && !"+shows("not stored yet"))
}

func testMissedRounds(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	d.start(t, "ETH-USD", "--interval", "5s")
	b.visit(t, d.url(), 1280, "light")
	check(t, d.process.Process.Signal(syscall.SIGSTOP))
	global.Wait(t.Context(), 17*time.Second)
	check(t, d.process.Process.Signal(syscall.SIGCONT))
	b.waitFor(t, shows("node missed the round"))
	b.requireTrue(t, "after the freeze",
		`[...document.querySelectorAll('a.round')].map(a => +a.id.slice(6)).every((at, i, all) => i === 0 || all[i - 1] - at === 5)`)
}

func testCap(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	const isCapped = `/2,000.00\s+capped/.test(document.querySelector('.amount').innerText)`
	d.write(t, "feeds.yaml", "pairs: {ETH-USD: {cap: 2000}}")
	d.start(t, "ETH-USD,BTC-USD", "--feeds", "feeds.yaml")
	b.visit(t, d.url(), 1280, "light")
	b.waitFor(t, isCapped+` && document.querySelector('a.round:has(.badge.stored) .capped')`)
	b.requireTrue(t, "the list of pairs", `document.querySelectorAll('#pairs .capped').length === 1`)
	round := evaluate[string](t, b, `document.querySelector('a.round:has(.badge.stored)').href`)
	proof := evaluate[string](t, b, `document.querySelector('#price a[href^="?price="]').href`)
	b.inspect(t, "capped", d.url(), 320, "dark")

	d.stop(t, syscall.SIGINT)
	d.start(t, "ETH-USD,BTC-USD", "--feeds", "feeds.yaml")
	for _, page := range []string{round, proof} {
		b.visit(t, page, 1280, "light")
		b.requireTrue(t, "after a restart, "+page, isCapped)
	}
	b.visit(t, d.url()+"?pair=BTC-USD", 1280, "light")
	b.requireTrue(t, "another pair", `!document.querySelector('.amount .capped, .round .capped')`)
}

func testAverages(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	d.write(t, "one.csv", "time,close\n2026-01-01T00:00:00Z,102500.25\n2026-01-01T00:01:00Z,102510.26\n2026-01-01T00:02:00Z,102503\n")
	const feeds = `pairs:
  FAST-USD: {average: ETH-USD, window: 7s}
  ONE-USD: {average: ETH-USD, window: 1h}
  TWO-USD: {average: ETH-USD, window: 2h}`
	d.write(t, "feeds.yaml", feeds)
	d.start(t, "ETH-USD,FAST-USD,ONE-USD,TWO-USD", "--feeds", "feeds.yaml")
	b.visit(t, d.url()+"?pair=FAST-USD", 320, "light")
	b.waitFor(t, shows("2 averages halted")+` && /\.\d{11}/.test(document.querySelector('.amount').title)`)
	b.requireTrue(t, "an average", `!document.querySelector('main.long')`, // which would excuse a table that is too wide
		`[...document.querySelectorAll('#problems p')].filter(p => /^(ONE|TWO)-USD is halted/.test(p.innerText)).length === 2`)
	b.inspect(t, "average", d.url()+"?pair=FAST-USD", 320, "light")
	b.inspect(t, "average-base", d.url(), 320, "light")

	// A halted average keeps its last price, so its label needs room too.
	d.stop(t, syscall.SIGINT)
	d.write(t, "feeds.yaml", strings.Replace(feeds, "7s", "3h", 1))
	d.start(t, "ETH-USD,FAST-USD,ONE-USD,TWO-USD", "--feeds", "feeds.yaml")
	b.visit(t, d.url(), 320, "light")
	b.waitFor(t, shows("3 averages halted"))
	b.inspect(t, "average-halted", d.url(), 320, "light")
}

func testFoldsAndCopy(t *testing.T, b *browser, d *devnet) {
	t.Helper()
	d.start(t, "ETH-USD")
	b.visit(t, d.url(), 1280, "light")
	// The browser's search opens a fold without a click.
	evaluate[bool](t, b, `window.updates = 0; document.addEventListener('updated', () => updates++)
		document.querySelector('#use').open = true`)
	b.waitFor(t, "updates >= 2")
	b.requireTrue(t, "after two updates", `document.querySelector('#use').open`)

	b.run(t, chromedp.Click("#use .copy"))
	evaluate[bool](t, b, `addEventListener('paste', e => window.pasted = e.clipboardData.getData('text')); true`)
	b.run(t, call(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Commands: []string{"paste"}}))
	b.waitFor(t, `window.pasted?.trim() === "curl -fsS '`+d.url()+`v1/prices/latest?pair=ETH-USD'"`)
}
