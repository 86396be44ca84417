package bucket

import (
	"context"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
)

const urlForms = "a directory, file:///path or s3://bucket/prefix"

// schemePattern also matches "s3:/bucket" and "s3:bucket", which would otherwise become local
// directories. A single letter is a drive on Windows.
var schemePattern = regexp.MustCompile(`(?i)^([a-z][a-z0-9+.-]+):(//?)|^s3:`)

// Open returns the bucket at a path, file:///path or s3://bucket/prefix. It creates nothing.
// Its errors do not repeat a URL, which may contain a secret.
func Open(_ context.Context, address string) (Bucket, error) {
	match := schemePattern.FindStringSubmatch(address)
	if match == nil {
		return openDirectory(address)
	}
	switch scheme := strings.ToLower(match[1]); {
	case scheme == "file":
		return openFileURL(address)
	case scheme == "s3" && match[2] == "//":
		return openS3(address[len(match[0]):])
	default:
		return nil, badURL{problem{fmt.Sprintf("backups cannot be kept at a URL that begins with %s", match[0]),
			urlForms + "; for a service other than AWS, add ?endpoint=https://host"}}
	}
}

// Check reports whether address has a form that Open accepts. It needs no credentials.
func Check(address string) (err error) {
	if scheme := schemePattern.FindString(address); strings.EqualFold(scheme, "s3://") {
		_, err = parseAddress(address[len(scheme):], nil)
	} else {
		_, err = Open(context.Background(), address)
	}
	return err
}

func openFileURL(address string) (Bucket, error) {
	u, err := url.Parse(address)
	if err != nil || u.User != nil || u.Host != "" && u.Host != "localhost" || strings.ContainsAny(address, "?#") {
		return nil, badURL{problem{"a file URL must consist of three slashes and a path", "file:///path, or only the path"}}
	}
	if drive := strings.TrimPrefix(u.Path, "/"); filepath.VolumeName(drive) != "" {
		return openDirectory(drive)
	}
	return openDirectory(u.Path)
}
