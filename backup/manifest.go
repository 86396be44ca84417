package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"time"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/proto/kind"
)

const (
	newestFormat = layer.NewestFormat
	manifestName = "manifest"

	maxFiles = 100_000
)

// idTime is the form of the time with which an id begins. Ids of different milliseconds sort by age.
const idTime = "20060102T150405.000Z"

// The names that this package gives. It reads and deletes nothing else.
var (
	idForm   = regexp.MustCompile(`^\d{8}T\d{6}\.\d{3}Z-[0-9a-f]{8}$`)
	fileForm = regexp.MustCompile(`^(rows|index)-[0-9a-f]{16}$`)
)

// Info describes a backup. It is not encrypted.
type Info struct {
	ID        string    `json:"id"`
	ClusterID uint64    `json:"cluster_id,string"`
	Kind      kind.Kind `json:"kind"`
	Prefix    []byte    `json:"prefix"` // of all keys, within Keyspace if there is one; may be empty

	// Keyspace and KeyspaceID are set in a backup of one keyspace. Kind is still that of the cluster.
	Keyspace   string `json:"keyspace,omitempty"`
	KeyspaceID uint32 `json:"keyspace_id,omitempty"`

	// Keyspaces lists those in a backup of the whole cluster. OmittedKeyspaces lists those that it
	// lacks, because they were created or deleted while it ran.
	Keyspaces        []string `json:"keyspaces,omitempty"`
	OmittedKeyspaces []string `json:"omitted_keyspaces,omitempty"`

	// Timestamp is the moment that a transactional backup shows, and the start of a raw one. Time is
	// the same moment by the scheduler's clock.
	Timestamp uint64    `json:"timestamp,string"`
	Time      time.Time `json:"time"`

	Keys        uint64 `json:"keys"`
	Bytes       uint64 `json:"bytes"`        // of the keys and values
	StoredBytes uint64 `json:"stored_bytes"` // of the files, without the manifest
	Encrypted   bool   `json:"encrypted"`

	// Compared is set if a second replica has returned the same transactional keys.
	Compared bool `json:"compared,omitempty"`

	// Chain is set if the backup begins a chain. The other fields do not include its layers.
	Chain bool `json:"chain,omitempty"`

	// Settings holds the values that flotilla config set has stored in the cluster.
	Settings map[string]json.RawMessage `json:"settings"`
}

// manifest lists the files of a backup.
type manifest struct {
	Info
	Index seal.File   `json:"index"`
	Rows  []seal.File `json:"rows"` // in the order of their keys
	layer.Features

	// What a writer of layers must know, although it cannot read the index.
	RecipientsHash string   `json:"recipients_sha256,omitempty"`
	KeyspaceIDs    []uint32 `json:"keyspace_ids,omitempty"`
	HoldSeconds    float64  `json:"hold_seconds,omitempty"`
	DeletedAt      uint64   `json:"deleted_at,string,omitempty"` // of the last range that was deleted during the copy

	hash string // of its file
}

// origin returns the backup as the predecessor of its first layer.
func (m *manifest) origin() *layer.Manifest {
	return &layer.Manifest{
		Chain: m.ID, UpTo: m.Timestamp, Changes: m.Keys, Bytes: m.Bytes, Files: m.files(), KeyspaceIDs: m.KeyspaceIDs, Hash: m.hash,
		HoldSeconds: m.HoldSeconds, Gaps: layer.Gaps{}.With(m.gap()), Features: m.Features,
	}
}

func (m *manifest) gap() layer.Gap { return layer.Gap{After: m.Timestamp - 1, Before: m.DeletedAt} }

func (m *manifest) files() []seal.File { return append([]seal.File{m.Index}, m.Rows...) }

const manifestHead = "flotilla backup %d %s\n"

// format returns the earliest format that can hold the backup.
func (m *manifest) format() int {
	if format := m.Features.Format(); format > 1 {
		return format
	}
	if m.Chain { // an earlier release would restore it without its layers
		return 3
	}
	if m.Keyspace == "" && len(m.Keyspaces) == 0 {
		return 1
	}
	return 2
}

func (m *manifest) encode() ([]byte, error) {
	body, err := json.Marshal(m)
	body = append(body, '\n')
	return append(fmt.Appendf(nil, manifestHead, m.format(), seal.Hash(body)), body...), err
}

