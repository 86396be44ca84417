package engine

import "cmp"

// Verify returns *Corrupt if damage may have hidden rows in [from, to) of a family from the reads
// that the view has served, or may have shown them older values. An empty to is the end of the
// family. Ordinary reads may miss recent damage, so call Verify after the reads, and before their
// result is copied or changes other replicas. It costs up to as much as reading the range.
func Verify(view Snapshot, cf CF, from, to []byte) error {
	it := view.Iterator(cf, IterOptions{Lower: from, Upper: to, KeyOnly: true, Verify: true})
	return cmp.Or(it.Err(), it.Close())
}
