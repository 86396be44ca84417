//go:build unix

package cluster

import (
	"fmt"
	"math"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
)

const (
	keyPrefixes  = 32  // at which regions may split
	hotRegisters = 4   // at a time
	registerLife = 200 // operations after which a new key takes the place of the oldest hot one
)

// firstKey is the register whose put decides the kind of the cluster.
const firstKey = "first"

// spreadKey returns keys that lie far apart for consecutive numbers.
func spreadKey(name string, n int) string {
	return fmt.Sprintf("key/%02d/%s-%d", n*7%keyPrefixes, name, n)
}

// useRegister reads and then writes a hot key. Plain and conditional writes share the keys, which is
// only correct if all of them are atomic.
func (w *gatewayWorker) useRegister() {
	c := call{key: spreadKey("register", w.registers.Len()/registerLife+w.rand.IntN(hotRegisters))}
	if w.record(c) != nil {
		return // a write would probably have an unknown outcome, which doubles the checker's work
	}
	if c.kind = put; w.rand.IntN(2) > 0 {
		c.kind, c.expect = swap, string(w.seen.GetValue())
	}
	if w.rand.IntN(3) > 0 {
		c.value = w.unique()
	}
	if w.record(c) == nil && w.txn && c.kind == put {
		_ = w.record(call{key: c.key}) // it may overtake the end of the commit
	}
}

// record makes a call, and adds it to the history unless it has had no effect and shown nothing.
func (w *gatewayWorker) record(c call) error {
	from := w.registers.now()
	name, now, err := w.send(c)
	to := w.registers.now()
	switch code := codeOf(err); {
	case err == nil, c.kind == get && code == errcode.NotFound:
		err, w.seen = nil, now
		w.registers.add(w.id, c, answer{value: string(now.GetValue()), swapped: true, noValue: true}, from, to)
	case c.kind == swap && code == errcode.FailedPrecondition:
		err, name = nil, "failed condition"
		w.registers.add(w.id, c, answer{noValue: true}, from, to)
	case c.kind != get && mayTakeEffect(err):
		w.registers.add(w.id, c, answer{unknown: true}, from, math.MaxInt64)
	}
	w.registerKeys.Store(c.key, true)
	w.count(name, err)
	return err
}

// send returns the name of the call, and the response of a get.
func (w *gatewayWorker) send(c call) (name string, now *pb.GetResponse, err error) {
	ctx, key := w.t.Context(), []byte(c.key)
	var ifMatch, ifNoneMatch []string
	switch {
	case c.kind == get && w.txn && w.rand.IntN(2) == 0:
		now, err = w.kv.Get(ctx, &pb.GetRequest{Key: key, Latest: true})
		return "latest get", now, err
	case c.kind == put && c.value != "" && c.key != firstKey && w.txn && w.rand.IntN(3) > 0:
		name, err = w.putInBatch(c)
		return name, nil, err
	case c.kind == get:
		now, err = w.kv.Get(ctx, &pb.GetRequest{Key: key})
		return "get", now, err
	case c.kind == swap && c.expect == "":
		name, ifNoneMatch = "conditional ", []string{"*"}
	case c.kind == swap:
		name, ifMatch = "conditional ", []string{w.seen.Etag}
	}
	if c.value == "" {
		_, err = w.kv.Delete(ctx, &pb.DeleteRequest{Key: key, IfMatch: ifMatch, IfNoneMatch: ifNoneMatch})
		return name + "delete", nil, err
	}
	_, err = w.kv.Put(ctx, &pb.PutRequest{Txn: w.txn, Key: key, Value: []byte(c.value), IfMatch: ifMatch, IfNoneMatch: ifNoneMatch})
	return name + "put", nil, err
}

// putInBatch writes a register together with another key, usually in another region. Unlike a single
// put, the commit is then acknowledged while the register still has its lock. An increment makes the
// gateway lock both keys first.
func (w *gatewayWorker) putInBatch(c call) (name string, err error) {
	name, other := "blind batch", putOf(spreadKey("own", w.id), "0")
	if w.rand.IntN(2) == 0 {
		name, other = "locking batch", &pb.Operation{Op: pb.Operation_INCREMENT, Key: []byte(spreadKey("counter", 0))}
	}

	acknowledged := w.lastCommit.Load()
	resp, err := w.kv.Batch(w.t.Context(), &pb.BatchRequest{Operations: []*pb.Operation{putOf(c.key, c.value), other}})
	if err != nil {
		return name, err
	}

	w.lastCommit.Store(resp.CommitTs)
	if resp.CommitTs <= acknowledged {
		w.t.Errorf("a %s commits at %d, although it began after the commit at %d", name, resp.CommitTs, acknowledged)
	}
	if other.Op == pb.Operation_INCREMENT {
		if _, twice := w.sums.LoadOrStore(string(resp.Results[1].Value), true); twice {
			w.t.Errorf("two increments return the sum %s", resp.Results[1].Value)
		}
	}
	return name, nil
}

// checkRegisters reads every key once more, which shows lost and late writes, and checks the history.
func (w *gatewayWorker) checkRegisters() {
	for key := range w.registerKeys.Range {
		w.until(func() error { return w.record(call{key: key.(string)}) })
	}
	w.t.Logf("%d operations on single keys", w.registers.Len())
	if err := w.registers.Check(patience * time.Minute); err != nil {
		w.t.Error(err)
	}
}
