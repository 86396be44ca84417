package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// clusterKind asks the scheduler for the kind of the cluster.
func (f *clusterFlags) clusterKind() (is kind.Kind, err error) {
	err = f.WithScheduler(func(ctx context.Context, s *scheduler.Client) (err error) {
		is, _, err = command.KindOf(ctx, s)
		return err
	})
	return is, err
}

// withRegions is like WithAPI, for a command that takes or shows the keys of regions.
func (f *clusterFlags) withRegions(do func(context.Context, *admin.Client, command.RegionKeys) error) error {
	is, err := f.clusterKind()
	if err != nil {
		return err
	}
	return f.WithAPI(func(ctx context.Context, api *admin.Client) error { return do(ctx, api, command.RegionKeysOf(is)) })
}

// storedBounds matches a region's bounds in compact JSON. No text inside a string matches, because
// its quotes are escaped.
var storedBounds = regexp.MustCompile(`"start_key":"([[:xdigit:]]*)","end_key":"([[:xdigit:]]*)"`)

// printWithKeys prints answer as JSON, and adds the fields "from" and "to" to each region in it. All
// other fields stay as they are, also those of a newer scheduler.
func printWithKeys(con *command.Console, k command.RegionKeys, answer any) error {
	var text bytes.Buffer
	if err := (&command.Console{Out: &text}).PrintJSON(answer); err != nil {
		return err
	}
	_, err := con.Out.Write(storedBounds.ReplaceAllFunc(text.Bytes(), func(bounds []byte) []byte {
		stored := storedBounds.FindSubmatch(bounds)
		from, _ := json.Marshal(k.ShowHex(string(stored[1]))) // a string always has a JSON form
		to, _ := json.Marshal(k.ShowHex(string(stored[2])))
		return fmt.Appendf(nil, `"from":%s,"to":%s,%s`, from, to, bounds)
	}))
	return err
}

// printRegionAnswer is like PrintResult for an answer that holds regions.
func printRegionAnswer(con *command.Console, f *clusterFlags, k command.RegionKeys, answer any, text func()) error {
	if f.JSON() {
		return printWithKeys(con, k, answer)
	}
	text()
	return nil
}
