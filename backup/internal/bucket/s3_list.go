package bucket

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// The limits of a listing. A page has at most 1,000 entries, with names of at most 1,024 bytes.
const (
	maxPageBytes = 8 << 20
	maxPages     = 10_000
	maxListBytes = 64 << 20 // of memory: about a million files of a backup
	entryBytes   = 48       // without the name
)

// page is a response of ListObjectsV2.
type page struct {
	XMLName  xml.Name `xml:"ListBucketResult"`
	Contents []struct {
		Key          string
		Size         int64
		LastModified time.Time
	}
	Dirs                  []string `xml:"CommonPrefixes>Prefix"`
	IsTruncated           bool
	NextContinuationToken string
}

func (s *s3) List(ctx context.Context, dir string) (objects []Object, dirs []string, err error) {
	if err := checkDir(dir); err != nil {
		return nil, nil, err
	}
	prefix := s.prefix
	if dir != "" {
		prefix += dir + "/"
	}
	size := 0
	nameOf := func(key string) (string, bool) { // the key of an empty name marks the directory itself
		name, ok := strings.CutPrefix(key, prefix)
		size += entryBytes + len(name)
		return strings.Clone(name), ok && name != "" && !strings.Contains(name, "/")
	}
	query := url.Values{"list-type": {"2"}, "delimiter": {"/"}, "prefix": {prefix}}
	for pages := 1; ; pages++ {
		var p page
		err := s.call(ctx, http.MethodGet, s.url("", query), nil, nil, func(resp *http.Response) error { return readXML(resp, maxPageBytes, &p) })
		if err != nil {
			return nil, nil, s.explain("list", dir, err)
		}
		for _, c := range p.Contents {
			if name, ok := nameOf(c.Key); ok {
				objects = append(objects, Object{name, c.Size, c.LastModified})
			}
		}
		for _, key := range p.Dirs {
			if name, ok := nameOf(strings.TrimSuffix(key, "/")); ok {
				dirs = append(dirs, name)
			}
		}
		switch next := p.NextContinuationToken; {
		case !p.IsTruncated:
			return sortedObjects(objects), slices.Compact(slices.Sorted(slices.Values(dirs))), nil
		case next == "" || next == query.Get("continuation-token"):
			return nil, nil, rejected{problem{fmt.Sprintf("cannot list %s: the service does not continue a listing", s),
				"a service that supports ListObjectsV2"}}
		case pages == maxPages || size > maxListBytes:
			return nil, nil, rejected{problem{fmt.Sprintf("cannot list %s: it has too many files", s), "a prefix that holds only backups"}}
		default:
			query.Set("continuation-token", next)
		}
	}
}

// sortedObjects sorts by name and drops repetitions, because not every service does.
func sortedObjects(objects []Object) []Object {
	slices.SortFunc(objects, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(objects, func(a, b Object) bool { return a.Name == b.Name })
}
