package extpb

// SetStaged adds a value only if it differs from the current one. It does not write to shared
// memory.
func (f *StoreFields) SetStaged(staged bool) {
	if f.Staged() != staged {
		Unshare(f).AddStaged(staged)
	}
}
