package raftstore_test

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/frames"
)

var (
	lossFirst = flag.Uint64("loss-first", 0, "the first seed of TestEveryRangeIsServedAfterARecovery")
	lossSeeds = flag.Uint64("loss-seeds", 2, "how many seeds TestEveryRangeIsServedAfterARecovery runs")
)

// TestEveryRangeIsServedAfterARecovery loses a majority at every step of a move, a split and a merge,
// and lets the scheduler's controller recover. A seed decides which stores lag, which are lost, and
// which crash during the recovery. requireRecovered has the checks.
func TestEveryRangeIsServedAfterARecovery(t *testing.T) {
	stories := map[string]func(*losing) []operation{
		"move":  func(l *losing) []operation { return l.move("a") },
		"split": func(l *losing) []operation { return slices.Concat(l.splitAt("f"), l.move(l.pick("a", "g"))) },
		"merge": func(l *losing) []operation {
			return slices.Concat(l.mergeHalves(), l.splitAt("f"), l.move(l.pick("a", "g")))
		},
	}

	seen := map[string]int{}
	for seed := *lossFirst; seed < *lossFirst+*lossSeeds; seed++ {
		for _, name := range slices.Sorted(maps.Keys(stories)) {
			ended := false
			for step := 0; !ended && step <= lastCut+stepsAfterCut; step++ {
				passed := t.Run(fmt.Sprintf("%s/seed %d/step %d", name, seed, step), func(t *testing.T) {
					l := newLosing(t, seed)
					ended = l.play(stories[name](l), step)
					l.rng = rand.New(rand.NewPCG(seed, uint64(step)))
					l.recoverFrom(l.loseMajority(), seen)
				})
				require.True(t, passed)
			}
		}
	}
	t.Log(seen)
}

// A store is cut off from some step before lastCut. The story then has stepsAfterCut more.
const lastCut, stepsAfterCut = 150, 100

// losing is five stores with two regions of three replicas, and a client that keeps writing.
type losing struct {
	*manual
	rng     *rand.Rand
	slow    *manualNode // takes part in few steps
	cutFrom int         // the step from which messages to slow are lost
	writes  int
	written map[string]bool // the acknowledged keys
}

func newLosing(t *testing.T, seed uint64) *losing {
	m := newSplitting(t, 5).withSnapshots().start()
	for _, n := range m.nodes[:3] {
		require.NoError(t, n.store.BootstrapBeside(half(source, 3), n.id == 1))
		require.NoError(t, n.store.BootstrapBeside(half(target, 3), n.id == 1+seed%2))
	}
	m.tick(3)

	l := &losing{manual: m, rng: rand.New(rand.NewPCG(seed, 0)), written: map[string]bool{}}
	l.slow = m.nodes[l.rng.IntN(len(m.nodes))]
	l.cutFrom = l.rng.IntN(lastCut)
	for range 6 {
		l.writeSomewhere()
		m.run()
	}
	return l
}

func (l *losing) pick(keys ...string) string { return keys[l.rng.IntN(len(keys))] }

// leaderOf returns the store that leads the region of a key, with its descriptor, or nil.
func (l *losing) leaderOf(key string) (*manualNode, *metapb.Region) {
	for _, n := range l.nodes {
		if n.store != nil && n.leads(key) {
			return n, n.store.RegionFor([]byte(key))
		}
	}
	return nil, nil
}

// firstLetters has a letter of every range that the stories create.
const firstLetters = "agz"

func (l *losing) writeSomewhere() {
	l.writes++
	key := fmt.Sprintf("%c%03d", firstLetters[l.writes%len(firstLetters)], l.writes)
	if n, r := l.leaderOf(key); n != nil {
		n.store.Submit(refTo(r), put(key, "v"), func(err error) { l.written[key] = err == nil })
	}
}

// An operation returns the command that the leader of a key's region needs next, or nil if it is done.
type operation struct {
	key  string
	next func(leader *manualNode, r *metapb.Region) *raft_cmdpb.AdminRequest
}

// move moves a follower of a key's region to store 4, with a joint change or with single ones.
func (l *losing) move(key string) []operation {
	var from *metapb.Peer
	joint := l.rng.IntN(2) == 0
	return []operation{{key, func(leader *manualNode, r *metapb.Region) *raft_cmdpb.AdminRequest {
		if from == nil {
			from = region.PeerOn(r, 1+(leader.id+l.rng.Uint64N(2))%3)
		}
		to, old := region.PeerOn(r, 4), region.PeerByID(r, from.Id)
		switch {
		case to == nil:
			return changePeer(addLearner, 4000+r.Id, 4)
		case to.Role == metapb.PeerRole_Learner && joint:
			return &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_ChangePeerV2, ChangePeerV2: &raft_cmdpb.ChangePeerV2Request{
				Changes: []*raft_cmdpb.ChangePeerRequest{changePeer(addVoter, to.Id, 4).ChangePeer, changePeer(addLearner, from.Id, from.StoreId).ChangePeer},
			}}
		case to.Role == metapb.PeerRole_Learner:
			return changePeer(addVoter, to.Id, 4)
		case old != nil && from.StoreId != leader.id:
			return changePeer(removePeer, from.Id, from.StoreId)
		}
		return nil
	}}}
}

