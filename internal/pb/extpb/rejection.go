package extpb

import (
	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// Rejection returns a view of the fields beside the text of a store's refusal. m is the message that
// has the text. The view of any other value can only be read.
func Rejection(m any) *RejectionFields {
	switch m := m.(type) {
	case *kvrpcpb.KeyError:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *errorpb.Error:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawGetResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawPutResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawBatchPutResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawDeleteResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawBatchDeleteResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawDeleteRangeResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawGetKeyTTLResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawCASResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	case *kvrpcpb.RawChecksumResponse:
		return (*RejectionFields)(&m.XXX_unrecognized)
	}
	return nil
}
