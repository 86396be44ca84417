//go:build unix

package cluster

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

var gatewayRounds = flag.Int("gateway-rounds", 1, "of faults in TestGatewaysUnderChaos; five have every kind, and 15 is the long form")

// TestGatewaysUnderChaos sends all requests through two gateways, over HTTP and gRPC, under the faults
// and orders of TestChaos. The gateways are killed, stopped and cut off too. Single keys must be
// linearizable, and transactions, batches and scans serializable. A write must have no effect after
// any typed error other than outcome_unknown.
func TestGatewaysUnderChaos(t *testing.T) {
	t.Parallel()
	t.Run("raw", func(t *testing.T) { runGatewayHistory(t, false, *seed) })
	t.Run("transactional", func(t *testing.T) { runGatewayHistory(t, true, *seed+1) })
}

func runGatewayHistory(t *testing.T, txn bool, seed uint64) {
	t.Parallel()
	o := chaosCluster()
	o.Stores, o.Replicas, o.Dir = 4, 3, historyDir(t)
	s := &storm{stage: newStage(t, o, seed), seen: map[string]int{}}
	layout, borders := gatewayLayout(txn)
	check(t, s.Split(within(t, 30*time.Second), borders...))
	load := &gatewayLoad{t: t, txn: txn, registers: NewHistory(), calls: map[string]map[string]int{}}
	for range 2 {
		g, err := s.StartGateway(within(t, 30*time.Second), "--set", "gateway.request-timeout=1s") // shorter than most faults
		check(t, err)
		load.clients = append(load.clients, dialGateway(t, g.Address)...)
	}
	w := load.worker(load.clients[0])
	load.until(func() error { return w.record(call{key: firstKey, kind: put, value: w.unique()}) }) // decides the kind of the cluster
	orders, err := layout.StartOrders(within(t, 30*time.Second), s.Cluster, seed)
	check(t, err)
	defer orders.End()
	defer load.logCalls()
	stop := load.start()
	defer stop()

	load.awaitProgress(10)
	writeWhileCutOff(s.Gateways[0], load)
	rounds := s.gatewayFaults()
	for round := range *gatewayRounds {
		load.awaitProgress(min(1+round, 5))
		names, err := s.round(rounds[round%len(rounds)]...)
		t.Log(strings.Join(names, ", "))
		check(t, err)
		check(t, s.ready(t))
	}
	load.awaitProgress(1)
	check(t, orders.Wait(within(t, 30*time.Second), int64(*gatewayRounds)))
	orders.End()
	tellOrders(t, orders.Ended, *gatewayRounds >= 15)
	stop()
	w.checkRegisters()
	if txn {
		w.checkLists()
	}
	check(t, s.Exited())
}

// gatewayLayout also returns the first borders, one of which lies within each group of lists.
func gatewayLayout(txn bool) (l Layout, first [][]byte) {
	l.Fewest, l.Most = 12, 20
	var keys []string
	for i := range keyPrefixes {
		keys = append(keys, fmt.Sprintf("key/%02d", i))
	}
	for n := 0; txn && n < listGroups; n++ {
		_, group := listGroup(n)
		keys = append(keys, group...)
	}
	step := len(keys) / 16
	for i, key := range keys {
		border := []byte(key)
		if txn {
			border = mvcc.EncodeKey(border)
		}
		if l.Borders = append(l.Borders, border); i%step == step/2 {
			first = append(first, border)
		}
	}
	return l, first
}

// writeWhileCutOff holds a gateway's requests to the stores until it has given up on some puts. They
// can take effect afterwards, and nothing overwrites them before the final read.
func writeWhileCutOff(g *process.Gateway, load *gatewayLoad) {
	clients := dialGateway(load.t, g.Address)
	for _, link := range g.ToStores {
		link.Hold()
		defer link.Heal()
	}
	var puts sync.WaitGroup
	for n := range 16 {
		w := load.worker(clients[n%len(clients)])
		puts.Go(func() {
			if w.record(call{key: spreadKey("late", n), kind: put, value: w.unique()}) == nil {
				w.t.Errorf("%s acknowledges a put while it reaches no store", g.Name)
			}
		})
	}
	puts.Wait()
}

// gatewayFaults returns the faults that consecutive rounds have besides the drawn ones.
func (s *storm) gatewayFaults() [][]maker {
	gateway := func(i int) *process.Gateway { return s.Gateways[i%len(s.Gateways)] }
	kill := func(i int) (what string, begin, end func() error) { return s.killRole(gateway(i).Role) }
	suspend := func(i int) (what string, begin, end func() error) { return s.suspendRole(gateway(i).Role) }
	suspendScheduler := func(int) (what string, begin, end func() error) { return s.suspendRole(s.Scheduler) }
	cut := func(how string, do func(*process.Link)) maker {
		return func(i int) (what string, begin, end func() error) {
			g := gateway(i)
			return how + " the links of " + g.Name, each(g.ToStores, do), each(g.ToStores, (*process.Link).Heal)
		}
	}
	orphan := func(i int) (what string, begin, end func() error) {
		begin, end = held([]*process.Link{gateway(i).ToScheduler})
		return "no scheduler for " + gateway(i).Name, begin, end
	}
	return [][]maker{
		{kill, s.kill},
		{suspend, s.beheaded},
		{cut("break", (*process.Link).Break), s.suspend},
		{cut("hold", (*process.Link).Hold), suspendScheduler},
		{s.isolate, orphan},
	}
}
