package lab6

import (
	"errors"

	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab6"
)

type executor struct {
	store   suite.Store
	latches suite.Latches
}

func (steps) NewExecutor(store suite.Store, latches suite.Latches) suite.Executor {
	return executor{store, latches}
}

func (e executor) Prewrite(mutations []suite.Mutation) error {
	var keys []string
	for _, m := range mutations {
		keys = append(keys, m.Key)
	}
	return e.execute(keys, func(i int, k *suite.Key) error { return steps{}.Prewrite(k, mutations[i].Lock) })
}

func (e executor) Commit(keys []string, start, commit uint64) error {
	return e.execute(keys, func(_ int, k *suite.Key) error { return steps{}.Commit(k, start, commit) })
}

func (e executor) Rollback(keys []string, start uint64) error {
	return e.execute(keys, func(_ int, k *suite.Key) error { return e.store.RollbackKey(k, start) })
}

// execute applies a step to all keys, or returns the errors of all keys on which it fails.
func (e executor) execute(keys []string, step func(i int, k *suite.Key) error) error {
	release := e.latches.Acquire(keys)
	defer release()
	view, err := e.store.Snapshot()
	if err != nil {
		return err
	}
	var batch suite.Batch
	for i, key := range keys {
		err = errors.Join(err, view.Decide(key, &batch, func(k *suite.Key) error { return step(i, k) }))
	}
	if err != nil {
		return err
	}
	return e.store.Write(&batch)
}
