package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	hostFolder = "/etc/flotilla"

	// recoveryStepTimeout limits each step, so that the time for a user's answer does not count.
	recoveryStepTimeout = 10 * time.Minute
)

// hostRecovery is one run of recover hosts or recover schedulers. It keeps no file: each step first
// asks the cluster whether it is still needed, so another run continues an interrupted one.
type hostRecovery struct {
	con   *command.Console
	flags *clusterFlags

	yes, rebuildEtcd bool

	host        *survivingHost
	removing    []*admin.Store              // the stores of the last plan that are not removed yet
	recoveredAt map[string]client.Timestamp // of each stopped keyspace
	result      hostRecoveryJSON
}

// hostRecoveryJSON is the result of both commands.
type hostRecoveryJSON struct {
	ClusterID      uint64   `json:"cluster_id,string"` // jq rounds numbers as large as the id
	LostSchedulers []string `json:"lost_schedulers"`   // that this run has removed
	LostStores     []uint64 `json:"lost_stores,omitempty"`
	Regions        int      `json:"recovered_regions"`
	Rebuilt        []string `json:"rebuilt_etcd_keyspaces,omitempty"`
	Stopped        []string `json:"stopped_etcd_keyspaces,omitempty"`
	Unconfirmed    string   `json:"settings_unconfirmed,omitempty"`
}

func recoverHosts(con *command.Console, f *clusterFlags) *cobra.Command {
	r := &hostRecovery{con: con, flags: f}
	c := r.command(r.recoverHosts, &cobra.Command{
		Use:   "hosts [FOLDER]",
		Short: "Continue on this host after the loss of two others",
		Long: `Serve again after two of the three hosts with a scheduler are lost for good. Run the command as
root on the third, while its scheduler and store are running. It needs only the host's own folder,
which is ` + hostFolder + ` unless you name another.

Writes that only the lost hosts had are lost. The command shows what it knows of that, and asks
first. It does nothing while a lost host responds. Afterwards the cluster rejects the schedulers
and stores of those hosts. If the command is interrupted, run it again.

The etcd keyspaces are served again only after you have restored or rebuilt them. The command
offers to rebuild them, and exits with code 4 while one is not served.

See docs/repair/lost-store.md#recover-from-two-lost-hosts.`,
		Example: "  flotilla recover hosts\n  flotilla recover hosts rehearsal/127.0.0.1 --yes --rebuild-etcd",
	})
	c.Flags().BoolVar(&r.rebuildEtcd, "rebuild-etcd", false, "also rebuild the etcd keyspaces from the keys that are left")
	return c
}

func recoverSchedulers(con *command.Console, f *clusterFlags) *cobra.Command {
	r := &hostRecovery{con: con, flags: f}
	return r.command(r.recoverSchedulers, &cobra.Command{
		Use:   "schedulers [FOLDER]",
		Short: "Continue with this host's scheduler alone",
		Long: `Give the cluster a leader again after most or all schedulers have lost their directories, while the
stores are intact. Stop the other schedulers, and run the command as root on a host whose scheduler
and store are running. It reads the host's own folder, by default ` + hostFolder + `.

If this scheduler's directory is empty too, it rebuilds its state from the stores. The other
schedulers can then join it with empty directories.

See docs/repair/lost-scheduler.md#recover-the-schedulers.`,
		Example: "  flotilla recover schedulers\n  flotilla recover schedulers rehearsal/127.0.0.1 --yes",
	})
}

// command completes c with what both commands share.
func (r *hostRecovery) command(run func() error, c *cobra.Command) *cobra.Command {
	c.Args = cobra.MaximumNArgs(1)
	c.Flags().BoolVar(&r.yes, "yes", false, "do not ask for confirmation")

	c.RunE = func(c *cobra.Command, args []string) (err error) {
		for _, name := range []string{"scheduler", "client-dir", "ca-path", "cert-path", "key-path"} {
			if c.Flags().Changed(name) {
				return command.Usage(fmt.Errorf("--%s does not apply, because the command uses the host's own folder", name))
			}
		}
		r.flags.WaitLong(c, recoveryStepTimeout)
		if err := r.flags.CheckConnection(); err != nil {
			return err
		}

		folder := hostFolder
		if len(args) > 0 {
			folder = args[0]
		}
		if r.host, err = openSurvivingHost(folder); err != nil {
			return err
		}
		defer r.host.web.CloseIdleConnections()

		if err := r.step(r.host.examine); err != nil {
			return err
		}
		r.result.ClusterID, r.result.LostSchedulers = r.host.store.ClusterID, r.host.request().Lost
		return run()
	}
	return c
}

// step calls do with a context that a signal or the timeout ends.
func (r *hostRecovery) step(do func(context.Context) error) error {
	return command.Interruptible(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, r.flags.Timeout)
		defer cancel()
		return do(ctx)
	})
}

