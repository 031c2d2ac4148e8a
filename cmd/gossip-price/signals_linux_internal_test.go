//go:build slow && linux

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
)

// signalCase is a command line that blocks. Its stdout is a full pipe, its stdin and the file "fifo" never deliver
// input, and $SERVER never responds.
type signalCase struct {
	line    string
	isStuck func(*stuckProcess) bool
	code    int
}

func signalCases() []signalCase {
	writing := (*stuckProcess).isWriting
	reading := (*stuckProcess).isReading
	requesting := (*stuckProcess).isRequesting
	const verify = "verify --quorum 1 --signers $ADDRESS"
	return []signalCase{
		{"", requesting, 0},
		{"devnet --nodes 3 --api 127.0.0.1:0 --prices prices.csv", writing, 0},
		{"devnet --nodes 3 --api 127.0.0.1:0 --prices fifo", reading, 0},
		{"relay", requesting, 0},
		{"watch acme", requesting, 0},
		{"watch acme --once", requesting, exitFailure},
		{"backtest acme fifo", reading, exitFailure},
		{"replay-prices --addr 127.0.0.1:0 --json", writing, 0},
		{"replay-prices --addr 127.0.0.1:0 --file fifo", reading, 0},
		{"prices --database sqlite:prices.db --all --csv", writing, exitFailure},
		{"prices --database sqlite:prices.db --follow", writing, 0},
		{"prices --database postgres://u@$SERVER/d", requesting, exitFailure},
		{"prices --database postgres://u@$SERVER/d --follow", requesting, 0},
		{"prices --url http://$SERVER", requesting, exitFailure},
		{"candles --database postgres://u@$SERVER/d", requesting, exitFailure},
		{"pairs --url http://$SERVER", requesting, exitFailure},
		{"status --url http://$SERVER", requesting, exitFailure},
		{"status --url http://$SERVER --watch", requesting, 0},
		{"why latest --url http://$SERVER", requesting, exitFailure},
		{"healthcheck --url http://$SERVER", requesting, exitFailure},
		{"calldata latest --url http://$SERVER", requesting, exitFailure},
		{"calldata -", reading, exitFailure},
		{verify, reading, exitFailure},
		{verify + " fifo", reading, exitFailure},
		{"verify --signers fifo", reading, exitFailure},
		{"doctor", requesting, exitFailure},
		{"migrate --database postgres://u@$SERVER/d", requesting, exitFailure},
		{"mirror --from http://$SERVER --signers $ADDRESS --quorum 1 --network acme --database sqlite:copy.db", requesting, exitFailure},
		{"mirror --from http://$SERVER --signers $ADDRESS --quorum 1 --network acme --database sqlite:copy.db --follow --addr 127.0.0.1:0", requesting, 0},
		{"mirror --from - --signers $ADDRESS --quorum 1 --network acme --database sqlite:copy.db", reading, exitFailure},
		{"prune --older-than 90d --database postgres://u@$SERVER/d", requesting, exitFailure},
		{"org new other", writing, exitFailure},
		{"org join public --key alpha.key", writing, exitFailure},
		{"org change acme --add node5 --at +48h", writing, exitFailure},
		{"org kubernetes acme", writing, exitFailure},
		{"contract deploy acme --owner $ADDRESS", writing, exitFailure},
		{"contract feed $ADDRESS --pair ETH-USD", requesting, exitFailure},
		{"contract check acme", requesting, exitFailure},
		{"contract schedule fifo", reading, exitFailure},
		{"contract pause acme --pair ETH-USD", requesting, exitFailure},
		{"contract resume acme --pair ETH-USD --nothing-wrong", requesting, exitFailure},
		{"contract revoke fifo --stolen $ADDRESS", reading, exitFailure},
		{"keygen --out new.key", writing, exitFailure},
		{"config", writing, exitFailure},
		{"version", writing, exitFailure},
		{"help", writing, exitFailure},
		{"--help", writing, exitFailure},
		{"completion bash", writing, exitFailure},
		{"completion fish", writing, exitFailure},
		{"completion powershell", writing, exitFailure},
		{"completion zsh", writing, exitFailure},
	}
}

func TestSignalCasesCoverEveryCommand(t *testing.T) {
	t.Parallel()
	root := new(program).root()
	root.InitDefaultHelpCmd()
	tried := map[*cobra.Command]bool{}
	for _, c := range signalCases() {
		command, _, _ := root.Find(strings.Fields(c.line))
		tried[command] = true
	}
	for commands := root.Commands(); len(commands) > 0; commands = commands[1:] {
		c := commands[0]
		if c.Name() == "compose" { // its steps write to a container's volumes, so they can't run here
			continue
		}
		if !tried[c] && !c.HasSubCommands() {
			t.Errorf("add %q to signalCases, and to stopRuleOf if it has something to finish", c.CommandPath())
		}
		commands = append(commands, c.Commands()...)
	}
}

func TestSignalEndsABlockedCommand(t *testing.T) {
	t.Parallel()
	for _, c := range signalCases() {
		t.Run(strings.ReplaceAll(c.line, "$", ""), func(t *testing.T) {
			t.Parallel()
			var both sync.WaitGroup
			defer both.Wait()
			for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
				p := startStuck(t, c.line)
				p.await(t, c.isStuck)
				both.Go(func() { p.expectEnd(t, sig, c.code) })
			}
		})
	}
}

