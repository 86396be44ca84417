package bucket

import (
	"cmp"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const defaultRegion = "us-east-1"

var (
	regionPattern = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,63}$`)
	secretPattern = regexp.MustCompile(`(?i)key|secret|token|password|credential`)

	errSecretInURL = badURL{problem{"the URL must not contain credentials, because other users can see a command's arguments",
		"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or AWS_PROFILE"}}
	errBadEndpoint = badSetting{problem{"the endpoint must be https:// or http:// and a host, with an optional port and without a path",
		"https://host:port in ?endpoint= or AWS_ENDPOINT_URL"}}
)

// address says where the objects are.
type address struct {
	bucket   string
	prefix   string // empty, or ends with a slash
	region   string
	endpoint *url.URL
	custom   bool // the endpoint was given, and is not derived from the region
	lookup   minio.BucketLookupType
}

// parseAddress reads what follows "s3://". As in AWS's own tools, the prefix is not percent-encoded.
// Options in the URL take precedence over the environment, and that over the profile.
func parseAddress(text string, profile map[string]string) (a address, err error) {
	text, query, _ := strings.Cut(text, "?")
	a.bucket, a.prefix, _ = strings.Cut(text, "/")
	a.prefix = strings.Trim(a.prefix, "/")
	switch {
	case strings.Contains(a.bucket, "@"), strings.Contains(a.bucket, ":") && strings.Contains(text+query, "@"):
		return a, errSecretInURL
	case s3utils.CheckValidBucketName(a.bucket) != nil, strings.Contains(a.bucket, ":"):
		return a, badURL{problem{"the name after s3:// is not that of a bucket", "s3://bucket/prefix?endpoint=https://host:port"}}
	case a.prefix == "":
	case !fs.ValidPath(a.prefix), a.prefix == ".", strings.ContainsFunc(a.prefix, unicode.IsControl):
		return a, badURL{problem{`the prefix must be text without "//", and without "." or ".." between its slashes`, "s3://bucket/prefix"}}
	default:
		a.prefix += "/"
	}
	options, err := parseOptions(query)
	if err != nil {
		return a, err
	}
	a.region = cmp.Or(options.Get("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), profile["region"], defaultRegion)
	if !regionPattern.MatchString(a.region) {
		return a, badSetting{problem{"the region is not a valid name", "a region such as eu-west-1 in ?region= or AWS_REGION"}}
	}
	given := cmp.Or(options.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), profile["endpoint_url"])
	if a.endpoint, err = parseEndpoint(cmp.Or(given, awsEndpoint("s3", a.region))); err != nil {
		return a, err
	}
	a.custom = given != ""
	// Only a plain label fits the wildcard certificate of AWS.
	pathStyle := a.custom || strings.ContainsAny(a.bucket, "._") || a.bucket != strings.ToLower(a.bucket)
	if options.Has("path-style") {
		if pathStyle, err = strconv.ParseBool(options.Get("path-style")); err != nil {
			return a, badURL{problem{"path-style must be true or false", "?path-style=false"}}
		}
	}
	if a.lookup = minio.BucketLookupDNS; pathStyle {
		a.lookup = minio.BucketLookupPath
	}
	return a, nil
}

func parseOptions(query string) (url.Values, error) {
	options, err := url.ParseQuery(query)
	valid := err == nil
	for name, values := range options {
		if secretPattern.MatchString(name) {
			return nil, errSecretInURL
		}
		known := name == "endpoint" || name == "region" || name == "path-style"
		valid = valid && known && len(values) == 1 && values[0] != ""
	}
	if !valid {
		return nil, badURL{problem{"the options of an S3 URL are endpoint, region and path-style, each with one value",
			"'s3://bucket/prefix?endpoint=https://host&region=name', with the quotes"}}
	}
	return options, nil
}

func parseEndpoint(text string) (*url.URL, error) {
	if strings.Contains(text, "@") {
		return nil, errSecretInURL
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.Path != "" || strings.ContainsAny(text, "?#") {
		return nil, errBadEndpoint
	}
	return u, nil
}

// awsEndpoint returns the URL of one of AWS's own services.
func awsEndpoint(service, region string) string {
	domain := "amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		domain += ".cn"
	}
	return fmt.Sprintf("https://%s.%s.%s", service, region, domain)
}

// String includes a given endpoint, because two services may have buckets of the same name.
func (a address) String() string {
	text := strings.TrimSuffix("s3://"+a.bucket+"/"+a.prefix, "/")
	if a.custom {
		text += "?endpoint=" + a.endpoint.String()
	}
	return text
}
