package oldcopy

import "github.com/flotillakv/flotilla/internal/pb/extpb"

// WithPosition returns the unknown fields of a pdpb.StoreStats or a metapb.Store with the
// position of the store's log in the place of an earlier one.
func WithPosition(fields []byte, position uint64) []byte {
	f := extpb.StoreFields(fields)
	f.SetPosition(position)
	return f
}

// Position returns the position in the unknown fields of a message, 0 if there is none.
func Position(fields []byte) uint64 {
	return (*extpb.StoreFields)(&fields).Position()
}

// Mark returns the unknown fields of a pdpb.PeerReport about a replica of an older copy.
func Mark() []byte {
	var f extpb.PeerReportFields
	f.AddOldCopy(true)
	return f
}

// IsMarked reports whether a pdpb.PeerReport has the Mark.
func IsMarked(fields []byte) bool {
	return (*extpb.PeerReportFields)(&fields).OldCopy()
}

// MarkSilent returns the unknown fields of a pdpb.PeerReport about a replica that is quarantined for
// another reason, and so does not vote. The report's state cannot tell: a replica that installs a
// snapshot or has damaged rows is unavailable too, but votes.
func MarkSilent() []byte {
	var f extpb.PeerReportFields
	f.AddSilent(true)
	return f
}

// IsSilent reports whether a pdpb.PeerReport has the fields of MarkSilent.
func IsSilent(fields []byte) bool {
	return (*extpb.PeerReportFields)(&fields).Silent()
}

// MarkReport returns the unknown fields of a pdpb.StoreReport that lists every replica with a log.
// restored says that the store's disk was once restored from an older copy.
func MarkReport(restored bool) []byte {
	var f extpb.StoreReportFields
	f.AddComplete(true)
	if restored {
		f.AddRestored(true)
	}
	return f
}

// ReportMarks reads the fields of MarkReport. The reports of earlier releases are not complete: they
// omit a replica that installs its first snapshot, or whose log was just replaced.
func ReportMarks(fields []byte) (complete, restored bool) {
	f := extpb.StoreReportFields(fields)
	return f.Complete(), f.Restored()
}
