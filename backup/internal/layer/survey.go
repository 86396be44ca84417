package layer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/seal"
)

// Survey is the state of a chain, as far as a listing of its files shows.
type Survey struct {
	Layers     int
	Bytes      uint64    // of all their files
	Last       *Manifest // the last before any fault
	End        uint64    // the latest time that the chain is known to have had
	EndKnown   bool      // End is that of the last layer
	Fault      error     // names the first file that is missing or damaged
	Unfinished bool      // the next layer has files, and no manifest
	Leftovers  []string  // files that no manifest lists; the next layer may still do so

	numbers   []int  // of the manifests, sorted
	fileBytes uint64 // of the other files, without the leftovers
}

// Hold returns how long the cluster waits for the next layer, or 0 if that is unknown.
func (s Survey) Hold() time.Duration {
	if s.Last == nil {
		return 0
	}
	return time.Duration(min(s.Last.HoldSeconds, 1<<32)) * time.Second
}

func count(found map[string]bucket.Object) (s Survey) {
	files := make(map[int][]string)
	for name, o := range found {
		number, isManifest := NumberOf(name)
		switch {
		case number == 0:
			continue
		case isManifest:
			s.numbers, s.Layers = append(s.numbers, number), max(s.Layers, number)
		default: // it was written after the preceding manifest
			files[number], s.Layers = append(files[number], name), max(s.Layers, number-1)
			s.fileBytes += uint64(o.Size)
		}
		s.Bytes += uint64(o.Size)
	}
	s.Leftovers = files[s.Layers+1]
	s.Unfinished = len(s.Leftovers) > 0
	for _, name := range s.Leftovers {
		s.fileBytes -= uint64(found[name].Size)
	}
	slices.Sort(s.numbers)
	return s
}

// Survey judges a listing of the chain's directory. If the sizes add up, it reads only one manifest.
// A listing that was made while layers were added may lack any of the new files, so a file counts
// as missing only if it cannot be read either.
func (c Chain) Survey(ctx context.Context, found map[string]bucket.Object) (s Survey, err error) {
	s = count(found)
	s.Last, err = c.manifest(ctx, s.Layers)
	s.End, s.EndKnown = cmp.Or(s.Last, c.Origin).UpTo, err == nil
	if err != nil && !isDamage(err) {
		return s, err
	}
	if err == nil && len(s.numbers) == s.Layers && s.Last.ChainBytes == s.fileBytes {
		return s, nil
	}
	s.Last = c.Origin
	unlisted := maps.Clone(found)
	for m, err := range c.manifests(ctx, s.expected()) {
		if err == nil {
			err = c.requireFiles(ctx, m, found)
		}
		if isDamage(err) {
			s.Fault = err
			return s, nil
		} else if err != nil {
			return s, err
		}
		s.Last, s.End = m, max(s.End, m.UpTo)
		for _, f := range m.OwnFiles() {
			delete(unlisted, f.Name)
		}
	}
	for name := range unlisted {
		if number, isManifest := NumberOf(name); number > 0 && !isManifest && found[Name(number)].Size > 0 {
			s.Leftovers = append(s.Leftovers, name)
		}
	}
	return s, nil
}

// expected returns the numbers of the manifests that must exist. Of a long sequence that is absent
// from the listing, it has only the beginning.
func (s Survey) expected() (numbers []int) {
	const most = 100
	last := 0
	for _, listed := range append(slices.Clip(s.numbers), s.Layers) {
		for n := last + 1; n < min(listed, last+most); n++ {
			numbers = append(numbers, n)
		}
		if listed > last {
			numbers, last = append(numbers, listed), listed
		}
	}
	return numbers
}

func (c Chain) requireFiles(ctx context.Context, m *Manifest, found map[string]bucket.Object) error {
	for _, f := range m.OwnFiles() {
		if found[f.Name].Size != f.Size {
			if _, err := c.Read(ctx, f); err != nil {
				return err
			}
		}
	}
	return nil
}

// Verify reads all files of a surveyed chain, and returns a fault for each that is missing or
// damaged. Unless it is to decode them, it needs no key. It calls pace with the size of each.
func (c Chain) Verify(ctx context.Context, s Survey, decode bool, pace func(bytes uint64) error) (faults []error, err error) {
	collect := func(err error) error {
		if isDamage(err) {
			faults, err = append(faults, err), nil
		}
		return err
	}
	var files []seal.File
	for m, err := range c.manifests(ctx, s.expected()) {
		switch {
		case err != nil:
		case decode && len(m.OwnFiles()) > len(m.Files):
			files = append(files, m.Files...)
			_, err = c.catalog(ctx, m, nil)
		default:
			files = append(files, m.OwnFiles()...)
		}
		if err := collect(err); err != nil {
			return nil, err
		}
	}
	err = c.eachFile(ctx, files, func(f seal.File, stored []byte, err error) error {
		if err == nil && decode {
			err = c.decode(f, stored, func(Change) error { return nil })
		}
		if err := collect(err); err != nil {
			return err
		}
		return pace(uint64(f.Size))
	})
	if err == nil {
		err = pace(s.Bytes - s.fileBytes) // the manifests
	}
	return faults, err
}
