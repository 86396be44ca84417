package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// States of a store for `flotilla store list`. The scheduler counts a store that was silent
// for longer than upFor as disconnected.
const (
	stateUp           = string(health.Up)
	stateDisconnected = string(health.Disconnected)

	upFor = cluster.DisconnectedAfter
)

// shownRegions is how many regions the JSON lists. The text has only those that need attention.
const shownRegions = 1000

// clusterStatus is the output of status. Health covers all regions; Regions holds only the first
// shownRegions.
type clusterStatus struct {
	ClusterID uint64           `json:"cluster_id"`
	Name      string           `json:"cluster_name,omitempty"`
	Healthy   bool             `json:"healthy"`
	Summary   string           `json:"summary"`
	Replicas  int              `json:"replicas"`
	Stores    []storeStatus    `json:"stores"`
	Regions   []regionStatus   `json:"regions"`
	Kind      string           `json:"kind"`            // of its data: undecided, raw or transactional
	IDText    string           `json:"cluster_id_text"` // jq rounds numbers as large as the id
	Starting  bool             `json:"starting"`
	Counts    health.Counts    `json:"counts"`
	Marked    []health.Region  `json:"marked_regions"`
	Level     uint64           `json:"feature_level"` // in force
	Older     []uint64         `json:"older_stores"`  // their release has a lower level than this one
	Members   []command.Member `json:"members"`
	Warnings  []string         `json:"warnings"` // they do not affect Healthy
	Backups   health.Backups   `json:"backups,omitzero"`

	Checks []admin.BackupCheck `json:"backup_checks,omitzero"`
	Apps   []admin.App         `json:"apps,omitzero"`

	Standby *admin.Standby `json:"standby,omitempty"` // nil while the cluster serves applications
	Site    siteStatus     `json:"site,omitzero"`     // zero unless it serves

	Unknown []string `json:"unknown,omitempty"` // which of these could not be fetched, and why

	// As in admin.Findings.
	Survives []admin.Survival `json:"survives,omitzero"`
	Findings []admin.Finding  `json:"findings,omitzero"`
	Omitted  int              `json:"omitted_findings,omitzero"`

	list admin.Findings // where they come from

	onlyGatewaysDown bool // the cluster would be healthy if a gateway ran
}

type storeStatus struct {
	ID         uint64 `json:"id"`
	Addr       string `json:"addr"`
	StatusAddr string `json:"status_addr"`
	State      string `json:"state"`   // up, silent, disconnected, stopping, unknown, or offline (PD's word for leaving)
	Version    string `json:"version"` // of TiKV's protocol
	Regions    int    `json:"regions"`
	Leaders    int    `json:"leaders"`
	HeardAgo   string `json:"heard_ago"`
	Leaving    bool   `json:"leaving"`
	Staged     bool   `json:"staged,omitempty"`
	DiskFull   bool   `json:"disk_full"`
	Busy       bool   `json:"busy"`
	LinkBroken bool   `json:"link_broken,omitempty"` // to or from another store, or to the scheduler
	RepairIn   string `json:"repair_in,omitempty"`   // as in health.Store
	Repair     string `json:"repair,omitempty"`

	Release string `json:"release,omitempty"` // of Flotilla; earlier releases report none

	commit string            // all that an earlier release reports
	judged health.StoreState // the state regardless of Leaving
}

type regionStatus struct {
	ID      uint64   `json:"id"`
	Start   string   `json:"start"` // as stored
	End     string   `json:"end"`
	From    string   `json:"from"` // as the application's key
	To      string   `json:"to"`
	Epoch   string   `json:"epoch"`
	Leader  uint64   `json:"leader_store"` // 0 when unknown, or when that store is silent
	Stores  []uint64 `json:"stores"`
	Down    []uint64 `json:"down_stores,omitempty"`
	Pending []uint64 `json:"pending_stores,omitempty"`
}

// statusFlags are the flags of status.
type statusFlags struct {
	clusterFlags
	check, watch bool
	interval     time.Duration

	ignoreGateways bool
}

