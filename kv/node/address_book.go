package node

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
)

// addressesFile is the name of the file in the data directory.
const addressesFile = "ADDRESSES"

// addressBook keeps the addresses of all stores in the data directory of one.
//
// With them, a store that restarts reaches the other replicas of its regions while the scheduler is
// down. A missing or damaged file is no failure: the store then waits for the scheduler.
type addressBook struct {
	write func(text []byte) error // atomic and durable

	mu    sync.Mutex // held while known changes, on disk as well
	known map[uint64]string
}

// openAddressBook reads the file. With an error it returns an empty table, which is usable.
func openAddressBook(d *datadir.Dir) (*addressBook, error) {
	a := &addressBook{write: func(text []byte) error { return d.Write(addressesFile, text) }, known: make(map[uint64]string)}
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

// Of returns the address of a store, empty if it is unknown.
func (a *addressBook) Of(store uint64) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known[store]
}

// Note persists changed addresses. Removed stores stay in the file; they are never looked up.
func (a *addressBook) Note(stores ...*metapb.Store) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := maps.Clone(a.known)
	for _, s := range stores {
		if s.Address != "" { // the scheduler may know only the id of a store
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

// encodeAddresses returns the file that kv/node/FORMAT.md describes.
func encodeAddresses(known map[uint64]string) []byte {
	body := []byte("flotilla addresses, format 1\n")
	for _, store := range slices.Sorted(maps.Keys(known)) {
		body = fmt.Appendf(body, "store %d %q\n", store, known[store])
	}
	return textsum.Append(body)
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
