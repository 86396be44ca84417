package operator_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Each page is a story: a small cluster, an operator, and what its commands come
// to. The stores are obedient: `do` carries out the newest command as a store
// would.
//
//	stores 1 2 3 4=Down            which stores there are, and how they are
//	region 7 a-m 5/2 1 2 3L lead=1 a region: range, epoch, peers by store
//	build 7 NAME voters=1,2,4 learners= lead= origin=
//	transfer / split / merge       the other operators
//	report / do / tick 5s / cancel / show / ended
//	refuse WHY [final]             the leader's report says so of the newest command
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := newWorld(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			w.t = t
			return w.run(d)
		})
	})
}

type world struct {
	t       *testing.T
	now     time.Time
	stores  []*cluster.Store
	regions []*cluster.Region
	ctl     *operator.Controller
	command *pdpb.RegionHeartbeatResponse // the newest
	next    uint64
}

func newWorld(t *testing.T) *world {
	limits := operator.Limits{Incoming: 1, PerMinute: new(settings.Changes).StoreLimit}
	return &world{t: t, now: time.Unix(1_700_000_000, 0), ctl: operator.NewController(limits), next: 100}
}

func (w *world) newID() (uint64, error) {
	w.next++
	return w.next, nil
}

func (w *world) view() *cluster.View {
	v, err := cluster.NewView(w.now, 3, w.stores, w.regions...)
	require.NoError(w.t, err)
	return v
}

func (w *world) region(id uint64) *cluster.Region {
	for _, r := range w.regions {
		if r.ID() == id {
			return r
		}
	}
	return nil
}

func (w *world) run(d *datadriven.TestData) string {
	var words []string // arguments without a value
	for _, a := range d.CmdArgs {
		if len(a.Vals) == 0 {
			words = append(words, a.Key)
		}
	}
	switch d.Cmd {
	case "stores":
		w.stores = nil
		for _, a := range d.CmdArgs {
			w.addStore(number(w.t, a.Key), append(a.Vals, "Up")[0])
		}
	case "region":
		r := w.parseRegion(d, words)
		w.drop(r.ID())
		w.regions = append(w.regions, r)
	case "gone":
		w.drop(number(w.t, words[0]))
	case "build", "transfer", "split", "merge", "leave":
		return w.add(d, words)
	case "report":
		return w.say(w.ctl.Observe(w.view(), number(w.t, words[0])))
	case "do":
		return w.do()
	case "refuse":
		return w.refuse(words)
	case "tick":
		span, err := time.ParseDuration(words[0])
		require.NoError(w.t, err)
		w.now = w.now.Add(span)
		commands := w.ctl.Tick(w.view())
		if len(commands) == 0 {
			return "nothing\n"
		}
		var out string
		for _, c := range commands {
			out += w.say(c)
		}
		return out
	case "cancel":
		if err := w.ctl.Cancel(number(w.t, words[0]), "by hand", w.now); err != nil {
			return err.Error() + "\n"
		}
	case "show":
		return w.show(w.ctl.Running())
	case "ended":
		return w.show(w.ctl.Ended())
	default:
		w.t.Fatalf("no such command: %s", d.Cmd)
	}
	return "ok\n"
}

func (w *world) addStore(id uint64, health string) {
	s := &cluster.Store{Meta: &metapb.Store{Id: id, NodeState: metapb.NodeState_Serving}, Seen: w.now}
	switch cluster.Health(health) {
	case cluster.Disconnected:
		s.Seen = w.now.Add(-time.Minute)
	case cluster.Down:
		s.Seen = w.now.Add(-time.Hour)
	case cluster.Tombstone:
		s.Meta.NodeState = metapb.NodeState_Removed
	default:
		s.Seen = w.now.Add(24 * time.Hour) // stays up as time passes
		s.Stats = &pdpb.StoreStats{IsStopping: health == "Stopping"}
		if health == "Silent" {
			s.Silent = w.now
		}
	}
	w.stores = append(w.stores, s)
	slices.SortFunc(w.stores, func(a, b *cluster.Store) int { return cmp.Compare(a.Meta.Id, b.Meta.Id) })
}

