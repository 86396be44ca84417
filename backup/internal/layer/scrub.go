package layer

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/seal"
)

const (
	// scrubFiles is the number of files that have their turn in one step.
	scrubFiles = 128

	// smallFileBytes is the size up to which it costs no more to read a file than to look for it.
	smallFileBytes = 64 << 10
)

// Scrubber looks for lost files of a chain that is being written, at a cost for each step that does
// not depend on the chain's length.
type Scrubber struct {
	chain Chain
	last  int         // the last layer of this round
	next  int         // the next manifest to read
	files []seal.File // of the manifests before it, and still to be checked
}

// NewScrubber returns a scrubber that begins with the full backup.
func NewScrubber(c Chain) *Scrubber { return &Scrubber{chain: c} }

// Step checks both ends of the chain, because a rule of expiry takes the oldest files and a return
// to an older copy the newest. It then checks the next few of all files, which take turns.
// After an error, the next step checks the same files.
func (s *Scrubber) Step(ctx context.Context, last *Manifest) error {
	for _, m := range []*Manifest{s.chain.Origin, last} {
		if err := requireManifest(ctx, s.chain, m); err != nil {
			return err
		}
		files := m.OwnFiles()
		if err := checkFiles(ctx, s.chain, files[:min(2, len(files))]); err != nil {
			return err
		}
	}

	// A round ends with the layer that was the last at its start, or a growing chain might prolong
	// it for ever.
	if s.next > s.last && len(s.files) == 0 {
		s.next = 0
	}
	if s.next == 0 || last.Number < s.last {
		s.last = last.Number
	}
	if len(s.files) < scrubFiles {
		if err := s.readManifests(ctx, min(s.last, s.next+scrubFiles-1)); err != nil {
			return err
		}
	}

	n := min(len(s.files), scrubFiles)
	if err := checkFiles(ctx, s.chain, s.files[:n]); err != nil {
		return err
	}
	s.files = s.files[n:]
	return nil
}

// readManifests queues the files of the next layers, up to some number.
func (s *Scrubber) readManifests(ctx context.Context, last int) error {
	var numbers []int
	for n := s.next; n <= last; n++ {
		numbers = append(numbers, n)
	}
	for m, err := range s.chain.manifests(ctx, numbers) {
		if err != nil {
			return err
		}
		s.next, s.files = m.Number+1, append(s.files, m.OwnFiles()...)
	}
	return nil
}

// checkFiles fails if a file is missing or too short, or if a small one has the wrong checksum.
func checkFiles(ctx context.Context, d Folder, files []seal.File) error {
	checkOne := func(ctx context.Context, f seal.File) ([]byte, error) {
		if f.Size <= smallFileBytes {
			return d.Read(ctx, f)
		}
		return nil, d.Require(ctx, f)
	}
	for batch := range slices.Chunk(files, filesAtOnce) {
		for _, err := range atOnce(ctx, batch, checkOne) {
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// requireManifest fails unless the folder still has a manifest as it was written.
func requireManifest(ctx context.Context, d Folder, m *Manifest) error {
	data, err := d.Get(ctx, Name(m.Number), seal.MaxFileBytes)
	if err == nil && seal.Hash(data) != m.Hash {
		return d.Damaged(Name(m.Number), "was replaced")
	}
	return err
}
