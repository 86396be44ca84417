//go:build keyspaces

package txnsuite

import (
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

// in returns the settings for the clients of a keyspace. The empty name means DEFAULT.
func (s settings) in(keyspace string) settings {
	s.inKeyspace = func() (*txnkv.Client, error) {
		return txnkv.NewClient(s.scheduler, txnkv.WithAPIVersion(kvrpcpb.APIVersion_V2), txnkv.WithKeyspace(keyspace))
	}
	return s
}

// RunInKeyspace is Run with API V2, in the keyspace DEFAULT.
func RunInKeyspace(t *testing.T) { open(t, read(t).in("")).run(t) }

// sharing is a cluster with several applications, each in its own keyspace.
type sharing struct {
	settings
	operator
	all           []*application
	transactional map[string]txnKeys // by keyspace
}

// Keyspaces runs two raw and two transactional applications of API V2, and a V1 application that
// commits as JuiceFS does, in a prefix keyspace. All use the same keys. Rights are on, and
// FLOTILLA_CERTIFICATE names the directory with the clients' certificate.
func Keyspaces(t *testing.T) {
	dir := os.Getenv("FLOTILLA_CERTIFICATE")
	security := config.NewSecurity(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), nil)
	t.Cleanup(config.UpdateGlobal(func(c *config.Config) { c.Security = security }))
	s := &sharing{settings: read(t), operator: findOperator(t), transactional: map[string]txnKeys{}}

	s.add(t, "volume", volumePrefix, func() keys {
		juiceFS := s.settings
		juiceFS.oneRound = true
		return txnKeys{open(t, juiceFS), volumePrefix}
	})
	s.order(t, "enforce", "")
	for _, name := range []string{"raw1", "raw2"} {
		s.add(t, name, "", func() keys { return s.connectRaw(t, name) })
	}
	for i, name := range []string{"txn1", "txn2"} {
		own := s.in(name)
		own.oneRound = i == 1
		s.add(t, name, "", func() keys { return txnKeys{suite: open(t, own)} })
	}
	_, err := s.in("unknown").connect()
	wantError(t, err, "ENTRY_NOT_FOUND")

	_ = t.Run("CollectionEndsNoSnapshot", s.snapshotsSurvive) &&
		t.Run("ReaderAndDeadClients", s.readerAndDeadClients) && // before collection could end their locks
		t.Run("ForeignKeyspaces", s.foreignKeyspaces) &&
		t.Run("SplitsMergesAndCollection", s.changes) &&
		t.Run("RawRangeWithoutAnEnd", s.deleteToTheEnd) &&
		t.Run("OtherKind", s.otherKind) &&
		t.Run("Refusals", s.refusals)
}

// kinds holds the keyspaces that accept only one kind of keys.
var kinds = map[string]string{"raw2": "raw", "txn2": "transactional"}

func (s *sharing) connectRaw(t *testing.T, keyspace string) keys {
	client, err := rawkv.NewClientWithOpts(t.Context(), s.scheduler, rawkv.WithSecurity(config.GetGlobalConfig().Security),
		rawkv.WithAPIVersion(kvrpcpb.APIVersion_V2), rawkv.WithKeyspace(keyspace))
	check(t, err)
	t.Cleanup(func() { _ = client.Close() }) // it has no request in flight
	return rawKeys{client.SetAtomicForCAS(true)}
}

// volumePrefix is where JuiceFS keeps the metadata of a volume. It lies between the raw and the
// transactional range of API V2.
const volumePrefix = "volume\xfd"

// add creates a keyspace, and connects its application.
func (s *sharing) add(t *testing.T, name, prefix string, connect func() keys) {
	s.order(t, "create", name, "prefix", prefix, "kind", kinds[name])
	s.order(t, "grant", name, "right", "write")
	a := newApplication(name, connect(), s.seed+uint64(len(s.all)))
	if txn, is := a.keys.(txnKeys); is {
		s.transactional[name] = txn
	}
	s.all = append(s.all, a)
}

// order asks the operator for something, and waits until all stores have the catalog. The names and
// values of further arguments are given in turn.
func (s *sharing) order(t *testing.T, verb, keyspace string, more ...string) {
	t.Helper()
	arguments := url.Values{"keyspace": {keyspace}}
	for i := 0; i < len(more); i += 2 {
		arguments.Set(more[i], more[i+1])
	}
	check(t, s.ask(verb, arguments))
	check(t, s.ask("confirm", nil))
}

// snapshotsSurvive lets every transactional client collect up to the present, without and with
// the right to hold the safe point.
func (s *sharing) snapshotsSurvive(t *testing.T) {
	s.putAll(t, probe, "old")
	old := s.transactional["volume"].now(t)
	s.putAll(t, probe, "new")
	collect := func() {
		for name, c := range s.transactional {
			reached, err := c.GC(within(t, time.Minute), c.now(t))
			if check(t, err); reached >= old {
				t.Errorf("%s has moved the safe point to %d, past a snapshot at %d", name, reached, old)
			}
		}
	}
	collect()
	s.order(t, "grant", "", "right", "hold")
	collect()
	s.order(t, "collect", "")
	for name, c := range s.transactional {
		want(t, c.GetSnapshot(old), c.prefix+probe, name+" old")
	}
}

// putAll writes a key in every keyspace. The value begins with the keyspace's name.
func (s *sharing) putAll(t *testing.T, key, value string) {
	t.Helper()
	for _, a := range s.all {
		check(t, a.change(within(t, time.Minute), map[string]string{key: a.name + " " + value}))
	}
}
