package wire

import (
	"strings"

	"github.com/pingcap/kvproto/pkg/errorpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// Undetermined reports whether the store itself does not know the request's outcome.
func Undetermined(e *errorpb.Error) bool {
	return extpb.Error(e).HasUndeterminedResult() || strings.Contains(e.GetMessage(), phrase.Undetermined)
}
