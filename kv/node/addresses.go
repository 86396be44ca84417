package node

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
)

// addresses are where the stores of the cluster were last known to be, this one among
// them. They are kept in the data directory, for a start while the scheduler is away.
type addresses struct {
	write func(text []byte) error // as a whole and durably

	mu    sync.Mutex // held while known changes, on disk as well
	known map[uint64]string
}

// openAddresses reads them. Beside an error there are none: they are learned anew.
func openAddresses(d *dataDir) (*addresses, error) {
	a := &addresses{write: func(text []byte) error { return d.Write(addressesFile, text) }, known: make(map[uint64]string)}
	text, found, err := d.Read(addressesFile)
	if !found {
		return a, err
	}
	known, err := decodeAddresses(text)
	if err == nil {
		a.known = known
	}
	return a, errors.WithMessage(err, addressesFile)
}

// of a store; empty if it is not known.
func (a *addresses) of(store uint64) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known[store]
}

// note writes down what is new. Stores that are gone stay: nobody looks for them.
func (a *addresses) note(stores ...*metapb.Store) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := maps.Clone(a.known)
	for _, s := range stores {
		if s.Address != "" { // schedulers may list a store that they only know by name
			known[s.Id] = s.Address
		}
	}
	if maps.Equal(known, a.known) {
		return nil
	}
	if err := a.write(encodeAddresses(known)); err != nil {
		return err
	}
	a.known = known
	return nil
}

// encodeAddresses is the file that FORMAT.md draws.
func encodeAddresses(known map[uint64]string) []byte {
	body := []byte("flotilla addresses, format 1\n")
	for _, store := range slices.Sorted(maps.Keys(known)) {
		body = fmt.Appendf(body, "store %d %q\n", store, known[store])
	}
	return fmt.Appendf(body, "crc32c %08x\n", crc32.Checksum(body, castagnoli))
}

func decodeAddresses(text []byte) (map[uint64]string, error) {
	known := make(map[uint64]string)
	for line := range strings.Lines(string(text)) {
		var store uint64
		var addr string
		if _, err := fmt.Sscanf(line, "store %d %q\n", &store, &addr); err == nil {
			known[store] = addr
		}
	}
	if !bytes.Equal(encodeAddresses(known), text) {
		return nil, errors.New("it is damaged, or of another release")
	}
	return known, nil
}
