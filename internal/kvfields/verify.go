package kvfields

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

const verifyField protowire.Number = 50_089

// AskVerify adds a mark to the unknown fields of a raw or transactional scan. Before it responds,
// the store then verifies the checksums of the blocks that the scan has read.
func AskVerify(request []byte) []byte { return appendNumber(request, verifyField, 1) }

// AsksVerify reports whether a request has the mark.
func AsksVerify(request []byte) bool {
	mark, _, _ := unknown.Find(request, verifyField)
	return mark != 0
}
