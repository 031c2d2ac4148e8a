package gossip

import (
	"context"
	"log/slog"

	golog "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/gologshim"
	"go.uber.org/zap/zapcore"
)

// RouteLogs sends errors logged by libp2p and its DHT to h. Lower levels are dropped, because libp2p logs
// every message. RouteLogs modifies global state, so call it once, before creating any host.
func RouteLogs(h slog.Handler) {
	gologshim.SetDefaultHandler(errorsOnly{h})
	// The DHT still logs through zap.
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{
		NameKey: "logger", MessageKey: "msg", ConsoleSeparator: ": ",
	})
	output := zapcore.AddSync(slog.NewLogLogger(h, slog.LevelError).Writer())
	golog.SetPrimaryCore(zapcore.NewCore(encoder, output, zapcore.ErrorLevel))
}

// errorsOnly drops all levels below error, because libp2p warns about each peer that disconnects.
type errorsOnly struct{ slog.Handler }

func (h errorsOnly) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelError && h.Handler.Enabled(ctx, level)
}

func (h errorsOnly) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorsOnly{h.Handler.WithAttrs(attrs)}
}

func (h errorsOnly) WithGroup(name string) slog.Handler { return errorsOnly{h.Handler.WithGroup(name)} }
