package codec

import (
	"reflect"

	"github.com/pingcap/kvproto/pkg/sharedbytes"
	"github.com/pingcap/kvproto/pkg/tikvpb"
)

// aliases reports whether a decoded m may keep references into the bytes it was
// decoded from. The answer depends on its type alone and is remembered.
func (c *Codec) aliases(m message) bool {
	switch m.(type) {
	case *tikvpb.BatchCommandsRequest, *tikvpb.BatchRaftMessage: // the hot path, held by a test
		return false
	}
	t := reflect.TypeOf(m)
	if known, ok := c.aliasing.Load(t); ok {
		return known.(bool)
	}
	found := reachesShared(t, make(map[reflect.Type]bool))
	c.aliasing.Store(t, found)
	return found
}

// isAliasing is like aliases, for one response of a frame. Flotilla's stores never send such a response.
func isAliasing(r *tikvpb.BatchCommandsResponse_Response) bool { return r.GetCoprocessor() != nil }

var sharedBytes = reflect.TypeFor[sharedbytes.SharedBytes]()

// reachesShared reports whether a value of type t can hold SharedBytes. An
// interface is a oneof: which types fit it is not known here, so the generated
// list of wrappers is asked for.
func reachesShared(t reflect.Type, seen map[reflect.Type]bool) bool {
	if t == sharedBytes {
		return true
	}
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer:
		return oneofReachesShared(t, seen) || reachesShared(t.Elem(), seen)
	case reflect.Slice, reflect.Array:
		return reachesShared(t.Elem(), seen)
	case reflect.Map:
		return reachesShared(t.Key(), seen) || reachesShared(t.Elem(), seen)
	case reflect.Struct:
		for i := range t.NumField() {
			if reachesShared(t.Field(i).Type, seen) {
				return true
			}
		}
	}
	return false
}

func oneofReachesShared(t reflect.Type, seen map[reflect.Type]bool) bool {
	m, ok := reflect.Zero(t).Interface().(interface{ XXX_OneofWrappers() []any })
	if !ok {
		return false
	}
	for _, wrapper := range m.XXX_OneofWrappers() {
		if reachesShared(reflect.TypeOf(wrapper), seen) {
			return true
		}
	}
	return false
}
