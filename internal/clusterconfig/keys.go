package clusterconfig

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/quantity"
)

// The roles of servers.
const (
	Scheduler = "scheduler"
	Store     = "store"
	Gateway   = "gateway"
)

const day = 24 * quantity.Hour

// These keys have the names, defaults and limits of the servers' files.
var (
	ClusterName = newKey(Scheduler, "cluster-name", "", parseName)

	GCEnable      = newKey(Scheduler, "gc.enable", true, parseBool)
	GCLifeTime    = newKey(Scheduler, "gc.life-time", 3*quantity.Hour, between(100*quantity.Millisecond, 3650*day))
	GCRunInterval = newKey(Scheduler, "gc.run-interval", 10*quantity.Minute, between(10*quantity.Millisecond, 7*day))
	BrowseKeys    = newKey(Scheduler, "console.browse-keys", false, parseBool)

	GCRate        = newKey(Store, "gc.rows-per-sec", 10_000, between(0, 10_000_000))
	Staged        = newKey(Store, "server.staged", false, parseBool)
	SlowThreshold = newKey(Store, "server.slow-request-threshold", 100*quantity.Millisecond, atLeast[quantity.Duration](0))
	CheckCycle    = newKey(Store, "raftstore.consistency-check-cycle", day, atLeast[quantity.Duration](0))
	CheckRate     = newKey(Store, "raftstore.consistency-check-max-bytes-per-sec", 16<<20, atLeast[quantity.Size](1))

	// A write can change 32 MiB in the journal of etcd's API. That includes the previous values, and
	// 160 bytes for each key. So each of these limits stays below half of it.
	EtcdTxnOps       = newKey(Gateway, "etcd.max-txn-ops", 128, between(1, 100_000))
	EtcdRequestBytes = newKey(Gateway, "etcd.max-request-bytes", 1536<<10, between[quantity.Size](1<<10, 15<<20))
)

// Keys lists all keys in the order in which they are shown.
var Keys = []*Key{
	ClusterName.Key,
	GCEnable.Key, GCLifeTime.Key, GCRunInterval.Key, GCRate.Key, BrowseKeys.Key,
	Staged.Key, SlowThreshold.Key, CheckCycle.Key, CheckRate.Key,
	EtcdTxnOps.Key, EtcdRequestBytes.Key,
}

// Key is a key that can be stored.
type Key struct {
	Role    string // of the servers whose files have the key
	Name    string // as section.key
	Default json.RawMessage

	parse func(text string) (any, error)
}

// Find returns the key with a name, or nil. As in PD, the name may lack its section.
func Find(name string) *Key {
	for _, k := range Keys {
		if strings.HasSuffix("."+k.Name, "."+name) {
			return k
		}
	}
	return nil
}

// Normalize validates a value, which may be given as a string, and returns the form that is stored.
func (k *Key) Normalize(raw json.RawMessage) (json.RawMessage, error) {
	value, err := k.parse(Text(raw))
	if err != nil {
		return nil, err
	}
	return Encode(value), nil
}

// TypedKey is a Key whose values have the type T.
type TypedKey[T any] struct{ *Key }

func newKey[T any](role, name string, byDefault T, parse func(string) (T, error)) TypedKey[T] {
	return TypedKey[T]{&Key{
		Role: role, Name: name, Default: Encode(byDefault),
		parse: func(text string) (any, error) { return parse(text) },
	}}
}

// In returns the key's value. It returns otherwise if the value is absent, or if only another
// release understands it.
func (k TypedKey[T]) In(values Values, otherwise T) T {
	raw, present := values[k.Name]
	if !present {
		return otherwise
	}

	value, err := k.parse(Text(raw))
	if err != nil {
		return otherwise
	}
	return value.(T)
}

// ByDefault returns the value of a key that is set nowhere.
func (k TypedKey[T]) ByDefault() (value T) { return k.In(Values{k.Name: k.Default}, value) }

// Check returns why a value from a server's own configuration is not allowed, or nil.
func (k TypedKey[T]) Check(value T) error {
	_, err := k.Normalize(Encode(value))
	return err
}

func parseBool(text string) (bool, error) {
	value, err := strconv.ParseBool(text)
	if err != nil {
		return false, errors.New("not true or false")
	}
	return value, nil
}

func atLeast[T ~int64](least T) func(string) (T, error) { return between(least, math.MaxInt64) }

func between[T ~int | ~int64](least, most T) func(string) (T, error) {
	return func(text string) (value T, err error) {
		if withUnit, is := any(&value).(encoding.TextUnmarshaler); is {
			err = withUnit.UnmarshalText([]byte(text))
		} else if n, invalid := strconv.Atoi(text); invalid == nil {
			value = T(n)
		} else {
			err = errors.New("not a whole number")
		}

		switch {
		case err != nil:
			return 0, err
		case value < least:
			return 0, fmt.Errorf("less than %v", least)
		case value > most:
			return 0, fmt.Errorf("more than %v", most)
		}
		return value, nil
	}
}
