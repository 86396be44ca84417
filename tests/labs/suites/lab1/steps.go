package lab1

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// Suite holds the steps of lab 1.
var Suite = judge.Suite[New]{
	Name:    "lab1",
	Product: []string{"kv/backend/local", "kv/raw"},
	Steps: []judge.Step[New]{
		{ID: "1.1", Title: "snapshots and atomic writes", Points: 1, Runs: 5, Check: snapshotsAndWrites},
		{ID: "1.2", Title: "get, put and delete", Points: 1, Runs: 5, Check: singleKeys},
		{ID: "1.3", Title: "scan and delete a range", Points: 2, Runs: 5, Check: ranges},
		{ID: "1.4", Title: "compare and swap", Points: 1, RealTime: true, Check: swaps},
		{ID: "1.5", Title: "the product's transactions run on the store", Points: 1, RealTime: true, Check: product},
	},
}

// outside are keys that region 2 does not hold.
var outside = []string{"c", "t", "x"}

func snapshotsAndWrites(t *judge.T, newStore New) {
	r, rows := start(t, newStore), map[string]string{}
	for range 20 {
		p := r.partOf(r.key())
		old, before := r.snapshot(p), maps.Clone(rows)
		r.write(p, rows)
		now := r.snapshot(p)
		r.closeView(now, rows, "A snapshot taken after the write", "A snapshot shows all earlier writes, in all families.")
		r.closeView(old, before, "A snapshot taken before the write", "A snapshot shows no later write, and stays open until its caller closes it.")
	}

	p := r.parts[1]
	p.ref.Epoch.ConfVer++
	t.Logf("the next ref has another ConfVer, which does not change the region's keys")
	r.write(p, rows)
	r.checkRejections("Snapshot", nil, func(p part, ref region.Ref, _ []byte) error {
		view, err := p.Snapshot(ref)
		if err == nil {
			view.Close()
		}
		return err
	})
	write := func(p part, ref region.Ref, key []byte) error {
		var b engine.Batch
		b.Put(engine.Raw, []byte("k"), []byte("v"))
		b.Delete(engine.Lock, key)
		b.Put(engine.Raw, []byte("m"), []byte("v"))
		return p.Write(ref, &b)
	}
	r.checkRejections("Write of three operations, the second", outside, write)
	r.checkFailure(&r.engine.failWrites, "Write", func(p part) error { return write(p, p.ref, []byte("h")) })
}

func singleKeys(t *judge.T, newStore New) {
	r := start(t, newStore)
	r.get("h")
	r.put("h", "hello")
	r.get("h")
	r.put("h", "")
	r.get("h")
	for range 40 {
		r.get(r.change())
		r.get(r.key())
	}

	r.checkRejections("Get", outside, func(p part, ref region.Ref, key []byte) error {
		_, _, err := p.Get(ref, key)
		return err
	})
	r.checkRejections("Put", outside, func(p part, ref region.Ref, key []byte) error { return p.Put(ref, key, []byte("v")) })
	r.checkRejections("Delete", outside, func(p part, ref region.Ref, key []byte) error { return p.Delete(ref, key) })
	r.put("h", "hello")
	r.checkFailure(&r.engine.failReads, "Get", func(p part) error {
		_, _, err := p.Get(p.ref, []byte("h"))
		return err
	})
	r.checkFailure(&r.engine.failWrites, "Put", func(p part) error { return p.Put(p.ref, []byte("h"), []byte("v")) })
	r.checkFailure(&r.engine.failWrites, "Delete", func(p part) error { return p.Delete(p.ref, []byte("h")) })
	r.cutPower()
}

// cutPower checks the promise of a store without a log: it recovers what the engine has flushed,
// and the later writes up to some point.
func (r *run) cutPower() {
	r.t.Logf("the engine flushes")
	if err := r.engine.Flush(r.t.Context()); err != nil {
		r.t.Fatalf("the engine cannot flush: %v", err)
	}
	states := []map[string]string{maps.Clone(r.data)}
	for range 5 {
		r.change()
		states = append(states, maps.Clone(r.data))
	}
	r.t.Logf("the power fails; new stores open the recovered engine")
	r.open(r.engine.Crash(r.t.Rand()))
	recovered := map[string]string{}
	for _, key := range keys {
		if value, found := r.read(key); found {
			recovered[key] = value
		}
	}
	for _, state := range states {
		if maps.Equal(recovered, state) {
			return
		}
	}
	r.t.Fatalf("After a power cut the stores hold\n\t%q\nAt the last flush they held\n\t%q\n"+
		"A power cut may lose only the last writes since the flush. A store keeps its data in the engine.", recovered, states[0])
}

