package bucket

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
)

func TestADirectoryHasOneIdentity(t *testing.T) {
	t.Chdir(t.TempDir())
	root, err := filepath.Abs("a b")
	require.NoError(t, err)
	path := "/" + strings.TrimPrefix(filepath.ToSlash(root), "/")
	for _, url := range []string{"a b", "./a b/", root, "file://" + path, "FILE://localhost" + strings.ReplaceAll(path, " ", "%20")} {
		require.Equal(t, root, open(t, url).String(), url)
	}
}

func TestInvalidURLsAreExplained(t *testing.T) {
	startS3(t)
	for url, text := range map[string]string{
		"":                                    "is empty",
		"gs://bucket":                         "begins with gs://",
		"https://me:my-secret-@host/bucket":   "?endpoint=",
		"s3:/bucket":                          "begins with s3:/",
		"s3:bucket":                           "begins with s3:",
		"file://relative/path":                "three slashes",
		"s3://":                               "not that of a bucket",
		"s3://host:9000/bucket":               "?endpoint=https://host:port",
		"s3://me:my-secret-@bucket/a":         "must not contain credentials",
		"s3://me:my-secret-/more@bucket":      "must not contain credentials",
		"s3://b?secret-access-key=my-secret-": "must not contain credentials",
		"s3://b?endpoint=http://me:my-secret-@host": "must not contain credentials",
		"s3://b?endpiont=http://host":               "endpoint, region and path-style",
		"s3://b?endpoint=":                          "each with one value",
		"s3://b?path-style=perhaps":                 "true or false",
		"s3://b/a/../c":                             "the prefix",
	} {
		_, err := Open(t.Context(), url)
		requireProblem(t, err, errcode.Usage, text)
	}
	for url, text := range map[string]string{"s3://b?endpoint=host:9000": "https://host:port", "s3://b?region=a.b/c": "the region"} {
		_, err := Open(t.Context(), url)
		requireProblem(t, err, errcode.InvalidConfig, text)
	}
}

// This test only computes URLs, and sends nothing.
func TestAddresses(t *testing.T) {
	startS3(t)
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_REGION", "")
	profile := map[string]string{}
	check := func(text, object, identity string) {
		t.Helper()
		a, err := parseAddress(text, profile)
		require.NoError(t, err)
		require.Equal(t, object, a.url("n", nil).String())
		require.Equal(t, identity, a.String())
	}
	check("b", "https://b.s3.us-east-1.amazonaws.com/n", "s3://b")
	check("b/p q+/?region=cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/p%20q%2B/n", "s3://b/p q+")
	profile["region"] = "r1"
	check("b.c/", "https://s3.r1.amazonaws.com/b.c/n", "s3://b.c")
	t.Setenv("AWS_REGION", "r2")
	check("b?path-style=true", "https://s3.r2.amazonaws.com/b/n", "s3://b")

	profile["endpoint_url"] = "https://one.test"
	check("b", "https://one.test/b/n", "s3://b?endpoint=https://one.test")
	t.Setenv("AWS_ENDPOINT_URL", "https://two.test/")
	check("b?path-style=false", "https://b.two.test/n", "s3://b?endpoint=https://two.test")
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://three.test:9000/s3")
	check("b/p", "http://three.test:9000/s3/b/p/n", "s3://b/p?endpoint=http://three.test:9000/s3")
	check("b?endpoint=https://four.test", "https://four.test/b/n", "s3://b?endpoint=https://four.test")
}
