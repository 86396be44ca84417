package request

// WrongKind refuses a request because the cluster holds the other kind of data. Raw and
// transactional keys cannot share regions: clients could not find their keys any more.
type WrongKind struct{ Transactional bool } // the cluster's kind

func (e *WrongKind) Error() string {
	if e.Transactional {
		return "this cluster is transactional: use a transactional client, or another cluster for raw keys"
	}
	return "this cluster holds raw keys: use a raw client, or another cluster for transactions"
}