func (l *losing) splitAt(key string) []operation {
	return []operation{{key, func(_ *manualNode, r *metapb.Region) *raft_cmdpb.AdminRequest {
		if string(r.StartKey) == key {
			return nil
		}
		return l.ids.splitCommand(r, key)
	}}}
}

func (l *losing) mergeHalves() []operation {
	return []operation{{"a", func(leader *manualNode, r *metapb.Region) *raft_cmdpb.AdminRequest {
		if r.Id == target {
			return nil
		}
		return mergeInto(leader.regionOf(target))
	}}}
}

// play runs the operations for some steps, and reports whether they have ended well before.
func (l *losing) play(operations []operation, steps int) (ended bool) {
	const stepsAfterTheEnd = 12
	asked, idle := &adminAnswer{given: true}, 0
	for step := range steps {
		if len(operations) == 0 {
			idle++
		} else if n, r := l.leaderOf(operations[0].key); n != nil && asked.given {
			if command := operations[0].next(n, r); command != nil {
				asked = n.adminFor(refTo(r), command)
			} else {
				operations = operations[1:]
			}
		}

		if l.rng.IntN(2) == 0 {
			l.writeSomewhere()
		}
		l.cut[l.slow.id] = step >= l.cutFrom
		l.stepUnevenly(step%4 == 3)
	}
	l.cut[l.slow.id] = false

	// A change may have to wait for the store that is cut off.
	return idle >= stepsAfterTheEnd || steps > l.cutFrom+stepsAfterCut
}

// stepUnevenly lets most stores take a step. The messages to the others wait.
func (l *losing) stepUnevenly(tick bool) {
	if tick {
		l.now = l.now.Add(l.config.TickInterval.Std())
	}
	wire := l.wire
	l.wire = nil
	for _, n := range l.nodes {
		moves := l.rng.IntN(8) != 0
		if n == l.slow {
			moves = l.rng.IntN(6) == 0
		}
		for _, message := range wire {
			switch {
			case message.ToPeer.StoreId != n.id, l.cut[n.id], l.cut[message.FromPeer.StoreId]:
			case moves:
				_ = frames.Deliver(n.store, message, true) // a refused message is lost
			default:
				l.wire = append(l.wire, message)
			}
		}
		if tick {
			n.store.Tick()
		}
		n.lags = l.rng.IntN(4) == 0
		for moves {
			moves = n.step()
		}
		n.lags = false
	}
}

// loseMajority stops two to four of the first four stores for good. The remaining stores may miss
// the last messages.
func (l *losing) loseMajority() (lost []uint64) {
	order := l.rng.Perm(3 + l.rng.IntN(2))
	count := []int{2, 2, 2, len(order) - 1, len(order) - 1, len(order)}[l.rng.IntN(6)]
	if count < len(order) && l.rng.IntN(8) == 0 {
		l.quarantineOn(l.nodes[order[count]])
	}
	for _, i := range order[:count] {
		l.stop(l.nodes[i])
		lost = append(lost, l.nodes[i].id)
	}
	if l.rng.IntN(2) == 0 {
		l.wire = nil
	}

	// A replica that is still to be removed stays if its tombstone is lost.
	if l.rng.IntN(2) == 0 {
		l.wire = slices.DeleteFunc(l.wire, isTombstone)
	}
	l.tick(60)
	return lost
}

// quarantineOn lets a store's follower of the last keys find that its log has lost entries, unless it
// ignores the leader.
func (l *losing) quarantineOn(n *manualNode) {
	l.run()
	leader, r := l.leaderOf("z")
	if leader == nil || leader == n {
		return
	}
	if own := n.regionOf(r.Id); own != nil && region.PeerOn(own, n.id) != nil && region.PeerOn(own, leader.id) != nil {
		l.claimLongerLog(r.Id, leader, n)
	}
}

// keysOnSurvivors returns the keys that any remaining store has applied, and the acknowledged keys
// in their logs.
func (l *losing) keysOnSurvivors() (keys []string) {
	for _, n := range l.nodes {
		if n.store == nil {
			continue
		}
		view := n.engine.Snapshot()
		it := view.Iterator(engine.Raw, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			keys = append(keys, string(it.Key()))
		}
		require.NoError(l.t, it.Close())
		view.Close()

		for _, r := range n.store.Regions() {
			keys = append(keys, l.keysInLog(n, r.Id)...)
		}
	}
	return keys
}

func (l *losing) keysInLog(n *manualNode, id uint64) (keys []string) {
	log, _ := n.log.Region(id)
	for next := log.FirstIndex(); next <= log.LastIndex(); next++ {
		entries, err := log.Entries(next, next+1, 1<<20)
		require.NoError(l.t, err)
		for _, key := range slices.Sorted(maps.Keys(l.written)) {
			if l.written[key] && bytes.Contains(entries[0].Data, []byte(key)) {
				keys = append(keys, key)
			}
		}
	}
	return keys
}
