package lab6

import suite "github.com/flotillakv/flotilla/tests/labs/suites/lab6"

// Executor implements suite.Executor, whose comment has the rules for all requests. Concurrent
// requests share one Executor.
//
//lab:given
type Executor struct {
	steps   suite.Steps
	store   suite.Store
	latches suite.Latches // needed from step 6b.3 on
}

// NewExecutor returns the executor of a store.
//
//lab:given
func (s *Steps) NewExecutor(store suite.Store, latches suite.Latches) suite.Executor {
	return &Executor{steps: s, store: store, latches: latches}
}

// Prewrite locks the keys of all mutations, or changes nothing and returns an error.
//
//lab:gap 6b.2
func (e *Executor) Prewrite(mutations []suite.Mutation) error {
	var keys []string
	locks := map[string]suite.Lock{}
	for _, m := range mutations {
		keys, locks[m.Key] = append(keys, m.Key), m.Lock
	}
	return e.execute(keys, func(key string, k *suite.Key) error { return e.steps.Prewrite(k, locks[key]) })
}

// Commit commits the transaction start on all keys, or changes nothing and returns an error.
//
//lab:gap 6b.2
func (e *Executor) Commit(keys []string, start, commit uint64) error {
	return e.execute(keys, func(_ string, k *suite.Key) error { return e.steps.Commit(k, start, commit) })
}

// Rollback rolls the transaction start back on all keys, or changes nothing and returns an error.
//
//lab:gap 6b.2
func (e *Executor) Rollback(keys []string, start uint64) error {
	return e.execute(keys, func(_ string, k *suite.Key) error { return e.store.RollbackKey(k, start) })
}

// execute applies a step to all keys, or to none.
func (e *Executor) execute(keys []string, step func(key string, k *suite.Key) error) error {
	release := e.latches.Acquire(keys)
	defer release()
	view, err := e.store.Snapshot()
	if err != nil {
		return err
	}
	var batch suite.Batch
	for _, key := range keys {
		if err := view.Decide(key, &batch, func(k *suite.Key) error { return step(key, k) }); err != nil {
			return err
		}
	}
	return e.store.Write(&batch)
}
