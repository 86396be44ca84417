package wire

import (
	"strings"

	"github.com/pingcap/kvproto/pkg/errorpb"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// undeterminedField is errorpb.Error.undetermined_result, which newer servers send and the
// pinned kvproto does not define.
const undeterminedField = 22

// UndeterminedText is in the message of every such answer.
const UndeterminedText = "outcome undetermined"

// Undetermined reports whether the store itself does not know the request's outcome.
func Undetermined(e *errorpb.Error) bool {
	_, _, told := unknown.Find(e.XXX_unrecognized, undeterminedField)
	return told || strings.Contains(e.GetMessage(), UndeterminedText)
}