// Status returns the command status.
func Status(con *command.Console) *cobra.Command {
	f := &statusFlags{}
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster",
		Long: `Show whether the cluster is healthy, and list its stores, backups, applications, findings and the
regions that need attention. Each finding says what is wrong and what to run next. A standby or a
demoted cluster also shows its role, and counts as healthy although it serves no application.

A cluster with a critical finding is not healthy. That includes one whose gateways have all stopped,
so a script that starts them later waits with --check --ignore-gateways.

With --watch, the command redraws the status on a terminal. If the output is JSON, or goes to a
file or a pipe, it prints the status only when it changes. With both --watch and --check, it
exits as soon as the cluster is not healthy. See docs/run/monitoring.md.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case c.Flags().Changed("interval") && !f.watch:
				return command.Usage(errors.New("--interval needs --watch"))
			case f.ignoreGateways && !f.check:
				return command.Usage(errors.New("--ignore-gateways needs --check"))
			case f.interval < minWatchInterval:
				return command.Usage(fmt.Errorf("--interval %v is shorter than %v", f.interval, minWatchInterval))
			case f.watch:
				return watchStatus(con, f)
			}
			status, err := f.fetch()
			if err != nil {
				return err
			}
			if f.JSON() {
				err = printWithKeys(con, status.keys(), status)
			} else {
				err = status.print(con.Out)
			}
			if err != nil || !f.check {
				return err
			}
			return status.check(f.ignoreGateways)
		},
	}
	f.Add(c)
	c.Flags().BoolVar(&f.check, "check", false, "exit with code 4 if the cluster is not healthy")
	c.Flags().BoolVar(&f.ignoreGateways, "ignore-gateways", false, "with --check, succeed although no gateway is running")
	c.Flags().BoolVarP(&f.watch, "watch", "w", false, "keep showing the status until Ctrl-C")
	c.Flags().DurationVar(&f.interval, "interval", time.Second, "time between updates with --watch")
	return c
}

// fetch connects to the scheduler, and returns the status.
func (f *statusFlags) fetch() (status *clusterStatus, err error) {
	err = f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		status, err = f.inspect(ctx, s)
		return err
	})
	return status, err
}

func (f *statusFlags) inspect(ctx context.Context, s *scheduler.Client) (*clusterStatus, error) {
	report, findings, err := f.fetchHealth(ctx, s)
	if err != nil {
		return nil, err
	}
	is, level, err := command.KindOf(ctx, s)
	if err != nil {
		return nil, err
	}
	var regions []*scheduler.Region
	if f.JSON() {
		regions, err = s.ScanRegions(ctx, nil, nil, shownRegions)
	}
	if err != nil && !errors.As(err, new(*scheduler.NotBootstrapped)) {
		return nil, err
	}
	stores, err := s.GetAllStores(ctx)
	if err != nil && !errors.As(err, new(*scheduler.NotBootstrapped)) {
		return nil, err
	}
	status := newStatus(s.ClusterID(), is, report, regions)
	status.list = *findings
	status.Survives, status.Findings, status.Omitted = findings.Survives, findings.Findings, findings.Omitted
	status.addReleases(stores)
	status.Level = level
	status.Older = append([]uint64{}, kind.Below(kind.Level, stores)...)
	members, err := f.FetchMembers(ctx, s)
	status.addMembers(members)
	status.addFaultsOfFindings()
	f.addReports(ctx, s, status)
	return status, err
}

func newStatus(id uint64, k kind.Kind, report *health.Report, regions []*scheduler.Region) *clusterStatus {
	status := &clusterStatus{
		ClusterID: id, Name: report.ClusterName, Healthy: report.Healthy, Summary: report.Summary, Replicas: report.Replicas,
		Stores: []storeStatus{}, Regions: []regionStatus{}, Kind: string(cmp.Or(k, kind.Raw)),
		IDText: strconv.FormatUint(id, 10), Starting: report.Starting, Counts: report.Counts, Marked: report.Marked,
		Warnings: append([]string{}, report.Warnings...), Backups: report.Backups,
	}
	down := make(map[uint64]bool)
	for i := range report.Stores {
		x := &report.Stores[i]
		down[x.ID] = x.State == health.Disconnected || x.State == health.Silent
		line := storeStatus{
			ID: x.ID, Addr: x.Addr, StatusAddr: x.StatusAddr, State: string(x.State), Version: x.Version, Regions: x.Regions, Leaders: x.Leaders,
			HeardAgo: x.HeardAgo, Leaving: x.Leaving, Staged: x.Staged, DiskFull: x.DiskFull, Busy: x.Busy, RepairIn: x.RepairIn, Repair: x.Repair, judged: x.State,
			LinkBroken: x.LinkBroken || x.NoScheduler,
		}
		if x.Leaving {
			line.State = "offline"
		}
		status.Stores = append(status.Stores, line)
	}
	for _, r := range regions {
		line := describeRegion(status.keys(), r)
		if down[line.Leader] {
			line.Leader = 0
		}
		status.Regions = append(status.Regions, line)
	}
	return status
}

// addReleases adds the releases with which the stores have registered.
func (s *clusterStatus) addReleases(registered []*metapb.Store) {
	byID := make(map[uint64]*metapb.Store)
	for _, m := range registered {
		byID[m.Id] = m
	}
	for i := range s.Stores {
		if x, m := &s.Stores[i], byID[s.Stores[i].ID]; m != nil {
			x.Release, x.commit = extpb.Store(m).Release(), m.GitHash
		}
	}
}

func (s *clusterStatus) keys() command.RegionKeys { return command.RegionKeysOf(kind.Kind(s.Kind)) }

func describeRegion(keys command.RegionKeys, r *scheduler.Region) regionStatus {
	return regionStatus{
		ID: r.Meta.Id, Start: command.Printable(r.Meta.StartKey), End: command.Printable(r.Meta.EndKey), Leader: r.Leader.GetStoreId(),
		From: keys.Show(r.Meta.StartKey), To: keys.Show(r.Meta.EndKey),
		Epoch:  fmt.Sprintf("%d/%d", r.Meta.GetRegionEpoch().GetConfVer(), r.Meta.GetRegionEpoch().GetVersion()),
		Stores: storesOf(r.Meta.Peers), Down: storesOf(r.DownPeers), Pending: storesOf(r.PendingPeers),
	}
}

func storesOf(peers []*metapb.Peer) (ids []uint64) {
	for _, p := range peers {
		ids = append(ids, p.StoreId)
	}
	return ids
}

func (s *clusterStatus) print(w io.Writer) error {
	title := fmt.Sprintf("%d (%s)", s.ClusterID, s.Kind)
	if s.Name != "" {
		title = fmt.Sprintf("%s, id %d (%s)", s.Name, s.ClusterID, s.Kind)
	}
	if _, err := fmt.Fprintf(w, "cluster %s is %s.\n\n", title, s.Summary); err != nil {
		return err
	}
	if s.Standby != nil {
		printRole(w, s.Standby)
	}
	printSite(w, s.Site)
	if len(s.Members) > 1 {
		command.PrintMembers(w, s.Members)
		fmt.Fprintln(w)
	}
	stores := command.NewTable(w, "store", "address", "status", "state", "heard", "regions", "leaders", "release")
	for i := range s.Stores {
		x := &s.Stores[i]
		release := storeRelease(&admin.Store{Store: admin.StoreMeta{Release: x.Release, GitHash: x.commit}})
		stores.AppendRow(table.Row{x.ID, x.Addr, x.StatusAddr, x.describe(), x.HeardAgo, x.Regions, x.Leaders, release})
	}
	stores.Render()
	fmt.Fprintf(w, "feature level %d is in force", s.Level)
	if len(s.Older) > 0 {
		fmt.Fprintf(w, "; level %d needs an upgrade of these stores: %s", kind.Level, ids(s.Older))
	}
	fmt.Fprintln(w, ".")
	if s.follows() {
		fmt.Fprintln(w, "the backups of a standby begin after its promotion.")
	} else {
		printBackups(w, s.Backups)
	}
	s.printChecks(w)
	for _, text := range s.Unknown {
		fmt.Fprintln(w, text)
	}
	printSurvives(w, s.Survives)
	printApps(w, s.Apps)
	printFindings(w, &s.list)
	if len(s.Marked) > 0 {
		fmt.Fprintln(w)
		s.printMarked(w)
	}
	return nil
}

// describe returns the store's state for the table.
func (s *storeStatus) describe() string {
	words := []string{string(s.judged)}
	for _, x := range []struct {
		is   bool
		word string
	}{{s.Leaving, "leaving"}, {s.Staged, "staged"}, {s.DiskFull, "disk full"}, {s.Busy, "slow disk"}, {s.LinkBroken, "link broken"}} {
		if x.is {
			words = append(words, x.word)
		}
	}
	return strings.Join(words, ", ")
}

// printMarked lists the regions that need attention, and no others.
func (s *clusterStatus) printMarked(w io.Writer) {
	t := command.NewTable(w, "region", "from", "to", "problem", "leader", "stores", "why")
	for i := range s.Marked {
		r := &s.Marked[i]
		t.AppendRow(table.Row{r.ID, s.keys().From(r.StartKey), s.keys().To(r.EndKey), r.Problem, r.Leader, ids(r.Stores), r.Why})
	}
	t.Render()
	if c := s.Counts; len(s.Marked) == health.MaxMarked || len(s.Marked) < max(c.Short+c.WithoutMajority, c.WithoutLeader) {
		fmt.Fprintf(w, "(the worst %d regions)\n", len(s.Marked))
	}
	fmt.Fprintln(w, "flotilla region list shows all regions.")
}

func ids(list []uint64) string {
	text := strings.Trim(fmt.Sprint(list), "[]")
	if text == "" {
		return "-"
	}
	return text
}
