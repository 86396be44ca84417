package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"sort"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/proto/kind"
)

// index holds what the manifest may not show about the files of rows.
type index struct {
	Parts   []part           `json:"parts"` // one for each file
	Catalog keyspace.Catalog `json:"catalog,omitzero"`

	// Permissions means that they were on when a keyspace or a prefix was backed up. A backup of a
	// whole cluster has that in its catalog.
	Permissions bool `json:"permissions,omitempty"`

	// The keys that are unknown before the manifest's DeletedAt.
	DeletedFrom []byte `json:"deleted_from,omitempty"`
	DeletedTo   []byte `json:"deleted_to,omitempty"`

	// Deletions narrows that to the single ranges and their times. Earlier releases lack it.
	Deletions []layer.Deletion `json:"deletions,omitempty"`
}

// part describes a file of rows. Its range ends where that of the next begins, or with its area.
type part struct {
	From       []byte `json:"from"`
	LongestKey int    `json:"longest_key"`
	rowfile.Summary
}

func (x *index) seal(s *seal.Sealer) ([]byte, error) {
	text, err := json.Marshal(x)
	if err != nil {
		return nil, err
	}
	if len(text) > seal.MaxFileBytes-seal.Window { // a file does not grow by that much when it is sealed
		return nil, tooManyFiles()
	}
	return s.Seal(text)
}

func tooManyFiles() error {
	return problem.NotMet("one backup for each of several prefixes", "the backup needs more files than a manifest and its index can list, which is %d at most", maxFiles)
}

// reader reads the rows of one backup.
type reader struct {
	folder
	*manifest
	index
	areas      area.List
	identities []age.Identity // empty unless the backup is encrypted
	merged     []mergedPart   // for a time after the full backup, they take the place of the files
}

// open reads the index, and so tries the keys.
func (d folder) open(ctx context.Context, m *manifest, identities []age.Identity) (*reader, error) {
	r := &reader{folder: d, manifest: m}
	if m.Encrypted {
		r.identities = identities
		if len(identities) == 0 {
			return nil, problem.Because(ErrWrongKey, "--identity with the file of the secret key", "backup %s is encrypted", d.id)
		}
	}
	stored, err := d.Read(ctx, m.Index)
	if err != nil {
		return nil, err
	}
	switch err := r.decodeIndex(stored); {
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return nil, problem.Because(ErrWrongKey, "--identity with the secret key of one of its recipients", "backup %s is encrypted for another key", d.id)
	case err != nil:
		return nil, d.Damaged(m.Index.Name, "is malformed")
	}
	return r, nil
}

func (r *reader) decodeIndex(stored []byte) error {
	text, err := seal.ReadAll(stored, r.identities)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &r.index); err != nil || len(r.Parts) != len(r.Rows) || !r.validCatalog() {
		return rowfile.ErrMalformed
	}
	r.areas = area.OfBackup(&r.Catalog, r.Kind == kind.Transactional, r.Keyspace, r.Prefix)
	for i, p := range r.Parts {
		if _, found := r.areas.Find(p.From); !found || i > 0 && bytes.Compare(r.Parts[i-1].From, p.From) >= 0 {
			return rowfile.ErrMalformed
		}
	}
	return nil
}

// validCatalog reports whether the catalog has the manifest's keyspaces, each of them once.
func (r *reader) validCatalog() bool {
	c, names := &r.Catalog, r.Keyspaces
	if r.Keyspace != "" {
		names = append([]string{r.Keyspace}, names...)
	}
	for i := range c.Keyspaces {
		if k := &c.Keyspaces[i]; !area.Exists(k) || k.Name == "" || c.Named(k.Name) != k || c.Kind != r.Kind {
			return false
		}
	}
	return c.Validate() == nil && slices.Equal(names, area.NamesIn(c))
}

// bounds returns the range of a part. An empty to is no bound.
func (r *reader) bounds(i int) (from, to []byte) {
	if i+1 < len(r.Parts) {
		to = r.Parts[i+1].From
	}
	a, _ := r.areas.Find(r.Parts[i].From)
	return r.Parts[i].From, area.MinEnd(to, a.End)
}

// partsIn returns the parts that overlap some areas, each of which lies in another of the backup's.
func (r *reader) partsIn(all ...area.Area) (parts []int) {
	for _, a := range all {
		first := sort.Search(len(r.Parts), func(i int) bool {
			_, to := r.bounds(i)
			return area.Within(a.Start, nil, to)
		})
		for i := first; i < len(r.Parts) && area.Within(r.Parts[i].From, nil, a.End); i++ {
			parts = append(parts, i)
		}
	}
	return parts
}

// rows returns the rows of a part, from the bytes of its file. A row is valid until the next one.
// If the rows do not match the index, the last element is a *Damaged.
func (r *reader) rows(i int, stored []byte) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		fail := func(why string) { yield(bulk.Row{}, r.Damaged(r.Rows[i].Name, "%s", why)) }
		plain, err := seal.Open(stored, r.identities)
		if err != nil {
			fail("cannot be decrypted")
			return
		}
		defer plain.Close()
		from, to := r.bounds(i)
		var sum rowfile.Summer
		for row, err := range rowfile.Decode(plain) {
			sum.Add(row)
			if err != nil || sum.Bytes > r.Parts[i].Bytes || !area.Within(row.Key, from, to) {
				fail("has malformed rows")
				return
			}
			if !yield(row, nil) {
				return
			}
		}
		if sum.Summary != r.Parts[i].Summary {
			fail("has other rows than the index says")
		}
	}
}
