package bucket

import (
	"cmp"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"
)

const (
	maxSkew         = 15 * time.Minute // by which S3 lets a client's clock differ from its own
	maxMessageRunes = 400
	checkEndpoint   = "check ?endpoint= or AWS_ENDPOINT_URL, which must name the port of the S3 API"

	statusClientClosed = 499 // nginx sends this status for a request that was cut off
)

var errNotS3 = errors.New("the response is not that of an S3 service")

// broken is a failure of the connection.
type broken struct{ error }

// isHandshake reports whether the server is not trusted, or does not use TLS.
func (b *broken) isHandshake() bool {
	return errors.As(b.error, new(*tls.CertificateVerificationError)) || errors.As(b.error, new(tls.RecordHeaderError))
}

// response is a response that reports an error.
type response struct {
	status        int
	code, message string        // empty unless the body is an error of S3
	region        string        // of the bucket, if the service names it
	skew          time.Duration // by which our clock is ahead, 0 if unknown
}

// newResponse keeps only the code and the message of the body, and removes the request's token.
func newResponse(req *http.Request, resp *http.Response, text []byte) *response {
	var body minio.ErrorResponse
	_ = xml.Unmarshal(text, &body)
	r := &response{status: resp.StatusCode, code: body.Code, message: redact(body.Message, req.Header.Get("X-Amz-Security-Token"))}
	if region := cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), body.Region); regionPattern.MatchString(region) {
		r.region = region
	}
	if at, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		r.skew = time.Since(at)
	}
	return r
}

func (r *response) Error() string {
	return strings.TrimRight(fmt.Sprintf("status %d, %s: %s", r.status, cmp.Or(r.code, http.StatusText(r.status)), r.message), ".: ")
}

func (r *response) is(codes ...string) bool { return slices.Contains(codes, r.code) }

func (r *response) isExpired() bool {
	return r.is("ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired")
}

func (r *response) isFull() bool {
	return r.status == http.StatusInsufficientStorage || r.is("QuotaExceeded", "XMinioAdminBucketQuotaExceeded")
}

// isTransient reports whether another attempt may succeed. It replaces the library's list of codes
// to retry, so it must have all of that list. It adds damaged uploads and the conflicts of
// conditional writes.
func (r *response) isTransient() bool {
	return r.status >= 500 && r.status != http.StatusNotImplemented && !r.isFull() ||
		r.status == http.StatusTooManyRequests || r.status == http.StatusRequestTimeout || r.status == statusClientClosed ||
		r.is("SlowDown", "SlowDownRead", "SlowDownWrite", "Throttling", "ThrottlingException", "RequestThrottled", "RequestLimitExceeded") ||
		r.is("InternalError", "RequestError", "RequestTimeout", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch",
			"ConditionalRequestConflict", "OperationAborted")
}

// explain turns the last error of a call into one for the user. action is as in "cannot read".
func (s *s3) explain(action, name string, err error) error {
	place := s.String()
	if name != "" {
		place = name + " in " + place
	}
	say := func(what, advice string) problem {
		return problem{fmt.Sprintf("cannot %s %s: %s (%s)", action, place, what, printable(err.Error())), advice}
	}
	switch err := err.(type) {
	case *broken:
		if err.isHandshake() {
			return noHandshake{say("TLS has failed", "AWS_CA_BUNDLE with the certificate of a private authority, or http:// for an endpoint without TLS")}
		}
		return unavailable{say("the connection to "+s.endpoint.Host+" keeps failing",
			"check the endpoint, the region, HTTPS_PROXY and the network, and run the command again")}
	case *response:
		err.message = redact(err.message, *s.source.secret.Load())
		return s.explainResponse(err, say)
	}
	switch text := fmt.Sprintf("cannot %s %s: %v", action, place, err); err {
	case errNotS3:
		return badSetting{problem{text, checkEndpoint}}
	case errEndless:
		return rejected{problem{text, "a service that supports ListObjectsV2"}}
	case errTooMany:
		return rejected{problem{text, "a prefix that holds only backups"}}
	}
	return err
}

func (s *s3) explainResponse(r *response, say func(what, advice string) problem) error {
	keys := "the credentials from " + s.source.name
	switch {
	case r.is("NoSuchBucket"):
		return noBucket{say("the bucket does not exist", "create the bucket "+s.bucket+", or check its name and the endpoint")}
	case r.isFull():
		return diskFull{say("the bucket is full", "free space there, for example with flotilla backup prune, or raise its quota")}
	case r.isTransient():
		return unavailable{say("the service keeps failing", "run the command again later")}
	case r.region != "" && r.region != s.region && r.status != http.StatusForbidden:
		return badSetting{say(fmt.Sprintf("the bucket is in the region %s, not %s", r.region, s.region), "AWS_REGION="+r.region+", or ?region="+r.region)}
	case r.is("PermanentRedirect", "AuthorizationHeaderMalformed", "InvalidRegion", "InvalidRegionName", "IllegalLocationConstraintException"):
		return badSetting{say("the bucket is not in the region "+s.region, "the bucket's region in AWS_REGION or ?region=")}
	case r.is("RequestTimeTooSkewed"), r.status == http.StatusForbidden && r.skew.Abs() > maxSkew:
		return wrongClock{say("this machine's clock differs too much from the service's", "set the clock, for example with NTP")}
	case r.is("SignatureDoesNotMatch"):
		return denied{say("the secret key is wrong", "check "+keys+", and that no proxy changes the request")}
	case r.is("InvalidAccessKeyId"):
		return denied{say("the service does not know the access key", "check "+keys+", and the endpoint")}
	case r.isExpired(), r.is("InvalidToken"):
		return denied{say("the session token is invalid or has expired", "renew "+keys)}
	case r.is("InvalidObjectState"):
		return archived{say("the object is archived", "restore the backup's objects from their storage class, or use another backup")}
	case r.status == http.StatusForbidden, r.status == http.StatusUnauthorized:
		return denied{say("access is denied", "give "+keys+" the permissions in docs/run/backup.md#keep-backups-on-s3")}
	case r.code == "", r.status/100 == 3:
		return badSetting{say(errNotS3.Error(), checkEndpoint)}
	}
	return rejected{say("the service rejects the request", "check the bucket's settings")}
}

// redact removes a secret from a text that a service has sent. A short one may occur by chance, and
// the gap would then give it away.
func redact(text, secret string) string {
	if len(secret) < 8 {
		return text
	}
	return strings.ReplaceAll(text, secret, "[secret]")
}

// printable makes a text that a service has sent short, and harmless on a terminal.
func printable(text string) string {
	return fmt.Sprintf("%.*s", maxMessageRunes, strings.Join(strings.FieldsFunc(text, func(c rune) bool { return !unicode.IsPrint(c) }), " "))
}