func ranges(t *judge.T, newStore New) {
	r := start(t, newStore)
	r.scan("f", "t", 10)
	for _, key := range keys {
		r.put(key, "v"+fmt.Sprint(len(r.data)))
	}
	r.scan("h", "p", 10)
	r.scan("f", "t", 2)
	r.scan("f", "t", 0)
	r.scan("m", "x", 10)
	r.scan("m", "", 10)
	r.scan("", "", 10)
	r.scan("t", "", 10)
	r.scan("p", "h", 10)

	scan := func(p part, ref region.Ref, start []byte) error {
		_, err := p.Scan(ref, start, nil, 10)
		return err
	}
	r.checkRejections("Scan", []string{"c", "x"}, scan)
	r.checkFailure(&r.engine.failReads, "Scan", func(p part) error { return scan(p, p.ref, []byte("f")) })
	r.checkRejections("DeleteRange", []string{"c", "x"}, func(p part, ref region.Ref, start []byte) error { return p.DeleteRange(ref, start, []byte("t")) })
	for _, end := range []string{"x", ""} {
		p := r.parts[1]
		rejects[*region.KeyNotInRegion](r, p, fmt.Sprintf(`DeleteRange("h", %q)`, end), "The end of the range must be in the region too (region.ContainsEnd).",
			func() error { return p.DeleteRange(p.ref, []byte("h"), []byte(end)) })
	}
	r.checkFailure(&r.engine.failWrites, "DeleteRange", func(p part) error { return p.DeleteRange(p.ref, []byte("f"), []byte("t")) })

	r.deleteRange("h", "m")
	r.deleteRange("p", "t")
	r.deleteRange("tt", "")
	r.deleteRange("", "c")
	for i := range 40 {
		r.change()
		r.scan(r.key(), r.key(), t.Rand().IntN(6))
		if start := r.key(); i%8 == 0 {
			r.deleteRange(start, r.keyIn(r.partOf(start)))
		}
	}
}

func swaps(t *judge.T, newStore New) {
	r := start(t, newStore)
	r.mayBlock = true
	r.swap("h", []byte{}, "a")
	r.swap("h", nil, "")
	r.swap("h", nil, "b")
	r.swap("h", []byte{}, "c")
	r.swap("h", []byte("b"), "d")
	r.swap("h", []byte("c"), "e")
	for range 40 {
		key := r.change()
		r.swap(key, [][]byte{nil, []byte(r.data[key]), []byte(r.value())}[t.Rand().IntN(3)], r.value())
	}

	r.put("h", "old")
	swap := func(p part, ref region.Ref, key []byte) error {
		_, err := p.CompareAndSwap(ref, key, []byte("old"), []byte("new"))
		return err
	}
	r.checkRejections("CompareAndSwap", outside, swap)
	for _, fail := range []*bool{&r.engine.failReads, &r.engine.failWrites} {
		r.checkFailure(fail, "CompareAndSwap", func(p part) error { return swap(p, p.ref, []byte("h")) })
	}
	for range 10 {
		r.race()
	}
}

// race runs two swaps from the same value at once. Each pauses after a snapshot, so that the other
// can take one too. The length of the pause changes nothing for a correct store.
func (r *run) race() {
	r.put("h", "old")
	p, meet := r.parts[1], make(chan struct{})
	r.engine.afterSnapshot = func() {
		select {
		case meet <- struct{}{}:
		case <-meet:
		case <-time.After(5 * time.Millisecond):
		}
	}
	var swapped [2]bool
	var errs [2]error
	r.must(p, `CompareAndSwap("h", "old", "0") and CompareAndSwap("h", "old", "1") at once`, func() error {
		var both sync.WaitGroup
		for i := range 2 {
			both.Go(func() {
				defer catch(&errs[i])
				swapped[i], errs[i] = p.CompareAndSwap(p.ref, []byte("h"), []byte("old"), fmt.Append(nil, i))
			})
		}
		both.Wait()
		return errors.Join(errs[:]...)
	})
	r.engine.afterSnapshot = nil
	if swapped[0] == swapped[1] {
		r.t.Fatalf("Two concurrent calls of CompareAndSwap expected the key's value \"old\", and both returned %v.\n"+
			"Exactly one must succeed: no other swap may come between the snapshot and the write.", swapped[0])
	}
	if r.data["h"] = "0"; swapped[1] {
		r.data["h"] = "1"
	}
	r.get("h")
}
