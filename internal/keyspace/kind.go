package keyspace

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/proto/kind"
)

// CheckMode returns a *Refusal if the kind of k excludes the keys of a mode.
func (k *Keyspace) CheckMode(m Mode) error {
	switch {
	case k.Kind == kind.Transactional && m == Raw:
		detail := fmt.Sprintf("keyspace %q %s", k.Name, phrase.TransactionalKeyspace)
		return &Refusal{Reason: WrongKind, Detail: detail, Cause: CauseTransactionalKeyspace}
	case k.Kind == kind.Raw && m == Txn:
		return WrongKind.Errorf("keyspace %q holds raw keys: use a raw client, or another keyspace for transactions", k.Name)
	}
	return nil
}

// LevelOf returns the feature level that a server needs to enforce a catalog, or 0 if feature.Floor
// suffices.
func LevelOf(c *Catalog) uint64 {
	if s := &c.Standby; s.Promotion.Number != 0 || s.Successor.Number != 0 || s.Rehearsal || c.Access.Pair.Site != 0 {
		return feature.Pair.Level()
	}
	if c.CompressedEtcd {
		return feature.CompressedEtcd.Level()
	}
	return 0
}