func (w *world) drop(id uint64) {
	w.regions = slices.DeleteFunc(w.regions, func(r *cluster.Region) bool { return r.ID() == id })
}

var roles = map[string]metapb.PeerRole{
	"": metapb.PeerRole_Voter, "L": metapb.PeerRole_Learner,
	"I": metapb.PeerRole_IncomingVoter, "D": metapb.PeerRole_DemotingVoter,
}

// parseRegion reads `ID FROM-TO CONF/VERSION STORE[ROLE][:PEER]... lead=STORE
// pending=STORE down=STORE damaged=STORE`. Without a peer id, it is ten times the region's plus
// the store's.
func (w *world) parseRegion(d *datadriven.TestData, words []string) *cluster.Region {
	m := &metapb.Region{Id: number(w.t, words[0]), RegionEpoch: new(metapb.RegionEpoch)}
	from, to, _ := strings.Cut(words[1], "-")
	m.StartKey, m.EndKey = []byte(from), []byte(to)
	_, err := fmt.Sscanf(words[2], "%d/%d", &m.RegionEpoch.ConfVer, &m.RegionEpoch.Version)
	require.NoError(w.t, err)
	for _, word := range words[3:] {
		text, id, given := strings.Cut(word, ":")
		store := strings.TrimRight(text, "LID")
		p := &metapb.Peer{StoreId: number(w.t, store), Role: roles[strings.TrimPrefix(text, store)]}
		if p.Id = m.Id*10 + p.StoreId; given {
			p.Id = number(w.t, id)
		}
		m.Peers = append(m.Peers, p)
	}
	r := &cluster.Region{Meta: m}
	for _, a := range d.CmdArgs {
		for _, val := range a.Vals {
			p := r.Peer(number(w.t, val))
			switch a.Key {
			case "lead":
				r.Leader = p
			case "pending":
				r.PendingPeers = append(r.PendingPeers, p)
			case "damaged":
				s := w.view().Store(p.StoreId)
				s.Damaged = append(s.Damaged, p.Id)
			case "down":
				r.DownPeers = append(r.DownPeers, &pdpb.PeerStats{Peer: p, DownSeconds: 3600})
			}
		}
	}
	return r
}

func (w *world) add(d *datadriven.TestData, words []string) string {
	var (
		o    *operator.Operator
		err  error
		r    = w.region(number(w.t, words[0]))
		list = func(key string) (stores []uint64) {
			for _, a := range d.CmdArgs {
				for _, val := range a.Vals {
					if a.Key == key && val != "" {
						stores = append(stores, number(w.t, val))
					}
				}
			}
			return stores
		}
	)
	switch d.Cmd {
	case "build":
		goal := operator.Goal{Voters: list("voters"), Learners: list("learners")}
		if lead := list("lead"); len(lead) > 0 {
			goal.Leader = lead[0]
		}
		o, err = operator.Build(w.view(), words[1], r, goal, w.newID)
	case "transfer":
		o, err = operator.NewTransfer(w.view(), r, number(w.t, words[1]))
	case "split":
		var keys [][]byte
		policy := pdpb.CheckPolicy_APPROXIMATE
		for _, word := range words[1:] {
			keys, policy = append(keys, []byte(word)), pdpb.CheckPolicy_USEKEY
		}
		o, err = operator.NewSplit(r, policy, keys)
	case "merge":
		o, err = operator.NewMerge(w.view(), r, w.region(number(w.t, words[1])), w.newID)
	case "leave":
		o = operator.NewLeaveJoint(w.view(), r)
	}
	if err != nil {
		return "cannot: " + err.Error() + "\n"
	}
	o.Origin = operator.User
	if d.HasArg("repair") {
		o.Origin = operator.Repair
	}
	command, err := w.ctl.Add(w.view(), o)
	if err != nil {
		return "refused: " + err.Error() + "\n"
	}
	return w.say(command)
}

