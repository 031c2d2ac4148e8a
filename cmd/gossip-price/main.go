// Command gossip-price is the whole product in one binary: a gossip node, a bootstrap node, a network to try
// out, and the tools to read and check what they wrote. See the README.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/contract"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/inspect"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/operate"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/read"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/serve"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/verify"
	"github.com/gossip-price/gossip-price/global"
)

func main() {
	if len(os.Args) == 1 { // the process will run a node
		widenTimerSlack()
	}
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

// program is the command line with its surroundings.
type program struct {
	cli.Env
	stopRules chan stopRule // takes the rule of the one command that runs
}

// Exit codes. 0 is success only.
const (
	exitFailure = 1 // the command did not do what it was asked for, or something is not well
	exitUsage   = 2 // the command was asked wrongly
)

// run runs the command that the arguments name and returns the exit code.
func (p *program) run(ctx context.Context, args []string) int {
	root := p.root()
	root.SetArgs(args)
	parsed := false // the arguments are right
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
		fmt.Fprintf(p.Stderr, "%s: %v\nSee '%[1]s --help'.\n", command.CommandPath(), err)
		return exitUsage
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return p.reportStop(stopRuleOf(command))
	default:
		return p.fail(err)
	}
}

// fail reports an error and returns the exit code for it.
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
		Short: "A price oracle network: nodes that sign what they see",
		Long: `Without a command, gossip-price runs a node (with GP_BOOTSTRAP=true a bootstrap node) from GP_
variables; 'gossip-price config' lists them.

Results go to stdout, logs and errors to stderr. The exit code is 0 only on success, 1 if something was not
done or is not well, 2 if the command was asked wrongly.`,
		Example: `  gossip-price devnet     # a whole network to try out, with nothing to install
  GP_BOOTSTRAPADDR=/dns/HOST/tcp/8000/p2p/ID GP_SIGNERS=0x..,0x..,0x.. gossip-price`,
		Version:       env.Version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          noCommand,
		RunE:          func(c *cobra.Command, _ []string) error { return serve.Node(c.Context(), env) },
	}
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(helpCommand(root))
	addGroup(root, "run", "Run:", serve.DevnetCommand(env), serve.RelayCommand(env), serve.ReplayCommand(env))
	addGroup(root, "read", "Read:",
		read.PricesCommand(env), read.CandlesCommand(env), read.PairsCommand(env),
		inspect.StatusCommand(env), inspect.WhyCommand(env), contract.CalldataCommand(env))
	addGroup(root, "check", "Check:",
		verify.Command(env), inspect.DoctorCommand(env), inspect.HealthcheckCommand(), p.versionCommand())
	addGroup(root, "operate", "Operate:",
		operate.OrgCommand(env), contract.Command(env), operate.KeygenCommand(env),
		operate.ConfigCommand(env), operate.MigrateCommand(env))
	root.SetHelpCommandGroupID("operate")
	root.SetCompletionCommandGroupID("operate")
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.HasSubCommands() { // cobra would show the help and end with 0, whatever follows
			c.Args = noCommand
			c.RunE = wantCommand
		}
	}
	return root
}

// addGroup adds commands that the help lists under a title.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range commands {
		c.GroupID = id
		root.AddCommand(c)
	}
}

// wantCommand refuses to run a command that only has subcommands.
func wantCommand(c *cobra.Command, _ []string) error {
	return fmt.Errorf("%w: want a command, such as: %s %s", global.ErrUsage, c.Name(), c.Commands()[0].Use)
}

// noCommand refuses arguments of a command that takes only subcommands: none has such a name.
func noCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, sub := range c.Commands() {
		names = append(names, sub.Name())
	}
	return fmt.Errorf("no command %q%s", args[0], didYouMean(args[0], names, ""))
}

// flagError adds the nearest flag to the error for an unknown one.
func flagError(c *cobra.Command, err error) error {
	unknown, is := errors.AsType[*pflag.NotExistError](err)
	if !is {
		return err
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return fmt.Errorf("%w%s", err, didYouMean(unknown.GetSpecifiedName(), names, "--"))
}

// didYouMean asks whether the name was meant that begins with the wrong one, or differs least from it.
func didYouMean(wrong string, names []string, dashes string) string {
	nearest := ""
	least := min(3, len(wrong)) // more letters are no slip of the hand
	for _, name := range names {
		distance := levenshtein.Distance(wrong, name, nil)
		if strings.HasPrefix(name, wrong) {
			distance = 0
		}
		if distance < least {
			nearest = name
			least = distance
		}
	}
	if nearest == "" {
		return ""
	}
	return "; did you mean " + dashes + nearest + "?"
}

// helpCommand replaces cobra's, which ends with 0 for a command that does not exist.
func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Show help for a command",
		Args: func(_ *cobra.Command, args []string) error {
			command, rest, _ := root.Find(args) // without an error: what it does not find is in the rest
			return noCommand(command, rest)
		},
		RunE: func(_ *cobra.Command, args []string) error {
			command, _, _ := root.Find(args)
			return command.Help()
		},
	}
}
