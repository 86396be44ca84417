package bucket

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

const (
	maxPages     = 10_000
	maxListBytes = 64 << 20 // of memory: about a million files of a backup
	entryBytes   = 48       // without the name
)

var (
	errEndless = errors.New("the service does not continue a listing")
	errTooMany = errors.New("it has too many files")
)

func (s *s3) List(ctx context.Context, dir string) (objects []Object, dirs []string, err error) {
	if err := checkDir(dir); err != nil {
		return nil, nil, err
	}
	prefix := s.prefix
	if dir != "" {
		prefix += dir + "/"
	}
	size, pages, previous := 0, 0, ""
	// The library would follow the same token for ever, and take any XML or HTML for an empty page.
	c := &call{checkPage: func(query string, page []byte) error {
		switch pages++; {
		case !bytes.Contains(page, []byte("ListBucketResult")):
			return errNotS3
		case query == previous:
			return errEndless
		case pages > maxPages || size > maxListBytes:
			return errTooMany
		}
		previous = query
		return nil
	}}
	err = c.run(ctx, func(ctx context.Context) error {
		for o := range s.listObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: prefix, FetchOwner: new(false)}) {
			if minio.ToErrorResponse(o.Err).Code == minio.NotImplemented { // a truncated page without a token
				return errEndless
			} else if o.Err != nil {
				return o.Err
			}
			name, inside := strings.CutPrefix(o.Key, prefix)
			name, isDir := strings.CutSuffix(strings.Clone(name), "/")
			switch size += entryBytes + len(name); {
			case !inside, name == "", strings.Contains(name, "/"): // an empty name marks the directory itself
			case isDir:
				dirs = append(dirs, name)
			default:
				objects = append(objects, Object{name, o.Size, o.LastModified})
			}
		}
		return ctx.Err() // a canceled listing ends without an error
	})
	if err != nil {
		return nil, nil, s.explain("list", dir, err)
	}
	// Not every service sorts, or avoids repetitions.
	slices.SortFunc(objects, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	slices.Sort(dirs)
	return slices.CompactFunc(objects, func(a, b Object) bool { return a.Name == b.Name }), slices.Compact(dirs), nil
}
