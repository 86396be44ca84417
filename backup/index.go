package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/internal/bulk"
)

// maxIndexBytes limits an unsealed index.
const maxIndexBytes = 32 << 20

// index holds what the manifest may not show about the files of rows.
type index struct {
	Parts []part `json:"parts"` // one for each file
}

// part describes a file of rows. Its range ends where that of the next begins.
type part struct {
	From       []byte `json:"from"`
	LongestKey int    `json:"longest_key"`
	summary
}

func (x *index) seal(s *sealer) ([]byte, error) {
	text, err := json.Marshal(x)
	if err != nil {
		return nil, err
	}
	if len(text) > maxIndexBytes-window { // a file does not grow by that much when it is sealed
		return nil, tooManyFiles()
	}
	if err := s.begin(); err != nil {
		return nil, err
	}
	if _, err := s.Write(text); err != nil {
		return nil, err
	}
	return s.end()
}

func tooManyFiles() error {
	return notMet("one backup for each of several prefixes", "the backup needs more files than a manifest and its index can list, which is %d at most", maxFiles)
}

// reader reads the rows of one backup.
type reader struct {
	folder
	*manifest
	index
	identities []age.Identity // empty unless the backup is encrypted
}

// open reads the index, and so tries the keys.
func (d folder) open(ctx context.Context, m *manifest, identities []age.Identity) (*reader, error) {
	r := &reader{folder: d, manifest: m}
	if m.Encrypted {
		r.identities = identities
		if len(identities) == 0 {
			return nil, because(ErrWrongKey, "--identity with the file of the secret key", "backup %s is encrypted", d.id)
		}
	}
	stored, err := d.read(ctx, m.Index)
	if err != nil {
		return nil, err
	}
	switch err := r.decodeIndex(stored); {
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return nil, because(ErrWrongKey, "--identity with the secret key of one of its recipients", "backup %s is encrypted for another key", d.id)
	case err != nil:
		return nil, d.damaged(m.Index.Name, "is malformed")
	}
	return r, nil
}

func (r *reader) decodeIndex(stored []byte) error {
	plain, err := unseal(stored, r.identities)
	if err != nil {
		return err
	}
	defer plain.Close()
	text, err := io.ReadAll(io.LimitReader(plain, maxIndexBytes))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &r.index); err != nil || len(r.Parts) != len(r.Rows) {
		return errMalformed
	}
	for i, p := range r.Parts {
		if !bytes.HasPrefix(p.From, r.Prefix) || i > 0 && bytes.Compare(r.Parts[i-1].From, p.From) >= 0 {
			return errMalformed
		}
	}
	return nil
}

// bounds returns the range of a part. An empty to is the end of the backup's prefix.
func (r *reader) bounds(i int) (from, to []byte) {
	if i+1 < len(r.Parts) {
		to = r.Parts[i+1].From
	}
	return r.Parts[i].From, to
}

// within reports whether a key is in [from, to). An empty to is no bound.
func within(key, from, to []byte) bool {
	return bytes.Compare(key, from) >= 0 && (len(to) == 0 || bytes.Compare(key, to) < 0)
}

// rows returns the rows of a part, from the bytes of its file. A row is valid until the next one.
// If the rows do not match the index, the last element is a *Damaged.
func (r *reader) rows(i int, stored []byte) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		fail := func(why string) { yield(bulk.Row{}, r.damaged(r.Rows[i].Name, "%s", why)) }
		plain, err := unseal(stored, r.identities)
		if err != nil {
			fail("cannot be decrypted")
			return
		}
		defer plain.Close()
		from, to := r.bounds(i)
		var sum summer
		for row, err := range decodeRows(plain) {
			sum.add(row)
			if err != nil || sum.Bytes > r.Parts[i].Bytes || !bytes.HasPrefix(row.Key, r.Prefix) || !within(row.Key, from, to) {
				fail("has malformed rows")
				return
			}
			if !yield(row, nil) {
				return
			}
		}
		if sum.summary != r.Parts[i].summary {
			fail("has other rows than the index says")
		}
	}
}