// say is a command in words.
func (w *world) say(c *pdpb.RegionHeartbeatResponse) string {
	if w.command = c; c == nil {
		return "nothing\n"
	}
	to := fmt.Sprintf("to store %d, region %d at %d/%d: ", c.TargetPeer.StoreId, c.RegionId, c.RegionEpoch.ConfVer, c.RegionEpoch.Version)
	switch {
	case c.ChangePeer != nil:
		return to + changeText(c.ChangePeer) + "\n"
	case c.ChangePeerV2 != nil:
		var changes []string
		for _, x := range c.ChangePeerV2.Changes {
			changes = append(changes, changeText(x))
		}
		return to + "joint [" + strings.Join(changes, ", ") + "]\n"
	case c.TransferLeader != nil:
		return to + fmt.Sprintf("transfer leader to %d\n", c.TransferLeader.Peer.StoreId)
	case c.Merge != nil:
		return to + fmt.Sprintf("merge into %d at %d/%d\n", c.Merge.Target.Id, c.Merge.Target.RegionEpoch.ConfVer, c.Merge.Target.RegionEpoch.Version)
	case c.SplitRegion != nil:
		return to + fmt.Sprintf("split %s %q\n", c.SplitRegion.Policy, c.SplitRegion.Keys)
	}
	return to + "nothing\n"
}

func changeText(c *pdpb.ChangePeer) string {
	return fmt.Sprintf("%s %d on %d", c.ChangeType, c.Peer.Id, c.Peer.StoreId)
}

// do carries the newest command out and shows the region.
func (w *world) do() string {
	c := w.command
	require.NotNil(w.t, c, "there is no command")
	r := w.region(c.RegionId)
	w.drop(r.ID())
	switch {
	case c.SplitRegion != nil:
		_, r = operatortest.Split(r, c, func() uint64 { w.next++; return w.next })
	case c.Merge != nil:
		target := w.region(c.Merge.Target.Id)
		w.drop(target.ID())
		r = operatortest.Merge(r, target)
	default:
		r = operatortest.Obey(r, c)
	}
	w.regions = append(w.regions, r)
	return shape(r)
}

// refuse reports the region with an answer to the newest command.
func (w *world) refuse(words []string) string {
	r := *w.region(w.command.RegionId)
	r.Refusal = &refusal.Refusal{Mark: refusal.MarkOf(w.command), Why: words[0], Final: slices.Contains(words, "final")}
	w.drop(r.ID())
	w.regions = append(w.regions, &r)
	if c := w.ctl.Observe(w.view(), r.ID()); c != nil {
		return w.say(c)
	}
	return "nothing\n"
}

func shape(r *cluster.Region) string {
	text := fmt.Sprintf("region %d %s-%s %d/%d", r.ID(), r.Meta.StartKey, r.Meta.EndKey, r.Meta.RegionEpoch.ConfVer, r.Meta.RegionEpoch.Version)
	for _, p := range r.Meta.Peers {
		role := ""
		for letter, x := range roles {
			if x == p.Role {
				role = letter
			}
		}
		text += fmt.Sprintf(" %d%s", p.StoreId, role)
	}
	return text + fmt.Sprintf(" lead=%d\n", r.Leader.GetStoreId())
}

func (w *world) show(list []operator.Record) string {
	if len(list) == 0 {
		return "none\n"
	}
	var out string
	for _, r := range list {
		out += fmt.Sprintf("%s of region %d by %s: %s, %d of %d steps", r.Name, r.Region, r.Origin, r.Status, r.At, len(r.Steps))
		if why := r.End + r.Hitch; why != "" {
			out += ": " + why
		}
		out += "\n"
		for i, s := range r.Steps {
			mark := " "
			if i < r.At {
				mark = "x"
			}
			out += fmt.Sprintf("  [%s] %s\n", mark, s)
		}
	}
	return out
}

func number(t *testing.T, text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	require.NoError(t, err, text)
	return n
}
