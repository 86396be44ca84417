package logstore

import (
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

// Inspection is the result of reading a log without changing it.
type Inspection struct {
	// Log shows the regions as Open would; when Refusal is set, as they were up to
	// the first damage. It is read-only, and the caller must close it.
	Log *Store

	// Refusal is the error that Open would return: a *Corrupt, a *Newer, or nil.
	Refusal error

	Segments []SegmentSummary // ascending
}

// SegmentSummary describes the groups of one file, each validated separately.
type SegmentSummary struct {
	File        string `json:"file"`
	Bytes       int64  `json:"bytes"`
	Groups      int    `json:"groups"`         // whole ones
	First       uint64 `json:"first_sequence"` // of them; 0 when there is none
	Last        uint64 `json:"last_sequence"`
	End         int64  `json:"end"`               // after the last whole group
	Torn        bool   `json:"torn"`              // a group was begun there, and never acknowledged
	Damaged     []Gap  `json:"damaged,omitempty"` // gaps that intact groups follow
	Unreadable  string `json:"unreadable,omitempty"`
	groupHeader groupHeader
}

// Gap is a part of a segment in which groups are damaged.
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Inspect reads the log in dir for fsck, and changes nothing. The error is the file system's;
// damage is in the inspection. The caller has the directory to itself.
func Inspect(fs vfs.FS, dir string, o Options) (*Inspection, error) {
	s, err := newStore(readOnly{fs}, dir, o)
	if err != nil {
		return nil, err
	}
	is := &Inspection{Log: s}
	found, err := s.read()
	var corrupt *Corrupt
	var newer *Newer
	switch {
	case errors.As(err, &corrupt), errors.As(err, &newer):
		is.Refusal = err
	case err != nil:
		_ = s.Close() // nothing was written
		return nil, err
	case len(s.segments) == 0:
		is.Refusal = &Corrupt{File: dir, What: "no segment exists"}
	}
	for _, number := range found.segments {
		is.Segments = append(is.Segments, s.files.summarise(number))
	}
	is.markTorn()
	return is, nil
}

// markTorn finds the group that was being written when the log ended.
func (is *Inspection) markTorn() {
	newest := uint64(0)
	for i := range is.Segments {
		newest = max(newest, is.Segments[i].Last)
	}
	for i := range is.Segments {
		s := &is.Segments[i]
		s.Torn = s.groupHeader.sequence == newest+1
	}
}

// summarise reads all groups of a segment, and continues past damage.
func (f *files) summarise(number uint64) SegmentSummary {
	sum := SegmentSummary{File: segmentName(number, segmentSuffix), End: blockBytes}
	if info, err := f.fs.Stat(f.path(sum.File)); err == nil {
		sum.Bytes = info.Size()
	}
	seg, err := f.open(number)
	if err != nil {
		sum.Unreadable = err.Error()
		return sum
	}
	defer seg.file.Close()
	scan := &scanner{segment: seg, at: blockBytes}
	for at := int64(blockBytes); at < seg.size; {
		g, ok, err := scan.group(at)
		if err != nil {
			sum.Unreadable = err.Error()
			return sum
		}
		if !ok {
			at += blockBytes
			continue
		}
		if at > sum.End {
			sum.Damaged = append(sum.Damaged, Gap{From: sum.End, To: at})
		}
		if sum.Groups++; sum.Groups == 1 {
			sum.First = g.sequence
		}
		at += alignUp(int64(len(g.bytes)))
		sum.Last, sum.End = g.sequence, at
	}
	if h, _, ok, err := scan.header(sum.End); ok && err == nil {
		sum.groupHeader = h
	}
	return sum
}

// readOnly is a file system on which nothing can be changed.
type readOnly struct{ vfs.FS }

func (r readOnly) OpenReadWrite(name string, _ vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return r.Open(name, o...)
}

func (readOnly) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, refuseChange("create", name)
}

func (readOnly) ReuseForWrite(name, _ string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, refuseChange("reuse", name)
}

func (readOnly) Link(name, _ string) error                 { return refuseChange("link", name) }
func (readOnly) Remove(name string) error                  { return refuseChange("remove", name) }
func (readOnly) RemoveAll(name string) error               { return refuseChange("remove", name) }
func (readOnly) Rename(name, _ string) error               { return refuseChange("rename", name) }
func (readOnly) MkdirAll(name string, _ os.FileMode) error { return refuseChange("mkdir", name) }

func refuseChange(op, name string) error {
	return &os.PathError{Op: op, Path: name, Err: os.ErrPermission}
}