// The signal is sent as soon as `org new` has created its first file.
func TestInterruptedOrgNewLeavesACompleteDirectory(t *testing.T) {
	t.Parallel()
	p := startStuck(t, "org new other --nodes 31")
	has := func(pattern string) bool {
		found, _ := filepath.Glob(filepath.Join(p.Dir, pattern))
		return len(found) > 0
	}
	p.await(t, func(*stuckProcess) bool { return has(".org-*") || has("other") })
	p.expectEnd(t, syscall.SIGTERM, exitFailure) // nobody reads its output
	if has(".org-*") || !has("other/node31.env") {
		t.Errorf("temporary directory left: %t, node31.env written: %t; want false and true",
			has(".org-*"), has("other/node31.env"))
	}
}

type stuckProcess struct {
	*exec.Cmd
	log       strings.Builder
	fifo      *os.File
	connected atomic.Bool
}

func mustSetUp(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startStuck starts the program with SIGINT ignored, as a script starts a background job.
func startStuck(t *testing.T, line string) *stuckProcess {
	t.Helper()
	const address = "0x1111111111111111111111111111111111111111"
	self, err := os.Executable()
	mustSetUp(t, err)
	p := &stuckProcess{Cmd: exec.CommandContext(t.Context(), "sh", "-c", `trap "" INT; exec "$0" `+line, self)}
	p.makeFiles(t)
	server := p.listen(t)
	p.Env = []string{
		asProgram + "=1", "HOME=" + p.Dir, "SERVER=" + server, "ADDRESS=" + address,
		"GP_APIADDR=127.0.0.1:0", "GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0",
		"GP_PRICEURL=http://" + server, "GP_SOURCES=coinbase", "GP_FETCHPRICEINTERVAL=1s",
		"GP_RELAYRPC=http://" + server, "GP_RELAYNODES=http://" + server, "GP_RELAYCONTRACT=" + address,
		"GP_RELAYMAXFEE=50", "GP_RELAYMAXSPEND=1",
	}
	p.Stdin = p.fifo
	p.Stdout = fullPipe(t)
	p.Stderr = &p.log
	mustSetUp(t, p.Start())
	return p
}

func (p *stuckProcess) makeFiles(t *testing.T) {
	t.Helper()
	p.Dir = t.TempDir()
	in := func(name string) string { return filepath.Join(p.Dir, name) }
	expect(t, 0, "", "", "", "org", "new", "acme", "--dir", in("acme"))
	found := []string{"org", "new", "acme", "--dir", in("public")}
	for _, name := range []string{"alpha", "beta", "gamma"} {
		out := expect(t, 0, "", "", "", "keygen", "--out", in(name+".key"), "--name", name, "--host", name+".example")
		_, line, _ := strings.Cut(out, "member line")
		found = append(found, "--member", strings.Fields(line)[0])
	}
	expect(t, 0, "", "", "", found...)
	mustSetUp(t, os.WriteFile(in("prices.csv"), []byte("time,close\n2026-01-01T00:00:00Z,3000\n"), 0o600))
	prices, err := store.Open(t.Context(), "sqlite:"+in("prices.db"))
	mustSetUp(t, err)
	mustSetUp(t, prices.Close())
	mustSetUp(t, syscall.Mkfifo(in("fifo"), 0o600))
	p.fifo, err = os.OpenFile(in("fifo"), os.O_RDWR, 0)
	mustSetUp(t, err)
	t.Cleanup(func() { _ = p.fifo.Close() })
	_, err = p.fifo.WriteString(" ") // isReading detects when this byte is consumed
	mustSetUp(t, err)
}

// listen returns the address of a server that never responds.
func (p *stuckProcess) listen(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	mustSetUp(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			p.connected.Store(true)
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
		}
	}()
	return listener.Addr().String()
}

func fullPipe(t *testing.T) *os.File {
	t.Helper()
	reader, writer, err := os.Pipe()
	mustSetUp(t, err)
	t.Cleanup(func() { _ = reader.Close() })
	t.Cleanup(func() { _ = writer.Close() })
	size, err := unix.FcntlInt(writer.Fd(), unix.F_GETPIPE_SZ, 0)
	mustSetUp(t, err)
	_, err = writer.Write(make([]byte, size))
	mustSetUp(t, err)
	return writer
}

func (p *stuckProcess) isRequesting() bool { return p.connected.Load() }

func (p *stuckProcess) isReading() bool {
	unread, err := unix.IoctlGetInt(int(p.fifo.Fd()), unix.TIOCINQ)
	return err == nil && unread == 0
}

func (p *stuckProcess) isWriting() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/syscall", p.Process.Pid))
	for _, thread := range threads {
		call, _ := os.ReadFile(thread)
		if strings.HasPrefix(string(call), fmt.Sprintf("%d 0x1 ", unix.SYS_WRITE)) {
			return true
		}
	}
	return false
}

func (p *stuckProcess) await(t *testing.T, isStuck func(*stuckProcess) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), longGrace/2)
	defer cancel()
	for !isStuck(p) {
		if !global.Wait(ctx, 2*time.Millisecond) {
			_ = p.Process.Kill()
			_ = p.Wait()
			t.Fatalf("the command never blocked where it was expected to:\n%s", &p.log)
		}
	}
}

func (p *stuckProcess) expectEnd(t *testing.T, sig syscall.Signal, code int) {
	t.Helper()
	kill := time.AfterFunc(longGrace/2, func() { _ = p.Process.Kill() })
	defer kill.Stop()
	_ = p.Process.Signal(sig)
	_ = p.Wait()
	reportsInterrupt := strings.Contains(p.log.String(), errInterrupted.Error())
	if p.ProcessState.ExitCode() != code || reportsInterrupt != (code != 0) {
		t.Errorf("after %s: got %s, want code %d and an interruption message only on failure:\n%s",
			sig, p.ProcessState, code, &p.log)
	}
}
