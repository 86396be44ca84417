package engine

// Broken returns the view of an engine that cannot be read: every read returns err.
func Broken(err error) Snapshot { return brokenSnapshot{err} }

type brokenSnapshot struct{ err error }

func (s brokenSnapshot) Get(CF, []byte) ([]byte, bool, error) { return nil, false, s.err }
func (s brokenSnapshot) Iterator(CF, IterOptions) Iterator    { return BrokenIterator(s.err) }
func (s brokenSnapshot) Close()                               {}

// BrokenIterator returns an iteration that failed before it began.
func BrokenIterator(err error) Iterator { return brokenIterator{err} }

type brokenIterator struct{ err error }

func (it brokenIterator) First() bool            { return false }
func (it brokenIterator) Seek([]byte) bool       { return false }
func (it brokenIterator) Next() bool             { return false }
func (it brokenIterator) Key() []byte            { return nil }
func (it brokenIterator) Value() ([]byte, error) { return nil, it.err }
func (it brokenIterator) ValueLen() (int, error) { return 0, it.err }
func (it brokenIterator) SetBounds(_, _ []byte)  {}
func (it brokenIterator) Err() error             { return it.err }
func (it brokenIterator) Close() error           { return nil }
