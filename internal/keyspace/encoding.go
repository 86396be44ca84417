package keyspace

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/proto/kind"
)

// MaxBytes limits an encoded catalog. It is below etcd's limit for one write.
const MaxBytes = 1280 << 10

// Encode returns the catalog as JSON. Equal catalogs have equal encodings.
func (c *Catalog) Encode() []byte {
	body, _ := json.Marshal(c) // no field can fail
	return body
}

// Decode is the inverse of Encode. It returns only valid catalogs.
func Decode(body []byte) (*Catalog, error) {
	if len(body) > MaxBytes {
		return nil, errors.Errorf("catalog of %d bytes is larger than %d", len(body), MaxBytes)
	}
	c := new(Catalog)
	if err := json.Unmarshal(body, c); err != nil {
		return nil, errors.Wrap(err, "catalog")
	}
	if err := c.Validate(); err != nil {
		return nil, errors.WithMessage(err, "catalog")
	}
	return c, nil
}

// Validate checks what an Index and the checks of rights rely on.
func (c *Catalog) Validate() error {
	switch {
	case !slices.Contains([]Reservation{Unreserved, Splitting, Closed, Reserved}, c.Reservation):
		return errors.Errorf("unknown step of the reservation %q", c.Reservation)
	case c.Reservation != Unreserved && c.Kind != kind.Transactional:
		return errors.New("API V2 needs a transactional cluster")
	case len(c.Keyspaces) > 0 && c.Kind != kind.Raw && c.Kind != kind.Transactional:
		return errors.New("keyspaces need a cluster whose kind of data is decided")
	case !slices.Contains([]Role{Serving, Demoted, Following, Promoting}, c.Standby.Role):
		return errors.Errorf("unknown role %q", c.Standby.Role)
	case !slices.IsSorted(c.Access.Revoked) || !slices.IsSorted(c.Access.Hold) || !slices.IsSorted(c.Access.Backup):
		return errors.New("a list of users or certificates is not sorted")
	case !slices.IsSortedFunc(c.Access.RevokedUsers, byUser):
		return errors.New("the list of revoked users is not sorted")
	case !slices.IsSortedFunc(c.Access.Tokens, bySerial):
		return errors.New("the list of tokens is not sorted")
	}
	for i := range c.Keyspaces {
		switch k := &c.Keyspaces[i]; {
		case k.ID > min(c.LastID, MaxID) || i > 0 && k.ID <= c.Keyspaces[i-1].ID:
			return errors.Errorf("keyspace %q: id %d is out of order", k.Name, k.ID)
		case !slices.Contains([]State{Creating, Enabled, Disabled, Archived, Tombstone}, k.State):
			return errors.Errorf("keyspace %q: unknown state %q", k.Name, k.State)
		case k.Kind != "" && (!k.V2() || k.Kind != kind.Raw && k.Kind != kind.Transactional):
			return errors.Errorf("keyspace %q cannot have the kind %q", k.Name, k.Kind)
		case k.V2() && k.State != Tombstone && (c.Reservation == Unreserved || c.Reservation != Reserved && k.State != Creating):
			return errors.Errorf("keyspace %q: the ranges of API V2 are not reserved", k.Name)
		}
	}
	return c.checkOverlaps()
}

func (c *Catalog) checkOverlaps() error {
	type owned struct {
		Range
		owner string
	}
	var all []owned
	if c.Reservation != Unreserved {
		all = append(all, owned{Raw.Reserved(), "the raw range of API V2"}, owned{Txn.Reserved(), "the transactional range of API V2"})
	}
	for i := range c.Keyspaces {
		if k := &c.Keyspaces[i]; !k.V2() && k.State != Tombstone {
			all = append(all, owned{PrefixRange(k.Prefix), "keyspace " + k.Name})
		}
	}
	slices.SortStableFunc(all, func(a, b owned) int { return bytes.Compare(a.Start, b.Start) })
	for i := 1; i < len(all); i++ {
		if all[i-1].Overlaps(all[i].Range) {
			return errors.Errorf("%s overlaps %s", all[i].owner, all[i-1].owner)
		}
	}
	return nil
}
