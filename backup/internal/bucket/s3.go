package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// s3 is a bucket, or a prefix in one, on an S3-compatible service.
type s3 struct {
	address
	web    *transport
	source *source

	// A field with the client itself would make the linker keep all of its methods.
	putObject    func(context.Context, string, string, io.Reader, int64, string, string, minio.PutObjectOptions) (minio.UploadInfo, error)
	getObject    func(context.Context, string, string, minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error)
	removeObject func(context.Context, string, string, minio.RemoveObjectOptions) error
	listObjects  func(context.Context, string, minio.ListObjectsOptions) iter.Seq[minio.ObjectInfo]
}

// openS3 takes what follows "s3://".
func openS3(text string) (Bucket, error) {
	profile, profileFile, err := readProfile()
	if err != nil {
		return nil, err
	}
	s := &s3{}
	if s.address, err = parseAddress(text, profile); err != nil {
		return nil, err
	}
	if s.web, err = newTransport(); err != nil {
		return nil, err
	}
	s.source = chooseSource(profile, profileFile, s.region, s.web.base)
	s.web.keys = credentials.New(s.source)
	client, err := s.newClient()
	if err != nil {
		return nil, err
	}
	s.putObject, s.getObject, s.removeObject, s.listObjects = client.PutObject, client.GetObject, client.RemoveObject, client.ListObjectsIter
	return s, nil
}

func (s *s3) newClient() (*minio.Core, error) {
	client, err := minio.NewCore(s.endpoint.Host, &minio.Options{
		Creds: s.web.keys, Transport: s.web, Secure: s.endpoint.Scheme == "https", BucketLookup: s.lookup, MaxRetries: maxAttempts,
		Region: s.region, // without it, the library asks the service, which needs another permission
	})
	if err != nil {
		return nil, errBadEndpoint
	}
	client.SetS3EnableDualstack(strings.Contains(s.endpoint.Host, ".dualstack."))
	return client, nil
}

func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	return s.explain("write", name, s.put(ctx, name, data, minio.PutObjectOptions{}))
}

// Create looks before it writes, because some services ignore If-None-Match. On those, and on the
// ones that reject the header, two writers at the same moment may both succeed.
func (s *s3) Create(ctx context.Context, name string, data []byte) error {
	if err := compareExisting(ctx, s, name, data); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var options minio.PutObjectOptions
	options.SetMatchETagExcept("*")
	err := s.put(ctx, name, data, options)
	if r, ok := err.(*response); ok {
		switch {
		case r.status == http.StatusPreconditionFailed:
			return compareTaken(ctx, s, name, data)
		case r.status == http.StatusNotImplemented, r.is("NotImplemented", "InvalidArgument", "InvalidRequest"):
			return s.Put(ctx, name, data)
		}
	}
	return s.explain("write", name, err)
}

// put sends a single PUT. A bucket with Object Lock requires the MD5 sum.
func (s *s3) put(ctx context.Context, name string, data []byte, options minio.PutObjectOptions) error {
	sum, hash := md5.Sum(data), sha256.Sum256(data)
	options.DisableContentSha256 = true // turns off only the streaming signature: hash is still signed
	return new(call).run(ctx, func(ctx context.Context) error {
		_, err := s.putObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(sum[:]), hex.EncodeToString(hash[:]), options)
		return err
	})
}

func (s *s3) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	c := &call{limit: limit}
	err := c.run(ctx, func(ctx context.Context) error {
		_, _, _, err := s.getObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
		return err // the transport has read and closed the body
	})
	switch {
	case err == ErrTooLarge:
		return nil, tooLarge(s, name, limit)
	case isMissing(err):
		return nil, objectError(s, name, fs.ErrNotExist)
	case err != nil:
		return nil, s.explain("read", name, err)
	}
	return c.body, nil
}

func (s *s3) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := new(call).run(ctx, func(ctx context.Context) error {
		err := s.removeObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode == http.StatusOK { // the library accepts only 204
			return nil
		}
		return err
	})
	if isMissing(err) {
		return nil
	}
	return s.explain("delete", name, err)
}

// isMissing looks at the code, because a missing bucket and a wrong endpoint have the same status.
func isMissing(err error) bool {
	r, ok := err.(*response)
	return ok && r.is(minio.NoSuchKey)
}
