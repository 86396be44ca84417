package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// regionKeys converts between the application's keys, which commands take and show, and the stored
// keys that bound regions. The two differ in a transactional cluster.
type regionKeys struct{ encoded bool }

// regionKeysOf returns the conversion for a kind of cluster. The bounds of an undecided cluster are
// encoded, because a split at any other key would have made it raw.
func regionKeysOf(k kind.Kind) regionKeys {
	return regionKeys{encoded: k == kind.Transactional || k == kind.Undecided}
}

// clusterKind asks the scheduler for the kind of the cluster.
func (f *clusterFlags) clusterKind() (is kind.Kind, err error) {
	err = f.withScheduler(func(ctx context.Context, s *scheduler.Client) error {
		cluster, err := s.GetClusterConfig(ctx)
		if err == nil {
			is = kind.Of(cluster.XXX_unrecognized)
		}
		return err
	})
	return is, err
}

// withRegions is like withAPI, for a command that takes or shows the keys of regions.
func (f *clusterFlags) withRegions(do func(context.Context, *admin.Client, regionKeys) error) error {
	is, err := f.clusterKind()
	if err != nil {
		return err
	}
	return f.withAPI(func(ctx context.Context, api *admin.Client) error { return do(ctx, api, regionKeysOf(is)) })
}

// regionKey is a key as a user has given it.
type regionKey struct {
	key    []byte
	stored bool // it is validly encoded and in hexadecimal, as in the scheduler's JSON
}

func parseRegionKey(arg string) (regionKey, error) {
	key, err := parseBytes(arg)
	return regionKey{key, strings.HasPrefix(arg, "hex:") && mvcc.IsEncodedKey(key)}, err
}

// stored returns a key in the form that the scheduler knows.
func (k regionKeys) stored(given regionKey) []byte {
	if !k.encoded || given.stored || len(given.key) == 0 {
		return given.key
	}
	return mvcc.EncodeKey(given.key)
}

// show returns a region's bound as an argument that names it again, or "" if there is no bound.
func (k regionKeys) show(stored []byte) string {
	key := stored
	if k.encoded && mvcc.IsEncodedKey(stored) {
		switch decoded, _ := mvcc.DecodeKey(stored); {
		case mvcc.IsEncodedKey(decoded): // in hexadecimal it would be taken for a stored key
			return "b64:" + base64.StdEncoding.EncodeToString(decoded)
		case len(decoded) > 0:
			key = decoded
		}
	}
	switch text := printable(key); {
	case strings.TrimSpace(text) != text, strings.Contains(text, "  "): // a table would hide the spaces
		return "hex:" + hex.EncodeToString(key)
	case strings.HasPrefix(text, "-"), text == noUpperBound:
		return "text:" + text
	default:
		return text
	}
}

// showHex is like show for a key from the API.
func (k regionKeys) showHex(stored string) string {
	key, err := hex.DecodeString(stored)
	if err != nil {
		return asTyped(stored)
	}
	return k.show(key)
}

// The first region has no lower bound, and the last one has no upper bound.
const (
	noLowerBound = "-∞"
	noUpperBound = "+∞"
)

// from and to format a region's bounds from the API for people.
func (k regionKeys) from(stored string) string { return cmp.Or(k.showHex(stored), noLowerBound) }

func (k regionKeys) to(stored string) string { return cmp.Or(k.showHex(stored), noUpperBound) }

// storedBounds matches a region's bounds in compact JSON. No text inside a string matches, because
// its quotes are escaped.
var storedBounds = regexp.MustCompile(`"start_key":"([[:xdigit:]]*)","end_key":"([[:xdigit:]]*)"`)

// printWithKeys prints answer as JSON, and adds the fields "from" and "to" to each region in it. All
// other fields stay as they are, also those of a newer scheduler.
func (a *app) printWithKeys(k regionKeys, answer any) error {
	var text bytes.Buffer
	if err := (&app{out: &text}).printJSON(answer); err != nil {
		return err
	}
	_, err := a.out.Write(storedBounds.ReplaceAllFunc(text.Bytes(), func(bounds []byte) []byte {
		stored := storedBounds.FindSubmatch(bounds)
		from, _ := json.Marshal(k.showHex(string(stored[1]))) // a string always has a JSON form
		to, _ := json.Marshal(k.showHex(string(stored[2])))
		return fmt.Appendf(nil, `"from":%s,"to":%s,%s`, from, to, bounds)
	}))
	return err
}

// printRegionAnswer is like printAnswer for an answer that holds regions.
func (a *app) printRegionAnswer(f *regionFlags, k regionKeys, answer any, text func()) error {
	if f.json() {
		return a.printWithKeys(k, answer)
	}
	text()
	return nil
}
