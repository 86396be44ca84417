package cli

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/access"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/admin"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/backups"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/bench"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/data"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/doctor"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/kubernetes"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/locked"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/manual"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/offline"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/plans"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/ready"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/serve"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/setup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/webconsole"
)

// run executes one command line and returns the exit code.
func (o Options) run(args []string, stdout, stderr io.Writer) int {
	return command.Run(o.root, args, stdout, stderr)
}

// root returns the tree of all commands.
func (o Options) root(con *command.Console) *cobra.Command {
	version, format := false, command.Format{}
	root := &cobra.Command{
		Use:   "flotilla",
		Short: "Run and manage a Flotilla cluster",
		Long: `Flotilla is a replicated, transactional key-value cluster that speaks the protocols of etcd and
TiKV. This command runs its servers, and is also the client for users and administrators.

To see a cluster at work, run flotilla demo, or flotilla demo --etcd for etcd's clients.
For real machines, begin with flotilla init. To read the manual, which is docs/README.md in the
source, run flotilla manual, or flotilla manual --serve for a browser.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error {
			if version {
				return printVersion(con, o.Version, format.JSON())
			}
			return c.Help()
		},
	}
	root.Flags().BoolVar(&version, "version", false, "print version information")
	format.AddLocal(root, "output format of --version: table or json")

	b := describeBuild(o.Version)
	binary := serve.Build{Release: b.Version, Commit: b.Commit, NewRaft: o.NewRaft}
	store := serve.Store(con, binary)
	store.AddCommand(admin.StoreCommands(con)...)
	recovery, recoveryFormat := admin.Recover(con)
	recovery.AddCommand(offline.Rows(con, recoveryFormat))

	addGroup(root, "try", "Try it out:", serve.Demo(con, binary), serve.Dev(con, binary), manual.Command(con, b.Version))
	addGroup(root, "setup", "Set up a production cluster:", setup.Init(con), setup.App(con))
	addGroup(root, "run", "Run the servers of a host, together or one role per process:",
		serve.Server(con, binary), store, serve.Scheduler(con, binary), serve.Gateway(con))
	addGroup(root, "use", "Use and manage a cluster:",
		data.KV(con), data.Txn(con), locked.Command(con), keyspaces.Command(con), backups.Backup(con), backups.Restore(con), backups.Undo(con),
		backups.Standby(con),
		admin.Status(con), ready.Command(con), webconsole.Command(con), admin.Events(con), admin.Slow(con), plans.Command(con), admin.Transfers(con),
		admin.Host(con), admin.Member(con), admin.Region(con), admin.Operator(con),
		admin.Balance(con), admin.Explain(con), admin.Config(con), admin.GC(con), recovery,
		doctor.Command(con, serve.Settings), offline.Fsck(con), offline.Cert(con), access.Command(con), bench.Command(con), versionCommand(con, o.Version))
	root.AddCommand(offline.FsckWorker(con), manCommand(b.Version), kubernetes.Command(con, admin.MemberCanStop, admin.StoreCanStop))
	root.AddCommand(locked.HiddenCommands(con)...)
	acceptDays(root)
	return root
}

// addGroup adds commands that the help lists under one title.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range commands {
		c.GroupID = id
		root.AddCommand(c)
	}
}
