package bucket

import (
	"cmp"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"
)

const (
	maxErrorBytes   = 64 << 10
	maxMessageRunes = 400

	// A shorter secret may occur in a message by chance, and the gap would then give it away.
	minSecretBytes = 8
)

// errNotS3 means that a successful response has the wrong content.
var errNotS3 = errors.New("the response is not that of an S3 service")

// broken is a failure of the connection.
type broken struct{ cause error }

func (b *broken) Error() string { return b.cause.Error() }

// isHandshake reports whether the server is not trusted, or does not use TLS.
func (b *broken) isHandshake() bool {
	return errors.As(b.cause, new(*tls.CertificateVerificationError)) || errors.As(b.cause, new(tls.RecordHeaderError)) ||
		errors.Is(b.cause, http.ErrSchemeMismatch)
}

// response is a response that reports an error.
type response struct {
	status  int
	code    string // empty unless the body is an error of S3 or STS
	message string
	region  string        // of the bucket, if the service names it
	skew    time.Duration // by which our clock is ahead, 0 if unknown
}

func (r *response) Error() string {
	text := fmt.Sprintf("status %d, %s", r.status, cmp.Or(r.code, http.StatusText(r.status)))
	if r.message != "" {
		text += ": " + strings.TrimSuffix(r.message, ".")
	}
	return text
}

func (r *response) is(codes ...string) bool { return slices.Contains(codes, r.code) }

func (r *response) isFull() bool {
	return r.status == http.StatusInsufficientStorage || r.is("QuotaExceeded", "XMinioAdminBucketQuotaExceeded")
}

func (r *response) isExpired() bool { return r.is("ExpiredToken", "TokenRefreshRequired") }

// readResponse keeps only the code and the message of the body. Its other parts may repeat the
// request with its token.
func readResponse(resp *http.Response) error {
	var body struct {
		Code, Message, Region string
		Error                 struct{ Code, Message string } // of STS
	}
	if err := readXML(resp, maxErrorBytes, &body); err != nil && err != errNotS3 {
		return err // without its code, a missing object would look like a wrong endpoint
	}
	r := &response{
		status: resp.StatusCode, code: cmp.Or(body.Code, body.Error.Code), message: cmp.Or(body.Message, body.Error.Message),
	}
	if region := cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), body.Region); regionPattern.MatchString(region) {
		r.region = region
	}
	if at, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		r.skew = time.Since(at)
	}
	return r
}

// readXML decodes a body of at most limit bytes.
func readXML(resp *http.Response, limit int64, into any) error {
	text, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err != nil {
		return &broken{err}
	}
	if xml.Unmarshal(text, into) != nil {
		return errNotS3
	}
	return nil
}

// isTransient reports whether another attempt may succeed.
func isTransient(err error) bool {
	switch err := err.(type) {
	case *broken:
		return !err.isHandshake()
	case *response:
		if err.isFull() || err.status == http.StatusNotImplemented {
			return false
		}
		return err.status >= 500 || err.status == http.StatusTooManyRequests || err.status == http.StatusRequestTimeout ||
			err.is("SlowDown", "Throttling", "RequestTimeout", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch",
				"ConditionalRequestConflict", "OperationAborted", "IDPCommunicationError")
	}
	return false
}

// redact removes secrets from a text that a service has sent.
func redact(text string, secrets ...string) string {
	for _, secret := range secrets {
		if len(secret) >= minSecretBytes {
			text = strings.ReplaceAll(text, secret, "[secret]")
		}
	}
	return text
}

// printable makes a text that a service has sent short, and harmless on a terminal.
func printable(text string) string {
	return fmt.Sprintf("%.*s", maxMessageRunes, strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return ' '
		}
		return c
	}, text))
}
