package wrong

var lab6 = []Solution{
	{Step: "6.1", Name: "younger-lock-replaced", What: "a prewrite replaces the lock of a younger transaction, as a read would ignore it", File: "lab6/steps.go",
		Old: "\tif locked {\n", New: "\tif locked && held.Start < lock.Start {\n"},
	{Step: "6.2", Name: "conflict-by-start", What: "a conflict is judged by the other transaction's start time", File: "lab6/steps.go",
		Old: "versions[0].Commit > lock.Start", New: "versions[0].Start > lock.Start"},
	{Step: "6.2", Name: "delete-no-conflict", What: "a committed delete is no conflict", File: "lab6/steps.go",
		Old: "len(versions) > 0 &&", New: "len(versions) > 0 && !versions[0].Delete &&"},
	{Step: "6.2", Name: "conflict-by-oldest", What: "a prewrite compares its start with the oldest version", File: "lab6/steps.go",
		Old: "versions[0].Commit >", New: "versions[len(versions)-1].Commit >"},
	{Step: "6.3", Name: "commits-any-lock", What: "a commit takes the lock of another transaction", File: "lab6/steps.go",
		Old: "locked && lock.Start == start {", New: "locked {"},
	{Step: "6.3", Name: "lock-stays", What: "a commit leaves its lock behind", File: "lab6/steps.go",
		Old: "\t\tk.DeleteLock()\n", New: ""},
	{Step: "6.3", Name: "delete-becomes-put", What: "a commit writes a delete as an empty value", File: "lab6/steps.go",
		Old: " Delete: lock.Delete,", New: ""},
	{Step: "6.4", Name: "own-lock-refused", What: "a repeated prewrite is refused by its own lock", File: "lab6/steps.go",
		Old: "\tif locked && held.Start == lock.Start {\n", New: "\tif _ = held; false {\n"},
	{Step: "6.4", Name: "prewrite-after-rollback", What: "a late prewrite locks a key on which its transaction was rolled back", File: "lab6/steps.go",
		Old: "\tif k.RolledBack(lock.Start) {\n\t\treturn suite.ErrRolledBack\n\t}\n", New: ""},
	{Step: "6.4", Name: "commit-not-idempotent", What: "a repeated commit fails", File: "lab6/steps.go",
		Old: "\tif committed(k, start) {\n\t\treturn nil\n\t}\n", New: ""},
	{Step: "6.4", Name: "commit-after-rollback", What: "a commit succeeds after a rollback, because the missing lock looks like a repetition", File: "lab6/steps.go",
		Old: "\tif k.RolledBack(start) {\n\t\treturn suite.ErrRolledBack\n", New: "\tif k.RolledBack(start) {\n\t\treturn nil\n"},
	{Step: "6.4", Name: "newest-version-only", What: "a transaction looks for its own commit in the newest version only", File: "lab6/steps.go",
		Old: "\t\t\treturn true\n\t\t}\n", New: "\t\t\treturn true\n\t\t}\n\t\tbreak\n"},
	{Step: "6.5", Name: "commits-remembered", What: "Commit remembers the transactions that it has committed, and takes their next key for a repetition", File: "lab6/steps.go",
		Old: "func New() suite.Steps { return &Steps{} }",
		New: `func New() suite.Steps { return &memo{done: map[uint64]bool{}} }

type memo struct {
	Steps
	done map[uint64]bool
}

func (m *memo) Commit(k *suite.Key, start, commit uint64) error {
	if m.done[start] {
		return nil
	}
	err := m.Steps.Commit(k, start, commit)
	m.done[start] = err == nil
	return err
}`},
	{Step: "6b.1", Name: "latches-in-any-order", What: "a request takes its latches one by one, in the order of its keys", File: "lab6/latches.go",
		Old: "\tkeys = slices.Compact(slices.Sorted(slices.Values(keys)))\n",
		New: "\tvar once []string\n\tfor _, key := range keys {\n\t\tif !slices.Contains(once, key) {\n\t\t\tonce = append(once, key)\n\t\t}\n\t}\n\tkeys = once\n"},
	{Step: "6b.1", Name: "latch-taken-twice", What: "a request with a repeated key waits for itself", File: "lab6/latches.go",
		Old: "slices.Compact(slices.Sorted(slices.Values(keys)))", New: "slices.Sorted(slices.Values(keys))"},
	{Step: "6b.1", Name: "one-global-latch", What: "all keys share one latch", File: "lab6/latches.go",
		Old: "slices.Values(keys)", New: "slices.Values([]string{\"all\"})"},
	{Step: "6b.1", Name: "latch-not-checked-again", What: "a request that was woken takes the latch without another look", File: "lab6/latches.go",
		Old: "for l.held[key] != nil", New: "if l.held[key] != nil"},
	{Step: "6b.1", Name: "release-wakes-nobody", What: "release frees the keys, and leaves the waiters asleep", File: "lab6/latches.go",
		Old: "\t\treleased.Wake()\n", New: ""},
	{Step: "6b.1", Name: "latch-stays-in-map", What: "release wakes the waiters, and frees only the first key", File: "lab6/latches.go",
		Old: "\t\t\tdelete(l.held, key)\n", New: "\t\t\tdelete(l.held, key)\n\t\t\tbreak\n"},
	{Step: "6b.2", Name: "write-for-each-key", What: "each key is written as soon as it is decided", File: "lab6/executor.go",
		Old: "\t\t\treturn err\n\t\t}\n",
		New: "\t\t\treturn err\n\t\t}\n\t\tif err := e.store.Write(&batch); err != nil {\n\t\t\treturn err\n\t\t}\n\t\tbatch = suite.Batch{}\n"},
	{Step: "6b.2", Name: "partial-request", What: "the keys before a rejected one are written", File: "lab6/executor.go",
		Old: "\t\t\treturn err\n\t\t}\n", New: "\t\t\t_ = e.store.Write(&batch)\n\t\t\treturn err\n\t\t}\n"},
	{Step: "6b.2", Name: "rejection-swallowed", What: "a rejected request reports success", File: "lab6/executor.go",
		Old: "\t\t\treturn err\n\t\t}\n", New: "\t\t\treturn nil\n\t\t}\n"},
	{Step: "6b.2", Name: "first-lock-for-all", What: "all keys of a prewrite get the value of the first", File: "lab6/executor.go",
		Old: "locks[key])", New: "locks[keys[0]])"},
	{Step: "6b.3", Name: "read-before-latch", What: "the snapshot is older than the latches", File: "lab6/executor.go",
		Old: "\trelease := e.latches.Acquire(keys)\n\tdefer release()\n\tview, err := e.store.Snapshot()\n",
		New: "\tview, err := e.store.Snapshot()\n\trelease := e.latches.Acquire(keys)\n\tdefer release()\n"},
	{Step: "6b.3", Name: "release-before-write", What: "the latches cover only the read", File: "lab6/executor.go",
		Old: "\tdefer release()\n\tview, err := e.store.Snapshot()\n", New: "\tview, err := e.store.Snapshot()\n\trelease()\n"},
	{Step: "6b.3", Name: "latch-leaked-on-error", What: "a failed snapshot leaves the latches held", File: "lab6/executor.go",
		Old: "\tdefer release()\n\tview, err := e.store.Snapshot()\n\tif err != nil {\n\t\treturn err\n\t}\n",
		New: "\tview, err := e.store.Snapshot()\n\tif err != nil {\n\t\treturn err\n\t}\n\tdefer release()\n"},
	{Step: "6b.3", Name: "executor-latches-store", What: "every request latches the same made-up key", File: "lab6/executor.go",
		Old: "Acquire(keys)", New: "Acquire([]string{\"store\"})"},
	{Step: "6b.3", Name: "failed-request-succeeds", What: "a request succeeds although its write has failed", File: "lab6/executor.go",
		Old: "\treturn e.store.Write(&batch)\n", New: "\t_ = e.store.Write(&batch)\n\treturn nil\n"},
	{Step: "6b.4", Name: "no-latches", What: "requests rely on the atomic batch alone", File: "lab6/executor.go",
		Old: "\trelease := e.latches.Acquire(keys)\n\tdefer release()\n", New: ""},
	{Step: "6b.4", Name: "first-key-latched", What: "a request latches only its first key", File: "lab6/executor.go",
		Old: "Acquire(keys)", New: "Acquire(keys[:1])"},
}
