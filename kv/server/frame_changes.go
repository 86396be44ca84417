package server

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// A prewrite or a commit shares one allocation with its wrappers.
type (
	prewriteRequest struct {
		request fromClient
		command tikvpb.BatchCommandsRequest_Request_Prewrite
		message kvrpcpb.PrewriteRequest
	}
	commitRequest struct {
		request fromClient
		command tikvpb.BatchCommandsRequest_Request_Commit
		message kvrpcpb.CommitRequest
	}
)

// consumeChange decodes the fields of a prewrite or a commit. The context is the most expensive of
// them, so it is shared as for a single. The result is nil unless the request has exactly one
// context, as its first field.
func (f *frame) consumeChange(command protowire.Number, fields []byte) *fromClient {
	number, wire, n := protowire.ConsumeTag(fields)
	if number != fieldContext || wire != protowire.BytesType {
		return nil
	}
	context, length := protowire.ConsumeBytes(fields[n:])
	if length < 0 || !f.consumeContext(context) {
		return nil
	}
	fields = fields[n+length:]

	if command == fieldCommit {
		c := new(commitRequest)
		if c.message.Unmarshal(fields) != nil || c.message.Context != nil {
			return nil
		}
		c.message.Context, c.command.Commit, c.request.Cmd = f.context, &c.message, &c.command
		return &c.request
	}

	p := new(prewriteRequest)
	if p.message.Unmarshal(fields) != nil || p.message.Context != nil {
		return nil
	}
	p.message.Context, p.command.Prewrite, p.request.Cmd = f.context, &p.message, &p.command
	return &p.request
}
