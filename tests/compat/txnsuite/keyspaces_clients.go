//go:build keyspaces

package txnsuite

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/tikv"
)

// keys is a raw or a transactional client of one keyspace. An empty value is an absent key, and an
// empty bound is the end of the keyspace.
type keys interface {
	write(ctx context.Context, pairs map[string]string) error
	deleteBetween(ctx context.Context, from, to string) error
	get(ctx context.Context, key string) (string, error)
	batchGet(ctx context.Context, keys ...string) ([]string, error)
	scan(ctx context.Context, from, to string, reverse bool) ([]string, error) // as "key=value"

	splitAt(ctx context.Context, key string) error
	regionOf(ctx context.Context, key string) (id uint64, _ error) // 0 if the scheduler knows none
}

// highest is above all keys of the tests. client-go needs an upper bound to scan in reverse, and
// v2.0.7 to delete raw keys in several regions.
const highest = "\xff\xff\xff"

func withPrefix(prefix string, keys ...string) (whole [][]byte) {
	for _, key := range keys {
		whole = append(whole, []byte(prefix+key))
	}
	return whole
}

type rawKeys struct{ *rawkv.Client }

func (c rawKeys) write(ctx context.Context, pairs map[string]string) error {
	var put, values, deleted [][]byte
	for key, value := range pairs {
		switch {
		case len(pairs) == 1 && value == "":
			return c.Delete(ctx, []byte(key))
		case len(pairs) == 1:
			return c.Put(ctx, []byte(key), []byte(value))
		case value == "":
			deleted = append(deleted, []byte(key))
		default:
			put, values = append(put, []byte(key)), append(values, []byte(value))
		}
	}
	return errors.Join(c.BatchPut(ctx, put, values), c.BatchDelete(ctx, deleted))
}

func (c rawKeys) deleteBetween(ctx context.Context, from, to string) error {
	return c.DeleteRange(ctx, []byte(from), []byte(cmp.Or(to, highest)))
}

func (c rawKeys) get(ctx context.Context, key string) (string, error) {
	value, err := c.Get(ctx, []byte(key))
	return string(value), err
}

func (c rawKeys) batchGet(ctx context.Context, keys ...string) (values []string, _ error) {
	found, err := c.BatchGet(ctx, withPrefix("", keys...))
	for _, value := range found {
		values = append(values, string(value))
	}
	return values, err
}

func (c rawKeys) scan(ctx context.Context, from, to string, reverse bool) (rows []string, _ error) {
	scan := c.Scan
	if reverse {
		scan, from, to = c.ReverseScan, cmp.Or(to, highest), from
	}
	keys, values, err := scan(ctx, []byte(from), []byte(to), rawkv.MaxRawKVScanLimit)
	for i := range keys {
		rows = append(rows, string(keys[i])+"="+string(values[i]))
	}
	return rows, err
}

func (c rawKeys) splitAt(ctx context.Context, key string) error {
	_, err := c.GetPDClient().SplitRegions(ctx, withPrefix("", key))
	return err
}

func (c rawKeys) regionOf(ctx context.Context, key string) (uint64, error) {
	found, err := c.GetPDClient().GetRegion(ctx, []byte(key))
	if found == nil {
		return 0, err
	}
	return found.Meta.Id, err
}

type txnKeys struct {
	*suite
	prefix string // of a V1 client
}

// bounds returns a range as the client must name it.
func (c txnKeys) bounds(from, to string) (lower, upper []byte) {
	lower, upper = []byte(c.prefix+from), []byte(c.prefix+to)
	if to == "" && c.prefix != "" {
		upper[len(upper)-1]++
	}
	return lower, upper
}

// write repeats a transaction after the errors that JuiceFS retries.
func (c txnKeys) write(ctx context.Context, pairs map[string]string) error {
	for {
		err := c.writeOnce(ctx, pairs)
		if err == nil || !strings.Contains(err.Error(), "write conflict") && !strings.Contains(err.Error(), "TxnLockNotFound") {
			return err
		}
	}
}

func (c txnKeys) writeOnce(ctx context.Context, pairs map[string]string) error {
	txn, err := c.Begin()
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		switch {
		case err != nil:
		case pairs[key] == "":
			err = txn.Delete([]byte(c.prefix + key))
		default:
			err = txn.Set([]byte(c.prefix+key), []byte(pairs[key]))
		}
	}
	if err != nil {
		return err
	}
	return txn.Commit(ctx)
}

func (c txnKeys) deleteBetween(ctx context.Context, from, to string) error {
	lower, upper := c.bounds(from, to)
	_, err := c.DeleteRange(ctx, lower, upper, 1)
	return err
}

func (c txnKeys) get(ctx context.Context, key string) (string, error) {
	txn, err := c.Begin()
	if err != nil {
		return "", err
	}
	value, err := getValue(ctx, txn, []byte(c.prefix+key))
	if tikverr.IsErrNotFound(err) {
		return "", nil
	}
	return string(value), err
}

func (c txnKeys) batchGet(ctx context.Context, keys ...string) (values []string, _ error) {
	txn, err := c.Begin()
	if err != nil {
		return nil, err
	}
	found, err := getValues(ctx, txn, withPrefix(c.prefix, keys...))
	for _, key := range keys {
		values = append(values, string(found[c.prefix+key]))
	}
	return values, err
}

func (c txnKeys) scan(_ context.Context, from, to string, reverse bool) (rows []string, _ error) {
	txn, err := c.Begin()
	if err != nil {
		return nil, err
	}
	txn.GetSnapshot().SetScanBatchSize(16)
	lower, upper := c.bounds(from, to)
	var it tikv.Iterator
	if reverse {
		it, err = iterReverse(txn, []byte(c.prefix+cmp.Or(to, highest)))
	} else {
		it, err = txn.Iter(lower, upper)
	}
	for ; err == nil && it.Valid() && string(it.Key()) >= string(lower); err = it.Next() {
		key := strings.TrimPrefix(string(it.Key()), c.prefix)
		rows = append(rows, key+"="+string(it.Value()))
		if reverse && c.prefix != "" && key == probe {
			break // v2.0.7 takes no lower bound, and would go on into keys that it may not read
		}
	}
	return rows, err
}

func (c txnKeys) splitAt(ctx context.Context, key string) error {
	_, err := c.SplitRegions(ctx, withPrefix(c.prefix, key), false, nil)
	return err
}

func (c txnKeys) regionOf(ctx context.Context, key string) (uint64, error) {
	found, err := c.GetPDClient().GetRegion(ctx, []byte(c.prefix+key))
	if found == nil {
		return 0, err
	}
	return found.Meta.Id, err
}
