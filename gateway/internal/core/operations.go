package core

import (
	"context"

	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// readGroup is the most keys that one request to the stores reads. Their values are in memory before
// they can be counted.
const readGroup = 32

// reader reads the values for one attempt at a batch or transaction, within MaxRead.
type reader struct {
	call  *Call
	from  source
	bytes int
}

func (r *reader) count(value []byte) error {
	if r.bytes += len(value); r.bytes > MaxRead {
		return TooLarge("the values that the request reads exceed the limit of %d MiB: read fewer keys, or scan them", MaxRead>>20)
	}
	return r.call.hold(r.bytes)
}

// read returns the values of keys. It begins with a few, in case the values are large.
func (r *reader) read(ctx context.Context, keys [][]byte) (values [][]byte, err error) {
	for n := 4; len(keys) > 0; n = min(2*n, readGroup) {
		group, err := r.from.BatchGet(ctx, keys[:min(n, len(keys))])
		if err != nil {
			return nil, err
		}
		for _, value := range group {
			if err := r.count(value); err != nil {
				return nil, err
			}
		}
		values, keys = append(values, group...), keys[len(group):]
	}
	return values, nil
}

// evaluate returns the results of operations, and the last change of each key. It writes nothing.
func (r *reader) evaluate(ctx context.Context, ops []*gatewaypb.Operation) (results []*gatewaypb.Result, changes []change, err error) {
	changed := map[string]int{} // the index in changes
	var keys [][]byte
	var unread []*gatewaypb.Result
	for _, op := range ops {
		result := &gatewaypb.Result{}
		results = append(results, result)
		i, ok := changed[string(op.Key)]
		switch {
		case op.Op == gatewaypb.Operation_GET && ok:
			if err := r.count(changes[i].value); err != nil {
				return nil, nil, err
			}
			setValue(result, changes[i].value)
		case op.Op == gatewaypb.Operation_GET:
			keys, unread = append(keys, op.Key), append(unread, result)
		default:
			ch := change{key: op.Key}
			if op.Op == gatewaypb.Operation_PUT {
				ch, result.Etag = put(op.Key, op.Value, op.TtlSeconds), etagOf(op.Value)
			}
			if ok {
				changes[i] = ch
			} else {
				changed[string(op.Key)] = len(changes)
				changes = append(changes, ch)
			}
		}
	}
	values, err := r.read(ctx, keys)
	for i, value := range values {
		setValue(unread[i], value)
	}
	return results, changes, err
}

func setValue(result *gatewaypb.Result, value []byte) {
	if value != nil {
		result.Found, result.Value, result.Etag = true, value, etagOf(value)
	}
}
