package node

import (
	"fmt"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
	"github.com/flotillakv/flotilla/proto/kind"
)

// The formats of a data directory without a recorded feature level. The later ones follow from the
// level. A release refuses a directory that may hold data that it does not know.
const (
	formatRaw   = 1
	formatKinds = 2 // transactions
)

// ident identifies the owner of a data directory. FORMAT.md describes its file.
type ident struct {
	cluster, store uint64
	engine         string
	kind           kind.Kind // of the data that may be here
	level          uint64    // the feature level in force; 0 below feature.FirstRecorded
}

const (
	identTitle = "flotilla store, format %d\n"
	identKind  = "kind %s\n"
)

func (i ident) format() int {
	switch {
	case i.level != 0:
		return feature.Format(i.level)
	case i.kind == kind.Raw:
		return formatRaw
	}
	return formatKinds
}

func (i ident) encode() []byte {
	body := fmt.Sprintf(identTitle+"cluster %d\nstore %d\nengine %s\n", i.format(), i.cluster, i.store, i.engine)
	if i.format() != formatRaw {
		body += fmt.Sprintf(identKind, i.kind)
	}
	return textsum.Append([]byte(body))
}

// newerFormat is decodeIdent's error for a file of a later release. Only its first line is read.
type newerFormat int

func (n newerFormat) Error() string { return fmt.Sprintf("format %d", int(n)) }

func decodeIdent(text []byte) (i ident, err error) {
	var format int
	if _, err := fmt.Sscanf(string(text), identTitle, &format); err != nil || format < 1 {
		return i, errors.New("its first line is not that of a store")
	}
	if format > feature.NewestFormat {
		return i, newerFormat(format)
	}
	i.kind, i.level = kind.Raw, feature.OfFormat(format)
	layout, fields := identTitle+"cluster %d\nstore %d\nengine %s\n", []any{&format, &i.cluster, &i.store, &i.engine}
	if format != formatRaw {
		layout, fields = layout+identKind, append(fields, &i.kind)
	}
	if _, err := fmt.Sscanf(string(text), layout, fields...); err != nil || !i.kind.Valid() {
		return i, errors.New("it cannot be read")
	}
	if string(i.encode()) != string(text) {
		return i, errors.New("its checksum is wrong")
	}
	return i, nil
}
