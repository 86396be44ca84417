package admin

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/setup"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// hostRemoval is one run of flotilla host remove.
type hostRemoval struct {
	*clusterFlags
	con        *command.Console
	yes, force bool

	name   string
	folder *setup.HostFolder // nil outside the directory of flotilla init
	began  time.Time
	state  hosts.Removal // as it was last read
	result removedHost

	advanced bool // this run has changed the cluster

	said   string // the last line of progress
	saidAt time.Time
}

// removedHost is the result as JSON.
type removedHost struct {
	Host           string   `json:"host"`
	Schedulers     int      `json:"remaining_schedulers"`
	LeavingStores  []uint64 `json:"leaving_stores,omitempty"` // their replicas wait for a new store
	Revoked        []string `json:"revoked,omitempty"`
	Unconfirmed    []string `json:"unconfirmed,omitempty"` // the servers that may not know of that yet
	StillRunning   []string `json:"still_running,omitempty"`
	ChangedFolders []string `json:"changed_folders,omitempty"`
}

func hostRemove(con *command.Console, f *clusterFlags) *cobra.Command {
	r := &hostRemoval{clusterFlags: f, con: con}
	c := &cobra.Command{
		Use:   "remove HOST",
		Short: "Remove a running or lost host permanently",
		Long: `Move a host's replicas to other hosts, and remove its stores and its scheduler. Leave a running host
on until the command ends. After an interruption, repeat the command.

If your client folder is inside the directory of flotilla init, the command also revokes the
certificates in the host's folder, which ends its gateway and its backup job. It then takes the
host's addresses out of the other folders. If a server has not confirmed the revocation, the host
is removed all the same, and the exit code is 4.

It waits up to a minute until the other hosts can take over, and otherwise exits with 4. Unless you
set --timeout, the replicas have 24 hours to move. See docs/run/hosts.md.`,
		Example: "  flotilla host remove 10.0.0.3",
		Args:    oneHost,
	}
	c.Flags().BoolVar(&r.yes, "yes", false, "skip the confirmation")
	c.Flags().BoolVar(&r.force, "force", false, "accept that fewer than three schedulers or no gateway remain")

	c.RunE = func(_ *cobra.Command, args []string) error {
		r.name = strings.ToLower(args[0])
		f.WaitLong(c, drainTimeout)
		return r.run()
	}
	return c
}

func (r *hostRemoval) run() (err error) {
	if r.folder, err = setup.ReadHostFolder(r.ClientDir, r.name); err != nil {
		return err
	}
	if err := r.confirm(); err != nil {
		return err
	}

	r.began = time.Now()
	if err := r.complete(r.advance, r.awaitStores, r.revoke, r.awaitConfirmation, r.awaitGateways, r.tidy); err != nil {
		return err
	}

	if r.folder != nil {
		changed, err := setup.Retire(r.folder.Dir, r.name)
		if err != nil {
			return fmt.Errorf("host %s has left the cluster, but not its directory: %w", r.name, err)
		}
		for _, name := range changed {
			r.result.ChangedFolders = append(r.result.ChangedFolders, filepath.Join(r.folder.Dir, name))
		}
	}

	r.result.Host, r.result.Schedulers = r.name, len(r.state.RemainingSchedulers())
	return cmp.Or(r.con.PrintResult(&r.Format, r.result, r.print), command.CheckRevocation(r.result.Unconfirmed))
}

// read updates r.state.
func (r *hostRemoval) read(ctx context.Context, api *admin.Client) error {
	list, report, err := r.readHosts(ctx, api)
	if err != nil {
		return err
	}

	// A host that has only its folder left may be that of an interrupted run.
	if list.Find(r.name) == nil && r.folder == nil && r.state.Host == nil {
		return unknownHost(r.name)
	}
	h := list.Add(r.name)
	r.state = hosts.Removal{
		Cluster: list, Host: h, Force: r.force,
		Replicas: report.Replicas, WithoutMajority: report.Counts.WithoutMajority, Starting: report.Starting,
	}
	return nil
}

func (r *hostRemoval) confirm() error {
	if r.yes {
		return nil
	}
	if err := r.complete(r.read); err != nil {
		return err
	}

	if servers := describeServers(r.state.Host); servers != "" {
		r.con.Notef("host %s has %s", r.name, servers)
	}
	question := "Remove host " + r.name + " permanently"
	if r.folder != nil {
		question += ", and revoke its certificates"
	}
	return r.RequireConsent(r.con, question+"?")
}

func (r *hostRemoval) print() {
	con, result := r.con, &r.result
	con.Printf("host %s is removed\n", r.name)

	if r.folder != nil {
		con.Printf("The %s in its folder are revoked.\n", command.Count(len(result.Revoked), "certificate"))
	} else {
		con.Printf("No certificate was revoked, because the host has no folder beside your client folder. " +
			"If it has certificates, use flotilla access revoke --certificate.\n")
	}
	if len(result.Unconfirmed) > 0 {
		con.Printf("These servers have not confirmed that yet: %s.\n", strings.Join(result.Unconfirmed, ", "))
	}
	if len(result.StillRunning) > 0 {
		con.Printf("Stop the servers that still respond at %s.\n", strings.Join(result.StillRunning, ", "))
	}
	if len(result.ChangedFolders) > 0 {
		con.Printf("These folders have new addresses, so copy or hand them out again: %s.\n",
			strings.Join(result.ChangedFolders, ", "))
	}

	var lacks []string
	if len(result.LeavingStores) > 0 {
		lacks = append(lacks, "a store for the lost replicas")
	}
	if result.Schedulers < hosts.SafeSchedulers {
		lacks = append(lacks, "enough schedulers to survive the loss of one")
	}
	if r.folder != nil && r.folder.OnlyBackup {
		lacks = append(lacks, "a backup job")
	}
	if r.folder != nil && r.folder.OnlyStandby {
		lacks = append(lacks, "a follower of the other cluster's backups")
	}
	if len(lacks) > 0 {
		con.Printf("Start a new host soon. The cluster lacks %s.\n", strings.Join(lacks, ", and "))
	}
}
