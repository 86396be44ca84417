package upgrade_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

var pessimistic = client.TxOptions{Pessimistic: true}

// startLocking adds a teller with pessimistic transactions.
func (b *bank) startLocking() {
	b.t.Helper()
	random := rand.New(rand.NewPCG(2, 0))
	b.repeat("pessimistic teller", func(int64) error { return transfer(b.kv, pessimistic, random) })
	b.serve()
}

// auditReplicas takes turns: it audits the accounts on a follower and with a stale read, and expects
// a follower to have every acknowledged message.
func (b *bank) auditReplicas(turn int64) error {
	o := client.ViewOptions{Replica: client.Follower}
	if turn%3 == 0 && time.Since(b.opened) > 2*maxStaleness { // or it might not find the accounts
		o.MaxStaleness = maxStaleness
	}
	if turn%3 < 2 {
		return b.audit(o)
	}
	written, newest := b.written[0].Load(), ""
	messages, err := b.read(o, "queue/0/")
	for key := range messages {
		newest = max(newest, key)
	}
	if err == nil && written > 0 && newest < string(messageKey(0, written-1)) {
		err = fmt.Errorf("a follower read ends with %q after %d acknowledged messages", newest, written)
	}
	return err
}

// requireFollowersServe requires that followers serve reads, with and without asking the leader.
func (b *bank) requireFollowersServe() {
	b.t.Helper()
	for _, outcome := range []string{"asked", "closed"} {
		series := fmt.Sprintf("flotilla_txn_replica_reads_total{outcome=%q}", outcome)
		wait.Until(b.t, series+" is above 0", func() bool { return sum(b.Stores, series) > 0 })
	}
}

// maxStaleness is less than the life of versions.
const maxStaleness = 1500 * time.Millisecond
