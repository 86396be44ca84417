package engine

// Check returns ErrBatchTooLarge or ErrUnknownCF if an engine with these limits rejects b.
func (l Limits) Check(b *Batch) error {
	if b.Bytes() > l.BatchBytes || b.Len() > l.BatchOps {
		return ErrBatchTooLarge
	}
	for i := range b.ops {
		if len(b.ops[i].Key) > l.KeyBytes {
			return ErrBatchTooLarge
		}
		if !b.ops[i].CF.Valid() {
			return ErrUnknownCF
		}
	}
	return nil
}
