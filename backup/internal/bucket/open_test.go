package bucket

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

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
		"":                                      "is empty",
		"gs://bucket":                           "begins with gs://",
		"https://me:my-secret-@host/bucket":     "?endpoint=",
		"s3:/bucket":                            "begins with s3:/",
		"s3:bucket":                             "begins with s3:",
		"file://relative/path":                  "three slashes",
		"s3://":                                 "not that of a bucket",
		"s3://host:9000/bucket":                 "?endpoint=https://host:port",
		"s3://me:my-secret-@bucket/a":           "must not contain credentials",
		"s3://me:my-secret-/more@bucket":        "must not contain credentials",
		"s3://bkt?secret-access-key=my-secret-": "must not contain credentials",
		"s3://bkt?endpoint=http://me:my-secret-@host": "must not contain credentials",
		"s3://bkt?endpiont=http://host":               "endpoint, region and path-style",
		"s3://bkt?endpoint=":                          "each with one value",
		"s3://bkt?path-style=perhaps":                 "true or false",
		"s3://bkt/a/../c":                             "the prefix",
	} {
		_, err := Open(t.Context(), url)
		requireProblem(t, err, errcode.Usage, text)
	}
	for url, text := range map[string]string{
		"s3://bkt?endpoint=host:9000": "https://host:port", "s3://bkt?region=a.b/c": "the region",
		"s3://bkt?endpoint=http://host/path": "without a path",
	} {
		_, err := Open(t.Context(), url)
		requireProblem(t, err, errcode.InvalidConfig, text)
	}
}

// This test only computes URLs, and sends nothing.
func TestAddresses(t *testing.T) {
	startS3(t)
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_REGION", "")
	check := func(text, object, identity string) {
		t.Helper()
		b := open(t, "s3://"+text).(*s3)
		client, err := b.newClient()
		require.NoError(t, err)
		u, err := client.PresignedGetObject(t.Context(), b.bucket, b.prefix+"n", time.Minute, nil)
		require.NoError(t, err)
		u.RawQuery = ""
		require.Equal(t, object, u.String())
		require.Equal(t, identity, b.String())
	}
	check("bkt", "https://bkt.s3.us-east-1.amazonaws.com/n", "s3://bkt")
	check("bkt/p q+/?region=cn-north-1", "https://bkt.s3.cn-north-1.amazonaws.com.cn/p%20q%2B/n", "s3://bkt/p q+")
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[default]\nregion = eu-west-1"))
	check("b.c/", "https://s3.eu-west-1.amazonaws.com/b.c/n", "s3://b.c")
	t.Setenv("AWS_REGION", "eu-west-2")
	check("bkt?path-style=true", "https://s3.eu-west-2.amazonaws.com/bkt/n", "s3://bkt")

	t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[default]\nendpoint_url = https://one.test"))
	check("bkt", "https://one.test/bkt/n", "s3://bkt?endpoint=https://one.test")
	t.Setenv("AWS_ENDPOINT_URL", "https://two.test/")
	check("bkt?path-style=false", "https://bkt.two.test/n", "s3://bkt?endpoint=https://two.test")
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://three.test:9000")
	check("bkt/p", "http://three.test:9000/bkt/p/n", "s3://bkt/p?endpoint=http://three.test:9000")
	check("bkt?endpoint=https://four.test", "https://four.test/bkt/n", "s3://bkt?endpoint=https://four.test")
}
