package lifecycle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// The limits of the catalog.
const (
	MaxKeyspaces   = 4096 // without tombstones
	MaxPrefixBytes = 256
	MaxConfigBytes = 4096 // of the keys and values of one keyspace

	keptTombstones = 16

	// A catalog of fullBytes has room only for revoked certificates, up to revokingBytes. The rest of
	// keyspace.MaxBytes is enough to drop every keyspace.
	fullBytes     = 960 << 10
	revokingBytes = 1100 << 10
)

// CheckSize returns an error if a change adds more than the catalog has room for. size is the length
// of the new encoding.
func CheckSize(before, after *keyspace.Catalog, size int) error {
	if size <= fullBytes {
		return nil
	}
	revokes := len(after.Access.Revoked) > len(before.Access.Revoked) ||
		len(after.Access.RevokedUsers) > len(before.Access.RevokedUsers)
	if size > keyspace.MaxBytes || revokes && size > revokingBytes || optionalBytes(after) > optionalBytes(before) {
		return refusedf("the catalog of keyspaces and rights is full (%d KiB): drop keyspaces, or remove grants or configuration", size>>10)
	}
	return nil
}

// optionalBytes measures a catalog without the parts that restrict clients.
func optionalBytes(c *keyspace.Catalog) int {
	rest := keyspace.Catalog{Access: keyspace.Access{
		Enabled: true, Outside: c.Access.Outside, Hold: c.Access.Hold, Backup: c.Access.Backup, Tokens: c.Access.Tokens,
	}}
	for _, k := range c.Keyspaces {
		rest.Keyspaces = append(rest.Keyspaces, keyspace.Keyspace{Name: k.Name, Prefix: k.Prefix, Quota: k.Quota, Config: k.Config, Grants: k.Grants})
	}
	return len(rest.Encode())
}

func checkConfig(config map[string]string) error {
	size := 0
	for _, key := range slices.Sorted(maps.Keys(config)) {
		if key == "" || !utf8.ValidString(key) || !utf8.ValidString(config[key]) {
			return invalidf("a keyspace's configuration must be UTF-8 text, and its keys must not be empty")
		}
		if !strings.HasPrefix(key, keyspace.ConfigPortPrefix) { // only the catalog's size limits these
			size += len(key) + len(config[key])
		}
	}
	switch {
	case size > MaxConfigBytes:
		return invalidf("the keyspace's configuration has %d bytes, and the limit is %d", size, MaxConfigBytes)
	case config["gc_management_type"] == "keyspace_level":
		return invalidf("clients of all keyspaces share one safe point: leave out gc_management_type=keyspace_level, " +
			"and see flotilla keyspace history")
	}
	if _, err := keyspace.ParseEtcdPorts(config); err != nil {
		return invalidf("%v", err)
	}
	if err := keyspace.CheckDeletions(config); err != nil {
		return invalidf("%v", err)
	}
	if _, err := keyspace.ParseHistory(config); err != nil {
		return invalidf("%v", err)
	}
	return nil
}

func invalidf(format string, args ...any) error {
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf(format, args...))
}

func refusedf(format string, args ...any) error {
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf(format, args...))
}