// decodeManifest accepts only the manifest of the backup id.
func decodeManifest(id string, data []byte) (*manifest, error) {
	damaged := func(why string) error { return &Damaged{id + "/" + manifestName, why} }
	head, body, _ := bytes.Cut(data, []byte("\n"))
	var version int
	var hash string
	m := &manifest{hash: seal.Hash(data)}
	switch _, err := fmt.Sscanf(string(head)+"\n", manifestHead, &version, &hash); {
	case err != nil:
		return nil, damaged("does not begin like a manifest")
	case version > newestFormat:
		return nil, problem.Because(errLaterFormat, "a newer release of flotilla", "%s/%s has format %d, and this release reads up to %d", id, manifestName, version, newestFormat)
	case string(head)+"\n" != fmt.Sprintf(manifestHead, version, seal.Hash(body)):
		return nil, damaged("has the wrong checksum")
	case json.Unmarshal(body, m) != nil || !m.valid() || version != m.format():
		return nil, damaged("is malformed")
	case m.ID != id:
		return nil, damaged("belongs to the backup " + m.ID + ": give the directory that name")
	}
	return m, nil
}

func (m *manifest) valid() bool {
	for _, f := range m.files() {
		if !fileForm.MatchString(f.Name) || f.Size < 0 || f.Size > seal.MaxFileBytes {
			return false
		}
	}
	return idForm.MatchString(m.ID) && (m.Kind == kind.Raw && !m.Chain || m.Kind == kind.Transactional)
}

// folder is the directory of one backup.
type folder struct {
	bucket bucket.Bucket
	id     string
}

func (d folder) path(name string) string { return d.id + "/" + name }

func (d folder) Damaged(name, format string, args ...any) error {
	return &Damaged{d.path(name), fmt.Sprintf(format, args...)}
}

// Put stores data under a name that contains its hash, so a delayed write of a killed run cannot
// replace a file of a later one.
func (d folder) Put(ctx context.Context, what string, data []byte) (seal.File, error) {
	hash := seal.Hash(data)
	f := seal.File{Name: what + "-" + hash[:16], Size: int64(len(data)), SHA256: hash}
	return f, d.bucket.Put(ctx, d.path(f.Name), data)
}

func (d folder) Create(ctx context.Context, name string, data []byte) error {
	return d.bucket.Create(ctx, d.path(name), data)
}

func (d folder) chain(m *manifest, identities []age.Identity) layer.Chain {
	return layer.Chain{Folder: d, Origin: m.origin(), Identities: identities}
}

// whyMissing is the Why of a file that does not exist.
const whyMissing = "is missing"

func (d folder) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	data, err := d.bucket.Get(ctx, d.path(name), limit)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, d.Damaged(name, "%s", whyMissing)
	case errors.Is(err, bucket.ErrTooLarge):
		return nil, d.Damaged(name, "has more than %d bytes", limit)
	}
	return data, readError(ctx, err)
}

// Read returns a file's bytes if they are as they were written.
func (d folder) Read(ctx context.Context, f seal.File) ([]byte, error) {
	data, err := d.Get(ctx, f.Name, f.Size)
	switch {
	case err != nil:
		return nil, err
	case int64(len(data)) != f.Size:
		return nil, d.Damaged(f.Name, "has %d bytes instead of %d", len(data), f.Size)
	case seal.Hash(data) != f.SHA256:
		return nil, d.Damaged(f.Name, "has the wrong checksum")
	}
	return data, nil
}

// Require asks for one byte less than a file has, which a bucket rejects without a transfer. Unlike
// a listing, that also fails for a file that S3 has archived.
func (d folder) Require(ctx context.Context, f seal.File) error {
	_, err := d.bucket.Get(ctx, d.path(f.Name), f.Size-1)
	if errors.Is(err, bucket.ErrTooLarge) {
		return nil
	}
	_, err = d.Read(ctx, f) // names the fault
	return err
}

func (d folder) manifest(ctx context.Context) (*manifest, error) {
	data, err := d.Get(ctx, manifestName, seal.MaxFileBytes)
	if err != nil {
		return nil, err
	}
	return decodeManifest(d.id, data)
}

// contents is a listing of a folder, with only the names that this package gives.
type contents map[string]bucket.Object

func (d folder) list(ctx context.Context) (contents, error) {
	objects, _, err := d.bucket.List(ctx, d.id)
	found := make(contents, len(objects))
	for _, o := range objects {
		if number, _ := layer.NumberOf(o.Name); number > 0 || o.Name == manifestName || fileForm.MatchString(o.Name) {
			found[o.Name] = o
		}
	}
	return found, readError(ctx, err)
}

func (c contents) has(name string) bool {
	_, found := c[name]
	return found
}

// requireFiles returns a *Damaged for the first file that is missing or has the wrong size.
func (d folder) requireFiles(found contents, files []seal.File) error {
	for _, f := range files {
		if !found.has(f.Name) {
			return d.Damaged(f.Name, "is missing")
		}
		if size := found[f.Name].Size; size != f.Size {
			return d.Damaged(f.Name, "has %d bytes instead of %d", size, f.Size)
		}
	}
	return nil
}
