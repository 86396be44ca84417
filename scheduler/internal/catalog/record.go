package catalog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The keys; see scheduler/storage/FORMAT.md. etcd keeps old values for a while, so a change writes
// only the parts that differ. There are few enough parts for one transaction.
const (
	prefix      = "/flotilla/catalog/"
	prefixEnd   = "/flotilla/catalog0"
	headPath    = prefix + "head"
	accessPath  = prefix + "access"
	groupPrefix = prefix + "keyspaces/"
	groups      = 64

	// levelPath holds the feature level of the catalog. Old catalogs may lack the key. A member
	// that was down when the level rose may return with an older release. If it led, it would drop
	// the fields that it does not know. The releases of level 5 take this key for a damaged group,
	// and end with an error that quotes its name.
	levelPath = groupPrefix + "needs-a-newer-release"
)

// origin says where the stored revision came from. It is empty for a change of this scheduler.
type origin string

const (
	offered origin = "offered" // by a store, and another may have a higher one
	adopted origin = "adopted"
)

type head struct {
	keyspace.Catalog        // without keyspaces and access
	Origin           origin `json:"origin,omitempty"`
}

// record is the stored catalog. It does not change once it is published.
type record struct {
	index  *keyspace.Index
	origin origin
	body   []byte
	stamp  keyspace.Stamp

	parts   map[string][]byte // by key
	version int64             // etcd's revision of the head; 0 if nothing is stored
}

func newRecord(c *keyspace.Catalog, from origin) *record {
	r := &record{index: keyspace.NewIndex(c), origin: from, body: c.Encode(), parts: make(map[string][]byte)}
	r.stamp = keyspace.StampOf(c.Revision, r.body)
	return r
}

// read returns the stored catalog, or the empty one with which a scheduler begins.
func read(ctx context.Context, kv storage.KV) (*record, error) {
	items, err := kv.Range(ctx, prefix, prefixEnd, 0)
	if err != nil {
		return nil, err
	}
	if len(items) == 0 {
		return firstRecord(ctx, kv)
	}
	var (
		h       head
		version int64
		parts   = make(map[string][]byte)
	)
	for _, it := range items {
		var group []keyspace.Keyspace
		switch parts[it.Key] = it.Value; {
		case it.Key == headPath:
			version, err = it.Revision, json.Unmarshal(it.Value, &h)
		case it.Key == accessPath:
			err = json.Unmarshal(it.Value, &h.Access)
		case it.Key == levelPath:
			err = checkLevel(it.Value)
		case strings.HasPrefix(it.Key, groupPrefix):
			err = json.Unmarshal(it.Value, &group)
		}
		if err != nil {
			return nil, &storage.Corrupt{Key: it.Key, What: err.Error()}
		}
		h.Keyspaces = append(h.Keyspaces, group...)
	}
	slices.SortFunc(h.Keyspaces, func(a, b keyspace.Keyspace) int { return cmp.Compare(a.ID, b.ID) })
	if version == 0 || parts[accessPath] == nil {
		return nil, &storage.Corrupt{Key: prefix, What: "lacks a part"}
	}
	if err := h.Validate(); err != nil {
		return nil, &storage.Corrupt{Key: prefix, What: err.Error()}
	}
	r := newRecord(&h.Catalog, h.Origin)
	r.parts, r.version = parts, version
	return r, nil
}

// checkLevel returns an error unless this release has the level that is stored at levelPath.
func checkLevel(value []byte) error {
	var level uint64
	if err := json.Unmarshal(value, &level); err != nil {
		return err
	}
	if level > feature.Newest {
		return fmt.Errorf("the keyspaces need feature level %d: upgrade this scheduler", level)
	}
	return nil
}

func firstRecord(ctx context.Context, kv storage.KV) (*record, error) {
	r := newRecord(new(keyspace.Catalog), "")
	item, err := kv.Get(ctx, storage.BootstrapPath)
	if item != nil && bytes.Equal(item.Value, storage.EncodeNumber(cluster.FirstRegionLost)) {
		r.origin = offered
	}
	return r, err
}

// InitialState returns the writes that store c in a database without a catalog.
func InitialState(c *keyspace.Catalog) []storage.Op {
	return newRecord(c, "").replacing(new(record)).Then
}

// write stores r, on condition that old is still stored.
func (r *record) write(ctx context.Context, kv storage.KV, old *record) (err error) {
	r.version, err = kv.Commit(ctx, r.replacing(old))
	return err
}

// replacing fills r.parts, and returns the transaction that stores r in the place of old.
func (r *record) replacing(old *record) storage.Txn {
	txn := storage.Txn{If: []storage.Cond{{Key: headPath, Revision: old.version}}}
	put := func(key string, value any) {
		r.parts[key], _ = json.Marshal(value) // no field can fail
		if key == headPath || !bytes.Equal(r.parts[key], old.parts[key]) {
			txn.Then = append(txn.Then, storage.Put(key, r.parts[key]))
		}
	}
	h := head{*r.index.Catalog, r.origin}
	h.Keyspaces, h.Access = nil, keyspace.Access{}
	put(headPath, h)
	put(accessPath, r.index.Access)
	put(levelPath, max(keyspace.LevelOf(r.index.Catalog), feature.Floor))

	var grouped [groups][]keyspace.Keyspace
	for _, k := range r.index.Keyspaces {
		grouped[k.ID%groups] = append(grouped[k.ID%groups], k)
	}
	for i, group := range grouped {
		if key := fmt.Sprintf("%s%020d", groupPrefix, i); len(group) > 0 {
			put(key, group)
		} else if old.parts[key] != nil {
			txn.Then = append(txn.Then, storage.Delete(key))
		}
	}
	return txn
}

// visible returns the catalog by which callers are served. While a replacement scheduler waits for
// the stores, that is the empty one if those that have registered have never used keyspaces.
func (r *record) visible(registered bool, level uint64) (*keyspace.Index, error) {
	if r.origin == offered && (r.stamp.Revision > 0 || !registered || feature.Keyspaces.In(level)) {
		return nil, ErrUnknown
	}
	return r.index, nil
}
