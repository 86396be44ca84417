package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// storeMemory describes a store with ten million keys.
type storeMemory struct {
	index             int64         // after the load
	loaded, restarted int64         // anonymous memory
	search            time.Duration // for deadlines, after the restart
}

// measureExpiryMemory judges the memory after a restart. Right after a load it varies by more than
// the goal, with the engine's memtables and compactions.
func measureExpiryMemory(binary, engine string) error {
	plain, err := fillStore(binary, engine, func(int) time.Time { return time.Time{} })
	if err != nil {
		return err
	}
	first := time.Now().Add(time.Hour)
	expiring, err := fillStore(binary, engine, func(i int) time.Time { return first.Add(scattered(i, 10*million)) })
	if err != nil {
		return err
	}

	t := newTable("a store with ten million keys", "without deadlines", "with them")
	t.AppendRow([]any{"index of deadlines after the load", mib(plain.index), mib(expiring.index)})
	t.AppendRow([]any{"anonymous memory after the load", mib(plain.loaded), mib(expiring.loaded)})
	t.AppendRow([]any{"the same after a restart and the search", mib(plain.restarted), mib(expiring.restarted)})
	t.AppendRow([]any{"search for deadlines", plain.search, expiring.search})
	t.Render()
	return missedGoal(expiring.restarted-plain.restarted > expiryMemoryGoal)
}

func fillStore(binary, engine string, deadline func(int) time.Time) (m storeMemory, err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()

	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: 1, Engine: engine})
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, c.Kill()) }()
	kv, err := client.Dial(ctx, c.Endpoints(), nil, client.Options{})
	if err != nil {
		return m, err
	}
	defer kv.Close()

	store := c.Stores[0]
	if err := loadExpiring(ctx, kv, 10*million, deadline); err != nil {
		return m, err
	}
	if m.loaded, _, err = memoryAfterSearch(ctx, store); err != nil {
		return m, err
	}
	index, err := store.Metric(ctx, "flotilla_expiry_index_bytes")
	m.index = int64(index)

	if err := errors.Join(err, store.Stop(time.Minute), store.Restart(), store.WaitReady(ctx)); err != nil {
		return m, err
	}
	m.restarted, m.search, err = memoryAfterSearch(ctx, store)
	return m, err
}

// memoryAfterSearch waits until a store has read no key for its deadline in a second.
func memoryAfterSearch(ctx context.Context, store *process.Role) (memory int64, took time.Duration, _ error) {
	began, last := time.Now(), -1.0
	err := process.Poll(ctx, time.Second, func() error {
		read, err := store.Metric(ctx, "flotilla_expiry_read_keys_total")
		if err == nil && read != last {
			last, took = read, time.Since(began).Round(time.Second)
			return errors.New("the store is searching for deadlines")
		}
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	memory, err = store.AnonymousMemory()
	return memory, took, err
}
