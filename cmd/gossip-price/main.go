// Command gossip-price is a self-hosted price oracle, and this package owns its command tree, signals and exit codes.
// It may use only the commands below it, and global.
//
// Independent nodes fetch a price from exchanges and gossip signed observations. A quorum of them signs the median,
// which is stored in Postgres or SQLite.
//
// Without arguments, the binary runs a node. Its subcommands run a local demo network or a relay, read and
// verify prices, and manage a network. Run "gossip-price --help" for the list.
//
// To read and verify prices in a Go program, start at [github.com/gossip-price/gossip-price/node/client].
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/backtest"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/contract"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/inspect"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/mirror"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/operate"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/prune"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/read"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/serve"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/verify"
	"github.com/gossip-price/gossip-price/global"
)

func main() {
	if len(os.Args) == 1 { // the process will run a node
		widenTimerSlack()
	}
	// Only libraries use the standard logger, and net/http quotes stray response bytes there, which may echo a secret.
	slog.SetDefault(slog.New(slog.DiscardHandler))
	stderr := cli.NewQueue(os.Stderr)
	p := &program{Env: cli.Env{
		Stdin:       os.Stdin,
		Stdout:      cli.Plain{Writer: os.Stdout},
		Stderr:      cli.Plain{Writer: stderr},
		Screen:      os.Stdout,
		Terminal:    term.IsTerminal(int(os.Stdout.Fd())),
		LogTerminal: term.IsTerminal(int(os.Stderr.Fd())),
	}}
	code := p.start(os.Args[1:])
	stderr.Close()
	os.Exit(code)
}

// program is one invocation of the CLI.
type program struct {
	cli.Env
	stopRules chan stopRule // receives the stop rule of the command being run
}

// Exit codes, in addition to 0 for success.
const (
	exitFailure = 1 // the command failed, or what it checks is unhealthy
	exitUsage   = 2 // invalid command, flags or arguments
)

// run executes the command named by args and returns the exit code.
func (p *program) run(ctx context.Context, args []string) int {
	root := p.root()
	root.SetArgs(args)
	parsed := false // set once flags and arguments have been validated
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		c.SetContext(p.adoptStopRule(ctx, c))
		err := c.ValidateFlagGroups()
		parsed = err == nil
		return err
	}
	command, err := root.ExecuteContextC(ctx)
	switch {
	case err == nil:
		return 0
	case !parsed || errors.Is(err, global.ErrUsage):
		fmt.Fprintf(p.Stderr, "%s: %v\nRun '%[1]s --help' for usage.\n", command.CommandPath(), err)
		return exitUsage
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return p.reportStop(stopRuleOf(command))
	default:
		return p.fail(err)
	}
}

// fail prints err and returns exitFailure.
func (p *program) fail(err error) int {
	fmt.Fprintf(p.Stderr, "gossip-price: %v\n", err)
	return exitFailure
}

// root returns the command tree.
func (p *program) root() *cobra.Command {
	env := &p.Env
	env.Version = version()
	root := &cobra.Command{
		Use:   "gossip-price",
		Short: "A self-hosted price oracle",
		Long: `gossip-price is a self-hosted price oracle. Independent nodes fetch a price from
exchanges and gossip signed observations. A quorum signs the median, which is
stored in Postgres or SQLite. Anyone can verify a stored price, and a relay can
push it to an EVM contract.

Without a command, gossip-price runs a node, configured by GP_* environment
variables. Run 'gossip-price config --explain' to list them.

Results go to stdout; logs and errors go to stderr.
Exit codes: 0 success, 1 failure, 2 usage error.`,
		Example: `  # Try a complete network on this machine
  gossip-price devnet

  # Run a node in an existing network
  GP_BOOTSTRAPADDR=/dns/HOST/tcp/8000/p2p/ID GP_SIGNERS=roster.txt gossip-price`,
		Version:       env.Version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          rejectUnknownCommand,
		RunE:          func(c *cobra.Command, _ []string) error { return serve.Node(c.Context(), env) },
	}
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(helpCommand(root))
	addGroup(root, "run", "Run:",
		serve.DevnetCommand(env), serve.RelayCommand(env), mirror.Command(env), serve.ReplayCommand(env))
	addGroup(root, "read", "Read:",
		read.PricesCommand(env), read.CandlesCommand(env), read.PairsCommand(env),
		inspect.StatusCommand(env), inspect.WhyCommand(env), contract.CalldataCommand(env))
	addGroup(root, "check", "Check:",
		verify.Command(env), contract.WatchCommand(env), backtest.Command(env),
		inspect.DoctorCommand(env), inspect.HealthcheckCommand(), p.versionCommand())
	addGroup(root, "operate", "Operate:",
		operate.OrgCommand(env), contract.Command(env), operate.KeygenCommand(env),
		operate.ConfigCommand(env), operate.MigrateCommand(env), prune.Command(env), operate.ComposeCommand(env))
	root.SetHelpCommandGroupID("operate")
	root.SetCompletionCommandGroupID("operate")
	root.InitDefaultCompletionCmd()
	fitHelp(root)
	for _, c := range root.Commands() {
		if c.HasSubCommands() { // by default, cobra prints the help and exits 0 for any arguments
			c.Args = rejectUnknownCommand
			c.RunE = requireSubcommand
		}
	}
	return root
}

// addGroup adds commands to root, listed under title in the help.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range commands {
		c.GroupID = id
		root.AddCommand(c)
	}
}

// requireSubcommand is the RunE of commands that only group subcommands.
func requireSubcommand(c *cobra.Command, _ []string) error {
	return global.Usagef("missing subcommand, for example '%s %s'", c.Name(), c.Commands()[0].Use)
}

// rejectUnknownCommand is the argument validator for commands that accept only subcommands. Any argument left
// over at this point is not one of them.
func rejectUnknownCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, sub := range c.Commands() {
		names = append(names, sub.Name())
	}
	return fmt.Errorf("unknown command %q%s", args[0], didYouMean(args[0], names, ""))
}

// flagError adds a suggestion to the error for an unknown flag.
func flagError(c *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return fmt.Errorf("%w%s", err, didYouMean(unknown.GetSpecifiedName(), names, "--"))
}

// didYouMean suggests a name that starts with the typo, or else the name with the smallest edit distance. It
// returns "" if no name is close.
func didYouMean(typo string, names []string, dashes string) string {
	nearest := ""
	minDistance := min(3, len(typo)) // a larger edit distance is unlikely to be a typo
	for _, name := range names {
		distance := levenshtein.Distance(typo, name, nil)
		if strings.HasPrefix(name, typo) {
			distance = 0
		}
		if distance < minDistance {
			nearest = name
			minDistance = distance
		}
	}
	if nearest == "" {
		return ""
	}
	return "; did you mean " + dashes + nearest + "?"
}

// helpCommand replaces cobra's help command, which exits 0 for an unknown command.
func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show help for a command",
		Args: func(_ *cobra.Command, args []string) error {
			command, rest, _ := root.Find(args) // unmatched arguments are returned in rest
			return rejectUnknownCommand(command, rest)
		},
		RunE: func(_ *cobra.Command, args []string) error {
			command, _, _ := root.Find(args)
			return command.Help()
		},
	}
}
