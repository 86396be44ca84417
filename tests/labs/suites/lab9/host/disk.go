package host

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
)

// disk is the file that holds everything durable of a store.
type disk struct{ *bbolt.DB }

// The buckets of the file. All values are JSON.
const (
	identityBucket = "identity"
	rowBucket      = "rows"      // by column family and key
	replicaBucket  = "replicas"  // by region
	logBucket      = "logs"      // by peer, without the snapshot and the entries
	snapshotBucket = "snapshots" // by peer
	entryBucket    = "entries"   // by peer and index
)

func openDisk(dir string, noSync bool) (disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return disk{}, err
	}
	name := filepath.Join(dir, "store.db")
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{Timeout: time.Second, NoSync: noSync, NoGrowSync: noSync})
	if err != nil {
		return disk{}, fmt.Errorf("%s cannot be opened, or is in use by another store: %w", name, err)
	}
	return disk{db}, nil
}

// change sets a key of a bucket, or deletes it if value is nil.
type change struct {
	bucket string
	key    []byte
	value  any
}

func (c change) apply(tx *bbolt.Tx) error {
	bucket, err := tx.CreateBucketIfNotExists([]byte(c.bucket))
	if err != nil {
		return err
	}
	if c.value == nil {
		return bucket.Delete(c.key)
	}
	data, err := json.Marshal(c.value)
	if err != nil {
		return err
	}
	return bucket.Put(c.key, data)
}

// commit makes changes atomically and durably. A failure ends the process.
func (d disk) commit(changes ...change) {
	err := d.Update(func(tx *bbolt.Tx) error {
		for _, c := range changes {
			if err := c.apply(tx); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		panic(fmt.Sprintf("the disk has failed: %v", err))
	}
}

// load visits the values of a bucket in the order of their keys.
func load[V any](d disk, bucket string, visit func(key []byte, value V)) error {
	return d.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(bucket))
		if b == nil {
			return nil
		}
		return b.ForEach(func(key, data []byte) error {
			var value V
			if err := json.Unmarshal(data, &value); err != nil {
				return fmt.Errorf("%s is damaged: %w", d.Path(), err)
			}
			visit(key, value)
			return nil
		})
	})
}

// keyOf returns a key that sorts as the numbers do.
func keyOf(numbers ...uint64) (key []byte) {
	for _, n := range numbers {
		key = binary.BigEndian.AppendUint64(key, n)
	}
	return key
}
