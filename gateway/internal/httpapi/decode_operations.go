package httpapi

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

var ops = map[string]gatewaypb.Operation_Op{
	"get": gatewaypb.Operation_GET, "put": gatewaypb.Operation_PUT, "delete": gatewaypb.Operation_DELETE,
	"increment": gatewaypb.Operation_INCREMENT, "delete_range": gatewaypb.Operation_DELETE_RANGE,
}

var errNoKey = errors.New("needs the field key")

func (d *decoder) operation() (*gatewaypb.Operation, error) {
	var name string
	var delta int64
	var prefix, start, end []byte
	o := new(gatewaypb.Operation)
	fs := fields{
		bind("op", &name), bind("key", &o.Key), bind("value", &o.Value),
		bind("ttl_seconds", &o.TtlSeconds), bind("delta", &delta),
		bind("prefix", &prefix), bind("start", &start), bind("end", &end),
	}
	if err := d.object(fs, "op"); err != nil {
		return nil, err
	}

	if fs.count("delta") > 0 {
		o.Amount = &gatewaypb.Operation_Delta{Delta: delta}
	}
	if fs.count("prefix", "start", "end") > 0 {
		o.Range = &gatewaypb.Range{Prefix: prefix, Start: start, End: end}
	}
	switch o.Op = ops[name]; {
	case o.Op == gatewaypb.Operation_OP_UNSPECIFIED:
		return nil, fmt.Errorf("has the op %.16q: use get, put, delete, increment or delete_range", name)
	case o.Op != gatewaypb.Operation_DELETE_RANGE && fs.count("key") == 0:
		return nil, errNoKey
	case o.Op == gatewaypb.Operation_PUT && fs.count("value") == 0:
		return nil, errors.New("needs the field value")
	}
	return o, nil
}

func (d *decoder) condition() (*gatewaypb.Condition, error) {
	var (
		c                   gatewaypb.Condition
		exists              bool
		value               []byte
		etag, commit, since string
		prefix, start, end  []byte
	)
	fs := fields{
		bind("key", &c.Key), bind("exists", &exists), bind("value", &value), bind("etag", &etag),
		bind("commit_ts", &commit), bind("unchanged_since", &since),
		bind("prefix", &prefix), bind("start", &start), bind("end", &end),
	}
	if err := d.object(fs); err != nil {
		return nil, err
	}

	if fs.count("key") == 0 && fs.count("unchanged_since") == 0 {
		return nil, errNoKey
	}
	if fs.count("key") == 0 || fs.count("prefix", "start", "end") > 0 {
		c.Range = &gatewaypb.Range{Prefix: prefix, Start: start, End: end}
	}

	switch {
	case fs.count("exists", "value", "etag", "commit_ts", "unchanged_since") != 1:
		return nil, errors.New("needs exactly one of the fields exists, value, etag, commit_ts and unchanged_since")
	case fs.count("exists") == 1:
		c.Test = &gatewaypb.Condition_Exists{Exists: exists}
	case fs.count("value") == 1:
		c.Test = &gatewaypb.Condition_Value{Value: value}
	case fs.count("etag") == 1:
		c.Test = &gatewaypb.Condition_Etag{Etag: etag}
	case fs.count("unchanged_since") == 1:
		c.Test = &gatewaypb.Condition_UnchangedSince{UnchangedSince: since}
	default:
		ts, err := strconv.ParseUint(commit, 10, 64)
		if err != nil {
			return nil, errors.New(`has a commit_ts that is no timestamp: give that of a read, or "0" for a missing key`)
		}
		c.Test = &gatewaypb.Condition_CommitTs{CommitTs: ts}
	}
	return &c, nil
}
