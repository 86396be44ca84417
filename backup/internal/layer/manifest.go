package layer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// Folder is the directory of a chain. A file that is missing or wrong causes an error of Damaged.
type Folder interface {
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	// Read is like Get, and compares the size and the hash.
	Read(ctx context.Context, f seal.File) ([]byte, error)
	// Require fails if a file is missing or too short. It does not read it.
	Require(ctx context.Context, f seal.File) error
	// Put stores data under a name that consists of what and a part of its hash.
	Put(ctx context.Context, what string, data []byte) (seal.File, error)
	// Create returns fs.ErrExist if the name has other data.
	Create(ctx context.Context, name string, data []byte) error
	// Damaged returns an error with the code errcode.BackupDamaged.
	Damaged(name, format string, args ...any) error
}

func isDamage(err error) bool {
	entry, _ := errcode.Of(err)
	return entry.Code == errcode.BackupDamaged
}

// Manifest describes a layer. It is not encrypted. Number 0 stands for the full backup, and is not stored.
type Manifest struct {
	Chain    string `json:"chain"`
	Number   int    `json:"number"`
	Previous string `json:"previous"` // the Hash of the preceding manifest
	After    uint64 `json:"after,string"`
	UpTo     uint64 `json:"up_to,string"`
	Follower string `json:"follower,omitempty"` // identifies the process, if it adds layers continuously

	HoldSeconds float64 `json:"hold_seconds,omitempty"` // how long the cluster waits for the next layer

	Changes uint64      `json:"changes"`
	Bytes   uint64      `json:"bytes"`
	Files   []seal.File `json:"files,omitempty"`

	// The catalog at the end of the layer. Its file may be that of an earlier layer.
	Catalog         seal.File `json:"catalog,omitzero"`
	CatalogRevision uint64    `json:"catalog_revision,omitempty"`
	KeyspaceIDs     []uint32  `json:"keyspace_ids,omitempty"`

	// The sorted ids of the keyspaces in which the job has found raw keys, which layers lack.
	RawKeyspaces []uint32 `json:"raw_keyspace_ids,omitempty"`

	// Settings are those that the cluster had stored. They are nil in the layers of earlier releases.
	Settings map[string]json.RawMessage `json:"settings,omitzero"`

	// Dropped has the keyspaces that were deleted during this layer. Earlier releases neither write
	// nor read it, and take UpTo for the time of each.
	Dropped []Drop `json:"dropped,omitempty"`

	// These include all earlier layers, so that a listing needs only the last manifest.
	ChainBytes uint64 `json:"chain_bytes"` // of the files, without manifests
	ChainFiles int    `json:"chain_files"`
	Gaps       Gaps   `json:"gaps,omitempty"`
	Features

	// ChainChanges is the sum of Changes from layer 1 on. It is nil in the full backup, and from the
	// first layer that an earlier release has written.
	ChainChanges *uint64 `json:"chain_changes,omitempty"`

	Hash string `json:"-"` // of the manifest's file
}

// Drop has the time by which a keyspace was deleted.
type Drop struct {
	ID uint32 `json:"id"`
	At uint64 `json:"at,string"`
}

// Features lists what a backup has that the readers of formats 1 to 3 would drop or damage.
type Features struct {
	Deadlines      bool `json:"deadlines,omitempty"`
	KeyspaceKinds  bool `json:"keyspace_kinds,omitempty"`
	CompressedEtcd bool `json:"compressed_etcd,omitempty"` // also those of format 4
}

// Format returns the earliest format that has the features.
func (f Features) Format() int {
	switch {
	case f.CompressedEtcd:
		return 5
	case f != Features{}:
		return 4
	}
	return 1
}

// NewestFormat is the highest format of a backup or a layer that this release reads.
const NewestFormat = 5

// WhyLaterFormat begins the description of the damage if a later release has written a layer.
const WhyLaterFormat = "has format"

const manifestHead = "flotilla layer %d %s"

var nameForm = regexp.MustCompile(`^(?:layer-(\d{8})|(?:changes|catalog)-(\d{8})-[0-9a-f]{16})$`)

// Name returns the name of a layer's manifest.
func Name(number int) string {
	if number == 0 {
		return "manifest"
	}
	return numbered("layer", number)
}

func numbered(what string, number int) string { return fmt.Sprintf("%s-%08d", what, number) }

// NumberOf returns the layer that a file belongs to, or 0 for a name that this package does not give.
func NumberOf(name string) (number int, isManifest bool) {
	match := nameForm.FindStringSubmatch(name)
	if match == nil {
		return 0, false
	}
	number, _ = strconv.Atoi(match[1] + match[2]) // eight digits
	return number, match[1] != ""
}

// OwnFiles returns the files that were written for this layer.
func (m *Manifest) OwnFiles() []seal.File {
	if number, _ := NumberOf(m.Catalog.Name); number > 0 && number == m.Number {
		return append(slices.Clip(m.Files), m.Catalog)
	}
	return m.Files
}

// DropGap returns the times at which a keyspace is unknown that was deleted during this layer.
func (m *Manifest) DropGap(id uint32) Gap {
	for _, d := range m.Dropped {
		if d.ID == id {
			return Gap{m.After, d.At}
		}
	}
	return Gap{m.After, m.UpTo}
}

func (m *Manifest) encode() []byte {
	body, _ := json.Marshal(m) // it has only numbers, strings and valid JSON
	body = append(body, '\n')
	return append(fmt.Appendf(nil, manifestHead+"\n", m.Format(), seal.Hash(body)), body...)
}

// decodeManifest returns an error that continues a sentence after the file's name.
func decodeManifest(data []byte) (*Manifest, error) {
	head, body, _ := bytes.Cut(data, []byte("\n"))
	m := &Manifest{Hash: seal.Hash(data)}

	var format int
	_, err := fmt.Sscanf(string(head), manifestHead, &format, new(string))
	switch {
	case format > NewestFormat:
		return nil, fmt.Errorf("%s %d, and this release reads up to %d", WhyLaterFormat, format, NewestFormat)
	case err != nil || string(head) != fmt.Sprintf(manifestHead, format, seal.Hash(body)):
		return nil, errors.New("has the wrong checksum")
	case json.Unmarshal(body, m) != nil || !m.valid() || format != m.Format():
		return nil, errors.New("is malformed")
	}
	return m, nil
}

func (m *Manifest) valid() bool {
	invalid := func(f seal.File) bool {
		number, isManifest := NumberOf(f.Name)
		return number == 0 || number > m.Number || isManifest || f.Size < 0 || f.Size > seal.MaxFileBytes
	}
	return m.After < m.UpTo && m.Gaps.valid() && !slices.ContainsFunc(m.Files, invalid) && (m.Catalog == seal.File{} || !invalid(m.Catalog))
}