func (r *hostRecovery) recoverSchedulers() error {
	if err := r.step(r.host.checkSchedulersSilent); err != nil {
		return err
	}
	if lost := r.result.LostSchedulers; len(lost) > 0 {
		r.sayf("Cluster %d will continue with the scheduler %s, and without %s.",
			r.result.ClusterID, r.host.name, strings.Join(lost, " and "))
		r.previewScheduler()
		if err := r.confirm("Remove the other schedulers for good?"); err != nil {
			return err
		}
	}

	for _, step := range []func(context.Context) error{r.host.checkSchedulersSilent, r.continueAlone, r.awaitService} {
		if err := r.step(step); err != nil {
			return err
		}
	}

	return r.con.PrintResult(&r.flags.Format, r.result, func() {
		r.con.Printf("done: the scheduler %s leads cluster %d\n", r.host.name, r.result.ClusterID)
		r.con.Printf("Now start the other schedulers with empty data directories.\n")
	})
}

func (r *hostRecovery) recoverHosts() error {
	var needed bool
	err := r.step(func(ctx context.Context) error {
		r.host.findLostStores(ctx)
		if err := r.host.checkHostsSilent(ctx); err != nil {
			return err
		}
		needed = len(r.host.lostHosts()) > 0 || r.checkService(ctx) != nil
		return nil
	})
	if err != nil {
		return err
	}

	if needed {
		r.previewHosts()
		if err := r.confirm("Give up the lost hosts for good?"); err != nil {
			return err
		}
		// A host may have returned while the question was open.
		for _, step := range []func(context.Context) error{r.host.checkHostsSilent, r.continueAlone, r.recoverRegions, r.awaitService} {
			if err := r.step(step); err != nil {
				return err
			}
		}
	}

	if err := r.recoverEtcdKeyspaces(); err != nil {
		return err
	}
	return cmp.Or(r.con.PrintResult(&r.flags.Format, r.result, r.printHosts), r.stoppedEtcdError())
}

func (r *hostRecovery) confirm(question string) error {
	switch {
	case r.yes:
		return nil
	case !r.con.CanAsk():
		return command.NoTerminal("add --yes, or use ssh -t")
	case !r.con.Ask(r.host.clusterName, question):
		return command.NotMet("nothing was changed")
	}
	return nil
}

// sayf prints a line beside the question, so that standard output has only the result.
func (r *hostRecovery) sayf(format string, args ...any) { fmt.Fprintf(r.con.Err, format+"\n", args...) }

func (r *hostRecovery) previewHosts() {
	h := r.host
	r.sayf("Cluster %d will continue on %s, and without %s.", r.result.ClusterID, h.name,
		cmp.Or(strings.Join(h.lostHosts(), " and "), "the hosts of an unfinished recovery"))
	for _, host := range h.rejecting {
		r.sayf("%s rejects connections, so the machine may be running: start its services if its disk is intact.", host)
	}

	behind, quarantined := 0, 0
	for _, region := range h.store.Regions {
		if region.LeaderCommitted > region.Last {
			behind++
		}
		if region.Quarantined != "" {
			quarantined++
		}
	}
	r.sayf("\nWrites that only the lost hosts had are lost, even if they were acknowledged.")
	r.sayf("The last transactions may be lost in part. If this host was down or cut off, so is all that it missed.")
	r.sayf("Its store has %s: %d known to lack writes, %d quarantined.", command.Count(len(h.store.Regions), "region"), behind, quarantined)
	if since := h.storeSilentSince(); !since.IsZero() {
		r.sayf("That store was down or cut off before the others, and may lack ALL WRITES SINCE %s.", since.Format(time.RFC3339))
	}
	r.previewScheduler()
	r.sayf("Watches start again. The etcd keyspaces stop until they are rebuilt or restored.\n")
}

func (r *hostRecovery) previewScheduler() {
	switch state := r.host.state; {
	case len(state.Others) == 0:
	case state.Cluster == 0:
		r.sayf("Its scheduler has no data. The stores have the keyspaces, permissions and settings, but the audit log is lost.")
	default:
		r.sayf("Its scheduler was last updated at about %s.", state.LastWrite.Format(time.RFC3339))
		r.sayf("Later changes of keyspaces, permissions, revocations and settings are kept only if a remaining store has them.")
	}
}

func (r *hostRecovery) printHosts() {
	r.con.Printf("done: cluster %d serves again on %s, with %s recovered\n", r.result.ClusterID, r.host.name, command.Count(r.result.Regions, "region"))
	r.con.Printf("It does not survive another loss. On your own machine, replace each lost host:\n")

	lost := r.host.lostHosts()
	if len(lost) == 0 { // an earlier run has removed them
		lost = []string{"OLD"}
	}
	for _, host := range lost {
		r.con.Printf("  flotilla init DIR --hosts NEW --replace %s\n", command.ShellQuote(host))
	}
	r.con.Printf("Run the commands that it prints, including the removal, which ends the host's gateway and backup job.\n")
}
