package request

import "github.com/flotillakv/flotilla/internal/phrase"

// WrongKind refuses a request because the cluster holds the other kind of data. Raw and
// transactional keys cannot share regions: clients could not find their keys any more.
type WrongKind struct{ Transactional bool } // the cluster's kind

func (e *WrongKind) Error() string {
	if e.Transactional {
		return phrase.TransactionalCluster
	}
	return phrase.RawCluster
}
